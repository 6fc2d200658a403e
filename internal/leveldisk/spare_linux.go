package leveldisk

import (
	"errors"
	"io/fs"
	"os"
	"syscall"

	"github.com/syndtr/goleveldb/leveldb/storage"
)

// keepSize is FALLOC_FL_KEEP_SIZE, which allocates space beyond the end of a file.
const keepSize = 1

// allocated reports whether a file has no holes.
func allocated(info fs.FileInfo) bool {
	st, ok := info.Sys().(*syscall.Stat_t)
	return !ok || st.Blocks*512 >= info.Size()
}

// allocate allocates disk blocks for f. It checks the result, because ZFS reports success without
// allocating.
func allocate(f *os.File, from, n int64) error {
	if err := fallocate(f, 0, from, n); noSpace(err) {
		return err
	} else if err == nil {
		if info, err := f.Stat(); err != nil || allocated(info) {
			return err
		}
	}
	return fill(f, from, n)
}

// claim allocates n bytes beyond the end of w, before the program that filled the disk takes them.
func claim(w storage.Writer, end, n int64) bool {
	f, ok := w.(osFile)
	return ok && fallocate(f, keepSize, end, n) == nil
}

// unclaim releases the claimed bytes that w has not used.
func unclaim(w storage.Writer, end int64) {
	_ = w.(osFile).Truncate(end) // a failure only wastes space
}

func fallocate(f interface {
	SyscallConn() (syscall.RawConn, error)
}, mode uint32, from, n int64) error {
	raw, err := f.SyscallConn()
	if err != nil {
		return err
	}
	failed := error(syscall.EINTR)
	err = raw.Control(func(fd uintptr) {
		for errors.Is(failed, syscall.EINTR) {
			failed = syscall.Fallocate(int(fd), mode, from, n)
		}
	})
	return errors.Join(err, failed)
}

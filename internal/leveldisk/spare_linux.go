package leveldisk

import (
	"errors"
	"io/fs"
	"os"
	"syscall"

	"github.com/syndtr/goleveldb/leveldb/storage"
)

// keepSize sets space apart behind the end of a file (FALLOC_FL_KEEP_SIZE).
const keepSize = 1

// allocated tells whether a file has no holes.
func allocated(info fs.FileInfo) bool {
	st, ok := info.Sys().(*syscall.Stat_t)
	return !ok || st.Blocks*512 >= info.Size()
}

// allocate gives f real bytes. ZFS says that it does and does not.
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

// claim takes n bytes for w behind its end, before whoever has filled the disk does.
func claim(w storage.Writer, end, n int64) bool {
	f, ok := w.(osFile)
	return ok && fallocate(f, keepSize, end, n) == nil
}

// unclaim gives back what w has not used of them.
func unclaim(w storage.Writer, end int64) {
	_ = w.(osFile).Truncate(end) // only space is lost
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

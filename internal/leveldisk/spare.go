package leveldisk

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"

	"github.com/quoratedb/quorate/internal/atomicfile"
)

// sparePiece is the space freed after each disk-full error. A killed process may waste most of its last
// piece, so each start on a full disk costs about one.
const sparePiece = 1 << 20

// Spare is a ballast file that reserves space in case another program fills the disk (D3). Even then a
// store must write in order to start, accept deletes and compact. An operation that runs out of space
// shrinks the file by one piece and retries. A nil Spare reserves nothing. It is safe for concurrent use.
type Spare struct {
	path string
	cut  func(path string, size int64) error // os.Truncate, except in tests

	mu   sync.Mutex
	held int64 // size of the file
}

// OpenSpare opens the spare file at path, which need not exist. A sparse file, such as a copy made by cp,
// counts as empty.
func OpenSpare(path string) *Spare {
	s := &Spare{path: path, cut: os.Truncate}
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && allocated(info) {
		s.held = info.Size()
	}
	return s
}

// Held returns the number of reserved bytes.
func (s *Spare) Held() int64 {
	if s == nil {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.held
}

// Keep resizes the file to size, rounded down to whole pieces, but grows it by at most free bytes. On
// error the size is unchanged.
func (s *Spare) Keep(size, free int64) error {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	size = min(size, s.held+free) / sparePiece * sparePiece
	switch {
	case size == s.held:
		return nil
	case size == 0:
		s.held = 0
		return os.Remove(s.path)
	}
	f, err := os.OpenFile(s.path, os.O_CREATE|os.O_WRONLY, FileMode)
	if err != nil {
		return err
	}
	err = f.Truncate(min(s.held, size)) // only a sparse file is longer than held
	if err == nil && size > s.held {
		err = allocate(f, s.held, size-s.held)
	}
	if err == nil {
		err = f.Sync()
	}
	if err != nil {
		return errors.Join(err, f.Truncate(s.held), f.Close())
	}
	s.held = size
	return errors.Join(f.Close(), atomicfile.SyncDir(filepath.Dir(s.path)))
}

// fill allocates space by writing, for file systems without fallocate. It writes random bytes, because
// some store zeros without using space.
func fill(f *os.File, from, n int64) error {
	some := make([]byte, min(n, 1<<20))
	for end := from + n; from < end; from += int64(len(some)) {
		some = some[:min(int64(len(some)), end-from)]
		if _, err := rand.Read(some); err != nil {
			return err
		}
		if _, err := f.WriteAt(some, from); err != nil {
			return err
		}
	}
	return nil
}

// Try calls f. While f fails for lack of space, Try frees a piece and retries, until none is left. Do not
// use it for syncs, which must never be retried (D2).
func (s *Spare) Try(f func() error) error {
	err := f()
	for s.freed(err) {
		err = f()
	}
	return err
}

// freed frees a piece if err means a full disk, and reports whether it did.
func (s *Spare) freed(err error) bool {
	if s == nil || !noSpace(err) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	next := max(0, s.held-sparePiece)
	if s.held == 0 || s.cut(s.path, next) != nil {
		return false
	}
	s.held = next
	return true
}

func noSpace(err error) bool {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return true
	}
	var code syscall.Errno
	const handleDiskFull, diskFull = 39, 112 // ERROR_HANDLE_DISK_FULL, ERROR_DISK_FULL
	return runtime.GOOS == "windows" && errors.As(err, &code) && (code == handleDiskFull || code == diskFull)
}

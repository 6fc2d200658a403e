package leveldisk

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
)

// sparePiece is what one lack of space frees. Of the last one a killed process may leave most
// unused, so that each start on a full disk costs about as much.
const sparePiece = 1 << 20

// Spare is a file of real bytes for the moment when another program has filled the disk
// (D3). A store must write even then: to start at all, to take deletes, to compact. What
// finds no space gets a piece of the file and is tried again. Nil keeps none. Its methods
// may be called from any goroutine.
type Spare struct {
	path string
	cut  func(path string, size int64) error // os.Truncate, but in tests

	mu   sync.Mutex
	held int64 // size of the file
}

// OpenSpare finds what an earlier process has kept at path. A copy with holes, as cp makes
// them, holds nothing.
func OpenSpare(path string) *Spare {
	s := &Spare{path: path, cut: os.Truncate}
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && allocated(info) {
		s.held = info.Size()
	}
	return s
}

// Held is how many bytes are kept now.
func (s *Spare) Held() int64 {
	if s == nil {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.held
}

// Keep makes the file as large as size says, in whole pieces, and of the room that is free
// it takes no more than there is. On an error it is as it was.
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
	f, err := os.OpenFile(s.path, os.O_CREATE|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	err = f.Truncate(min(s.held, size)) // longer only where it has holes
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
	return errors.Join(f.Close(), SyncDir(filepath.Dir(s.path)))
}

// fill takes the bytes where the file system cannot set them apart. They are random, because
// some store zeros in no space.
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

// Try calls f, and again as long as it fails for want of space and there is a piece to free.
// Not for syncs: a failed one is never repeated (D2).
func (s *Spare) Try(f func() error) error {
	err := f()
	for s.freed(err) {
		err = f()
	}
	return err
}

// freed tells whether err is a lack of space and a piece has been given for it.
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

package leveldisk

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/syndtr/goleveldb/leveldb/storage"
)

// A sparse copy, as cp makes, counts as empty and is reallocated.
func TestSpareWithHoles(t *testing.T) {
	path := filepath.Join(t.TempDir(), "spare")
	if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, 2*sparePiece)); err != nil {
		t.Fatal(err)
	}
	s := OpenSpare(path)
	if s.Held() != 0 {
		t.Fatalf("%d bytes of holes count", s.Held())
	}
	if err := s.Keep(2*sparePiece, 1<<40); err != nil || s.Held() != 2*sparePiece || OpenSpare(path).Held() != s.Held() {
		t.Errorf("Keep holds %d bytes (error %v), want %d, also after reopening", s.Held(), err, 2*sparePiece)
	}
}

// fullOnce finds no space for its first write.
type fullOnce struct {
	*os.File
	wrote bool
}

func (f *fullOnce) Write(p []byte) (int, error) {
	if !f.wrote {
		f.wrote = true
		return 0, syscall.ENOSPC
	}
	return f.File.Write(p)
}

// A file claims the freed piece before other programs can, and releases the unused part on Close.
func TestSpareIsClaimed(t *testing.T) {
	dir := t.TempDir()
	s := OpenSpare(filepath.Join(dir, "spare"))
	f, err := os.Create(filepath.Join(dir, "table"))
	if err = errors.Join(err, s.Keep(2*sparePiece, 1<<40)); err != nil {
		t.Fatal(err)
	}
	claims := fallocate(f, keepSize, 0, 1) == nil // not every file system does
	taken := func() int64 {
		info, err := os.Stat(f.Name())
		if err != nil {
			t.Fatal(err)
		}
		return info.Sys().(*syscall.Stat_t).Blocks * 512
	}
	w := &writer{Writer: &fullOnce{File: f}, s: &Storage{spare: s}, fd: storage.FileDesc{Type: storage.TypeTable}}
	if n, err := w.Write([]byte("a record")); n != 8 || err != nil || taken() >= sparePiece != claims {
		t.Errorf("%d bytes written, %v, %d taken", n, err, taken())
	}
	if err := w.Close(); err != nil || taken() >= sparePiece {
		t.Errorf("%v, %d bytes taken by a closed file", err, taken())
	}
}

package leveldisk

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/quoratedb/quorate/internal/testing/crashfs"
)

// spareFor keeps bytes whose release makes room in fs.
func spareFor(t *testing.T, fs *crashfs.FS, size int64) *Spare {
	t.Helper()
	s := OpenSpare(filepath.Join(t.TempDir(), "spare"))
	if err := s.Keep(size, size); err != nil {
		t.Fatal(err)
	}
	s.cut = func(path string, size int64) error {
		fs.FullAfter(100_000) // whoever has filled the disk takes the rest
		return os.Truncate(path, size)
	}
	return s
}

// On a full disk a database keeps working and reopens without loss after a crash or a clean stop. It stops
// when the spare is used up.
func TestSpareOnAFullDisk(t *testing.T) {
	fs := crashfs.New(3)
	spare := spareFor(t, fs, 40*sparePiece)
	base := fs.Dir("db")
	o := Options{Format: true, DB: small(), Spare: spare}
	next := 0
	for life := range 6 {
		db, st, err := OpenOn(base, o)
		if err != nil {
			t.Fatalf("life %d: cannot open the database: %v", life, err)
		}
		o.Format = false
		fs.FullAfter(0)
		for range 300 { // some journals, and tables of them
			if err := db.Put(key(next), value(next, 1000), synced); err != nil {
				t.Fatalf("life %d, %d: %v, %d bytes are left", life, next, err, spare.Held())
			}
			next++
		}
		for i := range next {
			if got, err := db.Get(key(i), nil); err != nil || string(got) != string(value(i, 1000)) {
				t.Fatalf("life %d: key %d: %v", life, i, err)
			}
		}
		if err := errors.Join(db.Close(), st.Close()); err != nil {
			t.Fatal(err)
		}
	}
	if spare.Held() == 40*sparePiece {
		t.Fatal("the disk was never full")
	}
	db, st, err := OpenOn(base, o)
	if err != nil {
		t.Fatal(err)
	}
	for err == nil {
		next++
		err = db.Put(key(next), value(next, 1000), synced)
	}
	if !errors.Is(st.Err(), syscall.ENOSPC) || spare.Held() != 0 {
		t.Errorf("%v with %d bytes left", err, spare.Held())
	}
	_ = errors.Join(db.Close(), st.Close()) // they tell of the full disk
}

// The file is found again, holds real bytes, and takes only what is free.
func TestSpareIsKept(t *testing.T) {
	path := filepath.Join(t.TempDir(), "spare")
	if err := (*Spare)(nil).Keep(sparePiece, 1<<40); err != nil || (*Spare)(nil).Held() != 0 || OpenSpare(path).Held() != 0 {
		t.Fatal("there is none yet", err)
	}
	s := OpenSpare(path)
	for _, c := range []struct{ size, free, want int64 }{{3, 2, 2}, {3, 0, 2}, {3, 9, 3}, {1, 9, 1}, {4, 3, 4}} {
		if err := s.Keep(c.size*sparePiece+5, c.free*sparePiece+5); err != nil {
			t.Fatal(err)
		}
		info, err := os.Stat(path)
		if err != nil || s.Held() != c.want*sparePiece || OpenSpare(path).Held() != s.Held() || !allocated(info) {
			t.Fatalf("%+v: %d of %d bytes, %v", c, s.Held(), info.Size(), err)
		}
	}
	if s.freed(syscall.EIO) || !s.freed(syscall.ENOSPC) || s.Held() != 3*sparePiece || OpenSpare(path).Held() != s.Held() {
		t.Errorf("%d bytes after one lack of space", s.Held())
	}
	for range 3 {
		if !s.freed(syscall.ENOSPC) {
			t.Error("less was freed than there was")
		}
	}
	if s.freed(syscall.ENOSPC) {
		t.Error("more was freed than there was")
	}
	if err := s.Keep(sparePiece, 9*sparePiece); err != nil || s.Held() != sparePiece {
		t.Errorf("Keep holds %d bytes (error %v), want %d", s.Held(), err, sparePiece)
	}
	if err := s.Keep(0, 9*sparePiece); err != nil || s.Held() != 0 {
		t.Errorf("Keep holds %d bytes (error %v), want 0", s.Held(), err)
	}
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
		t.Error("the file is left", err)
	}
}

package logdb

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/syndtr/goleveldb/leveldb/storage"

	"github.com/quoratedb/quorate/internal/leveldisk"
	"github.com/quoratedb/quorate/internal/testing/crashfs"
)

// flakyDir fails the read that brings its countdown to zero.
type flakyDir struct {
	leveldisk.Base
	countdown *atomic.Int64
}

type flakyFile struct {
	storage.Reader
	countdown *atomic.Int64
}

func (d flakyDir) Open(fd storage.FileDesc) (storage.Reader, error) {
	r, err := d.Base.Open(fd)
	return flakyFile{r, d.countdown}, err
}

func (f flakyFile) ReadAt(b []byte, offset int64) (int, error) {
	if f.countdown.Add(-1) == 0 {
		return 0, crashfs.ErrIO
	}
	return f.Reader.ReadAt(b, offset)
}

// countingDir adds up the bytes that are read.
type countingDir struct {
	leveldisk.Base
	read *atomic.Int64
}

type countingFile struct {
	storage.Reader
	read *atomic.Int64
}

func (d countingDir) Open(fd storage.FileDesc) (storage.Reader, error) {
	r, err := d.Base.Open(fd)
	return countingFile{r, d.read}, err
}

func (f countingFile) ReadAt(b []byte, offset int64) (int, error) {
	f.read.Add(int64(len(b)))
	return f.Reader.ReadAt(b, offset)
}

// Whichever read of a start or of reclaiming fails, no value is lost and none comes back.
func TestEveryReadMayFail(t *testing.T) {
	fs := crashfs.New(1)
	m := model{}
	o := small()
	o.Tree.DB.BlockSize = 128
	o.Tree.DB.WriteBuffer = 16 << 10
	db := started(t, fs, o)
	fill(t, db, m, 30, value(1, 1000))
	fill(t, db, m, 60, "small")
	must(t, db.Compact())
	fill(t, db, m, 90, gone) // a start looks these up
	must(t, errors.Join(m.write(db, model{key(1): value(2, 200)}), db.Close()))
	for n, failed := int64(1), true; failed; n++ {
		disk, countdown := fs.Reboot(), new(atomic.Int64)
		countdown.Store(n)
		db, err := Open(flakyDir{disk.Dir("tree"), countdown}, flakyDir{disk.Dir("log"), countdown}, o)
		if _, is := leveldisk.AsDamaged(err); is {
			t.Fatalf("read %d is taken for damage: %v", n, err)
		} else if err != nil {
			db = started(t, disk.Reboot(), o)
		}
		db.compactor.nextAt = never // goleveldb would stop after a failed compaction
		_ = db.Reclaim()            // may fail
		failed = countdown.Swap(0) <= 0
		if err := errors.Join(m.check(db), db.Close()); err != nil {
			t.Fatalf("after read %d has failed: %v", n, err)
		}
	}
}

// A segment that cannot be read to its end must not keep the others from being reclaimed.
func TestUnreadableSegmentIsSkipped(t *testing.T) {
	fs := crashfs.New(1)
	bubble(t, fs, small(), func(t *testing.T, db *DB, m model) {
		for i := 1; i <= 2; i++ { // the first segment is the emptier one
			must(t, errors.Join(m.write(db, model{key(i): value(i, 200*i), "0000a": value(3, 2000)}), db.Checkpoint()))
		}
		fs.Dir("log").Truncate(firstSegment, 1000) // after its live value
		must(t, db.Reclaim())
		if left := usages(db); left[1].live == 0 || left[2].live > 0 {
			t.Errorf("only the first segment should be left: %v", left)
		}
		if !db.Stats().Blocked {
			t.Error("reclaiming does not say that it is blocked")
		}
	})
}

package store

import (
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/syndtr/goleveldb/leveldb/storage"

	"github.com/quoratedb/quorate/internal/leveldisk"
	"github.com/quoratedb/quorate/internal/testing/crashfs"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/quorum/strong"
)

// flakyTree is a disk that cannot open the next file of the tree when failNext is set.
type flakyTree struct {
	memDisk
	failNext *atomic.Bool
}

func (d flakyTree) Database(create bool) (tree, log leveldisk.Base, err error) {
	tree, log, err = d.memDisk.Database(create)
	return flakyDir{tree, d.failNext}, log, err
}

type flakyDir struct {
	leveldisk.Base
	failNext *atomic.Bool
}

func (d flakyDir) Open(fd storage.FileDesc) (storage.Reader, error) {
	if d.failNext.Swap(false) {
		return nil, syscall.EMFILE
	}
	return d.Base.Open(fd)
}

func TestSweepGoesOnAfterAFailedRead(t *testing.T) {
	var failNext atomic.Bool
	s, err := OpenOn(flakyTree{memDisk{crashfs.New(1)}, &failNext}, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer shut(t, s)
	commitAll(t, s, 0, strongBatch(1, putHard(strong.Hard{Promised: 1, Generation: 5}), putValue(4, "key", strongValue(1, 1, "v"))))
	if err := s.db.Compact(); err != nil {
		t.Fatal(err)
	}
	failNext.Store(true)
	s.sweepUp([]garbage{generation(1, layout.KindValue, 4)})
	s.sweeper.done.Wait()
	if failNext.Load() {
		t.Fatal("no read has failed")
	}
	if left, err := s.generations(1, layout.KindValue); err != nil || len(left) > 0 {
		t.Errorf("got the generations %v and error %v, want neither", left, err)
	}
}

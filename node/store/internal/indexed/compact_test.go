package indexed

import (
	"bytes"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/syndtr/goleveldb/leveldb/storage"
	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/internal/leveldisk"
)

// slowDir takes 10 ms to create a table.
type slowDir struct{ leveldisk.Base }

func (d slowDir) Create(fd storage.FileDesc) (storage.Writer, error) {
	if fd.Type == storage.TypeTable {
		time.Sleep(10 * time.Millisecond)
	}
	return d.Base.Create(fd)
}

func tableBytes(db *DB) (size int64) {
	for _, level := range db.tables.current.Load().levels {
		for _, t := range level {
			size += t.size
		}
	}
	return size
}

func TestCompactRangeIgnoresLaterWrites(t *testing.T) {
	const keys, maxBatches = 8000, 300
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Minute) // one goroutine of goleveldb outlives Close
		fs, m := compacted(t, keys, roomy)
		db, _, err := Open(slowDir{watch(fs)}, leveldisk.Options{DB: tinyLevels()}, roomy)
		must(t, err)
		defer db.Close()
		must(t, db.CompactRange(util.Range{}))
		before := tableBytes(db)
		deletes := model{}
		for i := range keys / 2 {
			deletes[key(i)] = gone
		}
		must(t, m.write(db, deletes))

		done := make(chan error, 1)
		go func() { done <- db.CompactRange(util.Range{Start: []byte("a"), Limit: []byte("c")}) }()
		batches := 0
		for ; len(done) == 0 && batches < maxBatches; batches++ {
			time.Sleep(50 * time.Millisecond)
			must(t, m.write(db, model{key(0): fmt.Sprintf("%5000d", batches), key(keys - 1): "last"}))
		}
		must(t, <-done)
		if after := tableBytes(db); batches == maxBatches || after > before*2/3 {
			t.Errorf("it took %d batches and left %d of %d bytes, want it to end before the writes do, with half", batches, after, before)
		}
		m.checkAll(t, db.Live(), keys)
	})
}

func TestStepsCoverARange(t *testing.T) {
	const stepBytes = 16 << 10
	fs, _ := compacted(t, 8000, roomy)
	db := open(t, watch(fs), roomy)
	defer db.Close()
	must(t, db.CompactRange(util.Range{}))
	rest := util.Range{Start: []byte(key(1000)), Limit: []byte(key(7001))}
	for !bytes.Equal(rest.Start, rest.Limit) {
		step := db.FirstStep(rest, stepBytes)
		sizes, err := db.SizeOf([]util.Range{step})
		must(t, err)
		last := bytes.Equal(step.Limit, rest.Limit)
		if size := sizes.Sum(); !bytes.Equal(step.Start, rest.Start) || size > 2*stepBytes || size < stepBytes/4 && !last {
			t.Fatalf("the first step of %q is %q with %d bytes, want about %d", rest, step, size, stepBytes)
		}
		rest.Start = step.Limit
	}
}

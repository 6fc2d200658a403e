package logdb

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quoratedb/quorate/internal/testing/crashfs"
)

// noise is a value that cannot be compressed.
func noise(rng *rand.Rand, size int) string {
	b := make([]byte, size)
	for i := 1; i < size; i++ {
		b[i] = byte(rng.Uint32())
	}
	return string(b)
}

func compressibleKey(i int) string { return fmt.Sprint("000zv", i) }

func document(rng *rand.Rand) string {
	return fmt.Sprintf(`{"customer":%d,"status":"shipped","address":{"street":"%d High Street","country":"United Kingdom"},`+
		`"payment":{"method":"credit card","currency":"GBP","total":%d}}`, rng.IntN(1e9), rng.IntN(100), rng.IntN(1e4))
}

// A value never depends on a dictionary that a power cut can take away.
func TestDictionariesSurvivePowerCuts(t *testing.T) {
	fs, o := crashfs.New(1), small()
	o.SegmentSize, o.BufferSize = 1<<20, 1<<20
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Minute) // one goroutine of goleveldb outlives Close
		db, m := started(t, fs, o), model{}
		rng := rand.New(rand.NewPCG(1, 1))
		var sizes [2]int64
		for round := range sizes {
			batch := model{}
			for i := range 300 {
				batch[compressibleKey(300*round+i)] = document(rng)
			}
			before := db.log.size
			must(t, m.write(db, batch))
			sizes[round] = db.log.size - before
			synctest.Wait() // for training
		}
		if sizes[1] > sizes[0]*2/3 {
			t.Errorf("the documents took %d bytes without a dictionary, and %d with one", sizes[0], sizes[1])
		}
		afterCut := fs.Reboot()
		_ = db.Close()
		db = started(t, afterCut, o)
		must(t, errors.Join(m.check(db), db.Close()))
	})
}

func TestDamagedCompressedValueCostsOnlyItself(t *testing.T) {
	fs, m := crashfs.New(1), model{}
	db := started(t, fs, small())
	defer db.Close()
	must(t, m.write(db, model{compressibleKey(1): value(1, 1000), compressibleKey(2): value(2, 1000)}))
	if db.log.size > 200 {
		t.Errorf("two repetitive values took %d bytes", db.log.size)
	}
	fs.Dir("log").Flip(firstSegment, headerSize+8, 0)
	if _, err := db.Get([]byte(compressibleKey(1))); !errors.Is(err, ErrDamagedValue) {
		t.Errorf("got %v, want ErrDamagedValue", err)
	}
	if summary, err := db.Brief([]byte(compressibleKey(1)), func([]byte) bool { return true }); string(summary) != value(1, summarySize) {
		t.Errorf("got the summary %q, %v; want that of the plain value", summary, err)
	}
	must(t, errors.Join(m.write(db, model{compressibleKey(1): gone}), m.check(db)))
}

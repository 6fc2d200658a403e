package tally

import (
	"bytes"
	"testing"

	"github.com/syndtr/goleveldb/leveldb"

	"github.com/quoratedb/quorate/node/step"
)

// slowRows is a database in memory, in which something else can happen during a read.
type slowRows struct {
	database
	rows       map[string][]byte
	duringRead func() // called once
}

func (d *slowRows) Put(key, value []byte)        { d.rows[string(key)] = bytes.Clone(value) }
func (d *slowRows) Delete(key []byte)            { delete(d.rows, string(key)) }
func (d *slowRows) Write(b *leveldb.Batch) error { return b.Replay(d) }

func (d *slowRows) Get(key []byte) ([]byte, error) {
	row := d.rows[string(key)]
	if during := d.duringRead; during != nil {
		d.duringRead = nil
		during()
	}
	return row, nil
}

// The commits also fold the tally, so the row that was read is out of date.
func TestCommitsGoOnWhileATallyIsRead(t *testing.T) {
	db := &slowRows{rows: map[string][]byte{}}
	b := &Book{db: db, o: Options{MinJournal: 1, MaxJournal: 1}, first: 1, next: 1, partitions: map[uint32]*partition{}}
	addKey := func(seq uint64) {
		batch := &step.Batch{Seq: seq, Tallies: []step.TallyWrite{{Bucket: 1, Totals: step.Totals{Keys: 1}}}}
		if err := b.Write(new(leveldb.Batch), []*step.Batch{batch}); err != nil {
			t.Fatal(err)
		}
	}
	addKey(1)
	db.duringRead = func() {
		if !b.mu.TryLock() {
			t.Fatal("the read holds the lock that commits need")
		}
		b.mu.Unlock()
		addKey(2)
		addKey(3)
	}
	if got, seq, err := b.Tally(0, 1); err != nil || got.Totals.Keys != seq {
		t.Errorf("got %d keys after batch %d and the error %v, want one key for each batch", got.Totals.Keys, seq, err)
	}
}

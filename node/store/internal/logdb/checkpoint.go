package logdb

import (
	"math"
	"time"

	"github.com/syndtr/goleveldb/leveldb"
)

const (
	// checkpointBatch bounds one write of a checkpoint to the tree: about a millisecond of work.
	checkpointBatch = 128 << 10
	// urgentBatch replaces it while the checkpoint does not pause anyway, which saves syncs.
	urgentBatch = 1 << 20
	// checkpointAfter is how long rows wait in a buffer that does not fill. Only their checkpoint counts what they
	// have made dead.
	checkpointAfter = 30 * time.Second
)

// Checkpoint ends the current segment and returns once the tree has all its rows.
func (db *DB) Checkpoint() error {
	db.writing.Lock()
	err := db.err()
	if err == nil && db.log.size > 0 {
		err = db.rotate()
	}
	done := db.log.checkpointed
	db.writing.Unlock()
	if err != nil {
		return err
	}
	return db.awaitCheckpoint(done)
}

// checkpointIfOld begins a checkpoint if one is due by time, and if the disk has room for it.
func (db *DB) checkpointIfOld() error {
	free := db.o.Free()
	db.writing.Lock()
	defer db.writing.Unlock()
	db.mu.RLock()
	running := db.frozen != nil
	db.mu.RUnlock()
	due := db.log.size > 0 && time.Since(db.log.firstWrite) >= checkpointAfter
	if running || !due || 4*int64(db.active.view().end) > free || db.err() != nil {
		return nil
	}
	return db.rotate()
}

func (db *DB) awaitCheckpoint(done <-chan struct{}) error {
	if done != nil {
		db.waiters.Add(1)
		<-done
		db.waiters.Add(-1)
	}
	return db.err()
}

// checkpoint counts what the frozen buffer changes, copies it to the tree, and marks its segment as covered.
func (db *DB) checkpoint(frozen *buffer, id segmentID, size int64, saveFollower func() []byte) error {
	if err := db.count(frozen, id.number, size); err != nil {
		return err
	}
	rest, err := db.copyToTree(frozen)
	if err != nil {
		return err
	}
	if err := db.cover(id, rest, saveFollower); err != nil {
		return err
	}
	db.removeUnused(id.number)
	return nil
}

// count records the births and deaths of a segment's buffer. It comes before the rows, which erase what they replace.
// The segment's own usage is part of the same write, and so tells a start not to count it again.
func (db *DB) count(rows *buffer, number uint64, size int64) error {
	set := db.ledger.entriesOf(rows)
	if set.empty() {
		return nil
	}
	set.of(number).end = size
	db.reclaimer.dying.add(set.madeDead(number))
	return db.ledger.record(checkpointID(number), set, new(leveldb.Batch), db.writeTree)
}

// copyToTree writes the newest row of each key. It returns the last batch unwritten.
//
// It goes from the last key to the first. goleveldb searches its skip list from the front for each row, and so need not
// pass those that it has just been given.
func (db *DB) copyToTree(from *buffer) (*leveldb.Batch, error) {
	deleted := map[uint64]int64{}                                                  // bytes, by prefix
	b := leveldb.MakeBatchWithConfig(&leveldb.BatchConfig{GrowLimit: math.MaxInt}) // by default a large batch grows in tiny steps
	began := time.Now()
	c := cursor{view: from.view(), limit: []byte(reserved)}
	batchBytes := db.firstBatch(from)
	for c.last(); c.key != nil; c.prev() {
		row := c.row()
		addRow(b, c.key, row)
		if row == nil {
			deleted[prefixOf(c.key)] += deletedSize(c.key)
		}
		if len(b.Dump()) < batchBytes {
			continue
		}
		if err := db.writeTree(b); err != nil {
			return nil, err
		}
		db.pace(time.Since(began))
		if err := db.err(); err != nil {
			return nil, err
		}
		b.Reset()
		batchBytes = db.checkpointBatch()
		began = time.Now()
	}
	for prefix, n := range deleted {
		db.compactor.add(prefix, n)
	}
	return b, nil
}

// firstBatch is large if the buffer will nearly fill a memtable, as in a fill. It then does not fit into what the last
// such buffer has left of one, and goleveldb begins a new memtable. There every row goes to the very front, which takes less
// than half the time.
func (db *DB) firstBatch(b *buffer) int {
	memtable := db.o.Tree.DB.GetWriteBuffer()
	full := int(b.view().end) >= db.o.BufferSize
	fewOverwrites := b.overwrites < b.keys/8
	if db.o.BufferSize == memtable && full && fewOverwrites {
		return memtable / 6
	}
	return db.checkpointBatch()
}

func (db *DB) checkpointBatch() int {
	size := checkpointBatch
	if db.urgent() {
		size = urgentBatch
	}
	return min(size, db.o.BufferSize/4)
}

// addRow adds a row of a buffer to a batch.
func addRow(b *leveldb.Batch, key, row []byte) {
	if row == nil {
		b.Delete(key)
	} else {
		b.Put(key, row)
	}
}

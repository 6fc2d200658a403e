package logdb

import (
	"time"

	"github.com/syndtr/goleveldb/leveldb"
)

// checkpointBatch bounds one write of a checkpoint to the tree: about a millisecond of work.
const checkpointBatch = 128 << 10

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

func (db *DB) awaitCheckpoint(done <-chan struct{}) error {
	if done != nil {
		db.waiters.Add(1)
		<-done
		db.waiters.Add(-1)
	}
	return db.err()
}

// checkpoint copies the frozen buffer to the tree and marks its segment as covered.
func (db *DB) checkpoint(frozen *buffer, id segmentID, size int64, saveFollower func() []byte) error {
	segments := map[uint64]usage{id.number: {size: size}}
	rest, err := db.copyToTree(frozen, segments)
	if err != nil {
		return err
	}
	rest.Put([]byte(keyFollower), saveFollower())
	defer db.written.Add(1) // no walk has seen this segment, so one is due even if no write follows
	return db.cover(id, segments, rest)
}

// copyToTree writes the newest row of each key in key order, and counts the live bytes of
// segments. It returns the last batch unwritten.
func (db *DB) copyToTree(from *buffer, segments map[uint64]usage) (*leveldb.Batch, error) {
	b, began := new(leveldb.Batch), time.Now()
	c := cursor{view: from.view(), limit: []byte(reserved)}
	for c.seek(nil); c.key != nil; c.next() {
		row := c.row()
		if row == nil {
			b.Delete(c.key)
		} else {
			b.Put(c.key, row)
		}
		if p, _, ok := db.pointerIn(c.key, row); ok {
			count(segments, c.key, p)
		}
		if len(b.Dump()) < min(checkpointBatch, db.o.BufferSize/4) {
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
		began = time.Now()
	}
	return b, nil
}

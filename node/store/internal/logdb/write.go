package logdb

import (
	"errors"
	"fmt"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/storage"
)

// maxBatch keeps offsets in segments and buffers within 32 bits.
const maxBatch = 1 << 30

// logWriter appends to the newest segment.
type logWriter struct {
	id           segmentID
	file         storage.Writer // nil until recovery is over
	size         int64
	builder      frameBuilder
	row          []byte        // scratch space for pointers
	nextFilter   *filter       // the newest filter, which a walk may still be filling
	touched      *filter       // of the mover, or nil
	checkpointed chan struct{} // closed, or nil, once the previous segment is covered
}

// commit appends the frame that was built, and syncs it.
func (w *logWriter) commit() (frame, error) {
	f := w.builder.finish(w.id, w.size)
	if _, err := w.file.Write(f.bytes); err != nil {
		return f, err
	}
	w.size += int64(len(f.bytes))
	return f, w.file.Sync()
}

// end appends the empty frame that says the segment is complete.
func (w *logWriter) end() error {
	w.builder.reset()
	_, err := w.commit()
	return err
}

// resume begins the segment after last, marks all before it as covered, and starts reclaiming.
func (db *DB) resume(last segmentID, segments map[uint64]usage, b *leveldb.Batch) error {
	next := segmentID{last.number + 1, last.salt}
	file, err := db.logFiles.Create(segmentFile(next.number))
	if err != nil {
		return err
	}
	db.log = logWriter{id: next, file: file, builder: frameBuilder{separable: db.o.Separable}}
	b.Put([]byte(keyFollower), db.o.Follower.Seal()())
	if err := db.cover(last, segments, b); err != nil {
		return err
	}
	db.recovered.Store(true)
	db.background.Go(db.reclaimLoop)
	return nil
}

// Write applies the batch atomically; it is durable when Write returns. Keys have at least
// PrefixSize bytes, not all of them 0xff. After a failure of the disk all writes fail.
func (db *DB) Write(b *leveldb.Batch) error {
	db.writing.Lock()
	defer db.writing.Unlock()
	err := db.append(b)
	db.written.Add(int64(len(b.Dump())))
	return err
}

// append writes a frame and makes it readable. The caller holds writing.
func (db *DB) append(b *leveldb.Batch) error {
	if err := db.err(); err != nil || b.Len() == 0 {
		return err
	}
	if len(b.Dump()) > maxBatch {
		return fmt.Errorf("a batch of %d bytes exceeds the limit of %d", len(b.Dump()), maxBatch)
	}
	if db.fill(db.active) >= 1 {
		if err := db.rotate(); err != nil {
			return err
		}
	}
	w := &db.log
	w.builder.reset()
	if err := b.Replay(&w.builder); err != nil {
		return err
	}
	if w.builder.ambiguous {
		return errors.New("a separable value begins with the byte 0xff")
	}
	f, err := w.commit()
	if err != nil {
		return err
	}
	db.active.logged.Store(w.size)
	return db.apply(db.active, f, false)
}

// fill returns how full a buffer or its segment is, from 0 to about 1.
func (db *DB) fill(b *buffer) float64 {
	return max(float64(b.view().end)/float64(db.o.BufferSize), float64(b.logged.Load())/float64(db.o.SegmentSize))
}

// apply puts the rows of a durable frame into a buffer. With verify, a damaged value of any
// size becomes a pointer, so that reading it fails.
func (db *DB) apply(b *buffer, f frame, verify bool) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return f.each(func(c change) {
		if c.isNote() {
			db.o.Follower.Note(c.value)
			return
		}
		if c.kind != rowInline {
			db.log.touched.add(c.key)
		}
		if c.kind == rowApart && db.filter.Load().add(c.key) {
			db.inserted.Add(int64(len(c.value)))
		} else if db.o.Separable(prefixOf(c.key)) {
			db.replaced.Add(1)
		}
		if c.kind == rowApart {
			db.log.nextFilter.add(c.key)
		}
		switch {
		case c.kind == rowDelete:
			b.put(c.key, nil)
			db.stale.Add(deletedSize(c.key))
		case verify && !c.intact():
			b.put(c.key, c.at.appendTo(nil))
		case c.kind == rowApart && len(c.value) >= db.o.LargeValue:
			db.log.row = db.o.Summarize(c.at.appendTo(db.log.row[:0]), c.key, c.value)
			b.put(c.key, db.log.row)
		default:
			b.put(c.key, c.value)
		}
	})
}

// rotate begins the next segment, and the checkpoint of this one. The caller holds writing.
func (db *DB) rotate() error {
	w := &db.log
	if err := db.awaitCheckpoint(w.checkpointed); err != nil {
		return err
	}
	if err := w.end(); err != nil {
		return err
	}
	next, err := db.logFiles.Create(segmentFile(w.id.number + 1))
	if err != nil {
		return err
	}
	id := w.id
	file := w.file
	size := w.size
	done := make(chan struct{})
	w.id.number = id.number + 1
	w.file = next
	w.size = 0
	w.checkpointed = done

	full, empty := db.active, db.active.successor()
	db.mu.Lock()
	db.frozen, db.active = full, empty
	db.mu.Unlock()
	saveFollower := db.o.Follower.Seal()
	db.background.Go(func() {
		defer close(done)
		err := file.Close()
		if err == nil {
			err = db.checkpoint(full, id, size, saveFollower)
		}
		if err != nil {
			db.fail(err)
		}
	})
	return nil
}

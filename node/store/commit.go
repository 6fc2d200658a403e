package store

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/syndtr/goleveldb/leveldb"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/history"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/store/internal/logdb"
	"github.com/quoratedb/quorate/node/wire"
)

const (
	// writeBytes is the size at which a synced write takes no further batch. It is far below the write
	// buffer, and matches goleveldb's limit for merging concurrent writes.
	writeBytes = 1 << 20
	// keepBytes is the largest buffer kept for the next commit.
	keepBytes = 4 << 20
)

// commit holds the buffers of one CommitAll.
type commit struct {
	busy       []*step.RecordWrite // held back, one per key
	batch      leveldb.Batch
	note       history.Note // of batch
	uncached   []bool       // for each record that batch puts, whether it stays out of the row cache
	cache      cacheUpdater
	key, value []byte
	tallied    []*step.Batch // those that change tallies
	garbage    []garbage     // to sweep once the batch is durable
	logs       bool          // this commit holds logs.turn
}

// Staged holds the pending batches of one shard.
type Staged struct {
	Shard   int
	Batches []*step.Batch
}

// Commit is CommitAll for one shard.
func (s *Store) Commit(shard int, batches []*step.Batch) error {
	return s.CommitAll([]Staged{{shard, batches}})
}

// CommitAll makes each shard's batches durable, in order and each atomically. Batches share a synced write
// up to writeBytes. Any error is fatal (D2, see Fatal). It is a *DamagedError if compaction found a
// damaged table, which stops all writes.
func (s *Store) CommitAll(turn []Staged) (err error) {
	if !s.inUse.enter() {
		return ErrClosed
	}
	defer s.inUse.leave()
	c := s.writers.Get().(*commit)
	defer func() {
		s.logs.leave(c, err)
		s.release(c)
	}()
	for i := range turn {
		for _, b := range turn[i].Batches {
			c.add(turn[i].Shard, b)
			if len(b.Strong) > 0 {
				if err := s.addStrong(c, b.Strong); err != nil {
					s.fail(err)
					return err
				}
			}
			if s.gathered(c) >= writeBytes {
				if err := s.write(c); err != nil {
					return err
				}
			}
		}
	}
	return s.write(c)
}

// gathered returns the size of the next write in bytes.
func (s *Store) gathered(c *commit) int {
	n := len(c.batch.Dump()) + len(c.note.Bytes())
	for _, w := range c.busy {
		n += w.Object.Size()
	}
	if c.logs {
		n += s.logs.freshBytes()
	}
	return n
}

func (s *Store) write(c *commit) error {
	for _, w := range c.busy {
		c.record(w)
	}
	c.forgetBusy()
	if c.logs {
		if err := s.logs.closePacks(c); err != nil {
			s.fail(err)
			return err
		}
	}
	if note := c.note.Bytes(); len(note) > 0 {
		c.batch.Put([]byte(logdb.NoteKey), note)
		c.note.Reset()
	}
	if c.batch.Len() == 0 && len(c.tallied) == 0 {
		s.logs.written(c)
		s.sweepUp(c.garbage) // there is no write to wait for
		c.garbage = c.garbage[:0]
		return nil
	}
	err := s.tallies.Write(&c.batch, c.tallied)
	c.forgetTallied()
	if err != nil {
		err = s.explain(fmt.Sprintf("write %d rows", c.batch.Len()), err)
		s.fail(err)
		return err
	}
	s.logs.written(c)
	c.cache = cacheUpdater{rows: s.rows, uncached: c.uncached}
	if err := c.batch.Replay(&c.cache); err != nil {
		return err
	}
	c.uncached = c.uncached[:0]
	s.history.Publish() // only now, or a reader of a change could get the cache's old record
	c.batch.Reset()
	s.sweepUp(c.garbage)
	c.garbage = c.garbage[:0]
	return nil
}

// cacheUpdater applies a durable batch to the row cache.
type cacheUpdater struct {
	rows     *rowCache
	uncached []bool // of the records that are yet to come
}

func (r *cacheUpdater) Put(key, value []byte) {
	switch layout.Kind(key[layout.HeadSize-1]) {
	case layout.KindValue:
		r.rows.set(key, value)
	case layout.KindRecord:
		if r.uncached[0] {
			r.rows.drop(key)
		} else {
			r.rows.set(key, value)
		}
		r.uncached = r.uncached[1:]
	}
}

func (r *cacheUpdater) Delete(key []byte) {
	if k := layout.Kind(key[layout.HeadSize-1]); k == layout.KindRecord || k == layout.KindValue {
		r.rows.drop(key)
	}
}

func (s *Store) release(c *commit) {
	if cap(c.batch.Dump()) > keepBytes || cap(c.value) > keepBytes {
		return
	}
	c.batch.Reset()
	c.note.Reset()
	c.uncached = c.uncached[:0]
	c.forgetBusy()
	c.forgetTallied()
	c.garbage = c.garbage[:0]
	s.writers.Put(c)
}

func (c *commit) add(shard int, b *step.Batch) {
	c.note.SetTime(b.TimeMS)
	for _, p := range b.HistoryBreaks {
		c.note.Break(p)
	}
	for i := range b.Stale {
		c.key = layout.AppendPurgeKey(c.key[:0], b.Stale[i].Partition, b.Stale[i].PurgePos)
		c.batch.Delete(c.key)
	}
	for i := range b.Records {
		if w := &b.Records[i]; !c.holdBack(w) {
			c.unindex(w)
			c.record(w)
		}
	}
	for i := range b.Hints {
		c.hint(&b.Hints[i])
	}
	for i := range b.Counters {
		w := &b.Counters[i]
		c.value = layout.AppendCounters(c.value[:0], &w.Counters)
		c.key = layout.AppendCountersKey(c.key[:0], w.Partition)
		c.batch.Put(c.key, c.value)
	}
	if len(b.Tallies) > 0 {
		c.tallied = append(c.tallied, b)
	}
	if b.HLCBound != 0 {
		c.value = layout.AppendBound(c.value[:0], b.HLCBound)
		c.key = layout.AppendHLCKey(c.key[:0], shard)
		c.batch.Put(c.key, c.value)
	}
}

// maxBusy limits the keys whose records one write holds back.
const maxBusy = 8

// holdBack keeps a busy key's record until the write, in place of the key's previous one. All records of one
// write become durable together, so only the last one matters (K1).
func (c *commit) holdBack(w *step.RecordWrite) bool {
	for i, old := range c.busy {
		if old.Leaf == w.Leaf && old.Partition == w.Partition && old.Bucket == w.Bucket && bytes.Equal(old.Key, w.Key) {
			if w.Quiet && !old.Quiet { // the change must not be lost with the record that w replaces
				c.note.Change(old.Partition, old.Bucket, old.Key)
			}
			c.busy[i] = w
			return true
		}
	}
	if !w.Busy || len(c.busy) == maxBusy {
		return false
	}
	c.unindex(w) // the records that replace w here will never have had an entry
	c.busy = append(c.busy, w)
	return true
}

func (c *commit) forgetBusy() {
	clear(c.busy)
	c.busy = c.busy[:0]
}

func (c *commit) forgetTallied() {
	clear(c.tallied)
	c.tallied = c.tallied[:0]
}

// unindex removes the entry that the record before w has in the purge index.
func (c *commit) unindex(w *step.RecordWrite) {
	if !w.OldSlot.IsZero() {
		c.key = layout.AppendPurgeKey(c.key[:0], w.Partition, w.OldSlot.Pos(w.Bucket, w.Key))
		c.batch.Delete(c.key)
	}
}

// record adds a record, its leaf row and its entry in the purge index to the same batch (D5, E5b).
func (c *commit) record(w *step.RecordWrite) {
	if !w.Quiet {
		c.note.Change(w.Partition, w.Bucket, w.Key)
	}
	c.key = layout.AppendRecordKey(c.key[:0], w.Partition, w.Bucket, w.Key)
	if w.Object == nil {
		c.batch.Delete(c.key)
		c.key = layout.AppendLeafKey(c.key[:0], w.Partition, w.Leaf, w.Bucket, w.Key)
		c.batch.Delete(c.key)
		return
	}
	c.uncached = append(c.uncached, w.Quiet) // the records of a fill must not evict those that clients use
	c.value = wire.AppendRecord(c.value[:0], w.Object)
	c.batch.Put(c.key, c.value)
	c.key = layout.AppendLeafKey(c.key[:0], w.Partition, w.Leaf, w.Bucket, w.Key)
	c.value = binary.BigEndian.AppendUint64(c.value[:0], w.LeafVersion())
	c.batch.Put(c.key, c.value)
	if slot := step.PurgeSlotOf(w.Object); !slot.IsZero() {
		c.key = layout.AppendPurgeKey(c.key[:0], w.Partition, slot.Pos(w.Bucket, w.Key))
		c.value = layout.AppendPurgeRow(c.value[:0], w.Object.Context)
		c.batch.Put(c.key, c.value)
	}
}

func (c *commit) hint(w *step.HintWrite) {
	c.key = layout.AppendHintKey(c.key[:0], w.Partition, w.Target, w.Bucket, w.Key)
	if w.Object == nil {
		c.batch.Delete(c.key)
		return
	}
	c.value = layout.AppendHint(c.value[:0], w.Gen, w.Object)
	c.batch.Put(c.key, c.value)
}

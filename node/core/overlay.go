package core

import (
	"cmp"
	"maps"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum/version"
)

// record returns a key's newest local object and the batch that makes it durable (0 if it already is). It
// returns ErrCorrupt for a damaged record.
func (c *Core) record(p uint32, b hashring.BucketID, key []byte) (*version.Object, uint64, error) {
	return c.readRecord(p, b, key, Engine.Record)
}

// summary is like record, but large values may be missing (E17).
func (c *Core) summary(p uint32, b hashring.BucketID, key []byte) (*version.Object, uint64, error) {
	return c.readRecord(p, b, key, Engine.Summary)
}

// summaryIf returns a summary only if enough accepts it, and otherwise the record.
func (c *Core) summaryIf(p uint32, b hashring.BucketID, key []byte, enough func(summary *version.Object) bool) (*version.Object, uint64, error) {
	o, seq, err := c.summary(p, b, key)
	if o.IsSummary() && !enough(o) {
		return c.record(p, b, key)
	}
	return o, seq, err
}

func (c *Core) readRecord(p uint32, b hashring.BucketID, key []byte, read func(Engine, uint32, hashring.BucketID, []byte) (*version.Object, error)) (*version.Object, uint64, error) {
	if s := c.overlay.record(p, b, key); s != nil {
		return s.object, s.seq, nil
	}
	if c.quarantined(p, b, key) {
		c.stats.Corrupt++
		return nil, 0, ErrCorrupt
	}
	o, err := read(c.eng, p, b, key)
	if plant.Is(plant.CorruptIsAbsent) {
		err = nil
	}
	if err != nil {
		c.stats.Corrupt++
		c.part(p).forgetActors() // E1: their dots for the key may be lost
		c.foundDamaged(p, b, key)
	}
	return o, 0, err
}

// hint is like record, for a hint.
func (c *Core) hint(p uint32, b hashring.BucketID, key []byte, target hashring.SID) (o *version.Object, gen, seq uint64, err error) {
	if s := c.overlay.hint(p, b, key, target); s != nil {
		return s.object, s.gen, s.seq, nil
	}
	o, gen, err = c.eng.Hint(p, b, key, target)
	return o, gen, 0, err
}

// open returns this step's batch, creating it if necessary.
func (c *Core) open() *Batch {
	if c.batch == nil {
		c.lastSeq++
		c.batch = &Batch{Seq: c.lastSeq}
		if c.lastRecords > 0 {
			c.batch.Records = make([]RecordWrite, 0, min(c.lastRecords, maxSpare)+1)
		}
	}
	return c.batch
}

// stamp returns the next timestamp above seen. If that raises the clock's bound, the bound goes into this
// batch even if the write fails, and no stamp may leave before it is durable (E9). A seen far in the
// future comes from a wrong clock or a forged context, and does not advance the clock.
func (c *Core) stamp(seen version.HLC) version.HLC {
	near := seen
	if c.aheadMS(seen) > MaxSkew.Milliseconds() {
		near = 0
	}
	h, reserve := c.clock.Next(c.now.ClusterMS, near)
	if reserve {
		batch := c.open()
		batch.HLCBound, c.boundSeq = c.clock.Bound(), batch.Seq
	}
	return max(h, seen+1)
}

// stampBound returns the batch that the newest stamp must wait for.
func (c *Core) stampBound() uint64 {
	if plant.Is(plant.StampBeforeBound) {
		return 0
	}
	return c.boundSeq
}

// stageRecord adds a key's new object, its leaf row and the partition's counters to the batch, and returns
// the batch's seq. A nil object drops the key, which an owner may do only after a purge round (E5).
func (c *Core) stageRecord(p *part, b hashring.BucketID, key []byte, hash uint64, old, now *version.Object) uint64 {
	assert.That(now == nil || now.Valid(), "2", "an object must be valid before it is stored: %v", now)
	assert.That(!now.IsSummary(), "E17", "a summary must not be stored as a record: %v", now)
	assert.That(old == nil || now == nil || now.Context.Dominates(old.Context), "2.3", "a context only grows: %v then %v", old, now)
	if plant.Is(plant.TombstoneDropped) && now != nil && onlyTombstones(now) {
		now = nil
	}
	batch := c.open()
	batch.Records = append(batch.Records, RecordWrite{p.id, b, key, LeafOf(hash), now, c.treePut(p, b, hash, old, now, batch.Seq)})
	c.overlay.putRecord(p.id, b, key, now, batch.Seq)
	p.staged++
	c.noteRow(p, b)
	p.countRecord(old, -1)
	p.countRecord(now, +1)
	c.touch(p)
	return batch.Seq
}

// stageGone drops a record that is in no tree, because this store left its partition or its bucket was
// deleted. The caller updates the counters.
func (c *Core) stageGone(p *part, b hashring.BucketID, key []byte, leaf uint16) uint64 {
	batch := c.open()
	batch.Records = append(batch.Records, RecordWrite{Partition: p.id, Bucket: b, Key: key, Leaf: leaf})
	c.overlay.putRecord(p.id, b, key, nil, batch.Seq)
	p.staged++
	return batch.Seq
}

// stageHint is like stageRecord, for a hint.
func (c *Core) stageHint(p *part, w HintWrite, old *version.Object) uint64 {
	batch := c.open()
	batch.Hints = append(batch.Hints, w)
	c.overlay.putHint(&w, batch.Seq)
	c.noteRow(p, w.Bucket)
	c.book.Kept(p.id, w.Target, uint64(w.Object.Size()), uint64(old.Size()), version.HLC(w.Gen).MS())
	c.rehint(p)
	return batch.Seq
}

// stageDrop drops a hint. If it was not delivered, mark is the generation of the mark that covers it.
func (c *Core) stageDrop(p *part, w HintWrite, old *version.Object, mark uint64) {
	batch := c.open()
	batch.Hints = append(batch.Hints, w)
	c.overlay.putHint(&w, batch.Seq)
	if size := uint64(old.Size()); mark != 0 {
		c.book.Dropped(p.id, w.Target, size, mark)
	} else {
		c.book.Delivered(p.id, w.Target, size)
	}
	c.rehint(p)
}

// stageDamaged drops an unreadable hint, covered by the mark of the given generation.
func (c *Core) stageDamaged(p *part, w HintWrite, mark uint64) {
	batch := c.open()
	batch.Hints = append(batch.Hints, w)
	c.overlay.putHint(&w, batch.Seq)
	c.book.Damaged(p.id, w.Target, mark)
	c.rehint(p)
}

// rehint makes this batch save the partition's hint lines with its counters.
func (c *Core) rehint(p *part) {
	c.open()
	p.rehinted = true
	c.touch(p)
}

// touch makes this batch save the partition's counters.
func (c *Core) touch(p *part) {
	if !p.dirty {
		p.dirty = true
		c.touched = append(c.touched, p)
	}
}

func (c *Core) closeBatch() {
	if c.batch == nil {
		return
	}
	for _, p := range c.touched {
		p.dirty = false
		if p.rehinted {
			p.counters.Hints, p.rehinted = c.book.Lines(p.id), false
		}
		if !p.counters.equal(&p.written) { // an overwrite of the same size changes no counter
			c.batch.Counters = append(c.batch.Counters, CountersWrite{p.id, p.counters})
			p.written = p.counters
		}
	}
	c.touched = c.touched[:0]
	c.lastRecords, c.strong.records = len(c.batch.Records), max(len(c.batch.Strong), c.strong.records*3/4)
	c.ready.Batch, c.batch = c.batch, nil
}

// sortedKeys returns m's keys in order, for deterministic iteration.
func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K {
	return slices.Sorted(maps.Keys(m))
}

package core

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

// record returns a key's newest local object and the batch that makes it durable (0 if it already is). It
// returns ErrCorrupt for a damaged record.
func (k *kernel) record(p uint32, b hashring.BucketID, key []byte) (*version.Object, uint64, error) {
	return k.readRecord(p, b, key, step.Engine.Record)
}

// summary is like record, but large values may be missing (E17).
func (k *kernel) summary(p uint32, b hashring.BucketID, key []byte) (*version.Object, uint64, error) {
	return k.readRecord(p, b, key, step.Engine.Summary)
}

// summaryIf returns a summary only if enough accepts it, and otherwise the record.
func (k *kernel) summaryIf(p uint32, b hashring.BucketID, key []byte, enough func(summary *version.Object) bool) (*version.Object, uint64, error) {
	o, seq, err := k.summary(p, b, key)
	if o.IsSummary() && !enough(o) {
		return k.record(p, b, key)
	}
	return o, seq, err
}

func (k *kernel) readRecord(p uint32, b hashring.BucketID, key []byte, read func(step.Engine, uint32, hashring.BucketID, []byte) (*version.Object, error)) (*version.Object, uint64, error) {
	if s := k.overlay.record(p, b, key); s != nil {
		return s.object, s.seq, nil
	}
	if k.quarantined(p, b, key) {
		k.stats.Corrupt++
		return nil, 0, step.ErrCorrupt
	}
	o, err := read(k.eng, p, b, key)
	if plant.Is(plant.CorruptIsAbsent) {
		err = nil
	}
	if err != nil {
		k.stats.Corrupt++
		k.part(p).forgetActors() // E1: their dots for the key may be lost
		k.foundDamaged(p, b, key)
	}
	return o, 0, err
}

// hint is like record, for a hint.
func (k *kernel) hint(p uint32, b hashring.BucketID, key []byte, target hashring.SID) (o *version.Object, gen, seq uint64, err error) {
	if s := k.overlay.hint(p, b, key, target); s != nil {
		return s.object, s.gen, s.seq, nil
	}
	o, gen, err = k.eng.Hint(p, b, key, target)
	return o, gen, 0, err
}

// openBatch returns this step's batch, creating it if necessary.
func (k *kernel) openBatch() *step.Batch {
	if k.batch == nil {
		k.lastSeq++
		k.batch = &step.Batch{Seq: k.lastSeq}
		if k.lastRecords > 0 {
			k.batch.Records = make([]step.RecordWrite, 0, min(k.lastRecords, maxSpare)+1)
		}
	}
	return k.batch
}

// stamp returns the next timestamp above seen. If that raises the clock's bound, the bound goes into this
// batch even if the write fails, and no stamp may leave before it is durable (E9). A seen far in the
// future comes from a wrong clock or a forged context, and does not advance the clock.
func (k *kernel) stamp(seen version.HLC) version.HLC {
	near := seen
	if k.aheadMS(seen) > step.MaxSkew.Milliseconds() {
		near = 0
	}
	h, reserve := k.clock.Next(version.HLCAt(k.now.Cluster.Best), near)
	if reserve {
		batch := k.openBatch()
		batch.HLCBound, k.boundSeq = k.clock.Bound(), batch.Seq
	}
	return max(h, seen+1)
}

// stampBound returns the batch that the newest stamp must wait for.
func (k *kernel) stampBound() uint64 {
	if plant.Is(plant.StampBeforeBound) {
		return 0
	}
	return k.boundSeq
}

// stageRecord adds a key's new object, its leaf row and the partition's counters to the batch, and returns
// the batch's seq. A nil object drops the key, which an owner may do only after a purge round (E5).
func (k *kernel) stageRecord(p *part, b hashring.BucketID, key []byte, hash uint64, old, now *version.Object) uint64 {
	assert.That(now == nil || now.Valid(), "2", "an object must be valid before it is stored: %v", now)
	assert.That(!now.IsSummary(), "E17", "a summary must not be stored as a record: %v", now)
	assert.That(old == nil || now == nil || now.Context.Dominates(old.Context), "2.3", "a context only grows: %v then %v", old, now)
	if plant.Is(plant.TombstoneDropped) && now != nil && onlyTombstones(now) {
		now = nil
	}
	batch := k.openBatch()
	busy := k.overlay.putRecord(p.id, b, key, now, batch.Seq) && k.cfg.Hot == step.HotRelieve
	batch.Records = append(batch.Records, step.RecordWrite{p.id, b, key, step.LeafOf(hash), now, k.treePut(p, b, hash, old, now, batch.Seq), busy})
	k.hot.written(key)
	p.staged++
	k.noteChange(p, b, key, old, now)
	k.noteRow(p, b)
	p.countRecord(old, -1)
	p.countRecord(now, +1)
	k.touch(p)
	return batch.Seq
}

// stageGone drops a record that is in no tree, because this store left its partition or its bucket was
// deleted. The caller updates the counters.
func (k *kernel) stageGone(p *part, b hashring.BucketID, key []byte, leaf uint16) uint64 {
	batch := k.openBatch()
	batch.Records = append(batch.Records, step.RecordWrite{Partition: p.id, Bucket: b, Key: key, Leaf: leaf})
	k.overlay.putRecord(p.id, b, key, nil, batch.Seq)
	p.staged++
	return batch.Seq
}

// stageHint is like stageRecord, for a hint.
func (k *kernel) stageHint(p *part, w step.HintWrite, old *version.Object) uint64 {
	batch := k.openBatch()
	batch.Hints = append(batch.Hints, w)
	k.overlay.putHint(&w, batch.Seq)
	k.hot.written(w.Key)
	k.noteRow(p, w.Bucket)
	k.hintIndex.Kept(p.id, w.Target, uint64(w.Object.Size()), uint64(old.Size()), version.HLC(w.Gen).MS())
	k.touchHints(p)
	return batch.Seq
}

// stageDrop drops a hint. If it was not delivered, mark is the generation of the mark that covers it.
func (k *kernel) stageDrop(p *part, w step.HintWrite, old *version.Object, mark uint64) {
	batch := k.openBatch()
	batch.Hints = append(batch.Hints, w)
	k.overlay.putHint(&w, batch.Seq)
	if size := uint64(old.Size()); mark != 0 {
		k.hintIndex.Dropped(p.id, w.Target, size, mark)
	} else {
		k.hintIndex.Delivered(p.id, w.Target, size)
	}
	k.touchHints(p)
}

// stageDamaged drops an unreadable hint, covered by the mark of the given generation.
func (k *kernel) stageDamaged(p *part, w step.HintWrite, mark uint64) {
	batch := k.openBatch()
	batch.Hints = append(batch.Hints, w)
	k.overlay.putHint(&w, batch.Seq)
	k.hintIndex.Damaged(p.id, w.Target, mark)
	k.touchHints(p)
}

// touchHints makes this batch save the partition's hint lines with its counters.
func (k *kernel) touchHints(p *part) {
	k.openBatch()
	p.hintsDirty = true
	k.touch(p)
}

// touch makes this batch save the partition's counters.
func (k *kernel) touch(p *part) {
	if !p.dirty {
		p.dirty = true
		k.touched = append(k.touched, p)
	}
}

func (k *kernel) closeBatch() {
	if k.batch == nil {
		return
	}
	for _, p := range k.touched {
		p.dirty = false
		if p.hintsDirty {
			p.counters.Hints, p.hintsDirty = k.hintIndex.Lines(p.id), false
		}
		if !p.counters.Equal(&p.written) { // an overwrite of the same size changes no counter
			k.batch.Counters = append(k.batch.Counters, step.CountersWrite{p.id, p.counters})
			p.written = p.counters
		}
	}
	k.touched = k.touched[:0]
	k.lastRecords, k.lastStrong = len(k.batch.Records), max(len(k.batch.Strong), k.lastStrong*3/4)
	k.ready.Batch, k.batch = k.batch, nil
}

// aheadMS returns how many milliseconds a stamp is certainly ahead of the cluster time.
func (k *kernel) aheadMS(h version.HLC) int64 { return h.MS() - k.now.Cluster.LatestMS }

// generation returns a number that this store has never used for a hint. A clock stamp serves, because the
// clock's bound is durable.
func (k *kernel) generation() uint64 {
	return uint64(k.stamp(0))
}

// markMissed records that target missed a write in p, unless a mark already covers it.
func (k *kernel) markMissed(p *part, target hashring.SID) {
	if k.hintIndex.Covered(p.id, target) || plant.Is(plant.MarkNotRenewed) && k.hintIndex.Dirty(p.id, target) != 0 {
		return
	}
	k.hintIndex.Missed(p.id, target, k.generation())
	k.stats.MarksMade++
	k.touchHints(p)
}

package kernel

import (
	"encoding/binary"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/overlay"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// Records reads and stages the records of eventual buckets.
type Records struct {
	k      *Kernel
	staged overlay.Overlay[*version.Object] // nil: the record is dropped
	name   []byte                           // scratch for nameOf
}

// appendRowName appends what the names of records and hints in an overlay begin with.
func appendRowName(name []byte, p uint32, b hashring.BucketID) []byte {
	name = binary.BigEndian.AppendUint32(name, p)
	return binary.BigEndian.AppendUint64(name, uint64(b))
}

func (r *Records) nameOf(p uint32, b hashring.BucketID, key []byte) []byte {
	r.name = appendRowName(r.name[:0], p, b)
	r.name = append(r.name, key...)
	return r.name
}

func (r *Records) stagedRow(p uint32, b hashring.BucketID, key []byte) *overlay.Row[*version.Object] {
	if r.staged.Empty() {
		return nil
	}
	return r.staged.Get(r.nameOf(p, b, key))
}

// IsStaged reports whether a key has a change that is not durable yet, and that a Load therefore misses.
func (r *Records) IsStaged(p uint32, b hashring.BucketID, key []byte) bool {
	return r.stagedRow(p, b, key) != nil
}

// Get returns a key's newest local object, or nil, and the batch that makes it durable (0 if it already is). It
// returns ErrCorrupt for a damaged record, and quarantines it.
func (r *Records) Get(p uint32, b hashring.BucketID, key []byte) (*version.Object, uint64, error) {
	return r.read(p, b, key, step.Engine.Record)
}

// Summary is like Get, but large values may be missing (E17).
func (r *Records) Summary(p uint32, b hashring.BucketID, key []byte) (*version.Object, uint64, error) {
	return r.read(p, b, key, step.Engine.Summary)
}

// SummaryIf returns a summary only if enough accepts it, and otherwise the whole record.
func (r *Records) SummaryIf(
	p uint32, b hashring.BucketID, key []byte, enough func(summary *version.Object) bool,
) (*version.Object, uint64, error) {
	o, seq, err := r.Summary(p, b, key)
	if o.IsSummary() && !enough(o) {
		return r.Get(p, b, key)
	}
	return o, seq, err
}

// Stored returns the record as the engine has it, even if it is quarantined. It is for the repair of that record.
func (r *Records) Stored(p uint32, b hashring.BucketID, key []byte) (*version.Object, error) {
	return r.k.engine.Record(p, b, key)
}

// engineRead is Engine.Record or Engine.Summary.
type engineRead func(step.Engine, uint32, hashring.BucketID, []byte) (*version.Object, error)

func (r *Records) read(p uint32, b hashring.BucketID, key []byte, read engineRead) (*version.Object, uint64, error) {
	k := r.k
	if row := r.stagedRow(p, b, key); row != nil {
		return row.Contents, row.Seq(), nil
	}
	if k.Quarantine.Has(p, b, key) {
		k.stats.Corrupt++
		return nil, 0, step.ErrCorrupt
	}
	o, err := read(k.engine, p, b, key)
	if plant.Is(plant.CorruptIsAbsent) {
		err = nil
	}
	if err != nil {
		k.stats.Corrupt++
		k.Partition(p).ForgetActors() // their dots for the key may be lost (E1)
		k.Quarantine.Add(p, b, key)
	}
	return o, 0, err
}

// Stage adds a key's new object, its leaf row and the change of its tally to the batch, and returns the batch's
// seq. old is what the key has now. A nil object drops the key, which an owner may do only after a purge round (E5).
func (r *Records) Stage(p *Partition, b hashring.BucketID, key []byte, hash uint64, old, now *version.Object) uint64 {
	k := r.k
	assert.That(now == nil || now.Valid(), "2", "an object must be valid before it is stored: %v", now)
	assert.That(!now.IsSummary(), "E17", "a summary must not be stored as a record: %v", now)
	contextGrows := old == nil || now == nil || now.Context.Dominates(old.Context)
	assert.That(contextGrows, "2.3", "a context only grows: %v then %v", old, now)
	if plant.Is(plant.TombstoneDropped) && now != nil && OnlyTombstones(now) {
		now = nil
	}
	w := step.RecordWrite{Partition: p.id, Bucket: b, Key: key, Leaf: step.LeafOf(hash), Object: now, Version: now.Hash()}
	w.Quiet = now == nil && (old == nil || OnlyTombstones(old)) // no reader sees the purge of a tombstone
	w.OldSlot = step.PurgeSlotOf(old)
	seq := r.put(p, &w, k.cfg.Hot == step.HotRelieve)
	p.count(&w, hash, old)
	k.Hot.written(key)
	p.NoteRow(b)
	return seq
}

// count stages what w changes in its tally. old is the record that w replaces.
func (p *Partition) count(w *step.RecordWrite, hash uint64, old *version.Object) {
	totals, oldTotals := step.TotalsOf(w.Key, w.Object), step.TotalsOf(w.Key, old)
	if plant.Is(plant.CountersDrift) {
		oldTotals.Tombstones = 0
	}
	added := step.TallyWrite{
		Bucket: w.Bucket,
		Leaf:   w.Leaf,
		Digest: digestChange(w, hash, old.Hash()),
		Totals: totals.Minus(oldTotals),
	}
	if plant.Is(plant.TreeForgets) && totals.Tombstones > 0 {
		added.Digest = antientropy.Digest{}
	}
	p.stageTally(&added)
	if p.observer != nil {
		p.observer.OnChange(w.Key, step.ScrubbedRecord{Bucket: w.Bucket, Hash: hash, Version: w.Version, Totals: totals}, added)
	}
}

// digestChange returns what w adds to its leaf, if it replaces oldVersion.
func digestChange(w *step.RecordWrite, hash, oldVersion uint64) antientropy.Digest {
	return antientropy.DigestOf(w.Bucket, hash, w.Version).Minus(antientropy.DigestOf(w.Bucket, hash, oldVersion))
}

// StageGone drops the record of a leaf row without reading it, because this store left its partition or its bucket was
// deleted. The bucket's totals stay until the caller ends with Partition.ClearBucket.
func (r *Records) StageGone(p *Partition, row *step.Row) uint64 {
	w := step.RecordWrite{Partition: p.id, Bucket: row.Bucket, Key: row.Key, Leaf: row.Leaf}
	// A recovery of the ring may make this store an owner again half-way. Its trees must then not claim what it has dropped.
	if bucket, exists := r.k.ring.BucketByID(row.Bucket); exists {
		hash := protocol.Hash(bucket.Name, row.Key)
		p.Correct(step.TallyWrite{Bucket: w.Bucket, Leaf: w.Leaf, Digest: digestChange(&w, hash, row.Version)})
	}
	return r.put(p, &w, false)
}

// StageRepaired replaces a record that cannot be read. oldVersion is what its leaf row says, or 0 if it has none. The
// caller corrects the totals.
func (r *Records) StageRepaired(p *Partition, b hashring.BucketID, key []byte, hash, oldVersion uint64, now *version.Object) {
	w := step.RecordWrite{Partition: p.id, Bucket: b, Key: key, Leaf: step.LeafOf(hash), Object: now, Version: now.Hash()}
	r.put(p, &w, false)
	p.Correct(step.TallyWrite{Bucket: b, Leaf: w.Leaf, Digest: digestChange(&w, hash, oldVersion)})
}

// StageStale removes an entry of the purge index that its record, if there is one, does not have any more.
func (r *Records) StageStale(p *Partition, at step.PurgePos) {
	batch := r.k.openBatch()
	batch.Stale = append(batch.Stale, step.StaleEntry{Partition: p.id, PurgePos: at})
}

// put adds w to the batch and the overlay, and returns the batch's seq. With mayShare, the engine may write only the
// last of a key's records that it syncs together.
func (r *Records) put(p *Partition, w *step.RecordWrite, mayShare bool) uint64 {
	w.Quiet = r.leaveOutOfHistory(p.id, w.Bucket) || w.Quiet
	if !w.Quiet {
		r.k.Feeds.noteChange(p.id, w.Bucket)
	}
	batch := r.k.openBatch()
	row := r.staged.Open(r.nameOf(p.id, w.Bucket, w.Key))
	row.Contents = w.Object
	r.staged.Stage(row, batch.Seq)
	r.k.batches.count(w.Object.Size() + len(w.Key))
	w.Busy = mayShare && row.Rewritten()
	batch.Records = append(batch.Records, *w)
	if slot := step.PurgeSlotOf(w.Object); !slot.IsZero() {
		p.PurgeHeads.Note(slot.Pos(w.Bucket, w.Key))
	}
	for _, search := range p.searches {
		search.strike(w.Bucket, w.Key)
	}
	return batch.Seq
}

// maxWarmed is the byte limit of a preload. Real slices are far smaller.
const maxWarmed = 1 << 30

// Warm loads the records of rows into the engine's cache before calling then. A hundred synchronous table reads
// would stall clients for ten milliseconds. It is only an optimization: the callback still reads each
// record itself.
func (r *Records) Warm(p uint32, rows []step.Row, then func()) {
	r.preload(p, step.ObjectsQuery{Keys: rows, Brief: true}, then)
}

// WarmSummaries is Warm for records that are about to be dropped.
func (r *Records) WarmSummaries(p uint32, rows []step.Row, then func()) {
	r.preload(p, step.ObjectsQuery{Keys: rows, Brief: true, Summaries: true}, then)
}

func (r *Records) preload(p uint32, q step.ObjectsQuery, then func()) {
	if len(q.Keys) == 0 || r.k.LoadsFull() {
		then()
		return
	}
	l := step.Load{Partition: p, MaxRows: len(q.Keys), MaxBytes: maxWarmed, Query: q}
	r.k.Load(l, func(*step.Loaded) { then() })
}

// OnlyTombstones reports whether every sibling of o, which must not be nil, is a tombstone.
func OnlyTombstones(o *version.Object) bool {
	for i := range o.Siblings {
		if !o.Siblings[i].Tombstone {
			return false
		}
	}
	return true
}

package kernel

import (
	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/overlay"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// Hints reads and stages the hints and marks that this store holds for other stores (E3). A hint is a write that its
// target has missed. A mark says that the target has missed writes for which there is no hint.
type Hints struct {
	k      *Kernel
	index  *antientropy.HintIndex
	staged overlay.Overlay[stagedHint]
	name   []byte // scratch for nameOf
}

type stagedHint struct {
	object *version.Object // nil: the hint is dropped
	gen    uint64
}

func newHints(k *Kernel) Hints {
	budget := antientropy.HintBudget{Bytes: uint64(max(k.cfg.HintBytes, 0)), Age: max(k.cfg.HintAge, 0)}
	return Hints{k: k, index: antientropy.NewHintIndex(budget)}
}

// Index returns the totals of the hints and marks, by partition and target. Changes that must be durable go through
// the other methods of Hints.
func (h *Hints) Index() *antientropy.HintIndex { return h.index }

func (h *Hints) nameOf(p uint32, b hashring.BucketID, key []byte, target hashring.SID) []byte {
	h.name = appendRowName(h.name[:0], p, b)
	h.name = append(h.name, target[:]...)
	h.name = append(h.name, key...)
	return h.name
}

// Get returns the newest hint of a key for target, or nil, with its generation and the batch that makes it durable
// (0 if it already is). It returns ErrCorrupt for a damaged hint.
func (h *Hints) Get(p uint32, b hashring.BucketID, key []byte, target hashring.SID) (o *version.Object, gen, seq uint64, err error) {
	if !h.staged.Empty() {
		if row := h.staged.Get(h.nameOf(p, b, key, target)); row != nil {
			return row.Contents.object, row.Contents.gen, row.Seq(), nil
		}
	}
	o, gen, err = h.k.engine.Hint(p, b, key, target)
	return o, gen, 0, err
}

// Joined returns the join of all hints that this store holds for a key, including those for replaced stores.
func (h *Hints) Joined(p uint32, b *hashring.Bucket, key []byte) (joined *version.Object, seq uint64, err error) {
	h.k.Partition(p) // loads its lines
	for _, line := range h.index.Lines(p) {
		if line.Hints == 0 {
			continue
		}
		o, _, stagedIn, err := h.Get(p, b.ID, key, line.Target)
		if err != nil {
			return nil, 0, err
		}
		joined = version.Join(joined, o)
		seq = max(seq, stagedIn)
	}
	return h.k.Records.Resolve(b, joined), seq, nil
}

// Merge joins an object into the hint kept for target. Batch seq must be durable before that is acked. overBudget is
// called first if the hints have outgrown their budget.
func (h *Hints) Merge(
	p uint32, b *hashring.Bucket, key []byte, target hashring.SID, in *version.Object, overBudget func(),
) (seq uint64, why quorum.Reason) {
	k := h.k
	if k.RefusesAsStrong(b) {
		return 0, quorum.ReasonNotOwner
	}
	if why := k.checkCapacity(in); why != quorum.ReasonNone {
		return 0, why
	}
	switch h.index.Admit(uint64(in.Size())) {
	case antientropy.Refuse:
		k.stats.HintsRefused++
		h.MarkMissed(k.Partition(p), target)
		return 0, quorum.ReasonHintBudget
	case antientropy.KeepAndSweep:
		overBudget()
	}
	old, _, seq, err := h.Get(p, b.ID, key, target)
	if err != nil {
		return 0, quorum.ReasonCorrupt
	}
	merged := version.Join(old, in)
	if plant.Is(plant.HintReplaced) {
		merged = in
	}
	merged = k.Records.ForgetOld(k.Records.Resolve(b, merged))
	if unchanged(old, merged) {
		return seq, quorum.ReasonNone
	}

	// The generation changes with every rewrite, so that a hand-off drops only what it delivered (E3).
	partition := k.Partition(p)
	w := step.HintWrite{Partition: p, Bucket: b.ID, Key: key, Target: target, Gen: h.newGeneration(), Object: merged}
	seq = h.put(partition, &w)
	h.index.Kept(p, target, uint64(merged.Size()), uint64(old.Size()), version.HLC(w.Gen).MS())
	k.stats.HintsKept++
	k.Hot.written(key)
	partition.NoteRow(b.ID)
	return seq, quorum.ReasonNone
}

// Drop removes a hint and reports whether it did. It keeps one that was rewritten after generation r.Gen, which other
// stores have synced. If lost is set, the target is not one of them and gets a mark (E3).
func (h *Hints) Drop(p *Partition, r *step.Row, lost bool) bool {
	old, gen, _, err := h.Get(p.id, r.Bucket, r.Key, r.Target)
	rewritten := gen != r.Gen && !plant.Is(plant.HintGeneration)
	if err != nil || old == nil || rewritten {
		return false
	}
	if lost {
		h.index.Dropped(p.id, r.Target, uint64(old.Size()), h.markFor(p.id, r.Target))
		h.k.stats.HintsDropped++
	} else {
		h.index.Delivered(p.id, r.Target, uint64(old.Size()))
	}
	h.put(p, &step.HintWrite{Partition: p.id, Bucket: r.Bucket, Key: r.Key, Target: r.Target, Gen: gen})
	if p.wasFallback && !plant.Is(plant.FallbackKeepsActor) {
		p.ForgetActors() // in the batch that drops what they may have minted (E1b)
	}
	return true
}

// KeepIntact returns the intact hints among rows, in the same array. It drops damaged hints and marks their targets,
// because they can never be delivered and their line would never empty (D4, E3).
func (h *Hints) KeepIntact(p *Partition, rows []step.Row) []step.Row {
	intact := rows[:0]
	for i := range rows {
		r := &rows[i]
		if !r.Damaged {
			intact = append(intact, *r)
			continue
		}
		if _, _, _, err := h.Get(p.id, r.Bucket, r.Key, r.Target); err == nil {
			continue // already dropped
		}
		h.k.stats.Corrupt++
		h.index.Damaged(p.id, r.Target, h.markFor(p.id, r.Target))
		h.put(p, &step.HintWrite{Partition: p.id, Bucket: r.Bucket, Key: r.Key, Target: r.Target})
		p.ForgetActors() // their dots for the key are lost (E1)
	}
	return intact
}

// put adds w to the batch and the overlay, and returns the batch's seq.
func (h *Hints) put(p *Partition, w *step.HintWrite) uint64 {
	batch := h.k.openBatch()
	batch.Hints = append(batch.Hints, *w)
	row := h.staged.Open(h.nameOf(w.Partition, w.Bucket, w.Key, w.Target))
	row.Contents = stagedHint{object: w.Object, gen: w.Gen}
	h.staged.Stage(row, batch.Seq)
	h.k.batches.count(w.Object.Size() + len(w.Key))
	p.touchHints()
	return batch.Seq
}

// newGeneration returns a number that this store has never used for a hint or a mark. A clock stamp serves, because
// the clock's bound is durable.
func (h *Hints) newGeneration() uint64 { return uint64(h.k.Stamp(0)) }

// markFor returns the generation of the mark that covers a hint dropped now.
func (h *Hints) markFor(p uint32, target hashring.SID) uint64 {
	if h.index.Covered(p, target) {
		return h.index.Dirty(p, target)
	}
	h.k.stats.MarksMade++
	return h.newGeneration()
}

// MarkMissed records that target missed a write in p, unless a mark already covers it.
func (h *Hints) MarkMissed(p *Partition, target hashring.SID) {
	if h.index.Covered(p.id, target) {
		return
	}
	if plant.Is(plant.MarkNotRenewed) && h.index.Dirty(p.id, target) != 0 {
		return
	}
	h.index.Missed(p.id, target, h.newGeneration())
	h.k.stats.MarksMade++
	p.touchHints()
}

// PassMark transfers target's mark to the owners that replaced it.
func (h *Hints) PassMark(p uint32, target hashring.SID, heirs []hashring.SID) {
	h.index.Inherit(p, target, heirs, h.newGeneration())
	h.k.Partition(p).touchHints()
}

// ClearMark clears target's mark, unless it has been renewed since generation gen.
func (h *Hints) ClearMark(p *Partition, target hashring.SID, gen uint64) {
	if h.index.Clear(p.id, target, gen) {
		h.k.stats.MarksCleared++
		p.touchHints()
	}
}

func (h *Hints) addStats(s *step.Stats) {
	s.HintsByTarget = map[hashring.SID]uint64{}
	for _, p := range h.index.Partitions() {
		lines := h.index.Lines(p)
		s.Owed = append(s.Owed, step.PartitionHints{Partition: p, Lines: lines})
		for _, line := range lines {
			s.Hints += line.Hints
			s.HintBytes += line.Bytes
			s.HintsByTarget[line.Target] += line.Hints
			if line.Dirty != 0 {
				s.Marks++
			}
			if line.Hints > 0 && (s.OldestHintMS == 0 || line.OldestMS < s.OldestHintMS) {
				s.OldestHintMS = line.OldestMS
			}
		}
	}
}

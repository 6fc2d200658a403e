package antientropy

import (
	"maps"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/internal/plant"
)

// HintLine summarizes a store's hints for one partition and target. The core stores a partition's lines in
// its counters row.
type HintLine struct {
	Target hashring.SID
	Hints  uint64
	Bytes  uint64
	// OldestMS is a lower bound on the wall time of the oldest hint; a sweep makes it exact. It affects
	// only space, not safety. 0 in older rows means unknown.
	OldestMS int64
	// Dirty, if not 0, is the generation of a mark: a hint for the target was dropped or never kept. The
	// mark blocks the partition's purge rounds until the target has completed a thorough exchange, begun
	// after the mark, with every other owner.
	Dirty uint64
}

// HintBudget limits the hints that a store keeps.
type HintBudget struct {
	Bytes uint64
	Age   Duration // 0: no bound
}

// slack returns how far the hints may exceed the budget, so that new ones need not wait for a sweep.
func (b HintBudget) slack() uint64 { return b.Bytes / 8 }

// HintIndex accounts for a shard's hints and marks, so that no hint is lost silently (E3). It does not
// store the hints themselves.
//
// The caller supplies the generations. They must never repeat, even across restarts, or an old mark could
// be mistaken for a new one. The store's durable clock is a suitable source.
type HintIndex struct {
	budget HintBudget
	parts  map[uint32][]indexLine // by partition, each sorted by target
	bytes  uint64
}

// Place identifies a HintLine.
type Place struct {
	Partition uint32
	Target    hashring.SID
}

type indexLine struct {
	HintLine
	sweeping bool
	told     bool // the target may have been told of the mark
}

// NewHintIndex returns an empty index. Restore adds the lines saved by the previous run.
func NewHintIndex(b HintBudget) *HintIndex {
	return &HintIndex{budget: b, parts: make(map[uint32][]indexLine)}
}

// Restore adds a saved line. The previous process may have announced its mark, so the next miss renews it.
func (h *HintIndex) Restore(p uint32, l HintLine) {
	*h.line(p, l.Target) = indexLine{HintLine: l, told: true}
	h.bytes += l.Bytes
}

// Lines returns a partition's lines, sorted by target.
func (h *HintIndex) Lines(p uint32) []HintLine {
	lines := h.parts[p]
	if len(lines) == 0 {
		return nil
	}
	out := make([]HintLine, len(lines))
	for i := range lines {
		out[i] = lines[i].HintLine
	}
	return out
}

// Line returns the line for a partition and target, or the zero value if there is no hint or mark.
func (h *HintIndex) Line(p uint32, target hashring.SID) HintLine {
	if l := h.find(p, target); l != nil {
		return l.HintLine
	}
	return HintLine{}
}

// Bytes returns the total size of all hints.
func (h *HintIndex) Bytes() uint64 { return h.bytes }

// Partitions returns the partitions that have lines, in order.
func (h *HintIndex) Partitions() []uint32 {
	if len(h.parts) == 0 {
		return nil
	}
	return slices.Sorted(maps.Keys(h.parts))
}

func byTarget(l indexLine, target hashring.SID) int { return slices.Compare(l.Target[:], target[:]) }

func (h *HintIndex) find(p uint32, target hashring.SID) *indexLine {
	lines := h.parts[p]
	if i, ok := slices.BinarySearchFunc(lines, target, byTarget); ok {
		return &lines[i]
	}
	return nil
}

// line finds or creates a line. The pointer is valid until a line is added or removed.
func (h *HintIndex) line(p uint32, target hashring.SID) *indexLine {
	lines := h.parts[p]
	i, ok := slices.BinarySearchFunc(lines, target, byTarget)
	if !ok {
		lines = slices.Insert(lines, i, indexLine{HintLine: HintLine{Target: target}})
		h.parts[p] = lines
	}
	return &lines[i]
}

// Admission says whether a new hint fits in the budget.
type Admission uint8

const (
	// Keep means that the hint fits.
	Keep Admission = iota
	// KeepAndSweep means that the hint fits only in the slack. The caller must run a Sweep.
	KeepAndSweep
	// Refuse means that the hint does not fit. The caller must call Missed and must not ack.
	Refuse
)

func (a Admission) String() string { return [...]string{"keep", "keep and sweep", "refuse"}[a] }

// Admit checks whether size more bytes fit. The caller records the outcome with Kept or Missed.
func (h *HintIndex) Admit(size uint64) Admission {
	switch after := h.bytes + size; {
	case after <= h.budget.Bytes:
		return Keep
	case after <= h.budget.Bytes+h.budget.slack():
		return KeepAndSweep
	}
	return Refuse
}

// Kept records a staged hint of size bytes. was is the size of the hint that it replaces, or 0.
func (h *HintIndex) Kept(p uint32, target hashring.SID, size, was uint64, nowMS int64) {
	l := h.line(p, target)
	if l.Hints == 0 {
		l.OldestMS = nowMS
	}
	if was == 0 {
		l.Hints++
	} else {
		h.take(l, was)
	}
	l.Bytes += size
	h.bytes += size
}

func (h *HintIndex) take(l *indexLine, size uint64) {
	assert.That(l.Bytes >= size && h.bytes >= size, "E3", "hint bytes underflow: line has %d, total is %d, removing %d",
		l.Bytes, h.bytes, size)
	l.Bytes -= size
	h.bytes -= size
}

// Delivered removes a hint that its target has synced.
func (h *HintIndex) Delivered(p uint32, target hashring.SID, size uint64) {
	h.remove(p, target, size)
	h.removeIfUnused(p, target)
}

func (h *HintIndex) remove(p uint32, target hashring.SID, size uint64) {
	l := h.line(p, target)
	assert.That(l.Hints > 0, "E3", "hint count underflow")
	l.Hints--
	h.take(l, size)
	h.resetIfEmpty(l)
}

// resetIfEmpty clears the bytes that damaged hints have left in an empty line.
func (h *HintIndex) resetIfEmpty(l *indexLine) {
	if l.Hints == 0 {
		h.bytes -= l.Bytes
		l.Bytes = 0
	}
}

// Damaged removes an unreadable hint and sets a mark. The hint's size is unknown, so it keeps counting
// until the line is empty.
func (h *HintIndex) Damaged(p uint32, target hashring.SID, gen uint64) {
	l := h.line(p, target)
	assert.That(l.Hints > 0, "E3", "hint count underflow")
	l.Hints--
	h.resetIfEmpty(l)
	h.Missed(p, target, gen)
}

// Dropped removes an undelivered hint and sets a mark, which must go into the same batch.
func (h *HintIndex) Dropped(p uint32, target hashring.SID, size, gen uint64) {
	h.remove(p, target, size)
	if plant.Is(plant.DroppedUnmarked) {
		h.removeIfUnused(p, target)
		return
	}
	h.Missed(p, target, gen)
}

// Missed sets a mark for a hint that was refused, or for which there is no fallback. A mark does not count
// toward a quorum.
func (h *HintIndex) Missed(p uint32, target hashring.SID, gen uint64) {
	assert.That(gen != 0, "E3", "a mark needs a generation")
	l := h.line(p, target)
	l.Dirty, l.told = max(l.Dirty, gen), false
}

// Covered reports whether the existing mark also covers a write missed now. It does until the target is
// told of the mark. After that an exchange may already have passed the key, so the caller must call Missed
// with a new generation. A mark is thus written once per announcement, not once per write.
func (h *HintIndex) Covered(p uint32, target hashring.SID) bool {
	l := h.find(p, target)
	return l != nil && l.Dirty != 0 && !l.told
}

// Told records that the mark and its generation are being announced to the target.
func (h *HintIndex) Told(p uint32, target hashring.SID) {
	if l := h.find(p, target); l != nil {
		l.told = true
	}
}

// Dirty returns the generation of the mark, or 0 if there is none.
func (h *HintIndex) Dirty(p uint32, target hashring.SID) uint64 { return h.Line(p, target).Dirty }

// Clear removes the mark if its generation is still gen, and reports whether it did. After hearing of gen,
// the target must have run a complete, thorough exchange with every other owner.
func (h *HintIndex) Clear(p uint32, target hashring.SID, gen uint64) bool {
	l := h.find(p, target)
	if l == nil || l.Dirty == 0 {
		return false
	}
	if l.Dirty != gen && !plant.Is(plant.MarkOldGeneration) {
		return false // the target has missed more writes since
	}
	l.Dirty = 0
	h.removeIfUnused(p, target)
	return true
}

func (h *HintIndex) removeIfUnused(p uint32, target hashring.SID) {
	if l := h.find(p, target); l == nil || l.Hints != 0 || l.Dirty != 0 {
		return
	}
	h.parts[p] = slices.DeleteFunc(h.parts[p], func(l indexLine) bool { return l.Target == target })
	if len(h.parts[p]) == 0 {
		delete(h.parts, p)
	}
}

// Pending counts the undelivered hints and the marks that block a partition's purge round.
func (h *HintIndex) Pending(p uint32) (hints, marks uint64) {
	for _, l := range h.parts[p] {
		hints += l.Hints
		if l.Dirty != 0 {
			marks++
		}
	}
	return hints, marks
}

// Sweep describes which of a line's hints to drop: those kept before BeforeMS or, if that is 0, the oldest
// until Bytes are freed. A Picker selects them.
type Sweep struct {
	Partition uint32
	Target    hashring.SID
	BeforeMS  int64
	Bytes     uint64
}

// Sweep returns the next sweep that the budget requires, if any. Among the lines for which may returns
// true, it picks the one with the oldest hint. A line has one sweep at a time, until Swept is called.
func (h *HintIndex) Sweep(nowMS int64, may func(p uint32, target hashring.SID) bool) (Sweep, bool) {
	before := nowMS - int64(h.budget.Age/time.Millisecond)
	aged := func(l *indexLine) bool { return h.budget.Age > 0 && l.OldestMS < before }
	var best *indexLine
	var at uint32
	for _, p := range h.Partitions() {
		for i := range h.parts[p] {
			l := &h.parts[p][i]
			if l.Hints == 0 || l.sweeping {
				continue
			}
			oldest := best == nil || l.OldestMS < best.OldestMS
			mustGo := aged(l) || h.bytes > h.budget.Bytes
			if oldest && mustGo && may(p, l.Target) {
				best, at = l, p
			}
		}
	}
	if best == nil {
		return Sweep{}, false
	}
	s := Sweep{Partition: at, Target: best.Target}
	if aged(best) {
		s.BeforeMS = before
	} else {
		s.Bytes = h.bytes - h.budget.Bytes
	}
	best.sweeping = true
	return s, true
}

// Swept ends a sweep. oldestMS is the time of the oldest remaining hint, or 0 if the sweep did not finish.
func (h *HintIndex) Swept(p uint32, target hashring.SID, oldestMS int64) {
	if l := h.find(p, target); l != nil {
		l.sweeping = false
		if l.Hints > 0 && oldestMS != 0 {
			l.OldestMS = oldestMS
		}
	}
}

// Orphans returns the lines whose target no longer owns the partition. The caller sends their hints to the
// current owners, calls Delivered once those have synced, and moves the marks with Inherit.
func (h *HintIndex) Orphans(owns func(p uint32, target hashring.SID) bool) (out []Place) {
	for _, p := range h.Partitions() {
		for i := range h.parts[p] {
			if t := h.parts[p][i].Target; !owns(p, t) {
				out = append(out, Place{p, t})
			}
		}
	}
	return out
}

// Inherit moves a mark to the current owners, since any of them may lack the dropped writes. gen is a new
// generation.
func (h *HintIndex) Inherit(p uint32, target hashring.SID, owners []hashring.SID, gen uint64) {
	if h.Dirty(p, target) == 0 || len(owners) == 0 {
		return
	}
	for _, o := range owners {
		h.Missed(p, o, gen)
	}
	if !slices.Contains(owners, target) {
		h.find(p, target).Dirty = 0
	}
	h.removeIfUnused(p, target)
}

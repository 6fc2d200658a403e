package hashring

import (
	"cmp"
	"slices"

	"github.com/quoratedb/quorate/internal/plant"
)

// balance turns a target layout into changes.
type balance struct {
	*layout
	plan     *Plan
	alive    func(SID) bool
	gone     map[SID]bool // silent stores to be replaced
	replaced []SID        // gone stores that have no places left, and get none
	widths   uint32
	room     func(SID) bool // whether the store has free disk space
	resizeTo int            // the target n of the bucket being resized, or 0
	urgent   []task
}

// class says what a place needs. The classes before later call for a change now, most urgent first.
type class int

const (
	unwanted   class = iota // a move to abort
	endangered              // a place without a full owner
	drained
	resized // a bucket gains or loses a place
	uneven
	later // the change must wait
	moving
	stuck // the place should move, but no store can take it
	rests
)

type task struct {
	class  class
	full   int         // the number of reachable full owners
	change PlaceChange // an empty Kind means that To is appended to the list
}

func (b *balance) changes() {
	for p := range b.lists {
		part := &b.s.Partitions[p]
		if b.keepLeaver(uint32(p), part) {
			continue
		}
		if len(part.Replicas) <= b.s.targetReplicas() || !b.shorten(uint32(p), part) {
			b.partition(p, part)
		}
	}
	slices.SortFunc(b.urgent, func(x, y task) int {
		return cmp.Or(cmp.Compare(x.class, y.class), cmp.Compare(x.full, y.full), cmp.Compare(x.change.Partition, y.change.Partition))
	})
	for i := range b.urgent {
		b.plan.Changes = append(b.plan.Changes, b.urgent[i].change)
	}
}

// shorten plans to remove one place from a list that is too long, and reports whether it planned a change.
// It removes a retired store's place or else the last one, and only if all other owners are full and
// reachable. During the removal writes need a majority of the others, so it cancels the removal if too few
// are reachable.
func (b *balance) shorten(p uint32, part *Partition) bool {
	last := part.Replicas[len(part.Replicas)-1]
	for i, sid := range part.Replicas {
		if b.s.superfluous(part, i, b.widths) {
			last = sid
			break
		}
	}
	full, away := b.answering(part), 0
	for i, sid := range part.Replicas {
		if sid != last && !(b.s.full(part, i) && b.alive(sid)) {
			away++
		}
	}
	next := task{class: uneven, full: full, change: PlaceChange{Partition: p, Epoch: part.PlanEpoch(), Kind: PlaceLeave, From: last}}
	others := len(part.Replicas) - 1
	switch {
	case part.Leaving && others-away < Majority(others):
		next.class, next.change.Kind = unwanted, PlaceStay
	case part.Leaving || away > 0 || !b.alive(last) && !b.s.retired(last) || part.Moving != nil:
		b.plan.Long = append(b.plan.Long, p)
		return false
	}
	b.urgent = append(b.urgent, next)
	return true
}

// partition plans the most urgent change of p.
func (b *balance) partition(p int, part *Partition) {
	first, again := task{class: later}, false
	for i := range b.lists[p] {
		st := &b.lists[p][i]
		if st.at == st.was && part.Moving == nil {
			continue
		}
		next := b.next(p, i, st)
		switch next.class {
		case rests:
		case moving:
			b.plan.Moving++
		case stuck:
			b.plan.Stuck++
		default:
			b.plan.Later++
		}
		if next.class < first.class {
			first, again = next, next.class == unwanted && st.at != st.was
		}
	}
	if first.class > resized && b.resize(uint32(p), part) || first.class == later {
		return
	}
	if !again { // otherwise the place still has to move after the abort
		b.plan.Later--
	}
	c := &first.change
	c.Partition, c.Epoch = uint32(p), part.PlanEpoch()
	if c.Kind == "" {
		b.plan.Grow = append(b.plan.Grow, Place{Partition: c.Partition, Epoch: c.Epoch, SID: c.To})
		return
	}
	first.full = b.answering(part)
	b.urgent = append(b.urgent, first)
}

// resize plans the next step for the bucket being resized, which needs all owners. It reports whether a
// step is planned or in progress.
func (b *balance) resize(p uint32, part *Partition) bool {
	z, list := part.Resize, len(part.Replicas)
	if z.Stage != "" {
		return true
	}
	if z.N == b.resizeTo || !b.s.mayResize(part) || b.answering(part) < list {
		return false
	}
	store := part.Replicas[min(z.N, list)-1]
	if z.N < min(b.resizeTo, list) {
		if store = part.Replicas[z.N]; !b.room(store) {
			return false
		}
	}
	b.urgent = append(b.urgent, task{class: resized, full: list, change: PlaceChange{Partition: p, Epoch: part.PlanEpoch(), Kind: PlaceResize, From: store}})
	return true
}

// keepLeaver cancels the stage in which a bucket gives up a place if an owner does not answer.
// The stage could not end, and while it lasts writes need more owners than they ask for.
func (b *balance) keepLeaver(p uint32, part *Partition) bool {
	if part.Resize.Stage != ResizeLeave || b.answering(part) == len(part.Replicas) {
		return false
	}
	stay := PlaceChange{Partition: p, Epoch: part.PlanEpoch(), Kind: PlaceStay, From: part.ResizeStore()}
	b.urgent = append(b.urgent, task{class: unwanted, full: b.answering(part), change: stay})
	return true
}

// answering counts the owners that are full and alive.
func (b *balance) answering(part *Partition) (n int) {
	for i, sid := range part.Replicas {
		if b.s.full(part, i) && b.alive(sid) {
			n++
		}
	}
	return n
}

// next returns the task for place i of partition p.
func (b *balance) next(p, i int, st *placePlan) task {
	part := &b.s.Partitions[p]
	var to SID
	now := false
	if st.at != noIndex {
		to, now = b.stores[st.at].sid, b.ready(p, st.at)
	}
	if st.was == noIndex {
		switch {
		case st.at == noIndex:
			return task{class: rests} // no store is available
		case !now || part.Moving != nil || len(part.Building) > 0:
			return task{class: later}
		}
		return task{class: endangered, change: PlaceChange{To: to}}
	}
	from := part.Replicas[i]
	if b.rebuilt(from) && st.at != noIndex {
		if !now || !b.mayRebuild(part, i) {
			return task{class: later}
		}
		return task{class: endangered, change: PlaceChange{Kind: PlaceRebuild, From: from, To: to}}
	}
	if m := part.Moving; m != nil && m.From == from {
		if st.at == st.way && st.at != noIndex && !b.stalls(part) {
			return task{class: moving}
		}
		return task{class: unwanted, change: PlaceChange{Kind: PlaceAbort, From: m.From, To: m.To}}
	}
	switch {
	case st.at == st.was:
		return task{class: rests}
	case st.at == noIndex:
		return task{class: stuck}
	}
	return b.copy(part, i, PlaceChange{Kind: PlaceCopy, From: from, To: to}, now)
}

// copy plans a move between two live stores. The joint stage needs both, so a move for load balance waits
// until all owners are healthy, and no move begins in a partition without a majority.
func (b *balance) copy(part *Partition, i int, c PlaceChange, now bool) task {
	full, why := b.answering(part), uneven
	at, _ := b.s.find(c.From)
	if b.s.Stores[at].State == StoreDraining {
		why = drained
	}
	switch {
	case !now, part.Moving != nil, part.Leaving, !b.s.full(part, i), !b.alive(c.From), full < Majority(len(part.Replicas)),
		why == uneven && (full < len(part.Replicas) || b.s.Fewer != 0): // shrinking lists will change the loads
		return task{class: later}
	}
	return task{class: why, change: c}
}

// rebuilt reports whether the store's places must be rebuilt from other owners instead of moved.
func (b *balance) rebuilt(sid SID) bool {
	i, _ := b.s.find(sid)
	return b.s.Stores[i].State == StoreRetired || b.gone[sid]
}

// mayRebuild enforces V13: one rebuild at a time and, unless the store is retired, only while the other
// reachable owners are a majority of the list. That excludes lists of two.
func (b *balance) mayRebuild(part *Partition, i int) bool {
	for _, sid := range part.Building {
		if sid != part.Replicas[i] {
			return false
		}
	}
	need := 1
	if b.gone[part.Replicas[i]] && !plant.Is(plant.PlanPairs) {
		need = Majority(len(part.Replicas))
	}
	_, alone := b.s.alone(part, i, b.widths)
	return !alone && b.answering(part) >= need
}

// stalls reports whether a joint move costs part its majority because the new store is unreachable.
func (b *balance) stalls(part *Partition) bool {
	m := part.Moving
	if !m.Joint || b.alive(m.To) || plant.Is(plant.PlanAbortsNever) {
		return false
	}
	others := b.answering(part)
	if b.alive(m.From) {
		others--
	}
	return others < Majority(len(part.Replicas))
}

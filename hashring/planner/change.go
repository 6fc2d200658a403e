package planner

import (
	"cmp"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// balancer turns a target layout into changes.
type balancer struct {
	*layout
	plan     *Plan
	alive    func(hashring.SID) bool
	gone     map[hashring.SID]bool // silent stores to be replaced
	replaced []hashring.SID        // gone stores that have no places left, and get none
	widths   uint32
	room     func(hashring.SID) bool // whether the store has free disk space
	resizeTo int                     // the target n of the bucket being resized, or 0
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
	full   int                  // the number of reachable full owners
	change hashring.PlaceChange // an empty Kind means that To is appended to the list
}

func (b *balancer) changes() {
	for p := range b.lists {
		part := &b.s.Partitions[p]
		if b.keepLeaver(uint32(p), part) {
			continue
		}
		if len(part.Replicas) <= b.s.TargetReplicas() || !b.shorten(uint32(p), part) {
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
func (b *balancer) shorten(p uint32, part *hashring.Partition) bool {
	last := part.Replicas[len(part.Replicas)-1]
	for i, sid := range part.Replicas {
		if b.s.Superfluous(part, i, b.widths) {
			last = sid
			break
		}
	}
	full, away := b.answering(part), 0
	for i, sid := range part.Replicas {
		if sid != last && !(b.s.FullAt(part, i) && b.alive(sid)) {
			away++
		}
	}
	next := task{
		class:  uneven,
		full:   full,
		change: hashring.PlaceChange{Partition: p, Epoch: part.PlanEpoch(), Kind: hashring.PlaceLeave, From: last},
	}
	others := len(part.Replicas) - 1
	lastIsAway := !b.alive(last) && !b.s.IsRetired(last)
	switch {
	case part.Leaving && others-away < hashring.Majority(others):
		next.class, next.change.Kind = unwanted, hashring.PlaceStay
	case part.Leaving || away > 0 || lastIsAway || part.Moving != nil:
		b.plan.Long = append(b.plan.Long, p)
		return false
	}
	b.urgent = append(b.urgent, next)
	return true
}

// partition plans the most urgent change of p.
func (b *balancer) partition(p int, part *hashring.Partition) {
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
	if first.class > resized && b.resize(uint32(p), part) {
		return
	}
	if first.class == later {
		return
	}
	if !again { // otherwise the place still has to move after the abort
		b.plan.Later--
	}
	c := &first.change
	c.Partition, c.Epoch = uint32(p), part.PlanEpoch()
	if c.Kind == "" {
		b.plan.Grow = append(b.plan.Grow, hashring.Place{Partition: c.Partition, Epoch: c.Epoch, SID: c.To})
		return
	}
	first.full = b.answering(part)
	b.urgent = append(b.urgent, first)
}

// resize plans the next step for the bucket being resized, which needs all owners. It reports whether a
// step is planned or in progress.
func (b *balancer) resize(p uint32, part *hashring.Partition) bool {
	z, list := part.Resize, len(part.Replicas)
	if z.Stage != "" {
		return true
	}
	if z.N == b.resizeTo || !b.s.MayResize(part) || b.answering(part) < list {
		return false
	}
	store := part.Replicas[min(z.N, list)-1]
	if z.N < min(b.resizeTo, list) {
		store = part.Replicas[z.N]
		if !b.room(store) {
			return false
		}
	}
	b.urgent = append(b.urgent, task{
		class:  resized,
		full:   list,
		change: hashring.PlaceChange{Partition: p, Epoch: part.PlanEpoch(), Kind: hashring.PlaceResize, From: store},
	})
	return true
}

// keepLeaver cancels the stage in which a bucket gives up a place if an owner does not answer.
// The stage could not end, and while it lasts writes need more owners than they ask for.
func (b *balancer) keepLeaver(p uint32, part *hashring.Partition) bool {
	if part.Resize.Stage != hashring.ResizeLeave || b.answering(part) == len(part.Replicas) {
		return false
	}
	stay := hashring.PlaceChange{Partition: p, Epoch: part.PlanEpoch(), Kind: hashring.PlaceStay, From: part.ResizeStore()}
	b.urgent = append(b.urgent, task{class: unwanted, full: b.answering(part), change: stay})
	return true
}

// answering counts the owners that are full and alive.
func (b *balancer) answering(part *hashring.Partition) (n int) {
	for i, sid := range part.Replicas {
		if b.s.FullAt(part, i) && b.alive(sid) {
			n++
		}
	}
	return n
}

// next returns the task for place i of partition p.
func (b *balancer) next(p, i int, st *placePlan) task {
	part := &b.s.Partitions[p]
	var to hashring.SID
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
		return task{class: endangered, change: hashring.PlaceChange{To: to}}
	}
	from := part.Replicas[i]
	if b.rebuilt(from) && st.at != noIndex {
		if !now || !b.mayRebuild(part, i) {
			return task{class: later}
		}
		return task{class: endangered, change: hashring.PlaceChange{Kind: hashring.PlaceRebuild, From: from, To: to}}
	}
	if m := part.Moving; m != nil && m.From == from {
		if st.at == st.way && st.at != noIndex && !b.stalls(part) {
			return task{class: moving}
		}
		return task{class: unwanted, change: hashring.PlaceChange{Kind: hashring.PlaceAbort, From: m.From, To: m.To}}
	}
	switch {
	case st.at == st.was:
		return task{class: rests}
	case st.at == noIndex:
		return task{class: stuck}
	}
	return b.copy(part, i, hashring.PlaceChange{Kind: hashring.PlaceCopy, From: from, To: to}, now)
}

// copy plans a move between two live stores. The joint stage needs both, so a move for load balance waits
// until all owners are healthy, and no move begins in a partition without a majority.
func (b *balancer) copy(part *hashring.Partition, i int, c hashring.PlaceChange, now bool) task {
	full, why := b.answering(part), uneven
	at, _ := b.s.StoreIndex(c.From)
	if b.s.Stores[at].State == hashring.StoreDraining {
		why = drained
	}
	busy := part.Moving != nil || part.Leaving
	bothReady := now && b.s.FullAt(part, i) && b.alive(c.From)
	hasMajority := full >= hashring.Majority(len(part.Replicas))
	atRest := full == len(part.Replicas) && b.s.Fewer == 0 // shrinking lists will change the loads
	canWait := why == uneven && !atRest
	if busy || !bothReady || !hasMajority || canWait {
		return task{class: later}
	}
	return task{class: why, change: c}
}

// rebuilt reports whether the store's places must be rebuilt from other owners instead of moved.
func (b *balancer) rebuilt(sid hashring.SID) bool {
	i, _ := b.s.StoreIndex(sid)
	return b.s.Stores[i].State == hashring.StoreRetired || b.gone[sid]
}

// mayRebuild enforces V13: one rebuild at a time and, unless the store is retired, only while the other
// reachable owners are a majority of the list. That excludes lists of two.
func (b *balancer) mayRebuild(part *hashring.Partition, i int) bool {
	for _, sid := range part.Building {
		if sid != part.Replicas[i] {
			return false
		}
	}
	need := 1
	if b.gone[part.Replicas[i]] && !plant.Is(plant.PlanPairs) {
		need = hashring.Majority(len(part.Replicas))
	}
	_, alone := b.s.Alone(part, i, b.widths)
	return !alone && b.answering(part) >= need
}

// stalls reports whether a joint move costs part its majority because the new store is unreachable.
func (b *balancer) stalls(part *hashring.Partition) bool {
	m := part.Moving
	if !m.Joint || b.alive(m.To) || plant.Is(plant.PlanAbortsNever) {
		return false
	}
	others := b.answering(part)
	if b.alive(m.From) {
		others--
	}
	return others < hashring.Majority(len(part.Replicas))
}

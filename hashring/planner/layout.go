package planner

import (
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// layout computes the target replica lists. It starts from the current lists, vacates the places of
// departing stores, and ends with:
//
//  1. every place assigned, if there are enough stores;
//  2. each list spread over the zones as evenly as their stores allow, with a spare place in the home zone first;
//  3. balanced loads: the sum of load²/weight over all stores is minimal (the Sainte-Laguë method of
//     apportioning seats);
//  4. no more moves than 1 to 3 require.
//
// The goal depends only on the participating stores, not on the history of the lists, and replanning a
// partly executed layout yields the remainder. So plans do not oscillate.
type layout struct {
	s      *hashring.State
	stores []member
	number []int // by index in State.Stores: the index in stores, or noIndex
	lists  [][]placePlan
	cross  [][]int   // [position][store]: number of places
	held   [][]int32 // [store]: the lists it is in, plus stale entries; nil until needed
	next   []int     // [store]: where to resume searching held
	// ways counts the places that can move from one store to another, indexed by
	// [cost+1][from*len(stores)+to].
	ways   [3][]int32
	barred []bool // edges that conflicted with another edge of a cycle
}

// member is a store that has places or may get some.
type member struct {
	sid    hashring.SID
	zone   int
	away   bool // from the home zone
	weight int64
	load   int64
	takes  bool // it may have places
	now    bool // it can also receive one right now
}

// placePlan is one place of a list. The stores are indices into layout.stores, or noIndex.
type placePlan struct {
	was  int // the current store
	home int // the current store, if it may keep the place
	way  int // the destination of a move in progress
	at   int // the target store
}

type seated struct{ i, at int }

const noIndex = -1

// cost returns the number of new moves needed to assign the place to at. Staying, or finishing a move in
// progress, is free.
func (st *placePlan) cost(at int) int {
	if at == st.home || at == st.way {
		return 0
	}
	return 1
}

// newLayout loads the current lists. role reports whether a store may have places, and whether it can
// receive one now.
func newLayout(s *hashring.State, role func(*hashring.Store) (takes, now bool)) *layout {
	l := &layout{s: s, number: make([]int, len(s.Stores)), lists: make([][]placePlan, len(s.Partitions))}
	zones, _ := hashring.ZoneNumbers(s.Stores)
	owns := owning(s)
	for i := range s.Stores {
		st := &s.Stores[i]
		takes, now := role(st)
		l.number[i] = noIndex
		if takes || owns[i] {
			l.number[i] = len(l.stores)
			l.stores = append(l.stores, member{
				sid:    st.SID,
				zone:   zones[i],
				away:   s.AwayFromHome(st.SID),
				weight: st.Weight(),
				takes:  takes,
				now:    takes && now,
			})
		}
	}
	l.cross = make([][]int, hashring.MaxReplicas)
	for i := range l.cross {
		l.cross[i] = make([]int, len(l.stores))
	}
	n := s.Replicas
	seats := make([]placePlan, n*len(s.Partitions)) // one allocation for all lists
	for p := range s.Partitions {
		l.lists[p] = seats[p*n : p*n : (p+1)*n]
		l.read(p)
	}
	return l
}

// owning reports, for each store, whether it has or is receiving a place.
func owning(s *hashring.State) []bool {
	owns := make([]bool, len(s.Stores))
	mark := func(sid hashring.SID) {
		if i, ok := s.StoreIndex(sid); ok {
			owns[i] = true
		}
	}
	for p := range s.Partitions {
		for _, sid := range s.Partitions[p].Replicas {
			mark(sid)
		}
		if m := s.Partitions[p].Moving; m != nil {
			mark(m.To)
		}
	}
	return owns
}

func (l *layout) member(sid hashring.SID) int {
	i, ok := l.s.StoreIndex(sid)
	if !ok {
		return noIndex
	}
	return l.number[i]
}

// read loads list p. It treats a move in progress as finished.
func (l *layout) read(p int) {
	part := &l.s.Partitions[p]
	for i, sid := range part.Replicas[:min(len(part.Replicas), l.s.Replicas)] {
		x := l.member(sid)
		st := placePlan{was: x, home: x, way: noIndex, at: noIndex}
		if !l.stores[x].takes {
			st.home = noIndex
		}
		to := st.home
		if m := part.Moving; m != nil && m.From == sid && !plant.Is(plant.PlanForgetsMoves) {
			if y := l.member(m.To); l.stores[y].takes {
				st.way, to = y, y
			}
		}
		l.lists[p] = append(l.lists[p], st)
		l.assign(p, i, to)
	}
}

// assign assigns a place to a store, or to noIndex.
func (l *layout) assign(p, i, to int) {
	st := &l.lists[p][i]
	if st.at != noIndex {
		l.stores[st.at].load--
		l.cross[i][st.at]--
	}
	st.at = to
	if to != noIndex {
		l.stores[to].load++
		l.cross[i][to]++
		if l.held != nil {
			l.held[to] = append(l.held[to], int32(p))
		}
	}
}

// give performs the change that exchange evaluates, and returns the previous assignments.
func (l *layout) give(p, i, t int) (was [2]seated) {
	k, _, _ := l.exchange(p, i, t)
	was = [2]seated{{i, l.lists[p][i].at}, {k, noIndex}}
	if k != noIndex {
		was[1].at = l.lists[p][k].at
		l.assign(p, i, noIndex)
		l.assign(p, k, t)
		t = was[1].at
	}
	l.assign(p, i, t)
	return was
}

// put is like give but also updates l.ways.
func (l *layout) put(p, i, t int) [2]seated {
	l.count(p, -1)
	defer l.count(p, 1)
	return l.give(p, i, t)
}

// back undoes a put.
func (l *layout) back(p int, was [2]seated) {
	l.count(p, -1)
	for _, w := range was {
		if w.i != noIndex {
			l.assign(p, w.i, w.at)
		}
	}
	l.count(p, 1)
}

// exchange reports whether store t can replace the store at place i of list p without a worse spread over the
// zones, and the cost, from -1 to 1. If t has or is receiving another place k that it was going to lose, it
// keeps k, and i goes to the store that would have received k. Otherwise k is noIndex.
func (l *layout) exchange(p, i, t int) (k, cost int, ok bool) {
	list, to := l.lists[p], &l.stores[t]
	st := &list[i]
	if !to.takes || st.at == t {
		return noIndex, 0, false
	}
	k = noIndex
	for j := range list {
		o := &list[j]
		if j == i {
			continue
		}
		if o.at == t {
			return noIndex, 0, false
		}
		if o.home == t || o.way == t {
			k = j
		}
	}
	changesZone := st.at != noIndex && l.stores[st.at].zone != to.zone
	if changesZone && l.crowding(p, i, t) > l.crowding(p, i, st.at) {
		return noIndex, 0, false
	}
	get := t
	if k != noIndex {
		get, cost = list[k].at, -list[k].cost(list[k].at)
	}
	if get == noIndex {
		return noIndex, 0, false
	}
	if st.home == noIndex && st.way != get && !l.ready(p, get) {
		return noIndex, 0, false // a departing store must not wait for one that is not ready
	}
	return k, max(-1, cost+st.cost(get)-st.cost(st.at)), true
}

// ready reports whether store t can be given a place of list p now.
func (l *layout) ready(p, t int) bool {
	return l.stores[t].now && l.s.Partitions[p].MayReturn(uint32(p), l.stores[t].sid) == nil
}

// crowding says how bad t's zone is for place i of list p. It grows with the list's other places in that zone. Of two zones
// with equally many, the home zone is the better one: it thus has a member in every list, and most members if there are two zones.
func (l *layout) crowding(p, i, t int) (n int) {
	for j := range l.lists[p] {
		if at := l.lists[p][j].at; j != i && at != noIndex && l.stores[at].zone == l.stores[t].zone {
			n += 2
		}
	}
	if l.stores[t].away {
		n++
	}
	return n
}

// seatAll finds a store for each place that has none.
func (l *layout) seatAll() {
	for p := range l.lists {
		for i := range l.lists[p] {
			if l.lists[p][i].at != noIndex {
				continue
			}
			best, least := noIndex, 0
			for t := range l.stores {
				if _, _, ok := l.exchange(p, i, t); !ok {
					continue
				}
				crowding := l.crowding(p, i, t)
				if best == noIndex || crowding < least || crowding == least && l.lighter(i, t, best) {
					best, least = t, crowding
				}
			}
			if best != noIndex {
				l.give(p, i, best)
			}
		}
	}
}

// lighter reports whether t has less weighted load than the other store or, on a tie, fewer places at
// position i.
func (l *layout) lighter(i, t, than int) bool {
	if a, b := l.stores[t].up(), l.stores[than].up(); a != b {
		return a < b
	}
	return l.cross[i][t] < l.cross[i][than]
}

// spreadZones moves places from crowded zones to less crowded ones. Each move lowers a list's total crowding, so it ends.
func (l *layout) spreadZones() {
	if !slices.ContainsFunc(l.stores, func(m member) bool { return m.zone != l.stores[0].zone }) {
		return
	}
	for p := range l.lists {
		for l.spreadOne(p) {
		}
	}
}

// spreadOne makes the move that helps list p most, and reports whether there was one.
func (l *layout) spreadOne(p int) bool {
	best, to := noIndex, noIndex
	var least [4]int64
	for i := range l.lists[p] {
		st := &l.lists[p][i]
		if st.at == noIndex {
			continue
		}
		before := l.crowding(p, i, st.at)
		for t := range l.stores {
			change := l.crowding(p, i, t) - before
			if change >= 0 {
				continue
			}
			_, cost, ok := l.exchange(p, i, t)
			key := [4]int64{int64(change), int64(cost), l.stores[t].up() - l.stores[st.at].down(), int64(l.cross[i][t] - l.cross[i][st.at])}
			if ok && (best == noIndex || slices.Compare(key[:], least[:]) < 0) {
				best = i
				to = t
				least = key
			}
		}
	}
	if best != noIndex {
		l.give(p, best, to)
	}
	return best != noIndex
}

// lengthen pads list p to length n with empty places.
func (l *layout) lengthen(p, n int) {
	for len(l.lists[p]) < n {
		l.lists[p] = append(l.lists[p], placePlan{was: noIndex, home: noIndex, way: noIndex, at: noIndex})
	}
}

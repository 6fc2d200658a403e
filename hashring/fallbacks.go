package hashring

import (
	"slices"

	"github.com/quoratedb/quorate/internal/plant"
)

// preference is one partition's stores in order of preference: its replica list, then all others. It omits
// stores that cannot be fallbacks.
type preference struct {
	order []SID
	// skip[n] is the index in order at which the fallbacks of a bucket with n owners begin.
	skip [MaxReplicas + 1]uint8
}

// FallbackCache computes and caches the fallbacks of a ring's partitions. It is lazy, because each list depends
// on many others and most are never needed before the ring changes. It is not safe for concurrent use.
type FallbackCache struct {
	ring  *Ring
	walk  *walker      // nil until first used
	found []preference // by partition, a slice because every request reads it; a nil order is not computed yet
}

// FallbackCache returns an empty cache of r's fallbacks.
func (r *Ring) FallbackCache() *FallbackCache { return &FallbackCache{ring: r} }

// Of returns the fallbacks for the first n owners of p in order of preference: the rest of the replica
// list; then the next distinct stores clockwise, new zones first; then the stores that own nothing,
// rotated by partition. It omits draining, suspect and retired stores, but does not check liveness. The
// caller must not modify the result.
func (f *FallbackCache) Of(p uint32, n int) []SID {
	if int(p) >= len(f.ring.Partitions) {
		return nil
	}
	if f.walk == nil {
		f.walk, f.found = newWalker(f.ring), make([]preference, len(f.ring.Partitions))
	}
	s := &f.found[p]
	if s.order == nil {
		*s = f.walk.from(int(p))
	}
	return s.order[s.skip[max(0, min(n, len(s.skip)-1))]:]
}

// walker finds the stores clockwise from each partition. It works on indices into
// State.Stores, so that a large ring is walked without hashing ids.
type walker struct {
	s      *State
	lists  [][]int // replica lists
	zone   []int   // zone number, by store
	owners int     // the number of stores in at least one list
	idle   []int   // possible fallbacks that are in no list, sorted by SID

	seen  []int // by store: the last walk that visited it
	zoned []int // by zone: the last walk that visited it
	walk  int
}

func newWalker(r *Ring) *walker {
	s := r.State
	w := &walker{s: s, lists: r.lists, seen: make([]int, len(s.Stores))}
	zone, zones := ZoneNumbers(s.Stores)
	w.zone, w.zoned = zone, make([]int, zones)
	owns := make([]bool, len(s.Stores))
	for _, list := range w.lists {
		for _, at := range list {
			if !owns[at] {
				owns[at] = true
				w.owners++
			}
		}
	}
	for i := range s.Stores {
		if !owns[i] && s.Stores[i].canBeFallback() {
			w.idle = append(w.idle, i)
		}
	}
	return w
}

// indices returns the indices of sids in Stores.
func (s *State) indices(sids []SID) []int {
	list := make([]int, 0, len(sids))
	for _, sid := range sids {
		if at, ok := s.StoreIndex(sid); ok { // State.Check rejects unknown stores, but a lookup must not crash on one
			list = append(list, at)
		}
	}
	return list
}

// from returns the preference order of partition p.
func (w *walker) from(p int) preference {
	w.walk++
	out := preference{order: make([]SID, 0, len(w.s.Stores))}
	for i, at := range w.lists[p] {
		w.seen[at], w.zoned[w.zone[at]] = w.walk, w.walk
		out.order = w.add(out.order, at)
		for n := i + 1; n < len(out.skip); n++ {
			out.skip[n] = uint8(len(out.order))
		}
	}
	for _, at := range w.zonesFirst(w.clockwise(p)) {
		out.order = w.add(out.order, at)
	}
	for i := range w.idle {
		out.order = w.add(out.order, w.idle[(p+i)%len(w.idle)])
	}
	if m := w.s.Partitions[p].Moving; m != nil && !plant.Is(plant.MoveStandsIn) { // the destination already receives every write (V1)
		out.order = slices.DeleteFunc(out.order, func(sid SID) bool { return sid == m.To })
	}
	return out
}

func (w *walker) add(order []SID, at int) []SID {
	if !w.s.Stores[at].canBeFallback() {
		return order
	}
	return append(order, w.s.Stores[at].SID)
}

// clockwise lists the unvisited stores after partition p: first those that head a replica list, then those
// that appear only at later positions.
func (w *walker) clockwise(p int) (out []int) {
	for depth := range MaxReplicas {
		for i := 1; i < len(w.lists); i++ {
			if len(w.lists[p])+len(out) == w.owners {
				return out
			}
			list := w.lists[(p+i)%len(w.lists)]
			if len(list) <= depth {
				continue
			}
			if at := list[depth]; w.seen[at] != w.walk {
				w.seen[at] = w.walk
				out = append(out, at)
			}
		}
	}
	return out
}

// zonesFirst moves the first store of each unvisited zone to the front, and otherwise keeps the order.
func (w *walker) zonesFirst(stores []int) []int {
	front := make([]int, 0, len(stores))
	var rest []int
	for _, at := range stores {
		if z := w.zone[at]; w.zoned[z] != w.walk {
			w.zoned[z] = w.walk
			front = append(front, at)
		} else {
			rest = append(rest, at)
		}
	}
	return append(front, rest...)
}

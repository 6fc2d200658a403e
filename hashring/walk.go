package hashring

import (
	"slices"

	"github.com/quoratedb/quorate/internal/plant"
)

// standIns are the stores of one partition in the order in which they are asked:
// its replica list, then everybody else, without stores that take no new data.
type standIns struct {
	order []SID
	// skip[n] is how many of the first n owners are in order: the stand-ins of a
	// bucket with n owners begin there.
	skip [MaxReplicas + 1]uint8
}

// StandIns finds the stand-ins of partitions of one ring and remembers them: each list
// depends on many others, and most are not needed before the ring changes again. It is for
// one goroutine.
type StandIns struct {
	ring  *Ring
	walk  *walker    // nil until somebody asks
	found []standIns // by partition, dense since every request looks here; no order: not found yet
}

// StandIns of r, none found yet.
func (r *Ring) StandIns() *StandIns { return &StandIns{ring: r} }

// Of are all stores that may stand in for the first n owners of p, in the
// order in which they are asked: the rest of the replica list, then the next
// distinct stores clockwise, zones that the list lacks first, then the stores that
// own nothing, each partition beginning at another of them. Draining, suspect and
// retired stores are left out; who is alive is the caller's to know. Shared: do not write.
func (f *StandIns) Of(p uint32, n int) []SID {
	if int(p) >= len(f.ring.Partitions) {
		return nil
	}
	if f.walk == nil {
		f.walk, f.found = newWalker(f.ring), make([]standIns, len(f.ring.Partitions))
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
	zone   []int   // zone of a store, as a small number
	owners int     // stores that are in a list
	idle   []int   // stores in no list that may stand in, sorted by sid

	seen  []int // per store: last walk that met it
	zoned []int // per zone: the same
	walk  int
}

func newWalker(r *Ring) *walker {
	s := r.State
	w := &walker{s: s, lists: r.lists, seen: make([]int, len(s.Stores))}
	zone, zones := zoneNumbers(s.Stores)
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
		if !owns[i] && s.Stores[i].standsIn() {
			w.idle = append(w.idle, i)
		}
	}
	return w
}

// indices gives the places of sids in Stores.
func (s *State) indices(sids []SID) []int {
	list := make([]int, 0, len(sids))
	for _, sid := range sids {
		if at, ok := s.find(sid); ok { // State.Check refuses a state with others; a lookup must not crash on one
			list = append(list, at)
		}
	}
	return list
}

// from is the order of stores for partition p.
func (w *walker) from(p int) standIns {
	w.walk++
	out := standIns{order: make([]SID, 0, len(w.s.Stores))}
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
	if m := w.s.Partitions[p].Moving; m != nil && !plant.Is(plant.MoveStandsIn) { // it gets every write itself (V1)
		out.order = slices.DeleteFunc(out.order, func(sid SID) bool { return sid == m.To })
	}
	return out
}

func (w *walker) add(order []SID, at int) []SID {
	if !w.s.Stores[at].standsIn() {
		return order
	}
	return append(order, w.s.Stores[at].SID)
}

// clockwise lists the stores after partition p that this walk has not met yet: by
// their virtual nodes first, then those that appear only further down a list.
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

// zonesFirst moves the first store of each zone that this walk has not met to the
// front, both groups in their old order.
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

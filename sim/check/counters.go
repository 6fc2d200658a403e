package check

import (
	"cmp"
	"math/bits"
	"slices"
)

// Counters checks counters (Add, Total). A sum must include every increment acked before it was requested,
// no increment from the future, and none twice. Sums never decrease, in real time or in version order. It
// reports Miscount, Disorder and Duplicate. If the increments are distinct powers of two, a sum shows
// exactly which ones it includes; otherwise only sums outside the possible range are detected. It takes
// O(n log n) time.
func Counters(ops []Op) []Violation {
	h := newHistory("counters", ops)
	if h.broken() {
		return h.found.done()
	}
	for _, k := range h.keys {
		if list := h.counters[k]; len(list) > 0 {
			c := &counter{h: h, key: k, ops: list}
			c.sums()
			c.versions()
		}
	}
	return h.found.done()
}

type counter struct {
	h   *history
	key KeyRef
	ops []int
}

// returnedSum reports whether the operation returned a counter's value.
func (o *Op) returnedSum() bool { return o.counts() && o.Outcome == OK }

// sums checks each sum against the bounds that real-time order gives.
func (c *counter) sums() {
	exact := c.powers()
	calls := slices.Clone(c.ops)
	slices.SortStableFunc(calls, func(a, b int) int { return cmp.Compare(c.h.ops[a].Call, c.h.ops[b].Call) })
	ends := slices.DeleteFunc(slices.Clone(calls), func(i int) bool { return !c.h.ops[i].returnedSum() })
	slices.SortStableFunc(ends, func(a, b int) int { return cmp.Compare(c.h.ops[a].Return, c.h.ops[b].Return) })
	may := c.askedBy(calls, ends)
	var must, floor int64
	floorBy := -1
	for _, i := range calls {
		o := &c.h.ops[i]
		for ; len(ends) > 0 && c.h.ops[ends[0]].Return < o.Call; ends = ends[1:] {
			e := &c.h.ops[ends[0]]
			must += e.Delta
			if e.Count > floor {
				floor, floorBy = e.Count, ends[0]
			}
		}
		if !o.returnedSum() {
			continue
		}
		least, most := must+o.Delta, may[i]
		if o.Level == Past {
			least = 0
		}
		switch {
		case exact && (o.Count&least != least || o.Count&^most != 0), o.Count < least, o.Count > most:
			c.h.found.add(Miscount, c.key, []int{i},
				"the counter is %d for a call at %v, but earlier acked increments total %d and all requested ones %d",
				o.Count, o.Call, least, most)
		case o.Level != Past && o.Count < floor+o.Delta:
			c.h.found.add(Disorder, c.key, []int{i, floorBy}, "the counter is %d for a call at %v, but was already %d",
				o.Count, o.Call, floor)
		}
	}
}

// askedBy maps each operation in ends to the total of the increments requested before it returned.
func (c *counter) askedBy(calls, ends []int) map[int]int64 {
	out := make(map[int]int64, len(ends))
	var sum int64
	for _, i := range ends {
		for ; len(calls) > 0 && c.h.ops[calls[0]].Call <= c.h.ops[i].Return; calls = calls[1:] {
			if o := &c.h.ops[calls[0]]; o.Kind == Add && o.Outcome != NotApplied {
				sum += o.Delta
			}
		}
		out[i] = sum
	}
	return out
}

// powers reports whether all increments are distinct powers of two.
func (c *counter) powers() bool {
	var all int64
	for _, i := range c.ops {
		o := &c.h.ops[i]
		if o.Kind != Add {
			continue
		}
		if bits.OnesCount64(uint64(o.Delta)) != 1 || all&o.Delta != 0 {
			return false
		}
		all |= o.Delta
	}
	return true
}

// versions checks that sums increase in version order.
func (c *counter) versions() {
	type place struct {
		at stamp
		op int
	}
	var list []place
	for _, i := range c.ops {
		if at, _, ok := parseVersion(c.h.ops[i].Version); ok && c.h.ops[i].returnedSum() {
			list = append(list, place{at, i})
		}
	}
	slices.SortStableFunc(list, func(a, b place) int { return a.at.compare(b.at) })
	for n := 1; n < len(list); n++ {
		a, b := &c.h.ops[list[n-1].op], &c.h.ops[list[n].op]
		same := list[n-1].at == list[n].at
		bothAdd := a.Kind == Add && b.Kind == Add
		ops := []int{list[n].op, list[n-1].op}
		switch {
		case same && (a.Count != b.Count || bothAdd):
			c.h.found.add(Duplicate, c.key, ops, "version %s of the counter was returned as both %d and %d", b.Version, a.Count, b.Count)
		case !same && a.Count >= b.Count:
			c.h.found.add(Disorder, c.key, ops, "version %s of the counter is %d, but the later %s is %d",
				a.Version, a.Count, b.Version, b.Count)
		}
	}
}

package planner

import (
	"cmp"
	"slices"
)

// scale is the fixed-point scale of up and down. Distinct load/weight ratios differ by at least
// 1/MaxCapacity², so they stay distinct after rounding.
const scale = 1 << 30

// up returns how much one more place adds to load²/weight, and down how much one fewer subtracts. Moving a
// place from s to t improves the balance if t.up() < s.down().
func (m *member) up() int64   { return (2*m.load + 1) * scale / m.weight }
func (m *member) down() int64 { return (2*m.load - 1) * scale / m.weight }

// even balances the loads as well as possible with the fewest moves. Single moves do most of the work, and
// cycle cancelling does the rest.
func (l *layout) even() {
	if !l.uneven() {
		return
	}
	for i := range l.ways {
		l.ways[i] = make([]int32, len(l.stores)*len(l.stores))
	}
	l.barred = make([]bool, len(l.stores)*len(l.stores))
	l.held, l.next = make([][]int32, len(l.stores)), make([]int, len(l.stores))
	for p := range l.lists {
		for i := range l.lists[p] {
			if at := l.lists[p][i].at; at != noIndex {
				l.held[at] = append(l.held[at], int32(p))
			}
		}
		l.count(p, 1)
	}
	l.direct()
	for range len(l.barred) + len(l.lists) { // a generous bound that guarantees termination
		loop := l.findCycle()
		if loop == nil {
			break
		}
		l.applyCycle(loop)
	}
}

// uneven reports whether places have moved or the loads differ by more than one place. It is the fast path
// for a balanced ring.
func (l *layout) uneven() bool {
	least, most := int64(1)<<62, int64(0)
	for t := range l.stores {
		if st := &l.stores[t]; st.takes {
			least, most = min(least, st.up()), max(most, st.down())
		}
	}
	if least < most {
		return true
	}
	for p := range l.lists {
		for i := range l.lists[p] {
			if st := &l.lists[p][i]; st.at != st.was {
				return true
			}
		}
	}
	return false
}

// count adds list p to l.ways, or removes it if by is -1.
func (l *layout) count(p int, by int32) {
	for i := range l.lists[p] {
		st := &l.lists[p][i]
		if st.at == noIndex {
			continue
		}
		for t := range l.stores {
			if _, cost, ok := l.exchange(p, i, t); ok {
				l.ways[cost+1][st.at*len(l.stores)+t] += by
			}
		}
	}
}

// way returns the lowest cost of moving any place from u to v.
func (l *layout) way(u, v int) (cost int, ok bool) {
	at := u*len(l.stores) + v
	if l.barred[at] {
		return 0, false
	}
	for c := range l.ways {
		if l.ways[c][at] > 0 {
			return c - 1, true
		}
	}
	return 0, false
}

// maxCandidates is the number of candidates that pick compares.
const maxCandidates = 32

// pick finds a place that can move from u to v at the given cost. It prefers a list position where u has
// many places and v few, which also balances buckets with a smaller n. p is noIndex if there is no such
// place.
func (l *layout) pick(u, v, cost int) (p, i int) {
	lists := l.held[u]
	from := l.next[u]
	seen := 0
	key := 0
	p = noIndex
	for k := range lists {
		at := (from + k) % len(lists)
		q := int(lists[at])
		j := slices.IndexFunc(l.lists[q], func(st placePlan) bool { return st.at == u })
		if j < 0 {
			continue
		}
		if _, c, ok := l.exchange(q, j, v); !ok || c != cost {
			continue
		}
		if p == noIndex {
			l.next[u] = at // earlier entries are stale or rarely usable
		}
		if k := l.cross[j][u] - l.cross[j][v]; p == noIndex || k > key {
			p = q
			i = j
			key = k
		}
		seen++
		if seen == maxCandidates {
			break
		}
	}
	return p, i
}

// direct moves single places from the busiest stores to the least busy ones.
func (l *layout) direct() {
	from, to := make([]int, len(l.stores)), make([]int, len(l.stores))
	for x := range from {
		from[x], to[x] = x, x
	}
	for again := true; again; {
		slices.SortFunc(from, func(a, b int) int {
			return cmp.Or(cmp.Compare(l.stores[b].down(), l.stores[a].down()), a-b)
		})
		slices.SortFunc(to, func(a, b int) int { return cmp.Or(cmp.Compare(l.stores[a].up(), l.stores[b].up()), a-b) })
		again = l.step(from, to)
	}
}

func (l *layout) step(from, to []int) bool {
	for _, u := range from {
		for _, v := range to {
			if l.stores[v].up() >= l.stores[u].down() {
				break
			}
			cost, ok := l.way(u, v)
			if !ok {
				continue
			}
			if p, i := l.pick(u, v, cost); p != noIndex {
				l.put(p, i, v)
				return true
			}
		}
	}
	return false
}

// findCycle finds a cycle of moves that improves the balance, or keeps it with fewer moves. It uses
// Bellman-Ford to find a negative cycle in the graph of l.ways. An extra, last vertex represents one store
// gaining a place and another losing one. A nil result proves that no chain of single moves improves the
// layout.
func (l *layout) findCycle() []int {
	n := len(l.stores)
	dist, prev := make([]int64, n+1), make([]int, n+1)
	for x := range prev {
		prev[x] = noIndex
	}
	for range n + 2 {
		changed := false
		relax := func(u, v int, cost int64) {
			if dist[u]+cost < dist[v] {
				dist[v] = dist[u] + cost
				prev[v] = u
				changed = true
			}
		}
		for u := range n {
			if !l.stores[u].takes {
				continue
			}
			relax(u, n, l.stores[u].up()<<12)
			for v := range n {
				if cost, ok := l.way(u, v); ok {
					relax(u, v, int64(cost))
				}
			}
		}
		for u := range n {
			if l.stores[u].takes {
				relax(n, u, -(l.stores[u].down() << 12))
			}
		}
		if !changed {
			return nil
		}
		if loop := cycleOf(prev); loop != nil {
			return loop
		}
	}
	return nil
}

// cycleOf finds a cycle in a predecessor table and returns it in forward order.
func cycleOf(prev []int) []int {
	met := make([]int, len(prev)) // the walk that visited each vertex, counted from 1
	for from := range prev {
		x := from
		for x != noIndex && met[x] == 0 {
			met[x] = from + 1
			x = prev[x]
		}
		if x == noIndex || met[x] != from+1 {
			continue
		}
		loop := []int{x}
		for y := prev[x]; y != x; y = prev[y] {
			loop = append(loop, y)
		}
		slices.Reverse(loop)
		return loop
	}
	return nil
}

// applyCycle makes all moves of a cycle, or none. Two edges may need the same list and exclude each other; the
// edge that fails is then barred until the layout improves.
func (l *layout) applyCycle(loop []int) {
	type link struct {
		p   int
		was [2]seated
	}
	costs := make([]int, len(loop))
	for k, u := range loop {
		if v := loop[(k+1)%len(loop)]; u < len(l.stores) && v < len(l.stores) {
			costs[k], _ = l.way(u, v)
		}
	}
	var done []link
	for k, u := range loop {
		v := loop[(k+1)%len(loop)]
		if u == len(l.stores) || v == len(l.stores) {
			continue
		}
		p, i := l.pick(u, v, costs[k])
		if p == noIndex {
			l.barred[u*len(l.stores)+v] = true
			for _, d := range slices.Backward(done) {
				l.back(d.p, d.was)
			}
			return
		}
		done = append(done, link{p, l.put(p, i, v)})
	}
	clear(l.barred)
}

package hashring

import (
	"cmp"
	"slices"
)

// Claim builds the first ring. Each partition is an equal arc and a virtual node of one store. They are
// assigned so that:
//   - the stores' virtual node counts differ by at most one;
//   - a replica list has min(replicas, len(stores)) entries: the virtual node's store, then the next
//     distinct stores clockwise, preferring zones that the list lacks;
//   - for every n, the first n places of the lists are spread over the stores as evenly as zones allow
//     (the only store of a zone is in every list);
//   - a store's virtual nodes have different successors, so that many stores share the load of a failed
//     one.
//
// The first two properties always hold; a bounded search approximates the others. The result depends only
// on the stores' ids and zones, not on their order. Apply calls Claim, so changing the result requires a
// new feature level.
//
// Stores without a zone count as one zone, since they may fail together.
func Claim(partitions int, stores []Store, replicas int) []Partition {
	if partitions < 1 || len(stores) == 0 {
		return nil
	}
	stores = slices.Clone(stores)
	slices.SortFunc(stores, func(a, b Store) int { return a.SID.Compare(b.SID) })
	c := arrange(stores, partitions, min(replicas, len(stores)))
	out := make([]Partition, partitions)
	for p := range out {
		list := make([]SID, 0, c.n)
		for _, at := range c.list(p) {
			list = append(list, stores[at].SID)
		}
		out[p] = Partition{Epoch: 1, Replicas: list}
	}
	return out
}

// ZoneNumbers numbers the zones in order of appearance and returns each store's zone number.
func ZoneNumbers(stores []Store) (of []int, zones int) {
	of = make([]int, 0, len(stores))
	names := make(map[string]int)
	for i := range stores {
		if _, ok := names[stores[i].Zone]; !ok {
			names[stores[i].Zone] = len(names)
		}
		of = append(of, names[stores[i].Zone])
	}
	return of, len(names)
}

// The search stops at the first local optimum. arrange therefore tries several starting points for a small
// ring, and for a large ring also tries repeating a small one, which preserves its balance. It keeps the
// best result.
const (
	tile     = 256 // maximum number of virtual nodes in a small ring
	attempts = 4
)

func arrange(stores []Store, partitions, n int) *circle {
	best := search(stores, partitions, n, 0, nil)
	try := func(c *circle) {
		if c.score < best.score {
			best = c
		}
	}
	if partitions <= tile {
		for begin := 1; begin < attempts; begin++ {
			try(search(stores, partitions, n, begin, nil))
		}
	}
	if period := tile / len(stores) * len(stores); period > 0 && partitions >= 2*period {
		try(search(stores, partitions, n, 0, search(stores, period, n, 0, nil).head))
	}
	return best
}

// search makes an initial assignment, overwrites it with as many copies of pattern as fit, and improves
// the result.
func search(stores []Store, partitions, n, begin int, pattern []int) *circle {
	c := newCircle(stores, partitions, n)
	c.deal(begin)
	if len(pattern) > 0 {
		for p := range partitions / len(pattern) * len(pattern) {
			c.head[p] = pattern[p%len(pattern)]
		}
	}
	for p := range c.head {
		c.walk(p)
		c.count(p, 1)
	}
	c.improve()
	return c
}

// deal makes the initial assignment of virtual nodes, clockwise, in rounds that use each store once. Zones
// alternate, and each round orders a zone's stores with a different stride so that neighbours vary. begin
// selects the variant.
func (c *circle) deal(begin int) {
	turn := c.turns()
	members := make([][]int, c.zones)
	nth := make([]int, c.stores) // index within its zone
	for _, s := range turn {
		z := c.zone[s]
		nth[s] = len(members[z])
		members[z] = append(members[z], s)
	}
	for p := range c.head {
		s, round := turn[(p+begin)%c.stores], p/c.stores+begin
		same := members[c.zone[s]]
		c.head[p] = same[(nth[s]*stride(round, len(same))+round)%len(same)]
	}
}

// turns orders the stores round-robin by zone.
func (c *circle) turns() []int {
	turn := make([]int, c.stores)
	nth := make([]int, c.stores) // how many stores of its zone come before it
	met := make([]int, c.zones)
	for s := range turn {
		turn[s], nth[s] = s, met[c.zone[s]]
		met[c.zone[s]]++
	}
	slices.SortStableFunc(turn, func(a, b int) int {
		return cmp.Or(cmp.Compare(nth[a], nth[b]), cmp.Compare(c.zone[a], c.zone[b]))
	})
	return turn
}

// stride returns the round-th number below n that is coprime to n, wrapping around. Its multiples modulo n
// visit all of 0..n-1.
func stride(round, n int) int {
	for at, left := 0, round; ; at = (at + 1) % n {
		if gcd(at, n) != 1 {
			continue
		}
		if left == 0 {
			return at
		}
		left--
	}
}

func gcd(a, b int) int {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

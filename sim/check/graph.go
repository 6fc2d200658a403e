package check

import (
	"cmp"
	"slices"
)

// graph records which writes of one key replaced which. A node is a write that may have taken effect or,
// for Causal, one version that a write minted.
type graph struct {
	h     *history
	key   KeyRef
	nodes []node         // sorted by call
	byID  map[string]int // value, or id of a version -> node
	blind []int          // nodes without a context, in call order
	// reach has one entry per blind node, sorted by end time.
	reach []reached
	// beside holds the pairs (node, blind node) that a read returned together, which proves that the blind
	// node did not replace the other.
	beside map[[2]int]bool
}

type reached struct {
	end  Time
	call Time // earliest call among the blind nodes that end at this time or later
}

type node struct {
	op     int
	id     string
	covers []int // nodes that it has seen and so replaced
	over   []int // nodes that have seen it, in call order
	call   Time
	end    Time // latest time of taking effect
	tomb   bool
	blind  bool // it replaced whatever its coordinator held: any node called before its end
	resent bool // it may be applied again later
	proven bool // it took effect and is durable
}

// newGraph builds a key's graph from the clients' point of view.
func newGraph(h *history, k KeyRef) *graph {
	w := &graph{h: h, key: k, byID: map[string]int{}, beside: map[[2]int]bool{}}
	for _, i := range h.byKey[k] {
		if o := &h.ops[i]; o.applicable() {
			n := node{
				op:     i,
				id:     o.Value,
				call:   o.Call,
				end:    o.end(),
				tomb:   o.deletes(),
				blind:  !o.HasContext,
				resent: o.Resent,
				proven: o.Outcome == OK,
			}
			if o.Resent {
				n.end = Forever
			}
			w.nodes = append(w.nodes, n)
		}
	}
	slices.SortStableFunc(w.nodes, func(a, b node) int { return cmp.Compare(a.call, b.call) })
	w.index()
	for x := range w.nodes {
		w.link(x, h.ops[w.nodes[x].op].Context)
	}
	w.reaches()
	w.seenTogether()
	return w
}

func (w *graph) index() {
	for x := range w.nodes {
		n := &w.nodes[x]
		if n.id != "" {
			w.byID[n.id] = x
		}
		if n.blind {
			w.blind = append(w.blind, x)
		}
	}
}

func (w *graph) link(x int, covers []string) {
	for _, id := range covers {
		if u, known := w.byID[id]; known && u != x {
			w.nodes[x].covers = append(w.nodes[x].covers, u)
			w.nodes[u].over = append(w.nodes[u].over, x)
		}
	}
}

func (w *graph) reaches() {
	byEnd := slices.Clone(w.blind)
	slices.SortStableFunc(byEnd, func(a, b int) int { return cmp.Compare(w.nodes[a].end, w.nodes[b].end) })
	w.reach = make([]reached, len(byEnd))
	least := Forever
	for i := len(byEnd) - 1; i >= 0; i-- {
		n := &w.nodes[byEnd[i]]
		least = min(least, n.call)
		w.reach[i] = reached{n.end, least}
	}
}

// togetherMax limits how many values of one read are paired. Larger reads are rare, and omitting pairs
// only makes the check more lenient.
const togetherMax = 16

func (w *graph) seenTogether() {
	if len(w.blind) == 0 {
		return
	}
	for _, i := range w.h.byKey[w.key] {
		o := &w.h.ops[i]
		if o.Kind != Read || o.Outcome != OK || len(o.Read) < 2 {
			continue
		}
		for _, a := range o.Read[:min(len(o.Read), togetherMax)] {
			x, known := w.byID[a]
			if !known || !w.nodes[x].blind || w.nodes[x].resent {
				continue
			}
			for _, b := range o.Read[:min(len(o.Read), togetherMax)] {
				if u, known := w.byID[b]; known && u != x && !w.nodes[u].resent {
					w.beside[[2]int{u, x}] = true
				}
			}
		}
	}
}

// mayReplace reports whether blind node x may have replaced u.
func (w *graph) mayReplace(x, u int) bool {
	return x != u && w.nodes[u].call <= w.nodes[x].end && !w.beside[[2]int{u, x}]
}

// replacedFrom returns the earliest time at which u may have been replaced.
func (w *graph) replacedFrom(u int) Time {
	at := Forever
	if over := w.nodes[u].over; len(over) > 0 {
		at = w.nodes[over[0]].call
	}
	if !w.nodes[u].blind {
		i, _ := slices.BinarySearchFunc(w.reach, w.nodes[u].call, func(r reached, t Time) int { return cmp.Compare(r.end, t) })
		if i < len(w.reach) {
			at = min(at, w.reach[i].call)
		}
		return at
	}
	return min(at, w.blindAfter(u))
}

// blindAfter returns the earliest time at which another blind node may have replaced blind node u.
func (w *graph) blindAfter(u int) Time {
	i, _ := slices.BinarySearchFunc(w.reach, w.nodes[u].call, func(r reached, t Time) int { return cmp.Compare(r.end, t) })
	if i == len(w.reach) {
		return Forever
	}
	if w.reach[i].call < w.nodes[u].call { // another node's call
		return w.reach[i].call
	}
	at, _ := slices.BinarySearch(w.blind, u)
	if at > 0 && w.nodes[w.blind[at-1]].call == w.nodes[u].call {
		return w.nodes[u].call
	}
	if at+1 < len(w.blind) { // called later, so it ends later than u's call
		return w.nodes[w.blind[at+1]].call
	}
	return Forever
}

// past maps each ancestor of the given nodes to a node that has seen it, and all other nodes to -1.
func (w *graph) past(from []int) []int {
	seenBy := make([]int, len(w.nodes))
	for i := range seenBy {
		seenBy[i] = -1
	}
	visited := make([]bool, len(w.nodes))
	queue := slices.Clone(from)
	for _, x := range queue {
		visited[x] = true
	}
	for len(queue) > 0 {
		x := queue[len(queue)-1]
		queue = queue[:len(queue)-1]
		for _, u := range w.nodes[x].covers {
			seenBy[u] = x
			if !visited[u] {
				visited[u] = true
				queue = append(queue, u)
			}
		}
	}
	return seenBy
}

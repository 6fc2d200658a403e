package check

import (
	"cmp"
	"slices"
)

// grounding explains why values are absent from a final state. A node is explained if it is present, is a
// delete, or may have been replaced by an explained node. An unexplained node is lost, because a join
// drops a value only in favour of one that had seen it.
type grounding struct {
	w         *graph
	explained []bool
	queue     []int
	blind     []int // explained blind nodes
	limit     Time  // the latest end among them
	next      int   // nodes before this index were already compared with limit
	waiting   []int // nodes that a read returned together with their candidate replacement
}

// ground explains as many nodes as possible from the present ones.
func (w *graph) ground(present []int) *grounding {
	g := &grounding{w: w, explained: make([]bool, len(w.nodes)), limit: -1}
	for _, x := range present {
		g.add(x)
	}
	for x := range w.nodes {
		if w.nodes[x].tomb {
			g.add(x)
		}
	}
	g.run()
	return g
}

// run propagates explanations until nothing changes.
func (g *grounding) run() {
	for len(g.queue) > 0 {
		for len(g.queue) > 0 {
			x := g.queue[len(g.queue)-1]
			g.queue = g.queue[:len(g.queue)-1]
			g.spread(x)
		}
		g.retry()
	}
}

func (g *grounding) add(x int) {
	if !g.explained[x] {
		g.explained[x] = true
		g.queue = append(g.queue, x)
	}
}

// spread explains the nodes that x replaced. A blind node replaces a prefix of the nodes in call order, so
// it only has to raise the limit.
func (g *grounding) spread(x int) {
	n := &g.w.nodes[x]
	for _, u := range n.covers {
		g.add(u)
	}
	if !n.blind {
		return
	}
	g.blind = append(g.blind, x)
	if n.end <= g.limit {
		return
	}
	g.limit = n.end
	for ; g.next < len(g.w.nodes) && g.w.nodes[g.next].call <= g.limit; g.next++ {
		switch u := g.next; {
		case g.explained[u]:
		case g.w.mayReplace(x, u):
			g.add(u)
		default:
			g.waiting = append(g.waiting, u)
		}
	}
}

// retry looks for other blind nodes that explain the waiting ones.
func (g *grounding) retry() {
	if len(g.waiting) == 0 {
		return
	}
	slices.SortStableFunc(g.blind, func(a, b int) int { return cmp.Compare(g.w.nodes[b].end, g.w.nodes[a].end) })
	g.waiting = slices.DeleteFunc(g.waiting, func(u int) bool {
		for _, x := range g.blind {
			if g.w.nodes[x].end < g.w.nodes[u].call {
				break
			}
			if g.w.mayReplace(x, u) {
				g.add(u)
				break
			}
		}
		return g.explained[u]
	})
}

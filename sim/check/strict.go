package check

import (
	"cmp"
	"slices"
)

// StrictReads checks reads at level Strict. Such a read must return every strict write acked before its
// call and every value that an earlier strict read returned, or a possible replacement. It must not return
// a value that such a write replaced. Other operations, including writes without a context, count only as
// possible replacements. StrictReads reports Stale. It takes O(n log n) time if the number of siblings is
// bounded.
func StrictReads(ops []Op) []Violation {
	h := newHistory("strict", ops)
	if h.broken() {
		return h.found.done()
	}
	for _, k := range h.keys {
		if slices.ContainsFunc(h.byKey[k], func(i int) bool { return ops[i].Kind == Read && ops[i].Level == Strict }) {
			newGraph(h, k).strict()
		}
	}
	return h.found.done()
}

// settled records the time from which every strict read must reflect a node.
type settled struct {
	at   Time
	node int
	by   int // the write that was acked, or the read that returned it
}

func (w *graph) strict() {
	due := w.settling()
	reads := slices.DeleteFunc(slices.Clone(w.h.byKey[w.key]), func(i int) bool { return !w.strictly(i) || w.h.ops[i].Kind != Read })
	slices.SortStableFunc(reads, func(a, b int) int { return cmp.Compare(w.h.ops[a].Call, w.h.ops[b].Call) })
	var current []settled // settled nodes that cannot have been replaced before the read's call
	known := make([]bool, len(w.nodes))
	for _, i := range reads {
		o := &w.h.ops[i]
		for ; len(due) > 0 && due[0].at < o.Call; due = due[1:] {
			if !known[due[0].node] {
				known[due[0].node] = true
				current = append(current, due[0])
			}
		}
		current = slices.DeleteFunc(current, func(s settled) bool { return w.replacedFrom(s.node) <= o.Call })
		for _, s := range current {
			if id := w.nodes[s.node].id; w.replacedFrom(s.node) > o.Return && !slices.Contains(o.Read, id) {
				w.h.found.add(Stale, w.key, []int{i, s.by, w.nodes[s.node].op},
					"a strict read called at %v missed %s, which was acked or read at %v", o.Call, id, s.at)
			}
		}
		w.showsReplaced(i)
	}
}

func (w *graph) strictly(i int) bool {
	return w.h.ops[i].Level == Strict && w.h.ops[i].Outcome == OK
}

// settling returns the settled nodes in time order.
func (w *graph) settling() (out []settled) {
	for x := range w.nodes {
		if n := &w.nodes[x]; !n.tomb && w.strictly(n.op) {
			out = append(out, settled{w.h.ops[n.op].Return, x, n.op})
		}
	}
	for _, i := range w.h.byKey[w.key] {
		if o := &w.h.ops[i]; o.Kind == Read && w.strictly(i) {
			for _, v := range o.Read {
				if x, known := w.byID[v]; known {
					out = append(out, settled{o.Return, x, i})
				}
			}
		}
	}
	slices.SortStableFunc(out, func(a, b settled) int { return cmp.Compare(a.at, b.at) })
	return out
}

// replacersMax limits the replacements examined for one value. They are concurrent, so there are few, and
// the earliest tend to finish first.
const replacersMax = 16

func (w *graph) showsReplaced(i int) {
	o := &w.h.ops[i]
	for _, v := range o.Read {
		u, known := w.byID[v]
		if !known || w.nodes[u].resent {
			continue
		}
		over := w.nodes[u].over
		for _, x := range over[:min(len(over), replacersMax)] {
			if by := w.nodes[x].op; w.strictly(by) && w.h.ops[by].Return < o.Call {
				w.h.found.add(Stale, w.key, []int{i, by, w.nodes[u].op},
					"a strict read called at %v returned %s, which was replaced at %v", o.Call, v, w.h.ops[by].Return)
				break
			}
		}
	}
}

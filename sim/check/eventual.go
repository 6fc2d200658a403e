package check

import "slices"

// Eventual checks a bucket that keeps siblings, from the clients' point of view. final holds each key's
// values after the cluster has settled, joined across replicas. For keys not in final, only the reads are
// checked. It reports:
//
//	Lost            an acked write is gone although no write replaced it
//	Resurrected     a value is present although a write replaced it
//	Phantom         a value was never written to that key, or not yet
//	RefusedYetSeen  a value is present although its write was definitely refused
//
// A write without a context replaces whatever its coordinator held. It may have replaced anything written
// before it ended, except values that some read returned together with it. Such a write can therefore hide
// an earlier loss; Causal is exact.
//
// Acked writes are assumed to be durable: mark a write Unknown if all stores that acked it were lost.
// Values of Resent writes are never reported as resurrected. Do not use Eventual where the last write wins
// or values expire, since values then disappear without being replaced. It takes O(n log n) time.
func Eventual(ops []Op, final map[KeyRef][]string) []Violation {
	h := newHistory("eventual", ops)
	if h.broken() {
		return h.found.done()
	}
	for _, k := range h.keysWith(final) {
		w := newGraph(h, k)
		w.reads()
		if left, asked := final[k]; asked {
			present := w.present(left)
			w.lost(present)
			w.resurrected(present)
		}
	}
	return h.found.done()
}

// Durability checks that every acked write is present or was replaced. This part of Eventual holds before
// replicas converge, for example after a power loss, if final joins all disks. It reports Lost, Phantom
// and RefusedYetSeen. It also works for registers: a CAS replaces the value it compares with, and a plain
// write replaces anything.
func Durability(ops []Op, final map[KeyRef][]string) []Violation {
	h := newHistory("durability", ops)
	if h.broken() {
		return h.found.done()
	}
	for _, k := range h.keysWith(final) {
		if left, asked := final[k]; asked {
			w := newGraph(h, k)
			w.lost(w.present(left))
		}
	}
	return h.found.done()
}

// keysWith returns the keys that occur in the history or in final.
func (h *history) keysWith(final map[KeyRef][]string) []KeyRef {
	out := slices.Clone(h.keys)
	for k := range final {
		if _, known := h.byKey[k]; !known {
			out = append(out, k)
		}
	}
	slices.SortFunc(out, KeyRef.compare)
	return out
}

// present returns the nodes of the surviving values.
func (w *graph) present(left []string) (out []int) {
	for _, v := range left {
		if !w.h.phantom(w.key, v, -1) {
			out = append(out, w.byID[v])
		}
	}
	return out
}

// lost reports lost writes, latest first. It omits those that a reported write may have replaced.
func (w *graph) lost(present []int) {
	g := w.ground(present)
	for x := len(w.nodes) - 1; x >= 0; x-- {
		if n := &w.nodes[x]; n.proven && !g.explained[x] {
			o := &w.h.ops[n.op]
			w.h.found.add(Lost, w.key, []int{n.op}, "%s, acked at %v, is gone, but no write replaced it; %d values remain",
				n.id, o.Return, len(present))
			g.add(x)
			g.run()
		}
	}
}

// resurrected reports surviving values that an acked or surviving write had seen.
func (w *graph) resurrected(present []int) {
	from := slices.Clone(present)
	for x := range w.nodes {
		if w.nodes[x].proven {
			from = append(from, x)
		}
	}
	seenBy := w.past(from)
	for _, u := range present {
		n := &w.nodes[u]
		if by := seenBy[u]; by >= 0 && !n.resent {
			w.h.found.add(Resurrected, w.key, []int{n.op, w.nodes[by].op}, "%s is present, but a %v replaced it",
				n.id, w.h.ops[w.nodes[by].op].Kind)
		}
	}
}

// reads checks that no read returned both a value and its replacement.
func (w *graph) reads() {
	for _, i := range w.h.byKey[w.key] {
		o := &w.h.ops[i]
		if o.Kind != Read || o.Outcome != OK {
			continue
		}
		var shown []int
		for _, v := range o.Read {
			if !w.h.phantom(w.key, v, i) {
				shown = append(shown, w.byID[v])
			}
		}
		if len(shown) < 2 {
			continue
		}
		for _, u := range shown {
			if by := w.hasSeen(shown, u); by >= 0 && !w.nodes[u].resent {
				w.h.found.add(Resurrected, w.key, []int{i, w.nodes[u].op, w.nodes[by].op},
					"a read returned %s together with %s, which had replaced it", w.nodes[u].id, w.nodes[by].id)
			}
		}
	}
}

// pastMax limits the ancestors visited for one read. Siblings are of similar age, so a few suffice. The
// check of the final state has no limit.
const pastMax = 64

// hasSeen returns a node in from that has seen u, directly or transitively, or -1.
func (w *graph) hasSeen(from []int, u int) int {
	steps := 0
	var visit func(x int) bool
	visit = func(x int) bool {
		steps++
		if steps > pastMax || w.nodes[x].call < w.nodes[u].call {
			return false
		}
		return slices.Contains(w.nodes[x].covers, u) || slices.ContainsFunc(w.nodes[x].covers, visit)
	}
	for _, x := range from {
		if x != u && visit(x) {
			return x
		}
	}
	return -1
}

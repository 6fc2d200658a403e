package check

import "slices"

// Causal is an exact form of Eventual for histories recorded inside the store. Every write lists its
// versions and what each may replace (Op.Mints). final holds the ids of the surviving versions, including
// unpurged tombstones. It reports Lost, Resurrected, Phantom and RefusedYetSeen (a definitely refused
// write has a version). An acked delete without versions had nothing to delete; any other acked write
// without versions is lost.
func Causal(ops []Op, final map[KeyRef][]string) []Violation {
	h := newHistory("causal", ops)
	if h.broken() {
		return h.found.done()
	}
	for _, k := range h.keysWith(final) {
		w := newMintGraph(h, k)
		if w == nil {
			continue
		}
		if left, asked := final[k]; asked {
			w.checkMints(left)
		}
	}
	return h.found.done()
}

// newMintGraph returns the graph of a key's versions, or nil if their ids are not unique.
func newMintGraph(h *history, k KeyRef) *graph {
	w := &graph{h: h, key: k, byID: map[string]int{}}
	var covers [][]string
	for _, i := range h.byKey[k] {
		o := &h.ops[i]
		if len(o.Mints) > 0 && (o.Kind == Read || !o.applicable()) {
			h.found.add(RefusedYetSeen, k, []int{i}, "%d versions were minted for an operation that ended as %v", len(o.Mints), o.Outcome)
		}
		storesValue := o.Kind == Write || o.Kind == CAS
		if o.Outcome == OK && storesValue && len(o.Mints) == 0 {
			h.found.add(Lost, k, []int{i}, "%s was acked, but no version was minted for it", o.Value)
		}
		for _, m := range o.Mints {
			if _, known := w.byID[m.ID]; known || m.ID == "" {
				h.found.add(BrokenHistory, k, []int{i}, "version id %q is empty or a duplicate", m.ID)
				return nil
			}
			w.byID[m.ID] = len(w.nodes)
			w.nodes = append(w.nodes, node{op: i, id: m.ID, call: o.Call, tomb: o.deletes(), proven: m.Acked && o.Outcome == OK})
			covers = append(covers, m.Covers)
		}
	}
	for x := range w.nodes {
		w.link(x, covers[x])
	}
	return w
}

func (w *graph) checkMints(left []string) {
	var present []int
	for _, id := range left {
		if x, known := w.byID[id]; known {
			present = append(present, x)
		} else {
			w.h.found.add(Phantom, w.key, nil, "version %s is present, but no operation minted it", id)
		}
	}
	w.lostMints(w.ground(present))
	w.resurrected(present)
}

// lostMints reports acked writes that have no explained version, except those replaced by another lost
// write. If retried writes replaced each other in a cycle, it reports all of them.
func (w *graph) lostMints(g *grounding) {
	kept := map[int]bool{}
	for x, ok := range g.explained {
		op := w.nodes[x].op
		kept[op] = kept[op] || ok || w.h.ops[op].Outcome != OK
	}
	with := map[int]bool{}
	for _, n := range w.nodes {
		with[n.op] = with[n.op] || slices.ContainsFunc(n.over, func(by int) bool { return w.nodes[by].op != n.op && !kept[w.nodes[by].op] })
	}
	var gone, first []int
	for _, i := range w.h.byKey[w.key] {
		if o := &w.h.ops[i]; len(o.Mints) > 0 && o.applicable() && !kept[i] {
			gone = append(gone, i)
			if !with[i] {
				first = append(first, i)
			}
		}
	}
	if len(first) == 0 {
		first = gone
	}
	for _, i := range first {
		o := &w.h.ops[i]
		w.h.found.add(Lost, w.key, []int{i}, "a %v of %q, acked at %v, is gone, but no write replaced it", o.Kind, o.Value, o.Return)
	}
}

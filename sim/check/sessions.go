package check

import (
	"cmp"
	"slices"
)

// Sessions checks that reads at level Session are not behind their tokens (read your writes, monotonic
// reads). Each value that the token covers must be returned or possibly replaced, and no value that it
// covers as replaced or deleted may be returned. It reports SessionBroken. A 503 is a failed read, which
// is legal. Very long chains of replacements are assumed to be legal.
func Sessions(ops []Op) []Violation {
	h := newHistory("sessions", ops)
	if h.broken() {
		return h.found.done()
	}
	holder := func(i int) bool {
		return ops[i].Kind == Read && ops[i].Outcome == OK && ops[i].Level == Session
	}
	for _, k := range h.keys {
		if !slices.ContainsFunc(h.byKey[k], holder) {
			continue
		}
		w := newGraph(h, k)
		for _, i := range h.byKey[k] {
			if holder(i) {
				w.forgets(i)
				w.goesBack(i)
			}
		}
	}
	return h.found.done()
}

// forgets reports values of read i's token that are neither returned nor replaced.
func (w *graph) forgets(i int) {
	o := &w.h.ops[i]
	for _, v := range o.Session {
		if x, known := w.byID[v]; known && !slices.Contains(o.Read, v) && !w.excused(x, o) {
			w.h.found.add(SessionBroken, w.key, []int{i, w.nodes[x].op}, "a read whose token covers %s returned %v", v, o.Read)
		}
	}
}

// goesBack reports values that read i returned although its token covers their removal.
func (w *graph) goesBack(i int) {
	o := &w.h.ops[i]
	if len(o.Session)+len(o.SessionGone) == 0 {
		return
	}
	var token []int
	for _, v := range o.Session {
		if x, known := w.byID[v]; known {
			token = append(token, x)
		}
	}
	for _, v := range o.Read {
		u, known := w.byID[v]
		if !known || w.nodes[u].resent {
			continue
		}
		if by := w.hasSeen(token, u); by >= 0 {
			w.h.found.add(SessionBroken, w.key, []int{i, w.nodes[u].op, w.nodes[by].op},
				"a read returned %s, but its token covers %s, which had replaced it", v, w.nodes[by].id)
		} else if slices.Contains(o.SessionGone, v) {
			w.h.found.add(SessionBroken, w.key, []int{i, w.nodes[u].op}, "a read returned %s, but its token covers that value's removal", v)
		}
	}
}

// excusesMax limits the possible replacements examined for one missing value.
const excusesMax = 256

// excused reports whether u may have been replaced by a write, called before the read ended, that the read
// returned, is a delete, or is itself excused.
func (w *graph) excused(u int, read *Op) bool {
	steps := 0
	tried := map[int]bool{}
	var visit func(x int) bool
	by := func(x int) bool {
		steps++
		return steps > excusesMax || w.nodes[x].tomb || visit(x)
	}
	visit = func(u int) bool {
		switch {
		case slices.Contains(read.Read, w.nodes[u].id):
			return true
		case tried[u]:
			return false
		}
		tried[u] = true
		for _, x := range w.nodes[u].over {
			if w.nodes[x].call <= read.Return && by(x) {
				return true
			}
		}
		// Try the latest first: they are the most likely to have survived.
		at, _ := slices.BinarySearchFunc(w.blind, read.Return, func(x int, t Time) int {
			if w.nodes[x].call <= t {
				return -1
			}
			return 1
		})
		for _, x := range slices.Backward(w.blind[:at]) {
			steps++
			if steps > excusesMax || w.mayReplace(x, u) && by(x) {
				return true
			}
		}
		return false
	}
	return visit(u)
}

// SiblingCaps checks that no read returns a value twice, or more values than the limit most. It reports
// TooManySiblings.
func SiblingCaps(ops []Op, most int) []Violation {
	h := newHistory("siblings", ops)
	if h.broken() {
		return h.found.done()
	}
	for i := range ops {
		o := &ops[i]
		fewValues := len(o.Read) < 2 && len(o.Read) <= most
		if o.Kind != Read || o.Outcome != OK || fewValues {
			continue
		}
		sorted := slices.Sorted(slices.Values(o.Read))
		switch {
		case len(slices.Compact(sorted)) < len(o.Read):
			h.found.add(TooManySiblings, o.Ref(), []int{i}, "a read returned a value twice: %v", o.Read)
		case len(o.Read) > most:
			h.found.add(TooManySiblings, o.Ref(), []int{i}, "a read returned %d values, but the limit is %d", len(o.Read), most)
		}
	}
	return h.found.done()
}

// Convergence checks, after healing, that all replicas of each key hold the same values (or version
// hashes), in any order. It reports Diverged.
func Convergence(replicas map[KeyRef]map[string][]string) []Violation {
	f := findings{check: "convergence"}
	keys := make([]KeyRef, 0, len(replicas))
	for k := range replicas {
		keys = append(keys, k)
	}
	slices.SortFunc(keys, KeyRef.compare)
	for _, k := range keys {
		nodes := make([]string, 0, len(replicas[k]))
		for n := range replicas[k] {
			nodes = append(nodes, n)
		}
		slices.SortFunc(nodes, cmp.Compare[string])
		var first []string
		for i, n := range nodes {
			held := slices.Sorted(slices.Values(replicas[k][n]))
			if i == 0 {
				first = held
			} else if !slices.Equal(first, held) {
				f.add(Diverged, k, nil, "%s holds %v, %s holds %v", nodes[0], first, n, held)
				break
			}
		}
	}
	return f.done()
}

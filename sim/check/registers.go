package check

import (
	"cmp"
	"math"
	"slices"

	"github.com/anishathalye/porcupine"
)

// RegisterOptions limits the search of Registers. The zero value suits tests.
type RegisterOptions struct {
	// MaxOps limits the operations in one search (default 200). Longer histories are split into windows.
	// Operations are omitted only where that cannot make a legal history look illegal.
	MaxOps int
	// MaxWindows limits the searches per key, which are sampled evenly (default 8).
	MaxWindows int
	// MaxKeys limits the keys checked, which are sampled evenly (default: all).
	MaxKeys int
	// MaxSteps limits one search, since the problem is NP-hard (default 200,000, about 0.2 s). A search
	// that exceeds it is inconclusive. Counting steps instead of time keeps the result deterministic.
	MaxSteps int
	// Plain treats a CAS as a blind write, for stores whose contexts are not conditions.
	Plain bool
	// AnyStart lets keys hold anything at first; otherwise they begin absent.
	AnyStart bool
}

func (o RegisterOptions) filled() RegisterOptions {
	for _, d := range []struct {
		field  *int
		normal int
	}{{&o.MaxOps, 200}, {&o.MaxWindows, 8}, {&o.MaxKeys, math.MaxInt}, {&o.MaxSteps, 200_000}} {
		if *d.field <= 0 {
			*d.field = d.normal
		}
	}
	return o
}

// RegisterReport is the result of SearchRegisters.
type RegisterReport struct {
	Violations []Violation
	Keys       int // keys checked
	Windows    int // searches made
	Ops        int // operations in them
	Unknown    int // searches that ran out of steps
}

// Registers uses porcupine to check that every key is a linearizable register (read, write, delete, CAS),
// in which a value may vanish once its TTL has passed.
// It reports NotLinearizable, citing first the earliest operation that cannot be linearized. It misses
// violations outside its windows or beyond its step limit.
func Registers(h []Op, o RegisterOptions) []Violation { return SearchRegisters(h, o).Violations }

// SearchRegisters is like Registers, but also reports how much it searched.
func SearchRegisters(ops []Op, o RegisterOptions) RegisterReport {
	h := newHistory("registers", ops)
	var out RegisterReport
	if !h.broken() {
		o = o.filled()
		for _, k := range sample(h.keys, o.MaxKeys) {
			out.Keys++
			for _, w := range sample(h.windows(k, o), o.MaxWindows) {
				out.Windows++
				out.Ops += len(w.at)
				h.search(k, w, o, &out)
			}
		}
	}
	out.Violations = h.found.done()
	return out
}

// sample returns n evenly spaced elements of s, starting with the first.
func sample[T any](s []T, n int) []T {
	if len(s) <= n {
		return s
	}
	out := make([]T, n)
	for i := range out {
		out[i] = s[i*len(s)/n]
	}
	return out
}

// search checks one window. If it fails, search bisects for the first offending operation, which works
// because linearizability is prefix-closed.
func (h *history) search(k KeyRef, w window, o RegisterOptions, out *RegisterReport) {
	switch h.linearizable(w, o) {
	case porcupine.Unknown:
		out.Unknown++
		return
	case porcupine.Ok:
		return
	}
	ends := h.ends(w)
	offender, _ := slices.BinarySearchFunc(ends, true, func(at int, _ bool) int {
		if h.linearizable(h.until(w, h.ops[at].Return), o) == porcupine.Illegal {
			return 0
		}
		return -1
	})
	if offender == len(ends) { // the bisection ran out of steps
		h.found.add(NotLinearizable, k, w.at, "no order of these %d operations explains their results", len(w.at))
		return
	}
	at := ends[offender]
	ops := []int{at}
	for _, v := range append(slices.Clone(h.ops[at].Read), h.ops[at].Context...) {
		if i, known := h.writer[v]; known {
			ops = append(ops, i)
		}
	}
	h.found.add(NotLinearizable, k, ops, "the history is linearizable until this operation ends at %v: %s",
		h.ops[at].Return, h.ops[at].String())
}

// ends returns the completed operations, sorted by return time.
func (h *history) ends(w window) []int {
	out := slices.DeleteFunc(slices.Clone(w.at), func(i int) bool { return h.ops[i].Outcome == Unknown })
	slices.SortStableFunc(out, func(a, b int) int { return cmp.Compare(h.ops[a].Return, h.ops[b].Return) })
	return out
}

// linearizable runs one search of at most MaxSteps steps.
func (h *history) linearizable(w window, o RegisterOptions) porcupine.CheckResult {
	m := newRegister(h, w, o)
	result := porcupine.CheckOperationsTimeout(m.model(o.MaxSteps), m.operations(h, w), 0)
	if result == porcupine.Illegal && m.steps > o.MaxSteps {
		return porcupine.Unknown
	}
	return result
}

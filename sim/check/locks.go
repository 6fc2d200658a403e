package check

import (
	"cmp"
	"slices"
)

// Locks checks that a key used as a lock has one holder at a time. A client acquires the lock by creating
// the key with a CAS. The lock is free once a delete or another write may have taken effect. Fencing
// tokens (the versions of the creations) must increase. It reports TwoHolders and Disorder, skips keys
// without such a CAS, and takes O(n log n) time.
func Locks(ops []Op) []Violation {
	h := newHistory("locks", ops)
	if h.broken() {
		return h.found.done()
	}
	for _, k := range h.keys {
		h.holders(k)
	}
	return h.found.done()
}

// holders checks one lock. Two acquisitions are ordered only if one returned before the other was called.
func (h *history) holders(k KeyRef) {
	var taken, open []int      // acked acquisitions; unconditional writes, which release any holder
	freed := map[string]bool{} // holders that a CAS may have released
	for _, i := range h.byKey[k] {
		switch o := &h.ops[i]; {
		case o.Kind == CAS && o.HasContext && len(o.Context) == 0 && o.Value != "":
			if o.Outcome == OK {
				taken = append(taken, i)
			}
		case o.applicable() && o.Kind == CAS && o.HasContext:
			freed[o.Context[0]] = true
		case o.applicable():
			open = append(open, i)
		}
	}
	ends := slices.Clone(taken)
	byCall := func(a, b int) int { return cmp.Compare(h.ops[a].Call, h.ops[b].Call) }
	slices.SortStableFunc(taken, byCall)
	slices.SortStableFunc(open, byCall)
	slices.SortStableFunc(ends, func(a, b int) int { return cmp.Compare(h.ops[a].Return, h.ops[b].Return) })
	latest := Time(-1) // latest end among the unconditional writes called so far
	held, last := -1, -1
	var token stamp
	for _, i := range taken {
		b := &h.ops[i]
		for ; len(ends) > 0 && h.ops[ends[0]].Return < b.Call; ends = ends[1:] {
			a := &h.ops[ends[0]]
			if s, _, ok := parseVersion(a.Version); ok && s.compare(token) > 0 {
				token, last = s, ends[0]
			}
			if !freed[a.Value] && (held < 0 || a.Call > h.ops[held].Call) {
				held = ends[0]
			}
		}
		for ; len(open) > 0 && h.ops[open[0]].Call <= b.Return; open = open[1:] {
			latest = max(latest, h.ops[open[0]].end())
		}
		if held >= 0 && latest < h.ops[held].Call {
			a := &h.ops[held]
			h.found.add(TwoHolders, k, []int{i, held}, "%s acquired the lock at %v, but %s has held it since %v",
				b.Value, b.Return, a.Value, a.Return)
		}
		if s, _, ok := parseVersion(b.Version); ok && last >= 0 && s.compare(token) <= 0 {
			a := &h.ops[last]
			h.found.add(Disorder, k, []int{i, last}, "the token %s of %s is not greater than the token %s of the earlier holder %s",
				b.Version, b.Value, a.Version, a.Value)
		}
	}
}

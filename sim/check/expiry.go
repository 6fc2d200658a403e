package check

import (
	"cmp"
	"slices"
)

// WithExpiries returns ops followed by the expiry of every value that has a TTL: a conditional delete that may
// take effect at any time once the TTL has passed, or never. VersionOrder and Locks then allow exactly that.
// Registers and Leases know of TTLs themselves. of has, for each expiry, the index of its write.
func WithExpiries(ops []Op) (all []Op, of []int) {
	all = slices.Clone(ops)
	for i := range ops {
		if o := &ops[i]; o.TTL > 0 && o.applicable() {
			all = append(all, Op{
				Client:     o.Client,
				Kind:       CAS,
				Bucket:     o.Bucket,
				Key:        o.Key,
				Call:       o.Call + o.TTL,
				Return:     o.Call + o.TTL,
				Outcome:    Unknown,
				HasContext: true,
				Context:    []string{o.Value},
				Level:      o.Level,
			})
			of = append(of, i)
		}
	}
	return all, of
}

// Leases checks locks that expire. From the ack of a write with a TTL until that TTL has passed, nobody else
// may acquire the key or find it absent, unless a client has asked to replace or delete the value. It reports
// TwoHolders. It misses operations that overlap either end of that time, and its cost is
// the number of operations within each TTL.
func Leases(ops []Op) []Violation {
	h := newHistory("leases", ops)
	if h.broken() {
		return h.found.done()
	}
	for _, k := range h.keys {
		h.leases(k)
	}
	return h.found.done()
}

func (h *history) leases(k KeyRef) {
	var vacant []int           // operations that found the key absent
	asked := map[string]Time{} // by value: the first call that may have replaced it
	unconditional := Forever   // likewise, for any value
	for _, i := range h.byKey[k] {
		o := &h.ops[i]
		readsNothing := o.Kind == Read && o.Level != Past && len(o.Read) == 0
		expectsNothing := o.Kind == CAS && o.HasContext && len(o.Context) == 0
		switch {
		case o.Outcome == OK && (readsNothing || expectsNothing):
			vacant = append(vacant, i)
		case !o.applicable():
		case o.Kind != CAS || !o.HasContext:
			unconditional = min(unconditional, o.Call)
		case len(o.Context) > 0:
			if first, ok := asked[o.Context[0]]; !ok || o.Call < first {
				asked[o.Context[0]] = o.Call
			}
		}
	}
	slices.SortStableFunc(vacant, func(a, b int) int { return cmp.Compare(h.ops[a].Call, h.ops[b].Call) })
	for _, held := range h.byKey[k] {
		a := &h.ops[held]
		if a.TTL == 0 || a.Outcome != OK {
			continue
		}
		until := min(a.Call+a.TTL, unconditional)
		if first, ok := asked[a.Value]; ok {
			until = min(until, first)
		}
		from, _ := slices.BinarySearchFunc(vacant, a.Return+1, func(i int, t Time) int { return cmp.Compare(h.ops[i].Call, t) })
		for ; from < len(vacant) && h.ops[vacant[from]].Call < until; from++ {
			if b := &h.ops[vacant[from]]; b.Return < until {
				h.found.add(TwoHolders, k, []int{vacant[from], held}, "the lock was free by %v, but %s holds it from %v until %v",
					b.Return, a.Value, a.Return, until)
				break
			}
		}
	}
}

package check

import (
	"cmp"
	"slices"
)

// window is a section of a key's history that is searched independently.
type window struct {
	at   []int // operations, in call order
	any  bool  // the register may hold anything at first
	stop Time  // operations that end later are open (writes) or left out (reads)
}

// windows splits a key's history at moments when no acked write is in progress, so that a window's writes
// all follow those of the previous one. Open writes are the exception: they are added to every later
// window whose results may depend on them.
func (h *history) windows(k KeyRef, o RegisterOptions) (out []window) {
	ops := h.registerOps(k)
	var open []int
	for from := 0; from < len(ops); {
		to, next := h.cut(ops[from:], o.MaxOps)
		w := window{any: o.AnyStart || from > 0, stop: Forever}
		begin := h.ops[ops[from]].Call
		if from+next < len(ops) {
			w.stop = h.ops[ops[from+next]].Call - 1
		}
		if to < next { // the section is too long, so search only a prefix
			w.stop = min(w.stop, h.ops[ops[from+to]].Call-1)
		}
		w.at = h.within(ops[from:from+to], open, begin, w.stop)
		out = append(out, w)
		for _, i := range ops[from : from+next] {
			if h.ops[i].Outcome == Unknown {
				open = append(open, i)
			}
		}
		from += next
	}
	return out
}

// registerOps returns the operations that observe or change the current state, in call order.
func (h *history) registerOps(k KeyRef) (out []int) {
	for _, i := range h.byKey[k] {
		if o := &h.ops[i]; o.applicable() || o.observed() && o.Level != Past {
			out = append(out, i)
		}
	}
	slices.SortStableFunc(out, func(a, b int) int { return cmp.Compare(h.ops[a].Call, h.ops[b].Call) })
	return out
}

// cut finds where to split ops, which are in call order: at the last quiet moment within the limit most,
// or else the first one beyond it. The section is ops[:next], of which ops[:to] fits the limit.
func (h *history) cut(ops []int, most int) (to, next int) {
	if len(ops) <= most {
		return len(ops), len(ops)
	}
	var busy Time // a write is in progress until this time
	last := 0
	for n, i := range ops {
		o := &h.ops[i]
		if n > 0 && o.Call > busy {
			if n > most && last > 0 {
				break
			}
			last = n
			if n >= most {
				break
			}
		}
		if n > most && last > 0 {
			break
		}
		if o.applicable() && o.Outcome == OK {
			busy = max(busy, o.Return)
		}
	}
	if last == 0 {
		last = len(ops)
	}
	return min(last, most), last
}

// within returns the operations that end by stop, plus the open writes that their results may depend on.
// An open write that no read returns and no CAS expects can be ordered last, so it matters only if a CAS
// was refused.
func (h *history) within(ops, open []int, begin, stop Time) (out []int) {
	shown := map[string]bool{}
	absent := false
	refused := false
	for _, i := range slices.Concat(open, ops) {
		o := &h.ops[i]
		if o.Outcome == OK && o.Return <= stop || o.Kind == CAS {
			refused = refused || o.Outcome == Mismatch
			readsNothing := o.Kind == Read && len(o.Read) == 0
			expectsNothing := o.Kind == CAS && len(o.Context) == 0
			absent = absent || readsNothing || expectsNothing
			for _, v := range slices.Concat(o.Read, o.Context) {
				shown[v] = true
			}
		}
	}
	for _, i := range slices.Concat(open, ops) {
		o := &h.ops[i]
		switch {
		case o.applicable() && (o.Outcome == Unknown || o.Return > stop):
			explainsAbsence := absent && (o.deletes() || o.TTL > 0)
			if refused || shown[o.Value] || explainsAbsence {
				out = append(out, i)
			}
		case o.Call >= begin && o.Return <= stop:
			out = append(out, i)
		}
	}
	return out
}

// until returns the part of the window that was known at time stop.
func (h *history) until(w window, stop Time) window {
	out := window{any: w.any, stop: min(stop, w.stop)}
	for _, i := range w.at {
		o := &h.ops[i]
		if o.Call <= stop && (o.applicable() || o.Return <= stop) {
			out.at = append(out.at, i)
		}
	}
	return out
}

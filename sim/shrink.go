package sim

import (
	"context"
	"slices"
)

// Shrunk is a smaller run that fails in the same way.
type Shrunk struct {
	Options Options
	Result  Result
	Tries   int // number of runs used
}

// Shrink searches for a smaller run with the same kind of violation. It applies delta debugging to the
// faults, then bisects the number of operations, using at most tries runs. Once ctx ends, it returns what it has.
func Shrink(ctx context.Context, o Options, r Result, tries int) Shrunk {
	s := shrinking{ctx: ctx, kind: r.Violations[0].Kind, best: Shrunk{Options: o, Result: r}, most: tries}
	ids := make([]int, len(r.FaultList))
	for i := range r.FaultList {
		ids[i] = r.FaultList[i].ID
	}
	// Faults that began after the violation cannot have caused it.
	if at := r.Violations[0].At; at < o.Duration {
		ids = slices.DeleteFunc(ids, func(id int) bool {
			return r.FaultList[slices.IndexFunc(r.FaultList, func(f Fault) bool { return f.ID == id })].At > at
		})
	}
	s.faults(ids)
	s.operations()
	s.best.Tries = s.tried
	return s.best
}

type shrinking struct {
	ctx         context.Context
	kind        string
	best        Shrunk
	tried, most int
}

// fails runs a candidate and keeps it if it has the same kind of violation.
func (s *shrinking) fails(o Options) bool {
	if s.tried >= s.most || s.ctx.Err() != nil {
		return false
	}
	s.tried++
	r, err := Run(o)
	if err != nil || r.OK() || r.Violations[0].Kind != s.kind {
		return false
	}
	s.best.Options, s.best.Result = o, r
	return true
}

// faults implements ddmin: it removes ever smaller chunks of the list while the run still fails.
func (s *shrinking) faults(ids []int) {
	with := func(keep []int) Options {
		o := s.best.Options
		o.Keep, o.HasKeep = keep, true
		return o
	}
	if !s.fails(with(ids)) {
		ids = ids[:0:0]
		for i := range s.best.Result.FaultList {
			ids = append(ids, s.best.Result.FaultList[i].ID)
		}
	}
	if s.fails(with([]int{})) {
		return
	}
	for parts := 2; len(ids) > 1 && s.tried < s.most; {
		size := (len(ids) + parts - 1) / parts
		smaller := false
		for at := 0; at < len(ids); at += size {
			rest := slices.Concat(ids[:at], ids[min(at+size, len(ids)):])
			if s.fails(with(rest)) {
				ids, smaller = rest, true
				parts = max(parts-1, 2)
				break
			}
		}
		if !smaller {
			if size == 1 {
				return
			}
			parts = min(2*parts, len(ids))
		}
	}
}

// operations searches for the smallest number of operations that still fails.
func (s *shrinking) operations() {
	lo, hi := 0, s.best.Result.Operations
	for hi-lo > 1 && s.tried < s.most {
		o := s.best.Options
		o.MaxOps = (lo + hi) / 2
		if s.fails(o) {
			hi = o.MaxOps
		} else {
			lo = o.MaxOps
		}
	}
}

package failover

import (
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// sets returns the next step that brings a partition's members in line with its replica list. Missing
// stores first become learners, then both sets count, then only the new one.
func (e *evaluation) sets(h *partitionHistory, part *hashring.Partition) (decision, bool) {
	cfg := part.Strong
	if len(cfg.Sets) == 2 {
		return e.settle(h, part)
	}
	if len(cfg.Learners) == 0 && sameStores(cfg.Sets[0], part.Replicas) {
		return decision{}, false
	}
	missing := e.missing(part)
	if !slices.Equal(missing, cfg.Learners) {
		if len(missing) > len(cfg.Learners) && !e.mayLearn() {
			e.wake(e.now + retryAfter)
			return decision{}, false
		}
		return decision{hashring.StrongChange{Kind: hashring.StrongLearners, Stores: missing}, toLearn}, true
	}
	next, ok := e.nextSet(h, part, missing)
	if !ok {
		return decision{}, false
	}
	keepsUp := func(s hashring.SID) bool { return !e.lags(h, s) }
	if !everySet(&hashring.StrongConfig{Sets: [][]hashring.SID{next}}, keepsUp) {
		e.wake(e.now + retryAfter) // writes would wait until they have caught up
		return decision{}, false
	}
	return decision{hashring.StrongChange{Kind: hashring.StrongJoint, Stores: next}, toJoin}, true
}

// settle ends a joint configuration: by T3 once it is active, or by T4 if it times out or a new member is
// out of service. Both keep the primary if possible.
func (e *evaluation) settle(h *partitionHistory, part *hashring.Partition) (decision, bool) {
	cfg := part.Strong
	kind, set := hashring.StrongSettle, cfg.Sets[1]
	if !cfg.Activated {
		kind, set = hashring.StrongAbort, cfg.Sets[0]
		lost := slices.ContainsFunc(cfg.Sets[1], func(s hashring.SID) bool { return !slices.Contains(set, s) && !e.serves(s) })
		if !lost && e.now < h.joint+e.opts.Abort {
			e.wake(h.joint + e.opts.Abort)
			return decision{}, false
		}
	}
	change := hashring.StrongChange{Kind: kind}
	if !slices.Contains(set, part.Primary) {
		to, ok := e.choose(h, set, part.Primary, hashring.SID{})
		if !ok {
			e.wake(e.now + retryAfter)
			return decision{}, false
		}
		e.countPrimary(to)
		change.Primary = to
	}
	return decision{change, toSettle}, true
}

// missing returns, sorted, the owners that should be learners: those that are up, not members and not
// lost. It returns none while a list of even length is about to grow, because a set of two tolerates no
// failure.
func (e *evaluation) missing(part *hashring.Partition) (out []hashring.SID) {
	set := part.Strong.Sets[0]
	if n := len(part.Replicas); n > len(set) && n%2 == 0 && n < e.st.Replicas && e.grows(part) {
		return nil
	}
	for _, sid := range part.Replicas {
		if slices.Contains(set, sid) || slices.Contains(part.Strong.Lost, sid) {
			continue
		}
		if state, known := e.state(sid); known && state == hashring.StoreUp {
			out = append(out, sid)
		}
	}
	slices.SortFunc(out, hashring.SID.Compare)
	return out
}

// grows reports whether there is a live store that could be added to the replica list.
func (e *evaluation) grows(part *hashring.Partition) bool {
	return slices.ContainsFunc(e.st.Stores, func(s hashring.Store) bool {
		return s.State == hashring.StoreUp && !slices.Contains(part.Replicas, s.SID) && e.alive(s.SID)
	})
}

// nextSet returns V' for T2, and whether to propose it now. V' has the owners that are members or ready
// learners; every live learner must be ready. Departing members stay until they are replaced, so that the
// set does not shrink below the length of the list.
func (e *evaluation) nextSet(h *partitionHistory, part *hashring.Partition, missing []hashring.SID) ([]hashring.SID, bool) {
	set := part.Strong.Sets[0]
	var next []hashring.SID
	for _, sid := range part.Replicas {
		switch {
		case slices.Contains(set, sid), e.ready(h, part, sid) || plant.Is(plant.FailoverUnready) && slices.Contains(missing, sid):
			next = append(next, sid)
		case slices.Contains(missing, sid) && e.alive(sid):
			return nil, false
		}
	}
	for _, sid := range set {
		if len(next) < len(part.Replicas) && !slices.Contains(next, sid) {
			next = append(next, sid)
		}
	}
	return next, !sameStores(next, set)
}

// ready reports whether the current primary has reported that a learner is keeping up.
func (e *evaluation) ready(h *partitionHistory, part *hashring.Partition, sid hashring.SID) bool {
	return slices.ContainsFunc(h.ready, func(o request) bool {
		return o.to == sid && o.by == part.Primary && o.epoch == part.Strong.Epoch && e.fresh(e.now, o.at)
	})
}

// mayLearn reports whether one more partition may have learners, and counts it if so.
func (e *evaluation) mayLearn() bool {
	if e.busy < 0 {
		e.busy = 0
		for p := range e.st.Partitions {
			if cfg := e.st.Partitions[p].Strong; cfg != nil && (len(cfg.Sets) == 2 || slices.ContainsFunc(cfg.Learners, e.alive)) {
				e.busy++
			}
		}
	}
	if e.busy >= e.opts.Learning {
		return false
	}
	e.busy++
	return true
}

func sameStores(a, b []hashring.SID) bool {
	return len(a) == len(b) && !slices.ContainsFunc(a, func(s hashring.SID) bool { return !slices.Contains(b, s) })
}

package failover

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum/strong"
)

// primary returns a T1 if the partition needs a new primary and there is a candidate.
func (e *evaluation) primary(h *partitionHistory, p uint32, part *hashring.Partition) (decision, bool) {
	cfg := part.Strong
	if to, ok := e.operatorMove(h, p, part); ok {
		e.countPrimary(to)
		return decision{hashring.StrongChange{Kind: hashring.StrongPrimary, Primary: to}, toLead}, true
	}
	why := e.failoverReason(h, part)
	if why == none || !e.spaced(e.now, h) {
		return decision{}, false
	}
	if !everySet(cfg, func(s hashring.SID) bool { return e.lives(h, s) }) {
		e.wake(e.now + retryAfter) // no primary could seal, so a commit would be wasted
		return decision{}, false
	}
	var prefer hashring.SID
	if why == asked {
		prefer = h.out.to
	}
	to, ok := e.choose(h, cfg.Members(), part.Primary, prefer)
	if !ok || to == part.Primary && why != asked {
		e.wake(e.now + retryAfter) // a candidate may come back
		return decision{}, false
	}
	if why == silent {
		e.depose(part.Primary)
	}
	e.countPrimary(to)
	return decision{hashring.StrongChange{Kind: hashring.StrongPrimary, Primary: to}, toLead}, true
}

// failoverReason says why a partition needs a new primary.
type failoverReason uint8

const (
	none   failoverReason = iota
	asked                 // the primary resigned, as after a restart; it is chosen again if no other store can lead
	hung                  // its disk is stalled
	gone                  // its store is out of service
	silent                // a majority of every set reports it silent
	stuck                 // it has not activated its epoch in time
)

func (e *evaluation) failoverReason(h *partitionHistory, part *hashring.Partition) failoverReason {
	cfg := part.Strong
	at, stalls := e.stalled[part.Primary]
	switch {
	case h.out.epoch == cfg.Epoch && h.out.by == part.Primary && e.fresh(e.now, h.out.at):
		return asked
	case stalls && e.fresh(e.now, at):
		return hung
	case !e.serves(part.Primary):
		return gone
	case e.silenced(h, part):
		return silent
	case cfg.Activated:
		return none
	case e.now < h.since+e.stuckFor(h):
		e.wake(h.since + e.stuckFor(h))
		return none
	}
	return stuck
}

// lives reports whether a store is alive according to gossip or has reported recently.
func (e *evaluation) lives(h *partitionHistory, s hashring.SID) bool {
	heard, _ := h.recentReport(e, s)
	return heard != nil || e.alive(s)
}

// lags reports whether a member has recently said that it is far behind.
func (e *evaluation) lags(h *partitionHistory, s hashring.SID) bool {
	heard, _ := h.recentReport(e, s)
	return heard != nil && heard.lagging
}

func (e *evaluation) callsSilent(h *partitionHistory, s hashring.SID, epoch uint64) bool {
	for i := range h.reports {
		if sr := &h.reports[i]; sr.from == s {
			return sr.silent == epoch && e.fresh(e.now, sr.silentAt)
		}
	}
	return false
}

// everySet reports whether the predicate holds for a majority of every set.
func everySet(cfg *hashring.StrongConfig, is func(hashring.SID) bool) bool {
	return !slices.ContainsFunc(cfg.Sets, func(set []hashring.SID) bool {
		n := 0
		for _, s := range set {
			if is(s) {
				n++
			}
		}
		return n < hashring.Majority(len(set))
	})
}

// candidate holds the criteria by which possible primaries are ranked.
type candidate struct {
	sid                                hashring.SID
	stalled, lagging, deposed, leaving int // 0 or 1
	last                               strong.Position
	away                               int // 1 outside the home zone
	led                                int
}

// choose returns the best primary among the given stores. In order of priority it prefers a store that has
// not stalled recently, is not far behind, is not the deposed one, is not draining, reported the most advanced
// log, lies in the home zone, and leads the fewest partitions. The log comes before the zone, because a home zone that is
// cut off sends no reports, and may still look alive. A primary whose epoch waits for a lagging member stays. prefer is
// assumed to have the best log unless it reported otherwise. A store that may have lost data cannot lead (S6)
// and is never chosen.
func (e *evaluation) choose(h *partitionHistory, from []hashring.SID, deposed, prefer hashring.SID) (hashring.SID, bool) {
	var best candidate
	found := false
	for _, sid := range from {
		state, known := e.state(sid)
		if !known || state != hashring.StoreUp && state != hashring.StoreDraining {
			continue
		}
		n := candidate{sid: sid, led: e.leads(sid)}
		heard, full := h.recentReport(e, sid)
		if !full || heard == nil && !e.alive(sid) {
			continue
		}
		if heard != nil {
			n.last = heard.last
		} else if sid == prefer {
			n.last = strong.Position{Epoch: ^uint64(0), Index: ^uint64(0)}
		}
		_, stalls := e.stalled[sid]
		if plant.Is(plant.FailoverNoCoolOff) {
			stalls = false
		}
		n.stalled = bit(stalls)
		n.lagging = bit(e.lags(h, sid))
		n.deposed = bit(sid == deposed)
		n.away = bit(e.st.AwayFromHome(sid))
		n.leaving = bit(state == hashring.StoreDraining)
		if sid == prefer {
			n.led = -1
		}
		if !found || n.compare(&best) < 0 {
			best, found = n, true
		}
	}
	return best.sid, found
}

func (a *candidate) compare(b *candidate) int {
	if plant.Is(plant.FailoverLongestLog) {
		return cmp.Or(cmp.Compare(a.stalled, b.stalled), cmp.Compare(a.deposed, b.deposed),
			cmp.Compare(b.last.Index, a.last.Index), a.sid.Compare(b.sid))
	}
	return cmp.Or(
		cmp.Compare(a.stalled, b.stalled),
		cmp.Compare(a.lagging, b.lagging),
		cmp.Compare(a.deposed, b.deposed),
		cmp.Compare(a.leaving, b.leaving),
		b.last.Compare(a.last),
		cmp.Compare(a.away, b.away),
		cmp.Compare(a.led, b.led),
		a.sid.Compare(b.sid),
	)
}

func bit(is bool) int {
	if is {
		return 1
	}
	return 0
}

// recentReport returns a store's valid report, if any, and whether the store may be full.
func (h *partitionHistory) recentReport(e *evaluation, sid hashring.SID) (heard *storeReport, full bool) {
	for i := range h.reports {
		if sr := &h.reports[i]; sr.from == sid && e.fresh(e.now, sr.at) {
			return sr, sr.full
		}
	}
	return nil, true
}

func (e *evaluation) state(sid hashring.SID) (hashring.StoreState, bool) {
	i, ok := slices.BinarySearchFunc(e.st.Stores, sid, func(s hashring.Store, sid hashring.SID) int { return s.SID.Compare(sid) })
	if !ok {
		return "", false
	}
	return e.st.Stores[i].State, true
}

func (e *evaluation) serves(sid hashring.SID) bool {
	state, known := e.state(sid)
	return known && state != hashring.StoreSuspect && state != hashring.StoreRetired
}

// leads counts the partitions that a store leads.
func (e *evaluation) leads(sid hashring.SID) int {
	if e.led == nil {
		e.led = make(map[hashring.SID]int, len(e.st.Stores))
		for p := range e.st.Partitions {
			if e.st.Partitions[p].Strong != nil {
				e.led[e.st.Partitions[p].Primary]++
			}
		}
	}
	return e.led[sid]
}

func (e *evaluation) countPrimary(sid hashring.SID) {
	e.leads(sid)
	e.led[sid]++
}

// operatorMove returns the target of an operator's move, if the move can be made now.
func (e *evaluation) operatorMove(h *partitionHistory, p uint32, part *hashring.Partition) (hashring.SID, bool) {
	o := &h.move
	switch {
	case o.to.IsZero():
		return hashring.SID{}, false
	case o.to == part.Primary || e.now >= o.at+moveFor:
		h.move = request{}
		return hashring.SID{}, false
	case CheckMove(e.st, p, o.to) != nil || !e.alive(o.to) || e.lags(h, o.to) || !part.Strong.Activated:
		e.wake(e.now + retryAfter)
		return hashring.SID{}, false
	}
	return o.to, true
}

// CheckMove returns an error unless the given store is, or can become, the primary of p. See
// hashring.Refusal for the error's class.
func CheckMove(st *hashring.State, p uint32, to hashring.SID) error {
	if int(p) >= len(st.Partitions) || st.Partitions[p].Strong == nil {
		return fmt.Errorf("%w: partition %d has no strong configuration", hashring.ErrInvalid, p)
	}
	if !st.Partitions[p].Strong.IsMember(to) {
		return fmt.Errorf("%w: store %s is in no set of partition %d", hashring.ErrInvalid, to.Short(), p)
	}
	e := &evaluation{st: st}
	if state, known := e.state(to); !known || state != hashring.StoreUp && state != hashring.StoreDraining {
		return fmt.Errorf("%w: store %s is %s", hashring.ErrInvalid, to.Short(), state)
	}
	return nil
}

package core

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum"
)

// A coordinator guesses which stores will answer soon. The guess decides whom to ask first and when to use
// a fallback, never which answers count. A store is in one of three states:
//
//	reachable   no sign of trouble
//	late        it was slow to answer, but is connected and alive according to gossip
//	gone        its connection failed, or it is dead according to gossip
//
// CPU starvation or a long disk queue can make several stores on one machine late at once, so lateness is
// no reason to refuse a request. A request that needs late stores for its quorum becomes *patient*: it
// asks them too and waits until its deadline. Always asking them would be simpler, but a hung store would
// then keep every write open until gossip declared it dead.

// suspicion lasts until it expires or a message from the store arrives.
type suspicion struct {
	until time.Duration
	lost  bool // the connection failed; otherwise the store is only late
}

// suspect briefly marks a store as late.
func (c *Core) suspect(s hashring.SID) {
	c.suspects[s] = suspicion{c.now.Mono + suspectFor, c.suspects[s].lost}
	c.stats.Suspicions++
}

// lose briefly marks a store as gone, after its connection failed.
func (c *Core) lose(s hashring.SID) {
	c.suspects[s] = suspicion{c.now.Mono + suspectFor, true}
	c.stats.Suspicions++
}

// reachable reports whether a store is neither late nor gone.
func (c *Core) reachable(s hashring.SID) bool {
	if u, ok := c.suspects[s]; ok && s != c.cfg.Self {
		if c.now.Mono < u.until {
			return false
		}
		delete(c.suspects, s)
	}
	return c.living(s)
}

// living reports whether a store is reachable or merely late.
func (c *Core) living(s hashring.SID) bool {
	if s == c.cfg.Self {
		return true
	}
	if u, ok := c.suspects[s]; ok && c.now.Mono < u.until && (u.lost || plant.Is(plant.LateIsGone)) {
		return false
	}
	if c.view == nil {
		return true
	}
	alive, known := c.view.Alive[s]
	return alive || !known // try stores that gossip has not seen yet
}

func (c *Core) isLate(s hashring.SID) bool { return !c.reachable(s) && c.living(s) }

// askable returns the predicate for the stores that a request may ask.
func (c *Core) askable(patient bool) func(hashring.SID) bool {
	if patient {
		return c.living
	}
	return c.reachable
}

func (c *Core) mayAsk(s hashring.SID, patient bool) bool {
	return c.reachable(s) || patient && c.living(s)
}

// next returns the index of the first reachable store, or else of the first late one, or -1.
func (c *Core) next(stores []hashring.SID) int {
	if i := slices.IndexFunc(stores, c.reachable); i >= 0 {
		return i
	}
	return slices.IndexFunc(stores, c.living)
}

// patienceHelps reports whether a request without a quorum should become patient: a skipped store is not
// gone, or a store that could hold the key is late.
func (c *Core) patienceHelps(pl *plan, failed []quorum.Failure) bool {
	for _, f := range failed {
		if f.Reason == quorum.ReasonUnreachable && c.living(f.Store) {
			return true
		}
	}
	return len(c.suspects) > 0 && (slices.ContainsFunc(pl.owners, c.isLate) || slices.ContainsFunc(c.standIns.Of(pl.partition, pl.n), c.isLate))
}

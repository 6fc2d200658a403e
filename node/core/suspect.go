package core

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum"
)

// A coordinator guesses which stores will answer soon. The guess decides who is asked
// first and where a stand-in is used, never what counts. It knows three conditions:
//
//	reachable  nothing speaks against the store
//	late       it let a request wait; its connection stands and gossip says that it is alive
//	gone       its connection was lost or could not be made, or gossip says that it is dead
//
// A starved processor or a long disk queue makes a store late, several at once where
// they share a machine. So being late is no reason to refuse a request: one that has no
// quorum without the late stores is *patient*, asks them too, and waits for them until
// its deadline. Only stores that are gone are not asked at all. Asking the late ones
// always would be simpler, but a store that hangs would then keep every write open until
// gossip has found it dead.

// suspicion ends by itself, or when anything is heard of the store.
type suspicion struct {
	until time.Duration
	lost  bool // the connection; else the store is late
}

// suspect keeps requests away from a store that let one wait, for a moment.
func (c *Core) suspect(s hashring.SID) {
	c.suspects[s] = suspicion{c.now.Mono + suspectFor, c.suspects[s].lost}
	c.stats.Suspicions++
}

// lose does the same for a store whose connection was lost or could not be made.
func (c *Core) lose(s hashring.SID) {
	c.suspects[s] = suspicion{c.now.Mono + suspectFor, true}
	c.stats.Suspicions++
}

// reachable tells that a store is neither late nor gone.
func (c *Core) reachable(s hashring.SID) bool {
	if u, ok := c.suspects[s]; ok && s != c.cfg.Self {
		if c.now.Mono < u.until {
			return false
		}
		delete(c.suspects, s)
	}
	return c.living(s)
}

// living tells that a store is not gone: it may be late.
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
	return alive || !known // a store that gossip has not met yet is worth a try
}

// isLate tells that a store is living and not reachable.
func (c *Core) isLate(s hashring.SID) bool { return !c.reachable(s) && c.living(s) }

// askable is the rule by which a request asks stores.
func (c *Core) askable(patient bool) func(hashring.SID) bool {
	if patient {
		return c.living
	}
	return c.reachable
}

func (c *Core) mayAsk(s hashring.SID, patient bool) bool {
	return c.reachable(s) || patient && c.living(s)
}

// next chooses whom of the stores to ask: the first reachable one, else the first that is
// only late; -1: all are gone.
func (c *Core) next(stores []hashring.SID) int {
	if i := slices.IndexFunc(stores, c.reachable); i >= 0 {
		return i
	}
	return slices.IndexFunc(stores, c.living)
}

// patienceHelps tells whether a request that has no quorum should be patient: a store that
// was left out is living, or one that could hold the key is late.
func (c *Core) patienceHelps(pl *plan, failed []quorum.Failure) bool {
	for _, f := range failed {
		if f.Reason == quorum.ReasonUnreachable && c.living(f.Store) {
			return true
		}
	}
	return len(c.suspects) > 0 && (slices.ContainsFunc(pl.owners, c.isLate) || slices.ContainsFunc(c.standIns.Of(pl.partition, pl.n), c.isLate))
}

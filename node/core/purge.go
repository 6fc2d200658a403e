package core

import (
	"cmp"
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
)

// Purge rounds remove tombstones without letting deleted values return (E5, E8, PROTOCOLS 2.1):
//
//	purge.go          the lead schedules rounds
//	purge_round.go    the lead drives one antientropy.Round
//	purge_answer.go   all stores report; owners also survey and confirm
//	purge_walk.go     full owners drop keys after the commit
//	purge_status.go   status and statistics
//
// Nothing else drops a tombstone, and in particular no timer (E5).
const (
	purgeEvery   = time.Minute
	maxRounds    = 16              // concurrent rounds per shard; matches its exchange limit, a few KiB each
	waves        = 8               // per PurgeEvery; rounds that start together can share one ring command
	idleMost     = 4               // maximum doublings of the delay after rounds that purged nothing
	abortsMost   = 4               // the same after failed rounds
	purgeRows    = 256             // rows per slice
	passPatience = 2 * time.Minute // delay before requesting an unfinished exchange again
)

// purge leads purge rounds and takes part in those of other stores.
type purge struct {
	rounds  map[uint32]*roundRun // the rounds that this shard leads, by partition
	named   uint32               // counter for round ids
	wave    time.Duration        // earliest start of the next wave
	walks   int                  // walks in progress
	surveys int
	stats   PurgeStats
}

// purgePart is the purge state of one partition.
type purgePart struct {
	due     time.Duration // earliest start of the next round
	idle    int           // consecutive rounds and expiry checks that found nothing
	aborts  int           // consecutive failed rounds
	expired bool          // an expiry check found an expired value
	block   antientropy.Block
	last    time.Duration // time of the last commit led here; 0: none

	survey *survey
	walk   *purgeWalk
	walked uint64        // the last generation whose walk is complete
	retry  time.Duration // earliest retry of a failed walk
}

// purges reports whether the cluster runs purge rounds and this store may take part.
func (c *Core) purges() bool {
	return c.ring != nil && c.ring.Feature >= hashring.FeatureBuilding && c.cfg.Starts > 0
}

// purgeTick advances the running rounds, and starts the walks and rounds that are due.
func (c *Core) purgeTick() {
	if !c.purges() {
		return
	}
	for _, id := range sortedKeys(c.purge.rounds) {
		c.roundTick(c.purge.rounds[id])
	}
	c.beginWalks(nil)
	if c.now.Mono < c.purge.wave {
		return
	}
	c.purge.wave = c.now.Mono + c.cfg.PurgeEvery/waves
	if c.confirmed {
		c.beginWave()
	}
}

// leads reports whether this store leads p's rounds, which the first full owner does.
func (c *Core) leads(p uint32) bool {
	full := c.ring.Full(p, len(c.ring.Partitions[p].Replicas))
	return len(full) > 0 && full[0] == c.cfg.Self
}

// beginWave starts rounds where there is something to purge, most overdue first.
func (c *Core) beginWave() {
	var due []*part
	for _, id := range sortedKeys(c.parts) {
		p := c.parts[id]
		switch {
		case c.purge.rounds[id] != nil || p.rounds.walk != nil || !c.leads(id) || c.walkWaits(p):
		case p.counters.Tombstones == 0 && p.counters.Expiring == 0:
			p.rounds.block, p.rounds.expired = antientropy.Block{}, false
		case p.rounds.due > c.now.Mono:
		case p.counters.Tombstones > 0 || p.rounds.expired:
			due = append(due, p)
		default:
			c.look(p)
		}
	}
	slices.SortStableFunc(due, func(a, b *part) int { return cmp.Compare(a.rounds.due, b.rounds.due) })
	stores := c.inService()
	for _, p := range due {
		if why, store := c.unfit(p.id, stores); why != antientropy.NotBlocked {
			p.blocked(c.now.Mono, antientropy.Block{Why: why, Store: store})
		} else if len(c.purge.rounds) < maxRounds {
			c.beginRound(p, stores)
		}
	}
}

// unfit returns what prevents a round from starting: an owner that is not in service, or any suspect or
// unreachable store.
func (c *Core) unfit(p uint32, stores []antientropy.Member) (antientropy.Why, hashring.SID) {
	if sid, how := c.ring.Unsettled(p); how != "" {
		return antientropy.StoreUnfit, sid
	}
	for _, m := range stores {
		if st, _ := c.ring.Store(m.Store); st.State == hashring.StoreSuspect {
			return antientropy.StoreUnfit, m.Store // it may have lost hints and must be replaced first
		}
		if !c.reachable(m.Store) {
			return antientropy.StoreDown, m.Store
		}
	}
	return antientropy.NotBlocked, hashring.SID{}
}

// blocked records why rounds are blocked, and since when.
func (p *part) blocked(now time.Duration, b antientropy.Block) {
	if b.Why == p.rounds.block.Why && b.Store == p.rounds.block.Store {
		b.Since = p.rounds.block.Since
	} else if b.Since == 0 {
		b.Since = now
	}
	p.rounds.block = b
}

// inService returns all stores that are not retired. Any of them may hold hints or mint dots.
func (c *Core) inService() (out []antientropy.Member) {
	for i := range c.ring.Stores {
		if s := &c.ring.Stores[i]; s.State != hashring.StoreRetired {
			out = append(out, antientropy.Member{Store: s.SID, Boot: s.Boot})
		}
	}
	return out
}

func (c *Core) members(sids []hashring.SID) (out []antientropy.Member) {
	for _, sid := range sids {
		st, _ := c.ring.Store(sid)
		out = append(out, antientropy.Member{Store: sid, Boot: st.Boot})
	}
	return out
}

// settled schedules the partition's next round. It backs off while rounds purge nothing, for example
// because a tombstone is unreadable.
func (p *part) settled(c *Core, something bool) {
	if p.rounds.idle = min(p.rounds.idle+1, idleMost); something {
		p.rounds.idle = 0
	}
	p.rounds.due = c.now.Mono + c.cfg.PurgeEvery<<p.rounds.idle
}

// look checks whether a partition without tombstones has expired values.
func (c *Core) look(p *part) {
	if c.purge.surveys >= maxSurveys {
		return
	}
	c.beginSurvey(p, &survey{end: func(c *Core, s *survey) {
		if p.rounds.expired = s.rows > 0; !p.rounds.expired {
			p.settled(c, false)
		}
	}, most: 1})
}

// purgeRing ends the rounds that the new ring commits or invalidates, and starts the resulting walks.
func (c *Core) purgeRing(old *hashring.Ring) {
	if !c.purges() || !c.ring.HasRing() {
		return
	}
	stores := c.inService()
	for _, id := range sortedKeys(c.purge.rounds) {
		c.roundRing(c.purge.rounds[id], stores)
	}
	c.rewalk(old)
	c.beginWalks(old)
}

// purgeView tells the running rounds which stores are unreachable.
func (c *Core) purgeView() {
	for _, id := range sortedKeys(c.purge.rounds) {
		r := c.purge.rounds[id]
		for _, m := range r.stores {
			if !r.over && c.view != nil && !c.reachable(m.Store) {
				c.roundDo(r, r.Down(c.now.Mono, m.Store))
			}
		}
	}
}

// purgeDown tells the running rounds that the connection to a store was lost.
func (c *Core) purgeDown(store hashring.SID) {
	for _, id := range sortedKeys(c.purge.rounds) {
		r := c.purge.rounds[id]
		c.roundDo(r, r.Down(c.now.Mono, store))
	}
}

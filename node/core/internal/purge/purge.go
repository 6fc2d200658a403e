package purge

import (
	"cmp"
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
)

const (
	MaxRounds       = 16              // concurrent rounds per shard; matches its exchange limit, a few KiB each
	waves           = 8               // per PurgeEvery; rounds that start together can share one ring command
	maxIdleBackoff  = 4               // maximum doublings of the delay after rounds that purged nothing
	maxAbortBackoff = 4               // the same after failed rounds
	indexSlices     = 8               // an entry is cheaper than its record, so a read of the index takes so many PurgeRows
	passTimeout     = 2 * time.Minute // delay before requesting an unfinished exchange again
)

// Repairer compares this store's replicas with those of other owners.
type Repairer interface {
	// Compare requests new, thorough exchanges of p with peer, and returns a function that reports whether they are
	// complete.
	Compare(p uint32, peer hashring.SID) (complete func() bool)
	// Comparing reports whether this store is leading an exchange of p now.
	Comparing(p uint32) bool
}

// Purger leads a shard's purge rounds and takes part in those of other stores.
type Purger struct {
	*kernel.Kernel
	repair Repairer

	partitions map[uint32]*partition
	rounds     map[uint32]*roundRun // the rounds that this shard leads, by partition
	lastRound  uint32               // counter for round ids
	wave       time.Duration        // earliest start of the next wave
	turn       int                  // which of the shard's partitions was last considered for a walk
	walks      int                  // walks in progress
	surveys    int
}

// New returns a Purger that waits for its first ring.
func New(k *kernel.Kernel, repair Repairer) *Purger {
	return &Purger{
		Kernel:     k,
		repair:     repair,
		partitions: map[uint32]*partition{},
		rounds:     map[uint32]*roundRun{},
	}
}

// partition is the purge state of one partition.
type partition struct {
	*kernel.Partition
	due    time.Duration // earliest start of the next round
	idle   int           // consecutive rounds that purged nothing
	aborts int           // consecutive failed rounds
	block  antientropy.Block
	last   time.Duration  // time of the last commit led here; 0: none
	first  *step.PurgePos // what the last probe found to drop; nil: nothing
	done   uint64         // keys dropped or converted

	lanesKnown  bool // the heads also cover the entries from before the start
	stale       bool // a walk should look for stale entries
	probing     bool
	probeFailed bool // so it is not known what is due
	survey      *survey
	walk        *walk
	walked      uint64        // the last generation whose walk is complete
	retry       time.Duration // earliest retry of a failed walk
}

// mayHavePurgeable reports whether the partition has tombstones, or values that will become ones.
func (p *partition) mayHavePurgeable() bool {
	counters := p.Totals()
	return counters.Tombstones > 0 || counters.Expiring > 0
}

func (c *Purger) partitionOf(id uint32) *partition {
	if c.partitions[id] == nil {
		c.partitions[id] = &partition{Partition: c.Partition(id)}
	}
	return c.partitions[id]
}

// enabled reports whether this store may take part in purge rounds.
func (c *Purger) enabled() bool {
	return c.Ring() != nil && c.Config().Starts > 0
}

// Tick advances the running rounds, and starts the walks and rounds that are due.
func (c *Purger) Tick() {
	if !c.enabled() || !c.Ring().HasRing() {
		return
	}
	for _, id := range kernel.SortedKeys(c.rounds) {
		c.roundTick(c.rounds[id])
	}
	if c.Mono() >= c.wave && c.Confirmed() {
		c.wave = c.Mono() + c.Config().PurgeEvery/waves
		c.beginWave()
	}
	c.beginWalks()
}

// leadOf returns the store that leads p's rounds, which is its first full owner, or zero.
func (c *Purger) leadOf(p uint32) hashring.SID {
	full := c.Ring().Filled(p, len(c.Ring().Partitions[p].Replicas))
	if len(full) == 0 {
		return hashring.SID{}
	}
	return full[0]
}

func (c *Purger) leads(p uint32) bool { return c.leadOf(p) == c.Self() }

// beginWave probes the partitions that this store leads, those whose round is most overdue first.
func (c *Purger) beginWave() {
	var led []*partition
	for _, loaded := range c.Partitions() {
		p := c.partitionOf(loaded.ID())
		busy := c.rounds[p.ID()] != nil || p.walk != nil || p.probing
		if busy {
			continue
		}
		p.stale = c.mayHaveStale(p)
		switch {
		case !c.leads(p.ID()) || !p.mayHavePurgeable():
			p.probeFailed = false
			c.noteFirst(p, nil)
		case !c.needsWalk(p):
			led = append(led, p)
		}
	}
	slices.SortStableFunc(led, func(a, b *partition) int { return cmp.Compare(a.due, b.due) })
	for _, p := range led {
		c.beginProbe(p)
	}
}

// tryRound starts a round in a partition that has something to purge, or records what prevents that.
func (c *Purger) tryRound(p *partition) {
	if !c.leads(p.ID()) || c.needsWalk(p) {
		return // the ring has changed during the probe
	}
	stores := c.inService()
	why, store := c.blocker(p.ID(), stores)
	switch {
	case why != antientropy.NotBlocked:
		p.blocked(c.Mono(), antientropy.Block{Why: why, Store: store})
	case len(c.rounds) < MaxRounds:
		c.beginRound(p, stores)
	}
}

// blocker returns what prevents a round from starting: an owner that is not in service, or any suspect or
// unreachable store.
func (c *Purger) blocker(p uint32, stores []antientropy.Member) (antientropy.Why, hashring.SID) {
	if sid, how := c.Ring().Unsettled(p); how != "" {
		return antientropy.StoreUnfit, sid
	}
	for _, m := range stores {
		if st, _ := c.Ring().Store(m.Store); st.State == hashring.StoreSuspect {
			return antientropy.StoreUnfit, m.Store // it may have lost hints and must be replaced first
		}
		if !c.Peers.Reachable(m.Store) {
			return antientropy.StoreDown, m.Store
		}
	}
	return antientropy.NotBlocked, hashring.SID{}
}

// blocked records why rounds are blocked, and since when.
func (p *partition) blocked(now time.Duration, b antientropy.Block) {
	if b.Why == p.block.Why && b.Store == p.block.Store {
		b.Since = p.block.Since
	} else if b.Since == 0 {
		b.Since = now
	}
	p.block = b
}

// inService returns all stores that are not retired. Any of them may hold hints or mint dots.
func (c *Purger) inService() (out []antientropy.Member) {
	for i := range c.Ring().Stores {
		if s := &c.Ring().Stores[i]; s.State != hashring.StoreRetired {
			out = append(out, antientropy.Member{Store: s.SID, Boot: s.Boot})
		}
	}
	return out
}

func (c *Purger) members(sids []hashring.SID) (out []antientropy.Member) {
	for _, sid := range sids {
		st, _ := c.Ring().Store(sid)
		out = append(out, antientropy.Member{Store: sid, Boot: st.Boot})
	}
	return out
}

// scheduleNext schedules the partition's next round. It backs off while rounds purge nothing, for example
// because a tombstone is unreadable.
func (c *Purger) scheduleNext(p *partition, something bool) {
	p.idle = min(p.idle+1, maxIdleBackoff)
	if something {
		p.idle = 0
	}
	p.due = c.Mono() + c.Config().PurgeEvery<<p.idle
}

// OnRing ends the rounds that the new ring commits or invalidates, and starts the resulting walks.
func (c *Purger) OnRing(old *hashring.Ring) {
	if !c.enabled() || !c.Ring().HasRing() {
		return
	}
	stores := c.inService()
	for _, id := range kernel.SortedKeys(c.rounds) {
		c.roundRing(c.rounds[id], stores)
	}
	c.noteCommits(old)
	c.beginWalks()
}

// OnView tells the running rounds which stores are unreachable.
func (c *Purger) OnView() {
	for _, id := range kernel.SortedKeys(c.rounds) {
		r := c.rounds[id]
		for _, m := range r.stores {
			if !r.over && !c.Peers.Reachable(m.Store) {
				c.roundDo(r, r.Down(c.Mono(), m.Store))
			}
		}
	}
}

// OnDown tells the running rounds that the connection to a store was lost.
func (c *Purger) OnDown(store hashring.SID) {
	for _, id := range kernel.SortedKeys(c.rounds) {
		r := c.rounds[id]
		c.roundDo(r, r.Down(c.Mono(), store))
	}
}

package core

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

type parkedMessage struct {
	m     *Message
	until time.Duration
}

// onRing installs a newer ring state and ignores older ones.
func (c *Core) onRing(r *hashring.Ring) {
	if c.ring != nil && r.Version <= c.ring.Version && !plant.Is(plant.RingRegresses) {
		return
	}
	old := c.ring
	c.ring, c.standIns = r, r.FallbackCache()
	clear(c.echoes)
	c.pace.forget(r)
	st, known := r.Store(c.cfg.Self)
	c.out = known && (st.State == hashring.StoreSuspect || st.State == hashring.StoreRetired)
	if old != nil {
		c.forgetRoles(old)
	}
	if old == nil || !old.HasRing() && r.HasRing() {
		c.begins(r)
	}
	c.repairRing(old)
	c.purgeRing(old)
	c.fillRing()
	c.leaveRing()
	c.strongRing(old)
	c.reclaimRing(old)
	c.replanRing()
	parked := c.parked
	c.parked = nil
	for _, p := range parked {
		switch {
		case c.ahead(p.m):
			c.parked = append(c.parked, p)
		case int(p.m.Partition) < len(r.Partitions):
			c.dispatch(p.m)
		}
	}
}

// forgetRoles discards actors where ownership has changed. A write must see every dot that its actor has
// minted for the key (E1). After a change, those dots may be in hints for a former owner, or this store
// may switch between records and hints and drop the old ones.
func (c *Core) forgetRoles(old *hashring.Ring) {
	for id := uint32(c.cfg.Shard); int(id) < len(old.Partitions); id += uint32(c.cfg.Shards) {
		p := c.parts[id]
		if c.ring.Kept(id, old) || p == nil || len(p.actors) == 0 || old.Partitions[id].PlanEpoch() == c.ring.Partitions[id].PlanEpoch() {
			continue
		}
		was, is := slices.Index(old.Partitions[id].Replicas, c.cfg.Self), slices.Index(c.ring.Partitions[id].Replicas, c.cfg.Self)
		if p.stoodIn || (was != is || c.clears(id)) && !plant.Is(plant.LeaverKeepsActor) {
			p.forgetActors()
		}
	}
}

// begins loads the counters of this shard's partitions and starts the tick, so that hints from before a
// restart are handed off without waiting for a write.
func (c *Core) begins(r *hashring.Ring) {
	for p := range r.Partitions {
		if p%c.cfg.Shards == c.cfg.Shard {
			c.part(uint32(p))
		}
	}
	if r.HasRing() {
		c.timers.add(c.now.Mono+tickEvery, 0, 0)
	}
}

// want asks the driver to fetch ring state of at least this version.
func (c *Core) want(version uint64, from hashring.SID) {
	if version > c.ready.WantRing {
		c.ready.WantRing, c.ready.WantRingFrom = version, from
	}
}

// park holds a message until the newer ring state that it needs arrives.
func (c *Core) park(m *Message) {
	if len(c.parked) >= MaxParked {
		c.stats.ParkedDropped++
		return // the sender will time out
	}
	c.parked = append(c.parked, parkedMessage{m, c.now.Mono + parkedFor})
}

func (c *Core) expireParked() {
	n := 0
	for n < len(c.parked) && c.parked[n].until <= c.now.Mono {
		n++
	}
	c.stats.ParkedDropped += uint64(n)
	c.parked = c.parked[n:]
}

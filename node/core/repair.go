package core

import (
	"math"
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
)

// repair keeps this shard's replicas in sync. It builds hash trees (repair_trees.go), leads and serves
// exchanges (exchange*.go), scrubs (repair_scrub.go) and repairs damaged records (repair_mend.go).
//
// It is off below hashring.FeatureBuilding, where peers do not support exchanges.
type repair struct {
	on    bool
	own   []*part // this shard's partitions in which this store has a tree, in order
	sched *antientropy.Schedule
	pace  pacing

	waits fifo[durableWait]
	leads []*lead    // at most antientropy.MaxLeading
	serve []*serving // at most one for a partition, antientropy.MaxServing
	scan  *scan      // the running scan of leaf rows
	scrub scrub
	mend  mending
	due   bool // the schedule may have an exchange to start
	stats RepairStats
}

// durableWait is called once the batches up to seq are durable.
type durableWait struct {
	seq uint64
	do  func()
}

func newRepair(cfg *Config) repair {
	return repair{sched: antientropy.NewSchedule(cfg.Self), pace: newPacing(cfg), scrub: scrub{every: cfg.ScrubEvery}}
}

// whenDurable calls do when batch seq is durable, which may be immediately.
func (c *Core) whenDurable(seq uint64, do func()) {
	if seq <= c.durable {
		do()
		return
	}
	c.repair.waits.push(durableWait{seq, do})
	w := c.repair.waits.items[c.repair.waits.head:]
	for at := len(w) - 1; at > 0 && w[at-1].seq > seq; at-- {
		w[at], w[at-1] = w[at-1], w[at]
	}
}

func (c *Core) repairSynced() {
	for w := &c.repair.waits; w.len() > 0 && w.first().seq <= c.durable; {
		w.pop().do()
	}
}

// repairRing updates trees and pairs for the new ring, and stops exchanges of older epochs.
func (c *Core) repairRing(old *hashring.Ring) {
	r := &c.repair
	if !r.on {
		old = nil
	}
	r.on = !c.cfg.RepairOff && c.ring.HasRing() && c.ring.Feature >= hashring.FeatureBuilding
	if !r.on {
		return
	}
	changed := c.ownTrees(old)
	for _, l := range slices.Clone(r.leads) {
		c.leadChanged(l)
	}
	if changed || !c.ring.KeptStores(old) {
		c.repairPairs()
	}
}

// repairPairs tells the schedule which stores to compare with. Full owners compare with each other. A
// store that is absent or being filled compares with its source, which leads.
func (c *Core) repairPairs() {
	r := &c.repair
	if !r.on || !c.confirmed {
		return // an unconfirmed store may have been rolled back (D6)
	}
	var pairs []antientropy.Pair
	for _, p := range r.own {
		for i := range p.trees {
			n := p.trees[i].n
			if role, owns := c.place(p.id, n); !owns || role != hashring.Full {
				continue
			}
			for _, peer := range c.ring.Owners(p.id, n) {
				role, _ := c.ring.Role(p.id, peer)
				if peer != c.cfg.Self && (role == hashring.Full || c.sourceOf(p.id, peer) == c.cfg.Self) {
					pairs = append(pairs, antientropy.Pair{Partition: p.id, N: n, Peer: peer})
				}
			}
			for _, peer := range c.ring.Partitions[p.id].Absent {
				if c.sourceOf(p.id, peer) == c.cfg.Self {
					pairs = append(pairs, antientropy.Pair{Partition: p.id, N: n, Peer: peer})
				}
			}
		}
	}
	r.sched.Set(c.now.Mono, pairs)
	c.repairReachable()
}

// repairReachable tells the schedule which stores are alive and which partitions are short of owners.
func (c *Core) repairReachable() {
	r := &c.repair
	for i := range c.ring.Stores {
		if s := &c.ring.Stores[i]; s.SID != c.cfg.Self && s.State != hashring.StoreRetired {
			r.sched.Reachable(c.now.Mono, s.SID, c.alive(s.SID))
		}
	}
	for _, p := range r.own {
		missing := 0
		for _, s := range c.ring.Partitions[p.id].Replicas {
			if role, _ := c.ring.Role(p.id, s); role != hashring.Full || !c.alive(s) {
				missing++
			}
		}
		r.sched.Endangered(p.id, missing)
	}
	r.due = true
}

// repairView recomputes the pairs, since a liveness change may change a building store's source.
func (c *Core) repairView() {
	if c.ring != nil && c.repair.on {
		c.repairPairs()
	}
}

// repairDown stops the exchanges with a store whose connection was lost.
func (c *Core) repairDown(store hashring.SID) {
	r := &c.repair
	if !r.on {
		return
	}
	r.sched.Reachable(c.now.Mono, store, false) // the next tick restores gossip's view
	for _, l := range slices.Clone(r.leads) {
		if l.pair.Peer == store {
			c.carry(l, l.x.Stop(antientropy.ReasonStopped))
		}
	}
}

// repairTick runs once a second.
func (c *Core) repairTick() {
	r := &c.repair
	r.pace.sample(c.now.Mono)
	c.strongScrubTick()
	c.strongSpreadTick()
	if !r.on {
		return
	}
	c.repairReachable()
	c.scanNext()
	c.scrubNext()
	c.mendNext()
}

// repairPump starts due exchanges and runs the work that the pacer grants, just before the batch closes.
func (c *Core) repairPump() {
	r := &c.repair
	for r.due || r.pace.asked {
		if r.due {
			r.due = false
			c.leadNext()
		}
		c.grant()
	}
}

// ticket identifies a request for a complete, thorough exchange that starts after the request.
type ticket struct {
	pair antientropy.Pair
	wish uint64
}

// never marks a ticket for a pair that this shard cannot compare now. It is never met.
const never = math.MaxUint64

// wantExchange requests a new, thorough exchange with peer for each tree of p that they share. The caller
// must ask again after a ring or liveness change, which may remove the pair and void the tickets.
func (c *Core) wantExchange(p uint32, peer hashring.SID) (tickets []ticket) {
	for _, n := range c.sharedWith(p, peer) {
		pair := antientropy.Pair{Partition: p, N: n, Peer: peer}
		wish, ok := c.repair.sched.Want(c.now.Mono, pair)
		if !ok {
			wish = never
		}
		tickets = append(tickets, ticket{pair, wish})
	}
	c.repair.due = c.repair.on
	return tickets
}

// exchangesMet reports whether all the requested exchanges are complete.
func (c *Core) exchangesMet(tickets []ticket) bool {
	for _, t := range tickets {
		if t.wish == never || !c.repair.sched.Met(t.pair, t.wish) {
			return false
		}
	}
	return true
}

// lapsed reports whether a ticket has become void and must be requested again.
func (c *Core) lapsed(tickets []ticket) bool {
	return slices.ContainsFunc(tickets, func(t ticket) bool { return t.wish != never && !c.repair.sched.Stands(t.pair, t.wish) })
}

// sharedWith returns, in ascending order, each n for which both this store and peer hold data in p.
func (c *Core) sharedWith(p uint32, peer hashring.SID) (ns []int) {
	away := isIn(c.ring.Partitions[p].Absent, peer)
	for _, n := range c.ring.Widths(p) {
		if c.ring.Owns(p, n, c.cfg.Self) && (away || c.ring.Owns(p, n, peer)) {
			ns = append(ns, n)
		}
	}
	return ns
}

// repairTimer handles the timer of an exchange that this shard leads.
func (c *Core) repairTimer(id uint64) {
	for _, l := range c.repair.leads {
		if l.id == id {
			l.wake = 0
			c.carry(l, l.x.Wake(c.now.Mono))
			return
		}
	}
}

// defaultScrub is how long one scrub of all of a shard's partitions takes.
const defaultScrub = 24 * time.Hour

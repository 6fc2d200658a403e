package core

import (
	"math"
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
)

// repairer keeps this shard's replicas in sync. It builds hash trees (repair_trees.go), leads and serves
// exchanges (exchange*.go), scrubs (repair_scrub.go) and repairs damaged records (repair_record.go).
//
// It is off below hashring.FeatureBuilding, where peers do not support exchanges.
type repairer struct {
	*kernel
	onEnded func(partition uint32) // called when an exchange led here has ended

	on    bool
	own   []*part // this shard's partitions in which this store has a tree, in order
	sched *antientropy.Schedule

	leads     []*lead    // at most antientropy.MaxLeading
	serve     []*serving // at most one for a partition, antientropy.MaxServing
	scan      *scan      // the running scan of leaf rows
	scrub     scrub
	repairing int  // record repairs in progress
	due       bool // the schedule may have an exchange to start
}

// onRing updates trees and pairs for the new ring, and stops exchanges of older epochs.
func (c *repairer) onRing(old *hashring.Ring) {
	if !c.on {
		old = nil
	}
	c.on = !c.cfg.RepairOff && c.ring.HasRing() && c.ring.Feature >= hashring.FeatureBuilding
	if !c.on {
		return
	}
	changed := c.ownTrees(old)
	for _, l := range slices.Clone(c.leads) {
		c.leadChanged(l)
	}
	if changed || !c.ring.KeptStores(old) {
		c.updatePairs()
	}
}

// updatePairs tells the schedule which stores to compare with. Full owners compare with each other. A
// store that is absent or being filled compares with its source, which leads.
func (c *repairer) updatePairs() {
	if !c.on || !c.confirmed {
		return // an unconfirmed store may have been rolled back (D6)
	}
	var pairs []antientropy.Pair
	for _, p := range c.own {
		for i := range p.trees {
			n := p.trees[i].n
			if role, owns := c.ownRole(p.id, n); !owns || role != hashring.Full {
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
	c.sched.Set(c.now.Mono, pairs)
	c.updateReachable()
}

// updateReachable tells the schedule which stores are alive and which partitions are short of owners.
func (c *repairer) updateReachable() {
	for i := range c.ring.Stores {
		if s := &c.ring.Stores[i]; s.SID != c.cfg.Self && s.State != hashring.StoreRetired {
			c.sched.Reachable(c.now.Mono, s.SID, c.alive(s.SID))
		}
	}
	for _, p := range c.own {
		missing := 0
		for _, s := range c.ring.Partitions[p.id].Replicas {
			if role, _ := c.ring.Role(p.id, s); role != hashring.Full || !c.alive(s) {
				missing++
			}
		}
		c.sched.Endangered(p.id, missing)
	}
	c.due = true
}

// onView recomputes the pairs, since a liveness change may change a building store's source.
func (c *repairer) onView() {
	if c.ring != nil && c.on {
		c.updatePairs()
	}
}

// onDown stops the exchanges with a store whose connection was lost.
func (c *repairer) onDown(store hashring.SID) {
	if !c.on {
		return
	}
	c.sched.Reachable(c.now.Mono, store, false) // the next tick restores gossip's view
	for _, l := range slices.Clone(c.leads) {
		if l.pair.Peer == store {
			c.driveLead(l, l.x.Stop(antientropy.ReasonStopped))
		}
	}
}

// tick runs once a second.
func (c *repairer) tick() {
	if !c.on {
		return
	}
	c.updateReachable()
	c.scanNext()
	c.scrubNext()
	c.repairNext()
}

// hurry has the trees of p that this store shares with peer compared soon.
func (c *repairer) hurry(p uint32, peer hashring.SID) {
	for _, n := range c.sharedWith(p, peer) {
		c.sched.Hurry(antientropy.Pair{Partition: p, N: n, Peer: peer})
	}
	c.due = c.due || c.on
}

// ticket identifies a request for a complete, thorough exchange that starts after the request.
type ticket struct {
	pair antientropy.Pair
	id   uint64
}

// never marks a ticket for a pair that this shard cannot compare now. It is never met.
const never = math.MaxUint64

// wantExchange requests a new, thorough exchange with peer for each tree of p that they share. The caller
// must ask again after a ring or liveness change, which may remove the pair and void the tickets.
func (c *repairer) wantExchange(p uint32, peer hashring.SID) (tickets []ticket) {
	for _, n := range c.sharedWith(p, peer) {
		pair := antientropy.Pair{Partition: p, N: n, Peer: peer}
		id, ok := c.sched.Want(c.now.Mono, pair)
		if !ok {
			id = never
		}
		tickets = append(tickets, ticket{pair, id})
	}
	c.due = c.on
	return tickets
}

// exchangesMet reports whether all the requested exchanges are complete.
func (c *repairer) exchangesMet(tickets []ticket) bool {
	for _, t := range tickets {
		if t.id == never || !c.sched.Met(t.pair, t.id) {
			return false
		}
	}
	return true
}

// lapsed reports whether a ticket has become void and must be requested again.
func (c *repairer) lapsed(tickets []ticket) bool {
	return slices.ContainsFunc(tickets, func(t ticket) bool { return t.id != never && !c.sched.Stands(t.pair, t.id) })
}

// sharedWith returns, in ascending order, each n for which both this store and peer hold data in p.
func (c *repairer) sharedWith(p uint32, peer hashring.SID) (ns []int) {
	away := isIn(c.ring.Partitions[p].Absent, peer)
	for _, n := range c.ring.Widths(p) {
		if c.ring.Owns(p, n, c.cfg.Self) && (away || c.ring.Owns(p, n, peer)) {
			ns = append(ns, n)
		}
	}
	return ns
}

// onTimer handles the timer of an exchange that this shard leads.
func (c *repairer) onTimer(id uint64) {
	for _, l := range c.leads {
		if l.id == id {
			l.wake = 0
			c.driveLead(l, l.x.Wake(c.now.Mono))
			return
		}
	}
}

// sourceOf returns the store that fills builder, or zero if none can or no fill is needed. A moving place
// is filled by the store that gives it up. Single-owner buckets are ignored for a building store, since
// they have no other copy. An absent store may hold that only copy, so its source must be an owner for
// every bucket.
func (c *repairer) sourceOf(p uint32, builder hashring.SID) hashring.SID {
	part := &c.ring.Partitions[p]
	if m := part.Moving; m != nil && m.To == builder {
		if c.alive(m.From) {
			return m.From
		}
		return hashring.SID{}
	}
	if part.Resize.Compares() && part.ResizeStore() == builder {
		return part.Replicas[0]
	}
	last := part.Leaving && part.Replicas[len(part.Replicas)-1] == builder
	least, away := len(part.Replicas), isIn(part.Absent, builder)
	if !away && !isIn(part.Building, builder) && !last {
		return hashring.SID{}
	}
	for _, n := range c.ring.Widths(p) {
		if n < least && (away || n > 1 && c.ring.Owns(p, n, builder)) {
			least = n
		}
	}
	for _, s := range c.ring.Full(p, least) {
		if c.alive(s) {
			return s
		}
	}
	return hashring.SID{}
}

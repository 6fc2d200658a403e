package converge

import (
	"math"
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
)

// repairer keeps this shard's replicas in sync. It keeps hash trees (repair_trees.go), leads and serves
// exchanges (exchange*.go) and repairs damaged records (repair_record.go).

type repairer struct {
	*kernel.Kernel
	onEnded  func(partition uint32)      // called when an exchange led here has ended
	mustWait func(antientropy.Pair) bool // reports whether an exchange is to be put off

	enabled bool
	owned   []*kernel.Partition // this shard's partitions in which this store has a tree, in order
	sched   *antientropy.Schedule

	leads     []*lead    // at most antientropy.MaxLeading
	serving   []*serving // at most one for a partition, antientropy.MaxServing
	repairing int        // record repairs in progress
	due       bool       // the schedule may have an exchange to start

	agreements map[antientropy.Pair]agreement
}

// onRing updates trees and pairs for the new ring, and stops exchanges of older epochs.
func (c *repairer) onRing(old *hashring.Ring) {
	if !c.enabled {
		old = nil
	}
	c.enabled = !c.Config().RepairOff && c.Ring().HasRing()
	if !c.enabled {
		return
	}
	changed := c.ownTrees(old)
	for _, l := range slices.Clone(c.leads) {
		c.leadChanged(l)
	}
	if changed || !c.Ring().KeptStores(old) {
		c.updatePairs()
	}
}

// updatePairs tells the schedule which stores to compare with. Full owners compare with each other. A
// store that is absent or being filled compares with its source, which leads.
func (c *repairer) updatePairs() {
	if !c.enabled || !c.Confirmed() {
		return // an unconfirmed store may have been rolled back (D6)
	}
	var pairs []antientropy.Pair
	for _, p := range c.owned {
		for i := range p.Trees() {
			n := p.Trees()[i].N
			if role, owns := c.OwnRole(p.ID(), n); !owns || role != hashring.Filled {
				continue
			}
			for _, peer := range c.Ring().Owners(p.ID(), n) {
				role, _ := c.Ring().Role(p.ID(), peer)
				if peer != c.Self() && (role == hashring.Filled || c.sourceOf(p.ID(), peer) == c.Self()) {
					pairs = append(pairs, antientropy.Pair{Partition: p.ID(), N: n, Peer: peer})
				}
			}
			for _, peer := range c.Ring().Partitions[p.ID()].Absent {
				if c.sourceOf(p.ID(), peer) == c.Self() {
					pairs = append(pairs, antientropy.Pair{Partition: p.ID(), N: n, Peer: peer})
				}
			}
		}
	}
	c.sched.Set(c.Mono(), pairs)
	c.keepAgreements(pairs)
	c.updateReachable()
}

// updateReachable tells the schedule which stores are alive and which partitions are short of owners.
func (c *repairer) updateReachable() {
	for i := range c.Ring().Stores {
		if s := &c.Ring().Stores[i]; s.SID != c.Self() && s.State != hashring.StoreRetired {
			c.sched.Reachable(c.Mono(), s.SID, c.Peers.Alive(s.SID))
		}
	}
	for _, p := range c.owned {
		missing := 0
		for _, s := range c.Ring().Partitions[p.ID()].Replicas {
			if role, _ := c.Ring().Role(p.ID(), s); role != hashring.Filled || !c.Peers.Alive(s) {
				missing++
			}
		}
		c.sched.Endangered(p.ID(), missing)
	}
	c.due = true
}

// onDown stops the exchanges with a store whose connection was lost.
func (c *repairer) onDown(store hashring.SID) {
	if !c.enabled {
		return
	}
	c.sched.Reachable(c.Mono(), store, false) // the next tick restores gossip's view
	for _, l := range slices.Clone(c.leads) {
		if l.pair.Peer == store {
			c.driveLead(l, l.exchange.Stop(antientropy.ReasonStopped))
		}
	}
}

// tick runs once a second.
func (c *repairer) tick() {
	if !c.enabled {
		return
	}
	c.updateReachable()
	c.keepLeadsAlive()
	c.retryTrees()
	c.repairNext()
}

// hurry has the trees of p that this store shares with peer compared soon.
func (c *repairer) hurry(p uint32, peer hashring.SID) {
	for _, n := range c.sharedWith(p, peer) {
		c.sched.Hurry(antientropy.Pair{Partition: p, N: n, Peer: peer})
	}
	c.due = c.due || c.enabled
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
		id, ok := c.sched.Want(c.Mono(), pair)
		if !ok {
			id = never
		}
		tickets = append(tickets, ticket{pair, id})
	}
	c.due = c.enabled
	return tickets
}

// wantMissing requests the exchanges whose pairs were not scheduled at the last attempt, and keeps the other tickets.
func (c *repairer) wantMissing(tickets []ticket) []ticket {
	for i, t := range tickets {
		if t.id != never {
			continue
		}
		if id, ok := c.sched.Want(c.Mono(), t.pair); ok {
			tickets[i].id = id
			c.due = c.enabled
		}
	}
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
	away := kernel.Contains(c.Ring().Partitions[p].Absent, peer)
	for _, n := range c.Ring().Widths(p) {
		if c.Ring().Owns(p, n, c.Self()) && (away || c.Ring().Owns(p, n, peer)) {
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
			c.driveLead(l, l.exchange.Wake(c.Mono()))
			return
		}
	}
}

// sourceOf returns the store that fills builder, or zero if none can or no fill is needed. A moving place
// is filled by the store that gives it up. Single-owner buckets are ignored for a building store, since
// they have no other copy. An absent store may hold that only copy, so its source must be an owner for
// every bucket.
func (c *repairer) sourceOf(p uint32, builder hashring.SID) hashring.SID {
	partition := &c.Ring().Partitions[p]
	if m := partition.Moving; m != nil && m.To == builder {
		if c.Peers.Alive(m.From) {
			return m.From
		}
		return hashring.SID{}
	}
	if partition.Resize.Compares() && partition.ResizeStore() == builder {
		return partition.Replicas[0]
	}
	last := partition.Leaving && partition.Replicas[len(partition.Replicas)-1] == builder
	least, away := len(partition.Replicas), kernel.Contains(partition.Absent, builder)
	if !away && !kernel.Contains(partition.Building, builder) && !last {
		return hashring.SID{}
	}
	for _, n := range c.Ring().Widths(p) {
		needsCopy := away || n > 1 && c.Ring().Owns(p, n, builder)
		if needsCopy && n < least {
			least = n
		}
	}
	return c.nearestAlive(c.Ring().Filled(p, least), builder)
}

// nearestAlive returns the first other live owner in a store's zone, or else the first in any. It ignores round trips, because
// all owners must make the same choice.
func (c *repairer) nearestAlive(owners []hashring.SID, store hashring.SID) (first hashring.SID) {
	for _, s := range owners {
		sameZone := c.Ring().ZoneOf(s) == c.Ring().ZoneOf(store) && !plant.Is(plant.AllEquallyNear)
		switch {
		case !c.Peers.Alive(s):
		case sameZone && s != store: // a store that is leaving is still an owner
			return s
		case first.IsZero():
			first = s
		}
	}
	return first
}

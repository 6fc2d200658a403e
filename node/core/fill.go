package core

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// Filling a store that is being built (E13). Its source is the first full owner that is
// alive, of the fewest owners that have it among them. The source
//
//  1. comes to agree with the other full owners: a complete exchange with each that is
//     alive, and with as many as make a read quorum with it at the least, so that it holds
//     whatever was acked before this stage, wherever that was acked;
//  2. then has a complete exchange with the new store, which takes it raw (E6b);
//  3. then proposes that the store is full.
//
// All of it is under one epoch and session: whatever changes the stage begins it anew.
// The exchanges themselves refuse a peer that is at another epoch, so an owner that has
// taken part takes no write of the stage before any more. What is written meanwhile the
// new store gets like every owner, or misses like one that is down: Ring.Quorum counts
// on no more.
//
// A place that moves between two live stores is filled in the same way, twice (2.2), by the
// store that gives it away: it needs nobody's agreement, since the place is its own. And a
// store that was away so long that another has its place is compared once with the source,
// which then has what it held (V13).
const (
	maxFills    = 16                     // partitions a shard fills at a time: as many exchanges as it leads
	fillEvery   = 100 * time.Millisecond // while there is something to fill
	fillAgain   = time.Second            // after a proposal that was not applied, with the same proof
	fillLost    = 15 * time.Second       // a proposal, or the newer ring, that nothing is heard of
	fillAccord  = 30 * time.Second       // then a read quorum's agreement is enough
	fillTurn    = 5 * time.Minute        // then the next partition has its turn, if one waits
	wishAgain   = 30 * time.Second       // an exchange not had by then is wished for again
	wishLongest = 16 * wishAgain
)

// fills are a shard's.
type fills struct {
	todo    []uint32 // partitions of this shard of which this store is full and another is not yet, or was away
	at      int      // in todo: whose turn is next
	running map[uint32]*fill
	ticking bool
}

// fill is one store's in one partition, at its source.
type fill struct {
	place  hashring.Place
	kind   hashring.PlaceKind // what is proposed in the end; empty: that the store is full
	began  time.Duration
	peers  []fillPeer // the other full owners
	agreed bool
	pass   wish          // of the new store, once they agree
	token  uint64        // of the proposal under way; 0: none
	rest   time.Duration // with a token: when it counts as lost; without: not before
}

type fillPeer struct {
	sid hashring.SID
	wish
	after wish // once it has been had from all, where a list gets shorter
}

// wish is for one complete exchange; met for good when it has been had.
type wish struct {
	tickets []ticket
	met     bool
	again   time.Duration // when to ask anew
	gap     time.Duration
}

// fillRing looks what a newer ring has to be filled.
func (c *Core) fillRing() {
	f := &c.fill
	f.todo = f.todo[:0]
	for p := range c.ring.Partitions {
		part := &c.ring.Partitions[p]
		if p%c.cfg.Shards != c.cfg.Shard || len(part.Building)+len(part.Absent) == 0 && part.Moving == nil && !part.Leaving && !part.Resize.Compares() {
			continue
		}
		if role, ok := c.ring.Role(uint32(p), c.cfg.Self); ok && role == hashring.Full {
			f.todo = append(f.todo, uint32(p))
		}
	}
	if len(f.todo) == 0 {
		f.running = nil
		return
	}
	if !f.ticking {
		f.ticking = true
		c.timers.add(c.now.Mono, 0, timerFill)
	}
}

// fillTick goes on with what is under way and begins what there is room for.
func (c *Core) fillTick() {
	f := &c.fill
	if f.ticking = len(f.todo) > 0; !f.ticking {
		return
	}
	c.timers.add(c.now.Mono+fillEvery, 0, timerFill)
	for _, p := range sortedKeys(f.running) {
		r := f.running[p]
		late := c.now.Mono >= r.began+fillTurn && len(f.todo) > len(f.running)
		if late && r.token == 0 || !c.confirmed || !c.mayFill(r.place) {
			delete(f.running, p)
			continue
		}
		c.fillOn(r)
	}
	if !c.confirmed {
		return
	}
	for range f.todo {
		if len(f.running) >= maxFills {
			return
		}
		p := f.todo[f.at%len(f.todo)]
		f.at = (f.at + 1) % len(f.todo)
		if f.running[p] == nil {
			c.fillBegin(p)
		}
	}
}

// fillBegin takes up the first store that this one can fill now.
func (c *Core) fillBegin(p uint32) {
	part := &c.ring.Partitions[p]
	place := hashring.Place{Partition: p, Epoch: part.PlanEpoch(), Session: part.Session}
	for _, sid := range part.Building {
		if place.SID = sid; c.fillOne(place, "") {
			return
		}
	}
	if m := part.Moving; m != nil {
		kind := hashring.PlaceJoint
		if m.Joint {
			kind = hashring.PlaceGone
		}
		if place.SID = m.To; c.fillOne(place, kind) {
			return
		}
	}
	if part.Leaving {
		if place.SID = part.Replicas[len(part.Replicas)-1]; c.fillOne(place, hashring.PlaceShorter) {
			return
		}
	}
	if place.SID = part.ResizeStore(); part.Resize.Compares() && c.fillOne(place, hashring.PlaceResized) {
		return
	}
	for _, sid := range part.Absent {
		if place.SID = sid; !plant.Is(plant.AbsentForgotten) && c.fillOne(place, hashring.PlaceReturned) {
			return
		}
	}
}

func (c *Core) fillOne(place hashring.Place, kind hashring.PlaceKind) bool {
	if !c.mayFill(place) {
		return false
	}
	if c.fill.running == nil {
		c.fill.running = map[uint32]*fill{}
	}
	r := &fill{place: place, kind: kind, began: c.now.Mono}
	r.agreed = kind != "" && !r.amongAll()
	c.fill.running[place.Partition] = r
	c.fillOn(r)
	return true
}

// mayFill tells whether place is what the ring says now, and this store its source.
func (c *Core) mayFill(place hashring.Place) bool {
	part := &c.ring.Partitions[place.Partition]
	return part.PlanEpoch() == place.Epoch && part.Session == place.Session && (c.alive(place.SID) || c.lost(place)) && c.sourceOf(place.Partition, place.SID) == c.cfg.Self
}

// sourceOf is the store that fills another one, zero: nobody can now, or it needs nothing.
// The place of a moving list is filled by who gives it away. Buckets with one owner, where
// the list is longer, have no other copy to fill a building one from; a store that was away
// may have that copy, so who takes over from it owns the keys of every bucket.
func (c *Core) sourceOf(p uint32, builder hashring.SID) hashring.SID {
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

// lost tells that a place is given up by a store that is retired: nobody waits for it.
func (c *Core) lost(place hashring.Place) bool {
	st, ok := c.ring.Store(place.SID)
	return ok && st.State == hashring.StoreRetired && c.ring.Partitions[place.Partition].Leaving
}

// alive is gossip's word alone: a moment's suspicion must not change who fills whom.
func (c *Core) alive(s hashring.SID) bool {
	if s == c.cfg.Self || c.view == nil {
		return true
	}
	up, known := c.view.Alive[s]
	return up || !known
}

// fillOn does what is next for a store.
func (c *Core) fillOn(r *fill) {
	p := r.place.Partition
	if r.token != 0 {
		if c.now.Mono < r.rest {
			return
		}
		r.token = 0
	}
	if !r.agreed {
		if r.agreed = c.agreed(r); !r.agreed {
			return
		}
	}
	if r.amongAll() && !c.spread(r) {
		return
	}
	if r.amongAll() && c.leavesOneCopy(p) && !c.verified(c.part(p)) { // comparisons go by hashes and see no damage
		return
	}
	if !c.lost(r.place) && !c.had(&r.pass, p, r.place.SID) && !r.unproven() || c.now.Mono < r.rest {
		return
	}
	c.lastOp++
	r.token, r.rest = uint64(c.cfg.Shard)<<56|c.lastOp, c.now.Mono+fillLost
	c.ready.Proposals = append(c.ready.Proposals, r.proposal(c.cfg.Self))
}

// leavesOneCopy tells whether keys of p have a single owner after the present stage.
func (c *Core) leavesOneCopy(p uint32) bool {
	part := &c.ring.Partitions[p]
	return part.Leaving && len(part.Replicas) == 2 || part.Resize == hashring.Resize{N: 2, Stage: hashring.ResizeLeave}
}

// amongAll tells whether the step changes how many owners keys have. Then every owner must get
// what any of them holds (V12, V15).
func (r *fill) amongAll() bool {
	return r.kind == hashring.PlaceShorter || r.kind == hashring.PlaceResized
}

func (r *fill) unproven() bool {
	return plant.Is(plant.FilledUnproven) && r.kind == "" || plant.Is(plant.MoveUnproven) && r.kind == hashring.PlaceGone
}

// proposal is what the source has to say of the store now.
func (r *fill) proposal(self hashring.SID) Proposal {
	place := r.place
	change := &hashring.PlaceChange{Partition: place.Partition, Epoch: place.Epoch, Kind: r.kind, From: self, To: place.SID, Session: place.Session}
	switch r.kind {
	case "":
		return Proposal{Token: r.token, Filled: &place}
	case hashring.PlaceReturned:
		change.From, change.To, change.Session = place.SID, hashring.SID{}, 0
	case hashring.PlaceShorter, hashring.PlaceResized:
		change.From, change.To = place.SID, hashring.SID{}
	}
	return Proposal{Token: r.token, Place: change}
}

// agreed tells whether this store holds what the full owners have acked among them.
func (c *Core) agreed(r *fill) bool {
	p := r.place.Partition
	all, everybody, had := true, true, []hashring.SID{c.cfg.Self}
	for _, s := range c.ring.Full(p, len(c.ring.Partitions[p].Replicas)) {
		if s == c.cfg.Self || !c.shares(p, s) {
			continue
		}
		i := slices.IndexFunc(r.peers, func(f fillPeer) bool { return f.sid == s })
		if i < 0 && c.alive(s) {
			r.peers = append(r.peers, fillPeer{sid: s})
			i = len(r.peers) - 1
		}
		if i >= 0 && c.had(&r.peers[i].wish, p, s) {
			had = append(had, s)
			continue
		}
		everybody = false
		all = all && !c.alive(s)
	}
	if plant.Is(plant.FillWithoutAccord) || plant.Is(plant.LeavingUnproven) && r.amongAll() {
		return true
	}
	if r.amongAll() {
		return everybody // V12: nobody may be missing
	}
	return (all || c.now.Mono >= r.began+fillAccord) && c.readQuorums(r, had)
}

// spread tells whether all others have, after this store has what all of them held, had a
// complete exchange with it: what a store that leaves has acked is with those that stay.
func (c *Core) spread(r *fill) bool {
	if plant.Is(plant.LeavingUnproven) {
		return true
	}
	all := true
	for i := range r.peers {
		f := &r.peers[i]
		all = c.had(&f.after, r.place.Partition, f.sid) && all
	}
	return all
}

// shares tells whether this store has a tree in common with a store.
func (c *Core) shares(p uint32, s hashring.SID) bool { return len(c.sharedWith(p, s)) > 0 }

// readQuorums tells whether some stores are a read quorum of the full owners, for every
// number of owners of which the building store is one.
func (c *Core) readQuorums(r *fill, some []hashring.SID) bool {
	p := r.place.Partition
	for _, n := range c.sharedWith(p, r.place.SID) {
		count := 0
		for _, s := range c.ring.Full(p, n) {
			if isIn(some, s) {
				count++
			}
		}
		if read, _ := c.ring.Quorum(p, n); count < read {
			return false
		}
	}
	return true
}

// had tells whether the wish is met; it makes it first, and anew now and then.
func (c *Core) had(w *wish, p uint32, peer hashring.SID) bool {
	if w.met {
		return true
	}
	if c.lapsed(w.tickets) {
		w.again, w.gap = c.now.Mono, 0
	}
	if c.now.Mono >= w.again {
		w.gap = min(max(2*w.gap, wishAgain), wishLongest)
		w.again = c.now.Mono + w.gap
		w.tickets = c.wantExchange(p, peer)
		if slices.ContainsFunc(w.tickets, func(t ticket) bool { return t.wish == never }) {
			w.again, w.gap = c.now.Mono+fillAgain, 0 // the pair is not there yet
		}
	}
	w.met = c.exchangesMet(w.tickets)
	return w.met
}

// filled tells what became of a proposal; false: it was none of these. What was applied
// comes as a newer ring; what was not is proposed again, for the proof stands.
func (c *Core) filled(d *Decided) bool {
	for _, r := range c.fill.running { // order-free: tokens are unique
		if r.token != d.Token {
			continue
		}
		if !d.Applied {
			r.token, r.rest = 0, c.now.Mono+fillAgain
		} else {
			c.stats.Filled++
		}
		return true
	}
	return false
}

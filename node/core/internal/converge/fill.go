package converge

import (
	"fmt"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
)

// A building store is filled by its source (E13): a live full owner in the shortest owner list
// that includes the building store, and in its zone if there is one. The source
//
//  1. copies its records to the new store in bulk, so that the exchanges have little left to do (E19);
//  2. completes an exchange with every other live full owner, and at least with a read quorum, so that it
//     holds every write acked before this stage;
//  3. completes an exchange with the new store, which skips the purge guard (E6b);
//  4. proposes that the new store is full.
//
// The last three steps run in one epoch and session; a change of stage restarts them, while the copy goes on
// where it was. Exchanges refuse peers at another epoch, so an owner that took part no longer accepts writes of
// the previous stage. The new store receives concurrent writes like any owner, or misses them like an owner
// that is down. Ring.Quorum assumes no more than that.
//
// A place that moves between two live stores is filled the same way, twice (2.2), by the store that gives
// it up. That store skips step 2, because it hands over only its own copy. An absent store whose place was
// reassigned is compared once with the source, which then has all its data (V13).
const (
	MaxFills            = 16                     // concurrent fills per shard; equals the exchanges it may lead
	fillEvery           = 100 * time.Millisecond // polling interval while there is something to fill
	fillRetry           = time.Second            // delay before repeating a proposal that was not applied
	fillProposalTimeout = 15 * time.Second       // timeout for a proposal's result or the resulting ring
	FillAgreeTimeout    = 30 * time.Second       // after this, agreement with a read quorum suffices
	fillTurn            = 5 * time.Minute        // after this, a fill that only waits yields to another partition
)

// Copier sends the records of partitions in bulk.
type Copier interface {
	// Copied asks for the copy of p to a store, or goes on with it, and reports whether it is done.
	Copied(p uint32, to hashring.SID) bool
	// Copying reports whether records of p are being sent.
	Copying(p uint32) bool
	// Sent returns how many records of p the other store has synced. It counts on through new stages.
	Sent(p uint32) uint64
	// TurnedAway reports whether the copy of p waits because the other store has just refused to begin one.
	TurnedAway(p uint32, to hashring.SID) bool
	// Cancel forgets the copy of p.
	Cancel(p uint32)
}

// filler runs the fills whose source is this store.
type filler struct {
	*kernel.Kernel
	repair *repairer
	copier Copier

	todo    []uint32 // partitions where this store is full and another needs a fill
	at      int      // next index in todo
	running map[uint32]*fill
	ticking bool
}

// fill is the source's state for filling one store in one partition.
type fill struct {
	place     hashring.Place
	kind      hashring.PlaceKind // the change to propose; empty: that the store is full
	began     time.Duration      // its turn, and again its exchanges
	copied    bool
	peers     []fillPeer // the other full owners
	agreed    bool
	pass      wantedExchange // exchange with the new store, once the peers agree
	token     uint64         // identifies the pending proposal; 0: none
	notBefore time.Duration  // with a token, its timeout; otherwise the earliest retry
}

// String says what the fill is waiting for.
func (r *fill) String() string {
	waitsFor := "the other owners"
	switch {
	case !r.copied:
		waitsFor = "its copy"
	case r.token != 0:
		waitsFor = "the ring"
	case len(r.pass.tickets) > 0:
		waitsFor = "the new store"
	}
	return fmt.Sprintf("the fill of %s in partition %d waits for %s", r.place.SID.Short(), r.place.Partition, waitsFor)
}

type fillPeer struct {
	sid hashring.SID
	wantedExchange
	after wantedExchange // second exchange, used when the number of owners changes
}

// wantedExchange tracks a request for one complete exchange. Once met, it stays met.
type wantedExchange struct {
	tickets []ticket
	met     bool
}

// onRing finds the partitions that need a fill under the new ring.
func (c *filler) onRing() {
	c.todo = c.todo[:0]
	for p := range c.Ring().Partitions {
		partition := &c.Ring().Partitions[p]
		if !c.InShard(uint32(p)) || !needsFill(partition) {
			continue
		}
		if role, ok := c.Ring().Role(uint32(p), c.Self()); ok && role == hashring.Filled {
			c.todo = append(c.todo, uint32(p))
		}
	}
	if len(c.todo) == 0 {
		for _, p := range kernel.SortedKeys(c.running) {
			c.end(p)
		}
		return
	}
	if !c.ticking {
		c.ticking = true
		c.SetTimer(c.Mono(), 0, kernel.TimerFill)
	}
}

// needsFill reports whether the partition's stage ends with a fill, or with a comparison that works like one.
func needsFill(p *hashring.Partition) bool {
	return len(p.Building) > 0 || len(p.Absent) > 0 || p.Moving != nil || p.Leaving || p.Resize.Compares()
}

// tick advances the running fills and starts new ones, up to MaxFills.
func (c *filler) tick() {
	c.ticking = len(c.todo) > 0
	if !c.ticking {
		return
	}
	c.SetTimer(c.Mono()+fillEvery, 0, kernel.TimerFill)
	for _, p := range kernel.SortedKeys(c.running) {
		r := c.running[p]
		othersWait := len(c.todo) > len(c.running)
		atWork := r.token != 0 || c.copier.Copying(p) || c.repair.leadsIn(p)
		yields := othersWait && !atWork && c.Mono() >= r.began+fillTurn
		if yields || !c.Confirmed() || !c.mayFill(r.place) {
			c.end(p)
			continue
		}
		c.advance(r)
	}
	if !c.Confirmed() {
		return
	}
	for range c.todo {
		if len(c.running) >= MaxFills {
			return
		}
		p := c.todo[c.at%len(c.todo)]
		c.at = (c.at + 1) % len(c.todo)
		if c.running[p] == nil {
			c.startNext(p)
		}
	}
}

func (c *filler) end(p uint32) {
	c.copier.Cancel(p)
	delete(c.running, p)
}

// startNext starts the first fill in p that this store can run now.
func (c *filler) startNext(p uint32) {
	r := c.nextIn(p)
	if r == nil {
		return
	}
	if c.running == nil {
		c.running = map[uint32]*fill{}
	}
	c.running[p] = r
	c.advance(r)
}

// nextIn returns the first fill in p that this store can run now, or nil.
func (c *filler) nextIn(p uint32) *fill {
	partition := &c.Ring().Partitions[p]
	for _, r := range fillsIn(partition) {
		r.place = hashring.Place{Partition: p, SID: r.place.SID, Epoch: partition.PlanEpoch(), Session: partition.Session}
		if !c.mayFill(r.place) {
			continue
		}
		r.began = c.Mono()
		r.copied = !c.Ring().AwaitsCopy(p, r.place.SID)
		r.agreed = r.kind != "" && !r.changesOwnerCount()
		return r
	}
	return nil
}

// fillsIn returns the fills that a partition needs, with only their stores and kinds, the most urgent first.
func fillsIn(partition *hashring.Partition) (fills []*fill) {
	add := func(sid hashring.SID, kind hashring.PlaceKind) {
		fills = append(fills, &fill{place: hashring.Place{SID: sid}, kind: kind})
	}
	for _, sid := range partition.Building {
		add(sid, "")
	}
	switch m := partition.Moving; {
	case m == nil:
	case m.Joint:
		add(m.To, hashring.PlaceGone)
	default:
		add(m.To, hashring.PlaceJoint)
	}
	if partition.Leaving {
		add(partition.Replicas[len(partition.Replicas)-1], hashring.PlaceShorter)
	}
	if partition.Resize.Compares() {
		add(partition.ResizeStore(), hashring.PlaceResized)
	}
	if plant.Is(plant.AbsentForgotten) {
		return fills
	}
	for _, sid := range partition.Absent {
		add(sid, hashring.PlaceReturned)
	}
	return fills
}

// mayFill reports whether place matches the current ring and this store is its source.
func (c *filler) mayFill(place hashring.Place) bool {
	partition := &c.Ring().Partitions[place.Partition]
	if partition.PlanEpoch() != place.Epoch || partition.Session != place.Session {
		return false
	}
	canEnd := c.Peers.Alive(place.SID) || c.leaverRetired(place)
	return canEnd && c.repair.sourceOf(place.Partition, place.SID) == c.Self()
}

// leaverRetired reports whether the store giving up the place is retired, so that nothing waits for it.
func (c *filler) leaverRetired(place hashring.Place) bool {
	st, ok := c.Ring().Store(place.SID)
	return ok && st.State == hashring.StoreRetired && c.Ring().Partitions[place.Partition].Leaving
}

// advance takes a fill as far through its steps as the copy and the exchanges so far allow.
func (c *filler) advance(r *fill) {
	p := r.place.Partition
	if r.token != 0 {
		if c.Mono() < r.notBefore {
			return
		}
		r.token = 0
	}
	if !r.copied {
		r.copied = c.copier.Copied(p, r.place.SID)
		if !r.copied {
			return
		}
		r.began = c.Mono()
	}
	if !r.agreed {
		r.agreed = c.agreed(r)
		if !r.agreed {
			return
		}
	}
	if r.changesOwnerCount() && !c.spread(r) {
		return
	}
	// Exchanges compare hashes and cannot see damage, so the copy that remains must be scrubbed.
	if r.changesOwnerCount() && c.leavesOneCopy(p) && !c.repair.verified(c.Partition(p)) {
		return
	}
	proven := c.leaverRetired(r.place) || c.exchanged(&r.pass, p, r.place.SID) || r.skipsProof()
	if !proven || c.Mono() < r.notBefore {
		return
	}
	r.token = c.Ops.NewID()
	r.notBefore = c.Mono() + fillProposalTimeout
	c.Propose(r.proposal(c.Self()))
}

// leavesOneCopy reports whether keys of p have a single owner after the current stage.
func (c *filler) leavesOneCopy(p uint32) bool {
	partition := &c.Ring().Partitions[p]
	listShrinks := partition.Leaving && len(partition.Replicas) == 2
	bucketShrinks := partition.Resize == hashring.Resize{N: 2, Stage: hashring.ResizeLeave}
	return listShrinks || bucketShrinks
}

// changesOwnerCount reports whether the step changes the number of owners. If so, every owner must receive what any
// of them holds (V12, V15).
func (r *fill) changesOwnerCount() bool {
	return r.kind == hashring.PlaceShorter || r.kind == hashring.PlaceResized
}

// skipsProof is true only with a planted bug.
func (r *fill) skipsProof() bool {
	if r.kind == "" {
		return plant.Is(plant.FilledUnproven)
	}
	return r.kind == hashring.PlaceGone && plant.Is(plant.MoveUnproven)
}

// proposal returns the ring change that completes the fill.
func (r *fill) proposal(self hashring.SID) step.Proposal {
	place := r.place
	change := &hashring.PlaceChange{
		Partition: place.Partition,
		Epoch:     place.Epoch,
		Kind:      r.kind,
		From:      self,
		To:        place.SID,
		Session:   place.Session,
	}
	switch r.kind {
	case "":
		return step.Proposal{Token: r.token, Filled: &place}
	case hashring.PlaceReturned:
		change.From = place.SID
		change.To = hashring.SID{}
		change.Session = 0
	case hashring.PlaceShorter, hashring.PlaceResized:
		change.From = place.SID
		change.To = hashring.SID{}
	}
	return step.Proposal{Token: r.token, Place: change}
}

// agreed reports whether this store holds every write that the full owners have acked.
func (c *filler) agreed(r *fill) bool {
	p := r.place.Partition
	allAlive := true // all live owners have been compared
	everybody := true
	had := []hashring.SID{c.Self()}
	for _, s := range c.Ring().Filled(p, len(c.Ring().Partitions[p].Replicas)) {
		if s == c.Self() || !c.shares(p, s) {
			continue
		}
		i := slices.IndexFunc(r.peers, func(f fillPeer) bool { return f.sid == s })
		if i < 0 && c.Peers.Alive(s) {
			r.peers = append(r.peers, fillPeer{sid: s})
			i = len(r.peers) - 1
		}
		if i >= 0 && c.exchanged(&r.peers[i].wantedExchange, p, s) {
			had = append(had, s)
			continue
		}
		everybody = false
		allAlive = allAlive && !c.Peers.Alive(s)
	}
	if plant.Is(plant.FillWithoutAccord) || plant.Is(plant.LeavingUnproven) && r.changesOwnerCount() {
		return true
	}
	if r.changesOwnerCount() {
		return everybody // the owners that remain must get what any of the present ones holds (V12)
	}
	waitedEnough := allAlive || c.Mono() >= r.began+FillAgreeTimeout
	return waitedEnough && c.readQuorums(r, had)
}

// spread reports whether every peer has completed a second exchange, after this store collected all their
// data. The remaining owners then hold every write that a leaving store acked.
func (c *filler) spread(r *fill) bool {
	if plant.Is(plant.LeavingUnproven) {
		return true
	}
	all := true
	for i := range r.peers {
		f := &r.peers[i]
		all = c.exchanged(&f.after, r.place.Partition, f.sid) && all
	}
	return all
}

// shares reports whether this store and s have a tree of p in common.
func (c *filler) shares(p uint32, s hashring.SID) bool { return len(c.repair.sharedWith(p, s)) > 0 }

// readQuorums reports whether the given stores form a read quorum of full owners for every n at which the
// building store is an owner.
func (c *filler) readQuorums(r *fill, some []hashring.SID) bool {
	p := r.place.Partition
	for _, n := range c.repair.sharedWith(p, r.place.SID) {
		count := 0
		for _, s := range c.Ring().Filled(p, n) {
			if kernel.Contains(some, s) {
				count++
			}
		}
		if read, _ := c.Ring().Quorum(p, n); count < read {
			return false
		}
	}
	return true
}

// exchanged reports whether the exchange is complete. It requests it on the first call, and again only if that request
// has become void: a new one would not be met by the exchange that is running, however near its end that is.
func (c *filler) exchanged(w *wantedExchange, p uint32, peer hashring.SID) bool {
	if w.met {
		return true
	}
	if len(w.tickets) == 0 || c.repair.lapsed(w.tickets) {
		w.tickets = c.repair.wantExchange(p, peer)
	}
	w.tickets = c.repair.wantMissing(w.tickets)
	w.met = c.repair.exchangesMet(w.tickets)
	return w.met
}

// onDecided handles a proposal's result and reports whether it belonged to a fill. An applied proposal
// arrives as a new ring. Any other is repeated, because its exchanges remain valid.
func (c *filler) onDecided(d *step.Decided) bool {
	for _, r := range c.running { // order-free: tokens are unique
		if r.token != d.Token {
			continue
		}
		if !d.Applied {
			r.token = 0
			r.notBefore = c.Mono() + fillRetry
		} else {
			c.Stats().Filled++
		}
		return true
	}
	return false
}

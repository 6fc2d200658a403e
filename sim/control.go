package sim

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// authority models the Raft group. It commits ring commands while it has a quorum, and each node learns
// the new states after a delay.
type authority struct {
	w            *World
	state        *hashring.State
	seedRand     *rand.Rand
	rings        map[uint64]*hashring.Ring
	newest       *hashring.Ring
	outage       int           // >0: no state is committed or distributed
	moved        int           // number of epochs advanced by faults
	late         []string      // buckets created during the run
	staged       time.Duration // when an owner was last replaced or filled
	leaders      leaders
	activateOnly bool                  // failover controllers may only activate epochs
	planned      bool                  // the planner has run
	leaderLoss   int                   // >0: the leader may be lost when a stage of a move begins
	joints       map[uint32]jointStart // by partition, for moves in the joint stage
	purges       map[uint32]purgeOf    // latest purge, by partition
}

const (
	bootPoll   = 250 * time.Millisecond // how often a starting node asks to be confirmed
	learnPoll  = 500 * time.Millisecond // how often a node retries an unreachable authority
	gossipTick = time.Second
)

func (a *authority) init(w *World) {
	a.w = w
	a.rings = map[uint64]*hashring.Ring{}
	a.purges = map[uint32]purgeOf{}
	a.joints = map[uint32]jointStart{}
	a.seedRand = stream(w.opt.Seed, forSeeds)
	var id hashring.ClusterID
	binary.BigEndian.PutUint64(id[:], w.opt.Seed|1<<63)
	a.must(hashring.Command{
		Kind: hashring.KindInit,
		Init: &hashring.Init{Cluster: id, Replicas: w.draw.Replicas, Feature: hashring.FeatureMax},
	})
	var sids []hashring.SID
	for _, n := range w.nodes {
		a.must(hashring.Command{Kind: hashring.KindRegister, Register: &hashring.Register{Store: n.registration()}})
		if n.idx < len(w.nodes)-w.draw.Idle {
			sids = append(sids, n.sid)
		}
	}
	a.must(hashring.Command{Kind: hashring.KindFirstRing, FirstRing: &hashring.FirstRing{Partitions: w.draw.Partitions, Stores: sids}})
	for _, b := range buckets {
		if b.Sloppy {
			b.Cache = w.draw.Cache
		}
		a.must(hashring.Command{Kind: hashring.KindCreateBucket, CreateBucket: &b})
	}
	if w.draw.Strong.On {
		a.must(hashring.Command{
			Kind:         hashring.KindCreateBucket,
			CreateBucket: &hashring.Bucket{Name: strongBucket, Mode: hashring.Strong, Tags: true},
		})
		w.strong.bucket = a.state.Buckets[strongBucket].ID
		a.lead()
	}
	for _, n := range w.nodes {
		n.eng.ring = a.state.Version
	}
}

// buckets exist from the start and use the ring's N.
var buckets = []hashring.Bucket{
	{Name: "sloppy", Sloppy: true},
	{Name: "strict"},
	{Name: "lww", Conflict: hashring.LWW, Sloppy: true},
	{Name: "lwwstrict", Conflict: hashring.LWW},
	{Name: "ttl", Sloppy: true, TTL: 20 * time.Second},
	{Name: "one", Sloppy: true, R: 1, W: 1},
}

func (n *node) registration() hashring.Store {
	return hashring.Store{
		SID:        n.sid,
		Node:       n.name,
		API:        n.name + ":1",
		Gossip:     n.name + ":2",
		Peer:       n.name + ":3",
		Zone:       zoneName(n.zone()),
		Boot:       max(1, n.eng.boots),
		Nonce:      n.nonce,
		State:      hashring.StoreUp,
		FeatureMax: hashring.FeatureMax,
	}
}

// must applies a setup command that cannot fail.
func (a *authority) must(c hashring.Command) {
	if err := a.apply(c); err != nil {
		a.w.violate(Violation{Check: "authority", Kind: "SETUP", Detail: "a setup command failed: " + err.Error()})
	}
}

func (a *authority) apply(c hashring.Command) error {
	version := uint64(1)
	if a.state != nil {
		version = a.state.Version + 1
	}
	before := a.state
	c.Seed = a.seed()
	next, err := before.Apply(version, c)
	if err != nil {
		return err
	}
	a.publish(next)
	a.happened(&c, before)
	return nil
}

// seed is what the Raft leader adds to a command. The time is one machine's, so it is wrong more often than the
// cluster time of a real leader.
func (a *authority) seed() hashring.Seed {
	n := a.w.nodes[0]
	if l := a.leaders.now; l != nil {
		n = l.n
	}
	return hashring.Seed{TimeMS: n.wall(), Random: a.seedRand.Uint32()}
}

func (a *authority) publish(s *hashring.State) {
	a.state = s
	a.rings[s.Version] = nil // computed on demand
	a.w.strong.published(s)
	for _, n := range a.w.nodes {
		n.learnSoon()
	}
}

// ringAt returns the ring of a committed state, or nil if there is none.
func (a *authority) ringAt(version uint64) *hashring.Ring {
	if version == 0 {
		return nil
	}
	r := a.rings[version]
	if r == nil && version == a.state.Version {
		r = a.newest.Next(a.state) // incrementally, as real nodes do
		a.newest, a.rings[version] = r, r
	}
	return r
}

// serves reports whether the group has a quorum and n can reach it.
func (a *authority) serves(n *node) bool {
	if a.outage > 0 || n.ringBlocked > 0 {
		return false
	}
	return a.reachable(n)
}

// reachable is like serves, for a machine that runs only its control plane.
func (a *authority) reachable(n *node) bool {
	if a.outage > 0 || n.ringBlocked > 0 || n.gone || n.paused > 0 {
		return false
	}
	reached := 1
	for _, o := range a.w.nodes {
		if o != n && o.running() && a.w.passes(n, o) && a.w.passes(o, n) {
			reached++
		}
	}
	return reached >= hashring.Majority(len(a.w.nodes))
}

// learnSoon delivers the newest state to n after a short delay.
func (n *node) learnSoon() {
	if n.up {
		n.later(evLearn, n.w.toMajority(n)/2+between(n.w.ctlRand, time.Millisecond, 50*time.Millisecond))
	}
}

// learn installs the given ring version, fetched from a peer, or the newest one if version is 0. It
// retries while the authority is unreachable.
func (n *node) learn(version uint64) {
	a := &n.w.auth
	if version == 0 {
		if n.ring != nil && n.ring.Version >= a.state.Version {
			return
		}
		if !n.running() || !a.serves(n) {
			n.later(evLearn, learnPoll)
			return
		}
		version = a.state.Version
	}
	r := a.ringAt(version)
	if r == nil {
		return
	}
	if n.ring != nil && n.ring.Version >= version { // out of order: the core must ignore it
		n.w.probe.hit(pRingOvertaken)
		n.tell(step.RingChanged{Ring: r})
		return
	}
	if old := n.ring; old != nil && n.w.ctlRand.IntN(5) == 0 { // deliver an older state after this one
		n.w.after(between(n.w.ctlRand, 0, 500*time.Millisecond), event{kind: evLearn, n: n, inc: n.inc, x: uint32(old.Version)})
	}
	n.w.note("%s learns ring %d", n.name, version)
	n.ring = r
	n.eng.ring = version
	n.tell(step.RingChanged{Ring: r})
}

// fetchRing gets a newer state from a peer that knows it.
func (n *node) fetchRing(version uint64, from hashring.SID) {
	o := n.w.holder(from)
	if o == nil || o == n || !n.w.talks(n, o) || o.ring == nil {
		return
	}
	if n.ring != nil && o.ring.Version <= n.ring.Version {
		return
	}
	n.w.probe.hit(pRingFetched)
	took := n.w.roundTrip(n, o) + between(n.w.ctlRand, time.Millisecond, 20*time.Millisecond)
	n.w.after(took, event{kind: evLearn, n: n, inc: n.inc, x: uint32(o.ring.Version)})
}

// boot schedules the confirmation of this start, by the authority or a majority of the other stores (D6).
func (n *node) boot() {
	n.later(evBoot, between(n.w.ctlRand, 5*time.Millisecond, bootPoll))
}

func (n *node) tryConfirm() {
	w := n.w
	if n.registered || !n.running() {
		return
	}
	a := &w.auth
	st, known := a.ringAt(a.state.Version).Store(n.sid)
	switch {
	case !known:
		n.takePlace()
		return
	case a.serves(n):
		n.register(st)
		return
	}
	if n.confirmed { // confirmed by peers; keep trying to register
		n.later(evBoot, bootPoll)
		return
	}
	others, yes := 0, 0
	for _, o := range w.nodes {
		if o != n {
			others++
			if w.talks(n, o) && n.ring != nil && o.ring != nil && o.accepts(n) && o.ring.Version <= n.ring.Version {
				yes++
			}
		}
	}
	if mine, ok := n.registeredHere(); ok && mine.Boot < n.eng.boots && others > 0 && yes >= hashring.Majority(others) {
		w.probe.hit(pPeersConfirm)
		n.confirm()
	}
	n.later(evBoot, bootPoll)
}

// register registers this start, unless the registered one belongs to another directory (D6).
func (n *node) register(st *hashring.Store) {
	w, a := n.w, &n.w.auth
	switch {
	case st.Boot == n.eng.boots && (st.Nonce == n.nonce || st.Nonce == 0): // registered during setup, or the reply was lost
		n.registered = true
		n.confirm()
	case n.eng.foreign(st):
		w.note("%s: boot %d does not remember the registered boot %d", n.name, n.eng.boots, st.Boot)
		w.probe.hit(pRolledBack)
		if n.original != nil { // a clone exits without marking the store as suspect
			n.kill(false)
			return
		}
		n.markSuspect("rolled back")
	default:
		if err := a.apply(hashring.Command{
			Kind:     hashring.KindRegister,
			Register: &hashring.Register{Store: n.registration(), Expects: st.Boot, ExpectsNonce: st.Nonce},
		}); err != nil {
			w.violate(Violation{Check: "authority", Kind: "REGISTER", Detail: n.name + " cannot register: " + err.Error()})
		}
		if w.ctlRand.IntN(10) == 0 { // the reply is lost
			n.later(evBoot, bootPoll)
			return
		}
		n.registered = true
		n.confirm()
	}
}

// foreign reports whether the registered start belongs to another directory.
func (e *engine) foreign(st *hashring.Store) bool {
	return st.Boot > e.boots || st.Nonce != 0 && !slices.Contains(e.starts, st.Nonce)
}

// introduced identifies a start that a peer has announced.
type introduced struct{ boot, nonce uint64 }

func (n *node) registeredHere() (*hashring.Store, bool) {
	if n.ring == nil {
		return nil, false
	}
	return n.ring.Store(n.sid)
}

// accepts reports whether n recognizes the start of node of as a start of the store it knows.
func (n *node) accepts(of *node) bool {
	st, ok := n.ring.Store(of.sid)
	if !ok || of.ring.Version <= n.ring.Version && of.eng.foreign(st) {
		return false
	}
	if s := n.seen[of.sid]; s.boot > st.Boot && !slices.Contains(of.eng.starts, s.nonce) {
		return false
	}
	n.seen[of.sid] = introduced{of.eng.boots, of.nonce}
	return true
}

func (n *node) confirm() {
	if n.confirmed {
		return
	}
	n.confirmed = true
	n.w.note("%s is confirmed", n.name)
	n.tell(step.Confirmed{})
}

// viewOf is one node's liveness view.
type viewOf struct {
	heard map[*node]time.Duration
	alive map[hashring.SID]bool
	lies  map[*node]bool // forced by a fault

	distances step.Distances // as the shards know them
}

// gossip updates n's liveness view. A member is dead after DeadAfter without direct or indirect contact.
func (n *node) gossip() {
	w := n.w
	if n.paused > 0 {
		return // resume reschedules this
	}
	n.measureDistance()
	v := &n.view
	if v.heard == nil {
		v.heard = map[*node]time.Duration{}
	}
	changed := false
	next := make(map[hashring.SID]bool, len(w.nodes))
	for _, o := range w.nodes {
		alive := true
		if o != n {
			if n.hears(o) {
				v.heard[o] = w.now
			}
			last, known := v.heard[o]
			if !known {
				continue
			}
			alive = w.now-last <= w.draw.DeadAfter
			if lie, ok := v.lies[o]; ok {
				alive = lie
			}
		}
		next[o.sid] = alive
		old, known := v.alive[o.sid]
		changed = changed || !known || old != alive
	}
	if changed {
		if w.logging() {
			w.note("%s sees alive: %s", n.name, w.formatView(next))
		}
		v.alive = next
		n.tell(&step.View{Alive: next})
	}
	n.later(evGossip, gossipTick)
}

func (n *node) hears(o *node) bool {
	w := n.w
	if w.talks(n, o) {
		return true
	}
	if !o.running() {
		return false
	}
	for _, via := range w.nodes { // an indirect probe
		if via != n && via != o && w.talks(n, via) && w.talks(via, o) {
			return true
		}
	}
	return false
}

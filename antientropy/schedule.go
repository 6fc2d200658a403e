package antientropy

import (
	"cmp"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// Limits and intervals of a schedule.
const (
	MaxLeading = 16               // exchanges that a shard leads at a time; most of them wait for a second look
	MaxServing = 16               // exchanges that it serves at a time
	maxPerPeer = 8                // led with one peer
	idleFor    = 10 * time.Second // between two exchanges of a pair that is in sync
	againAfter = time.Second      // after an incomplete exchange
	hurriedFor = 2 * time.Second  // between the beginnings of two exchanges of a pair that is hurried
	staggerMax = 3 * againAfter   // maximum extra delay after finding the peer busy
	backOffMax = time.Minute      // after failures, doubled from againAfter
	// servedFor is how long a silent peer's exchange stays admitted. A live peer resends after
	// answerWithin.
	servedFor = answerWithin + 2*time.Second
)

// Priority bonuses, expressed as extra waiting time.
const (
	dirtyWeight    = 10 * time.Minute // a dirty mark, or a purge round waits for it
	dangerWeight   = 5 * time.Minute  // for each full owner that cannot be reached
	returnedWeight = 5 * time.Minute  // the peer is back, and was not compared since
	openWeight     = time.Minute      // the last exchange was incomplete
	// MaxWeight caps the total bonus, so that no pair starves.
	MaxWeight = 30 * time.Minute
)

// Pair is a partition's tree of one n, shared with one peer.
type Pair struct {
	Partition uint32
	N         int
	Peer      hashring.SID
}

func (p Pair) compare(o Pair) int {
	return cmp.Or(cmp.Compare(p.Partition, o.Partition), cmp.Compare(p.N, o.N), slices.Compare(p.Peer[:], o.Peer[:]))
}

type pairState struct {
	Pair
	since     Duration // when it was last compared, or added
	equal     Duration // beginning of the last complete exchange
	everEqual bool
	began     Duration
	ready     Duration // earliest time for the next exchange
	failures  int
	busy      int // times postponed because one end was busy
	running   bool
	urgent    uint64 // newest ticket issued by Want
	serves    uint64 // newest ticket that the running exchange covers
	met       uint64 // newest ticket met
	covered   uint64 // newest ticket met, if damaged records are disregarded
	returned  bool
	hurried   bool // its next turn is not skipped
	open      bool
	retry     bool // the last exchange was refused or cut off
	differed  uint64
	resume    uint16
	turns     uint32 // routine turns so far
	postponed bool   // the last exchange did not begin, because one end was busy
	work      work
	wanted    work // the part of it that was done for a ticket
}

// runsForTicket reports whether the running exchange is one that Want has requested.
func (p *pairState) runsForTicket() bool { return p.serves > p.met }

// work measures how far a pair's exchanges have come, in keys. Keys that are compared again after a failure do not count.
type work struct {
	settled  uint64 // objects shipped by the exchanges that have ended, and keys compared by the complete ones
	shipped  uint64 // by the running exchange
	compared uint64 // the most that one exchange has compared since the last complete one
}

func (w *work) total() uint64 { return w.settled + w.shipped + w.compared }

func (w *work) advance(r *Result) {
	w.shipped = r.Sent + r.Received
	w.compared = max(w.compared, r.Compared)
}

func (w *work) end(r *Result) {
	w.advance(r)
	w.settled += w.shipped
	w.shipped = 0
	if r.Complete {
		w.settled += w.compared
		w.compared = 0
	}
}

// Schedule chooses the next pair to compare. It runs continuously, prefers partitions at risk and peers
// that just returned, and starves no pair. Ties are broken by partition, n and peer.
type Schedule struct {
	self    hashring.SID
	pairs   []*pairState // sorted
	down    map[hashring.SID]bool
	missing map[uint32]int    // full owners that cannot be reached, by partition
	running []*pairState      // at most MaxLeading
	serving map[uint32]served // by partition
}

type served struct {
	peer  hashring.SID
	until Duration
}

// NewSchedule returns an empty schedule for the store self.
func NewSchedule(self hashring.SID) *Schedule {
	return &Schedule{self: self, down: make(map[hashring.SID]bool), missing: make(map[uint32]int), serving: make(map[uint32]served)}
}

// Set replaces the pairs: one for each full owner that shares a tree with this store. Existing pairs keep
// their state, and new ones are due at once.
func (s *Schedule) Set(now Duration, pairs []Pair) {
	old := s.pairs
	s.pairs = make([]*pairState, 0, len(pairs))
	for _, p := range pairs {
		if i, ok := slices.BinarySearchFunc(old, p, func(o *pairState, p Pair) int { return o.compare(p) }); ok {
			s.pairs = append(s.pairs, old[i])
		} else {
			s.pairs = append(s.pairs, &pairState{Pair: p, since: now, equal: now, ready: now})
		}
	}
	slices.SortFunc(s.pairs, func(a, b *pairState) int { return a.compare(b.Pair) })
	s.pairs = slices.CompactFunc(s.pairs, func(a, b *pairState) bool { return a.Pair == b.Pair })
	s.running = s.running[:0]
	for _, p := range s.pairs {
		if p.running {
			s.running = append(s.running, p)
		}
	}
}

func (s *Schedule) find(p Pair) *pairState {
	if i, ok := slices.BinarySearchFunc(s.pairs, p, func(o *pairState, p Pair) int { return o.compare(p) }); ok {
		return s.pairs[i]
	}
	return nil
}

// Reachable records a peer's liveness. A peer that returns is compared at once.
func (s *Schedule) Reachable(now Duration, peer hashring.SID, yes bool) {
	if yes == !s.down[peer] {
		return
	}
	if !yes {
		s.down[peer] = true
		s.drop(peer)
		return
	}
	delete(s.down, peer)
	for _, p := range s.pairs {
		if p.Peer == peer {
			p.returned = true
			p.ready = now
			p.failures = 0
		}
	}
}

// Endangered records how many full owners of a partition are unreachable.
func (s *Schedule) Endangered(partition uint32, missing int) { s.missing[partition] = missing }

// Want requests a new complete, thorough exchange of the pair, for a mark or a purge round. It returns a
// ticket for Met, or false if the pair is unknown.
func (s *Schedule) Want(now Duration, pair Pair) (ticket uint64, ok bool) {
	p := s.find(pair)
	if p == nil {
		return 0, false
	}
	p.urgent++
	p.ready = now
	return p.urgent, true
}

// Hurry brings the pair's next routine exchange forward, to hurriedFor after its last turn. It does not shorten the
// pause after a refusal or a failure.
func (s *Schedule) Hurry(pair Pair) {
	p := s.find(pair)
	if p == nil || p.running || p.retry {
		return
	}
	p.hurried = true
	p.ready = min(p.ready, p.began+hurriedFor)
}

// Met reports whether a complete, thorough exchange has run since the ticket was issued.
func (s *Schedule) Met(pair Pair, ticket uint64) bool {
	p := s.find(pair)
	return p != nil && p.met >= ticket
}

// Covered is like Met, but disregards damaged records, which no further exchange would bring.
func (s *Schedule) Covered(pair Pair, ticket uint64) bool {
	p := s.find(pair)
	return p != nil && p.covered >= ticket
}

// Stands reports whether a ticket can still be met, that is, its pair has not been removed or re-added.
func (s *Schedule) Stands(pair Pair, ticket uint64) bool {
	p := s.find(pair)
	return p != nil && p.urgent >= ticket
}

// Due is an exchange to begin.
type Due struct {
	Pair
	Thorough bool
	Resume   uint16
}

// Next returns the exchange to start now, if any. It counts as running until End.
func (s *Schedule) Next(now Duration) (Due, bool) {
	if len(s.running) >= MaxLeading {
		return Due{}, false
	}
	var best *pairState
	var most Duration
	for _, p := range s.pairs {
		if p.running || p.ready > now {
			continue
		}
		if w := s.weight(now, p); (best == nil || w > most) && s.may(now, p) {
			best, most = p, w
		}
	}
	if best == nil {
		return Due{}, false
	}
	best.running = true
	best.began = now
	best.serves = best.urgent
	s.running = append(s.running, best)
	return Due{best.Pair, best.urgent > best.met, best.resume}, true
}

// SkipRoutine ends the turn given by Next without an exchange, and returns true, if the pair was equal
// last time and nothing suggests a difference. One such turn in `every` is not skipped, staggered by
// partition. Writes known to be missing are not delayed, since hints and marks cover them.
func (s *Schedule) SkipRoutine(now Duration, pair Pair, every int) bool {
	p := s.find(pair)
	if p == nil || !p.running {
		return false
	}
	wasEqual := p.everEqual && !p.retry && !p.open
	if !wasEqual || p.returned || p.hurried || p.urgent > p.met {
		return false
	}
	p.turns++
	if every <= 1 || (p.turns+p.Partition)%uint32(every) == 0 {
		return false
	}
	s.release(p)
	p.ready = now + idleFor
	return true
}

// release ends the pair's turn.
func (s *Schedule) release(p *pairState) {
	p.running = false
	p.hurried = false
	s.running = slices.DeleteFunc(s.running, func(o *pairState) bool { return o == p })
}

// weight returns the pair's waiting time plus its priority bonus.
func (s *Schedule) weight(now Duration, p *pairState) Duration {
	w := Duration(s.missing[p.Partition]) * dangerWeight
	if p.urgent > p.met {
		w += dirtyWeight
	}
	if p.returned {
		w += returnedWeight
	}
	if p.open {
		w += openWeight
	}
	return now - p.since + min(w, MaxWeight)
}

// may reports whether the pair can start an exchange now. A store takes part in one exchange per partition
// at a time, or two peers would fill an empty replica at once.
func (s *Schedule) may(now Duration, p *pairState) bool {
	if p.running || p.ready > now || s.down[p.Peer] || s.serves(now, p.Partition) {
		return false
	}
	peers := 0
	for _, o := range s.running {
		if o.Partition == p.Partition {
			return false
		}
		if o.Peer == p.Peer {
			peers++
		}
	}
	return peers < maxPerPeer
}

func (s *Schedule) serves(now Duration, partition uint32) bool {
	v, ok := s.serving[partition]
	return ok && v.until > now
}

// Wake returns when the next pair becomes ready, or 0 if none is waiting.
func (s *Schedule) Wake(now Duration) (at Duration) {
	for _, p := range s.pairs {
		waiting := !p.running && p.ready > now
		if waiting && (at == 0 || p.ready < at) {
			at = p.ready
		}
	}
	return at
}

// End records the result of an exchange returned by Next.
func (s *Schedule) End(now Duration, pair Pair, r Result) {
	p := s.find(pair)
	if p == nil || !p.running {
		return
	}
	s.release(p)
	p.work.end(&r)
	if p.runsForTicket() {
		p.wanted.end(&r)
	}
	p.retry = r.Reason != ReasonNone
	p.postponed = r.Reason == ReasonBusy || r.Reason == ReasonYielded || r.Reason == ReasonRebuilding
	switch {
	case r.Reason == ReasonNone:
		p.since = p.began
		p.resume = 0
		p.failures = 0
		p.open = !r.Complete
		p.differed = r.Moving + r.Damaged
		p.ready = now + idleFor
		if p.open {
			p.ready = now + againAfter
		}
		if r.Moving == 0 {
			p.covered = max(p.covered, p.serves)
		}
		if r.Complete {
			p.equal = p.began
			p.everEqual = true
			p.returned = false
			p.met = max(p.met, p.serves)
		}
	case p.postponed:
		// This is not a failure, so do not back off.
		p.ready = now + againAfter + s.stagger(p)
		if r.Resume != 0 {
			p.resume = r.Resume
		}
	default:
		p.open, p.resume = true, r.Resume
		p.differed = max(p.differed, r.Differed) - min(max(p.differed, r.Differed), r.Sent+r.Received)
		p.ready = now + min(againAfter<<min(p.failures, 10), backOffMax)
		p.failures++
	}
	if p.urgent > p.met && r.Reason == ReasonNone {
		p.ready = min(p.ready, now+againAfter)
	}
}

// stagger returns a jitter for starting exchanges. Without it, three stores that start exchanges in a cycle
// could find each other busy forever. It spans a few seconds, since the core polls once a second, and
// comes from a hash so that runs are reproducible.
func (s *Schedule) stagger(p *pairState) Duration {
	p.busy++
	h := uint64(14695981039346656037)
	for _, b := range append(append(append([]byte(nil), s.self[:]...), p.Peer[:]...), byte(p.Partition), byte(p.N),
		byte(p.busy), byte(p.busy>>8)) {
		h = (h ^ uint64(b)) * 1099511628211
	}
	return Duration(h % uint64(staggerMax))
}

// Admit decides whether to serve the exchange that a peer opens. If both ends lead one for the same pair,
// the lower sid wins; yield tells the caller to stop its own with ReasonYielded.
func (s *Schedule) Admit(now Duration, pair Pair) (why Reason, yield bool) {
	v, served := s.serving[pair.Partition]
	if served && v.until > now && v.peer != pair.Peer {
		return ReasonBusy, false
	}
	for _, o := range s.running {
		if o.Partition != pair.Partition {
			continue
		}
		if o.Pair != pair || slices.Compare(s.self[:], pair.Peer[:]) < 0 {
			return ReasonBusy, false
		}
		yield = true
	}
	if !served && len(s.serving) >= MaxServing && s.expire(now) >= MaxServing {
		return ReasonBusy, false
	}
	s.Touch(now, pair)
	return ReasonNone, yield
}

// drop stops serving an unreachable peer, so that the other owners need not wait.
func (s *Schedule) drop(peer hashring.SID) {
	for partition, v := range s.serving { // order-free: each by itself
		if v.peer == peer {
			delete(s.serving, partition)
		}
	}
}

func (s *Schedule) expire(now Duration) int {
	for partition, v := range s.serving { // order-free: each by itself
		if v.until <= now {
			delete(s.serving, partition)
		}
	}
	return len(s.serving)
}

// Serves reports whether a request belongs to an admitted exchange, and keeps that exchange alive.
func (s *Schedule) Serves(now Duration, pair Pair) bool {
	v, ok := s.serving[pair.Partition]
	if !ok || v.peer != pair.Peer || v.until <= now {
		return false
	}
	s.Touch(now, pair)
	return true
}

// Touch keeps a peer's exchange alive.
func (s *Schedule) Touch(now Duration, pair Pair) {
	s.serving[pair.Partition] = served{pair.Peer, now + servedFor}
}

// Served records that a peer's exchange is over.
func (s *Schedule) Served(pair Pair) {
	if s.serving[pair.Partition].peer == pair.Peer {
		delete(s.serving, pair.Partition)
	}
}

// Debt is a partition's outstanding repair work, for metrics and `quorate repair status`.
type Debt struct {
	Partition uint32
	Keys      uint64   // estimate of the keys known to differ
	Behind    Duration // age of the last complete exchange, for the peer where it is oldest
	Never     bool     // some peer has had no complete exchange since startup
	Running   bool
	Dirty     bool // a thorough exchange is wanted
}

// Debts returns the debt of every partition, in order.
func (s *Schedule) Debts(now Duration) (out []Debt) {
	for _, p := range s.pairs {
		if len(out) == 0 || out[len(out)-1].Partition != p.Partition {
			out = append(out, Debt{Partition: p.Partition})
		}
		d := &out[len(out)-1]
		d.Keys = max(d.Keys, p.differed)
		d.Behind = max(d.Behind, now-p.equal)
		d.Never = d.Never || !p.everEqual
		d.Running = d.Running || p.running
		d.Dirty = d.Dirty || p.urgent > p.met
	}
	return out
}

// PairDebt is like Debt, for one pair.
type PairDebt struct {
	Pair
	Keys         uint64
	Behind       Duration
	Never        bool
	Running      bool
	Dirty        bool
	Unreachable  bool
	Failures     int    // consecutive failed exchanges
	Postponed    bool   // one end is busy with another exchange, or is not ready
	Worked       uint64 // keys compared or shipped; it grows whenever an exchange gets further than the earlier ones
	WorkedWanted uint64 // like Worked, without the routine exchanges
}

// Pairs returns the debt of every pair, in order.
func (s *Schedule) Pairs(now Duration) []PairDebt {
	out := make([]PairDebt, len(s.pairs))
	for i, p := range s.pairs {
		out[i] = PairDebt{
			Pair:         p.Pair,
			Keys:         p.differed,
			Behind:       now - p.equal,
			Never:        !p.everEqual,
			Running:      p.running,
			Dirty:        p.urgent > p.met,
			Unreachable:  s.down[p.Peer],
			Failures:     p.failures,
			Postponed:    !p.running && (p.postponed || s.serves(now, p.Partition)),
			Worked:       p.work.total(),
			WorkedWanted: p.wanted.total(),
		}
	}
	return out
}

// Progress records how many keys a running exchange knows to differ, and its result so far.
func (s *Schedule) Progress(pair Pair, keys uint64, r Result) {
	p := s.find(pair)
	if p == nil || !p.running {
		return
	}
	p.differed = keys
	p.work.advance(&r)
	if p.runsForTicket() {
		p.wanted.advance(&r)
	}
}

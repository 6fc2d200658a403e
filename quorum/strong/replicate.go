package strong

import (
	"math"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// peer is the primary's view of a follower or learner.
type peer struct {
	sid       hashring.SID
	member    bool // false for a learner, which does not count
	logIntact bool // as of its last ack
	// As of its last ack: its values differ from the primary's, by off if compared is set.
	differs, compared bool
	scrubbing         bool // it is finding out why
	off               uint64
	match             uint64
	next              uint64 // first entry that was not sent
	applied           uint64
	flight            flight
	// probing: the point where the logs match is unknown, so one message is sent at a time.
	probing, probeNow bool
	sentAt, ackAt     time.Duration
	askedAt           time.Duration // of the last probe
	asked             int           // size of that probe
	sentCommit        uint64
	round, roundSent  uint64        // last round confirmed, last round sent
	leased            time.Duration // in Now.Boot: until then it promises no later epoch
	streak            int
	beatCommit        uint64
	clock             int64 // its wall clock minus the local monotonic clock, if clocked
	clocked           bool

	// While it needs entries that the log has cut, or new values.
	load          historyLoad
	needsSnapshot bool // and none has begun
	snapshot      *snapshot
	pace          pace
}

// flight is the messages with entries that a peer has not acked.
type flight struct {
	messages []inFlight // oldest first
	bytes    int
}

type inFlight struct {
	last  uint64 // index of its last entry
	bytes int
}

func (f *flight) add(entries []*Entry) {
	m := inFlight{entries[len(entries)-1].Index, sizeOf(entries)}
	f.messages = append(f.messages, m)
	f.bytes += m.bytes
}

// land removes the messages that end at or before match.
func (f *flight) land(match uint64) {
	n := 0
	for ; n < len(f.messages) && f.messages[n].last <= match; n++ {
		f.bytes -= f.messages[n].bytes
	}
	f.messages = slices.Delete(f.messages, 0, n)
}

// findPeers builds the list of stores to replicate to.
func (r *Replica) findPeers() {
	l := r.lead
	var peers []*peer
	for _, s := range slices.Concat(r.members, r.cfg.Learners) {
		if s == r.self || slices.ContainsFunc(peers, func(p *peer) bool { return p.sid == s }) {
			continue
		}
		p := l.peer(s)
		if p == nil {
			p = &peer{sid: s, next: r.log.lastIndex() + 1, probing: true, probeNow: true}
		}
		p.member = r.cfg.IsMember(s)
		peers = append(peers, p)
	}
	for _, p := range l.peers {
		if !slices.Contains(peers, p) {
			r.endSnapshot(p)
		}
	}
	l.peers = peers
}

// follower returns the peer that has sent m, or nil unless this store leads m's epoch.
func (r *Replica) follower(from hashring.SID, m *Message) *peer {
	if !r.Leads() || m.Epoch != r.lead.epoch {
		return nil
	}
	return r.lead.peer(from)
}

func (l *lead) peer(s hashring.SID) *peer {
	for _, p := range l.peers {
		if p.sid == s {
			return p
		}
	}
	return nil
}

// onAppendAck records how far a store has synced.
func (r *Replica) onAppendAck(from hashring.SID, m *Message) {
	p := r.follower(from, m)
	if p == nil {
		return
	}
	p.logIntact = m.LogIntact
	p.round = max(p.round, m.Round)
	r.recordLease(p, m)
	r.compareFollower(p, m)
	r.recordClock(p, m.WallMS)
	if m.Reject {
		r.onReject(p, m)
		return
	}
	p.applied = max(p.applied, m.Applied)
	if m.Match > p.match {
		p.flight.land(m.Match)
		p.match, p.ackAt = m.Match, r.now.Mono
	}
	if p.probing || p.next <= p.match {
		r.streamAfter(p, p.match)
	}
}

// onReject goes back to where the peer's log may match.
func (r *Replica) onReject(p *peer, m *Message) {
	mayBeOvertaken := p.flight.bytes > overtaken && r.now.Mono < p.ackAt+r.ackTimeout(p)
	switch {
	case !p.probing && (mayBeOvertaken || r.behind(p)):
		// The missing entries may still be in flight. If they are lost, the ack times out.
	case p.probing && m.Prev.Index != p.next-1:
		// Only the answer to the latest probe counts.
	case m.Prev.Index <= p.match:
	case max(p.match, m.Match) < r.log.base.Index:
		r.streamAfter(p, m.Commit) // from the history
	default:
		r.startProbing(p)
		p.next = max(p.match, min(m.Match, r.log.lastIndex())) + 1
		p.probeNow = true
	}
}

// streamAfter ends the probing, because the logs are known to match up to an index.
func (r *Replica) streamAfter(p *peer, match uint64) {
	p.match = match
	p.next = match + 1
	p.probing = false
	p.flight.land(math.MaxUint64)
	p.ackAt = r.now.Mono
}

// startProbing gives up what is in flight. The probes begin at the earliest point that the log has.
func (r *Replica) startProbing(p *peer) {
	p.next = max(p.match, r.log.base.Index) + 1
	p.probing = true
	p.flight.land(math.MaxUint64)
}

// onConfirmAck counts an answer to a confirmation round.
func (r *Replica) onConfirmAck(from hashring.SID, m *Message) {
	if p := r.follower(from, m); p != nil {
		p.logIntact = m.LogIntact
		p.round = max(p.round, m.Round)
	}
}

// flush sends each peer the messages that are due.
func (r *Replica) flush() {
	l := r.lead
	if l == nil || l.phase != leading {
		return
	}
	for _, p := range l.peers {
		r.flushPeer(p)
		r.sendSnapshot(p)
	}
	r.out.HistoryInFlight = r.historyInFlight()
	if l.commitAt != 0 && r.now.Mono >= l.commitAt+r.opts.CommitDelay {
		l.commitAt = 0
	}
}

func (r *Replica) flushPeer(p *peer) {
	if !p.probing && p.match+1 < p.next && r.due(p.ackAt, r.ackTimeout(p)) {
		r.startProbing(p) // presumed lost
		p.asked = 0
		p.askedAt = p.ackAt
	}
	sent := false
	switch {
	case p.probing:
		sent = r.probe(p)
	case r.behind(p):
		r.catchUp(p)
	default:
		sent = r.stream(p)
	}
	if !sent {
		r.remind(p)
	}
	if !p.probing || r.needsKeepalive(p) { // otherwise probes double as heartbeats
		r.wake(r.nextBeat(p))
	}
}

// probe sends a probe if one is due. A peer that has not answered gets a single entry, since it may be dead or busy.
func (r *Replica) probe(p *peer) (sent bool) {
	answered := p.probeNow
	p.probeNow = false
	if !answered && !r.due(p.askedAt, r.ackTimeout(p)) {
		return false
	}
	p.next = max(p.next, r.log.base.Index+1)
	last := r.log.lastIndex()
	if !answered {
		last = min(last, p.next)
	}
	p.asked = sizeOf(r.appendTo(p, last))
	p.askedAt = r.now.Mono
	r.wake(p.askedAt + r.ackTimeout(p))
	return true
}

// idle reports whether the partition is idle and p has acked everything, so that heartbeats only show that
// the primary is alive.
func (r *Replica) idle(p *peer) bool {
	l := r.lead
	nothingToDo := l.active && r.opts.Lease == 0 && len(l.pend)+len(l.waits)+len(r.cfg.Learners) == 0
	if !nothingToDo {
		return false
	}
	healthy := r.keepsUp(p) && p.logIntact && !p.differs
	hasEverything := p.match == r.log.lastIndex() && p.applied == r.hard.Applied && p.sentCommit == r.hard.Commit
	return healthy && hasEverything && p.round == l.round
}

func (r *Replica) nextBeat(p *peer) time.Duration {
	if r.idle(p) {
		return beat(p.sentAt, r.opts.calmBeat())
	}
	return beat(p.sentAt, r.busyBeat())
}

// keepsUp reports whether p is sent the log as it grows.
func (r *Replica) keepsUp(p *peer) bool { return !p.probing && !r.behind(p) }

// stream pipelines new entries to p, up to the in-flight limits. The one on entries grows with the distance, or a far
// follower could not keep up with nearer ones.
func (r *Replica) stream(p *peer) (sent bool) {
	window := uint64(r.now.RoundTrip.Widen(r.opts.InFlight, farFlightFactor*r.opts.InFlight))
	for p.next <= r.log.lastIndex() && p.next-1-p.match < window && p.flight.bytes < r.opts.FlightBytes {
		entries := r.appendTo(p, r.log.lastIndex())
		if len(entries) == 0 {
			break // the storage failed: Out.Err
		}
		r.sent(p, entries)
		sent = true
	}
	return sent
}

// sent records that the peer's next entries are in flight.
func (r *Replica) sent(p *peer, entries []*Entry) {
	if p.match+1 == p.next {
		p.ackAt = r.now.Mono
	}
	p.flight.add(entries)
	p.next += uint64(len(entries))
	r.wake(p.ackAt + r.ackTimeout(p))
}

const (
	// With more than overtaken bytes in flight, a small message may arrive before a large one, because
	// they use separate connections.
	overtaken = 32 << 10
	// maxTimeoutFactor bounds the ack timeout, as a multiple of Options.Retry.
	maxTimeoutFactor = 8
	// farFlightFactor multiplies Options.InFlight at the longest round trip.
	farFlightFactor = 16
)

// ackTimeout returns how long to wait for an ack. It grows with the bytes in flight, because resending a
// large value to a busy disk or network only adds to the load.
func (r *Replica) ackTimeout(p *peer) time.Duration {
	bytes := p.flight.bytes
	if p.probing {
		bytes = p.asked
	}
	return r.retry() * time.Duration(min(1+bytes/r.opts.AppendBytes, maxTimeoutFactor))
}

// needsKeepalive reports whether p gets neither heartbeats nor enough probes to take their place.
func (r *Replica) needsKeepalive(p *peer) bool {
	return r.behind(p) || p.probing && r.ackTimeout(p) > r.opts.Retry
}

// remind sends a confirmation round, commit index or heartbeat when there are no entries to carry it.
func (r *Replica) remind(p *peer) {
	l := r.lead
	commit := p.sentCommit < min(r.hard.Commit, p.next-1) && l.commitAt != 0 && r.due(l.commitAt, r.opts.CommitDelay)
	switch {
	case r.keepsUp(p) && (commit || r.due(r.nextBeat(p), 0)):
		r.heartbeat(p)
	case p.member && p.roundSent < l.round, r.needsKeepalive(p) && r.due(r.nextBeat(p), 0):
		r.sendToPeer(p, &Message{Kind: MsgConfirm})
	}
}

// heartbeat sends an Append without entries.
func (r *Replica) heartbeat(p *peer) {
	prev := Position{r.log.epochAt(p.next - 1), p.next - 1}
	r.sendToPeer(p, &Message{Kind: MsgAppend, Prev: prev, Commit: r.hard.Commit, Safe: r.safe, Idle: r.idle(p)})
}

// appendTo sends entries from p.next on, at most up to last, and returns them.
func (r *Replica) appendTo(p *peer, last uint64) []*Entry {
	prev := Position{r.log.epochAt(p.next - 1), p.next - 1}
	entries := r.slice(p.next, last)
	r.sendToPeer(p, &Message{Kind: MsgAppend, Prev: prev, Entries: entries, Commit: r.hard.Commit, Safe: r.safe})
	return entries
}

// sendToPeer sends a message as the primary and piggybacks the current confirmation round on it.
func (r *Replica) sendToPeer(p *peer, m *Message) {
	l := r.lead
	m.Epoch, m.Round = l.epoch, l.round
	p.sentAt, p.roundSent = r.now.Mono, l.round
	if m.Kind == MsgAppend {
		m.SumAt, m.Sum = r.hard.Applied, r.hard.Sum
		m.Asked = r.leaseAsked()
		m.Differs = p.differs && r.followerIsWrong(p)
		p.sentCommit = min(r.hard.Commit, m.Prev.Index+uint64(len(m.Entries)))
	}
	r.send(p.sid, m)
}

// confirm runs the confirmation rounds (3.4), one at a time. Each covers all requests that arrived before
// it.
func (r *Replica) confirm() {
	l := r.lead
	for l != nil && l.active {
		if l.done < l.round && r.cfg.majority(l.confirmed(r)) {
			l.done = l.round
			r.rounds++
		}
		if l.done == l.round && l.wanted {
			l.round++
			l.roundAt, l.wanted = r.now.Mono, false
			continue
		}
		break
	}
	if l != nil && l.done < l.round && r.due(l.roundAt, r.retry()) {
		l.roundAt = r.now.Mono
		r.wake(r.now.Mono + r.retry())
		for _, p := range l.peers {
			if p.round < l.round {
				p.roundSent = l.round - 1 // resend
			}
		}
	}
}

// confirmed returns a predicate for the stores that have confirmed the current round.
func (l *lead) confirmed(r *Replica) func(hashring.SID) bool {
	return func(s hashring.SID) bool {
		if s == r.self {
			return true
		}
		p := l.peer(s)
		if p == nil || !p.logIntact {
			return false
		}
		return p.round >= l.round || plant.Is(plant.StrongNoConfirm)
	}
}

package strong

import (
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
	off               uint64
	match             uint64
	next              uint64 // first entry that was not sent
	applied           uint64
	flying            int // bytes of the entries sent and not acked
	// probing: the point where the logs match is unknown, so one message is sent at a time. behind: that
	// point has been cut from the primary's log, so the peer needs a snapshot.
	probing, probeNow, behind bool
	sentAt, ackAt             time.Duration
	askedAt                   time.Duration // of the last probe or offer
	asked                     int           // size of that probe
	sentCommit                uint64
	round, roundSent          uint64        // last round confirmed, last round sent
	leased                    time.Duration // in Now.Boot: until then it promises no later epoch
	pin                       uint64        // its snapshot needs the log after this index
	pinAt                     time.Duration
	proof                     uint64 // its snapshot cannot finish until scrub.rounds reaches this
	streak                    int
	beatCommit                uint64
	clock                     int64 // its wall clock minus the local monotonic clock, if clocked
	clocked                   bool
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
	l.peers = peers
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
	l := r.lead
	if l == nil || m.Epoch != l.epoch || l.phase != leading {
		return
	}
	p := l.peer(from)
	if p == nil {
		return
	}
	p.logIntact = m.LogIntact
	p.round = max(p.round, m.Round)
	r.recordLease(p, m)
	r.compareFollower(p, m)
	r.recordClock(p, m.WallMS)
	if m.Reject {
		if !p.probing && p.flying > overtaken && r.now.Mono < p.ackAt+r.ackTimeout(p) {
			return // the missing entries are still in flight
		}
		// While probing, only the answer to the latest probe counts.
		current := !p.probing || m.Prev.Index == p.next-1
		if current && m.Prev.Index > p.match {
			p.next = max(p.match, min(m.Match, r.log.lastIndex())) + 1
			p.probing, p.probeNow = true, true
		}
		return
	}
	p.applied = max(p.applied, m.Applied)
	if m.Match > p.match {
		p.flying = max(p.flying-r.bytesOf(p.match+1, m.Match), 0)
		p.match, p.ackAt = m.Match, r.now.Mono
	}
	if p.probing || p.next <= p.match {
		p.next = p.match + 1
		p.probing = false
		p.flying = 0
		p.ackAt = r.now.Mono
	}
}

// onConfirmAck counts an answer to a confirmation round.
func (r *Replica) onConfirmAck(from hashring.SID, m *Message) {
	if l := r.lead; l != nil && m.Epoch == l.epoch && l.phase == leading {
		if p := l.peer(from); p != nil {
			p.logIntact = m.LogIntact
			p.round = max(p.round, m.Round)
		}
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
	}
	if l.commitAt != 0 && r.now.Mono >= l.commitAt+r.opts.CommitDelay {
		l.commitAt = 0
	}
}

func (r *Replica) flushPeer(p *peer) {
	sent := false
	if !p.probing && p.match+1 < p.next && r.due(p.ackAt, r.ackTimeout(p)) {
		// Presumed lost. Probe again from the earliest point that needs no snapshot.
		p.next = max(p.match, r.log.base.Index) + 1
		p.probing = true
		p.probeNow = true
	}
	p.behind = p.next <= r.log.base.Index
	if p.behind && p.match >= r.log.base.Index {
		p.next = p.match + 1
		p.behind = false
		p.probing = false
	}
	switch {
	case p.behind:
		sent = r.due(p.askedAt, r.retry())
		if sent {
			p.askedAt = r.now.Mono
			r.sendToPeer(p, &Message{Kind: MsgSnapOffer, Prev: r.log.base, Commit: r.hard.Commit})
		}
	case p.probing:
		sent = p.probeNow || r.due(p.askedAt, r.ackTimeout(p))
		if sent {
			n := r.appendTo(p)
			p.askedAt, p.asked = r.now.Mono, r.bytesOf(p.next, p.next+uint64(n)-1)
		}
	default:
		sent = r.stream(p)
	}
	p.probeNow = false
	if !sent {
		r.remind(p)
	}
	if p.behind || p.probing { // probes and offers double as heartbeats
		r.wake(p.askedAt + r.ackTimeout(p))
		if !r.needsKeepalive(p) {
			return
		}
	}
	r.wake(r.nextBeat(p))
}

// idle reports whether the partition is idle and p has acked everything, so that heartbeats only show that
// the primary is alive.
func (r *Replica) idle(p *peer) bool {
	l := r.lead
	nothingToDo := l.active && r.opts.Lease == 0 && len(l.pend)+len(l.waits)+len(r.cfg.Learners) == 0
	if !nothingToDo {
		return false
	}
	healthy := !p.behind && !p.probing && p.logIntact && !p.differs
	hasEverything := p.match == r.log.lastIndex() && p.applied == r.hard.Applied && p.sentCommit == r.hard.Commit
	return healthy && hasEverything && p.round == l.round
}

func (r *Replica) nextBeat(p *peer) time.Duration {
	if r.idle(p) {
		return beat(p.sentAt, r.opts.calmBeat())
	}
	return beat(p.sentAt, r.busyBeat())
}

// stream pipelines new entries to p, up to the in-flight limits.
func (r *Replica) stream(p *peer) (sent bool) {
	if p.match+1 >= p.next {
		p.flying = 0 // entries may have been cut, or covered by a snapshot, while in flight
	}
	for p.next <= r.log.lastIndex() && p.next-1-p.match < uint64(r.opts.InFlight) && p.flying < r.opts.FlightBytes {
		if p.match+1 == p.next {
			p.ackAt = r.now.Mono
		}
		n := r.appendTo(p)
		if n == 0 {
			break // the storage failed: Out.Err
		}
		p.flying += r.bytesOf(p.next, p.next+uint64(n)-1)
		p.next += uint64(n)
		sent = true
		r.wake(p.ackAt + r.ackTimeout(p))
	}
	return sent
}

const (
	// With more than overtaken bytes in flight, a small message may arrive before a large one, because
	// they use separate connections.
	overtaken = 32 << 10
	// maxTimeoutFactor bounds the ack timeout, as a multiple of Options.Retry.
	maxTimeoutFactor = 8
)

// ackTimeout returns how long to wait for an ack. It grows with the bytes in flight, because resending a
// large value to a busy disk or network only adds to the load.
func (r *Replica) ackTimeout(p *peer) time.Duration {
	bytes := p.flying
	switch {
	case p.behind:
		bytes = 0
	case p.probing:
		bytes = p.asked
	}
	return r.retry() * time.Duration(min(1+bytes/r.opts.AppendBytes, maxTimeoutFactor))
}

// needsKeepalive reports whether probes to p are too rare to double as heartbeats.
func (r *Replica) needsKeepalive(p *peer) bool { return r.ackTimeout(p) > r.opts.Retry }

// bytesOf returns the size of the entries from..to that are still in the log.
func (r *Replica) bytesOf(from, to uint64) (n int) {
	base := r.log.base.Index
	for i := max(from, base+1); i <= to; i++ {
		n += int(r.log.head[i-base-1].Size)
	}
	return n
}

// remind sends a confirmation round, commit index or heartbeat when there are no entries to carry it.
func (r *Replica) remind(p *peer) {
	l := r.lead
	commit := p.sentCommit < min(r.hard.Commit, p.next-1) && l.commitAt != 0 && r.due(l.commitAt, r.opts.CommitDelay)
	keepsUp := !p.behind && !p.probing
	switch {
	case keepsUp && (commit || r.due(r.nextBeat(p), 0)):
		r.heartbeat(p)
	case p.member && p.roundSent < l.round, p.probing && r.needsKeepalive(p) && r.due(r.nextBeat(p), 0):
		r.sendToPeer(p, &Message{Kind: MsgConfirm})
	}
}

// heartbeat sends an Append without entries.
func (r *Replica) heartbeat(p *peer) {
	prev := Position{r.log.epochAt(p.next - 1), p.next - 1}
	r.sendToPeer(p, &Message{Kind: MsgAppend, Prev: prev, Commit: r.hard.Commit, Safe: r.safe, Idle: r.idle(p)})
}

// appendTo sends entries from p.next on.
func (r *Replica) appendTo(p *peer) int {
	prev := Position{r.log.epochAt(p.next - 1), p.next - 1}
	entries := r.slice(p.next, r.log.lastIndex())
	r.sendToPeer(p, &Message{Kind: MsgAppend, Prev: prev, Entries: entries, Commit: r.hard.Commit, Safe: r.safe})
	return len(entries)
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

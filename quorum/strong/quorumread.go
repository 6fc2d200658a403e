package strong

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// QuorumRead reads one key without the primary (3.4). Any store may run one. It asks all members, waits
// for a majority of every set, and uses the reply with the most advanced log. It must not compare the
// key's versions: the most advanced store may have dropped a tombstone while others still hold the deleted
// value.
type QuorumRead struct {
	cfg      Config
	members  []hashring.SID
	read     Read
	id       uint64 // of the current poll
	replies  []peeked
	retry    time.Duration
	askedAt  time.Duration
	ask      bool
	poll     int
	openAt   time.Duration // when the first poll found an entry that may not be committed
	pollAt   time.Duration // when to poll again; 0: not scheduled
	newIDs   func() uint64
	finished bool
}

type peeked struct {
	from hashring.SID
	m    *Message
}

// ReadStep is the output of QuorumRead.Step.
type ReadStep struct {
	Sends []Send
	Wake  time.Duration
	Reply *Reply // the result; Redirect means ask the primary
	// WantRing: a member has promised a newer epoch. Fetch the ring state and begin a
	// new QuorumRead; this one is over.
	WantRing uint64
}

// NewQuorumRead starts a read under the coordinator's configuration. newID must return message ids that
// this store has never used.
func NewQuorumRead(cfg Config, q Read, opts Options, newID func() uint64) *QuorumRead {
	return &QuorumRead{cfg: cfg, members: cfg.Members(), read: q, retry: opts.withDefaults().Retry, newIDs: newID, ask: true}
}

// Receive records a member's reply.
func (q *QuorumRead) Receive(from hashring.SID, m *Message) {
	if m.Kind != MsgPeekReply || m.ID != q.id || slices.ContainsFunc(q.replies, func(p peeked) bool { return p.from == from }) {
		return
	}
	q.replies = append(q.replies, peeked{from, m})
}

// Step advances the read. Call it after NewQuorumRead, after Receive, and at Wake.
func (q *QuorumRead) Step(now time.Duration) (out ReadStep) {
	if q.finished {
		return out
	}
	q.conclude(now, &out)
	if out.Reply != nil || out.WantRing != 0 {
		q.finished = true
		return out
	}
	if q.pollAt != 0 && now >= q.pollAt {
		q.pollAt, q.ask = 0, true
	}
	switch {
	case q.ask: // a new poll discards earlier replies
		q.id = q.newIDs()
		q.replies = nil
		q.ask = false
		q.askedAt = now
		q.askMissing(&out)
	case q.pollAt == 0 && now >= q.askedAt+q.retry:
		q.askedAt = now
		q.askMissing(&out)
	}
	out.Wake = min(q.askedAt+q.retry, q.read.Deadline)
	if q.pollAt != 0 {
		out.Wake = min(q.pollAt, q.read.Deadline)
	}
	return out
}

// askMissing asks the members that have not answered this poll.
func (q *QuorumRead) askMissing(out *ReadStep) {
	for _, s := range q.members {
		if q.reply(s) == nil {
			out.Sends = append(out.Sends, Send{
				To:  s,
				Msg: &Message{Kind: MsgPeek, Epoch: q.cfg.Epoch, ID: q.id, Bucket: q.read.Bucket, Key: q.read.Key},
			})
		}
	}
}

func (q *QuorumRead) reply(s hashring.SID) *Message {
	for _, p := range q.replies {
		if p.from == s {
			return p.m
		}
	}
	return nil
}

// conclude evaluates the replies to this poll.
func (q *QuorumRead) conclude(now time.Duration, out *ReadStep) {
	end := func(code Code, outcome Outcome) {
		out.Reply = &Reply{Waiter: q.read.Waiter, Outcome: outcome, Code: code, Epoch: q.cfg.Epoch, Primary: q.cfg.Primary}
	}
	var best *Message
	for _, p := range q.replies {
		if p.m.Promised > q.cfg.Epoch && !plant.Is(plant.StrongPeekOldEpoch) {
			out.WantRing = p.m.Promised
			return
		}
		if p.m.LogIntact && (best == nil || q.further(p.m, best)) {
			best = p.m
		}
	}
	logIntact := func(s hashring.SID) bool { m := q.reply(s); return m != nil && m.LogIntact }
	answered := best != nil && q.pollAt == 0
	switch {
	case answered && (q.cfg.majority(logIntact) || plant.Is(plant.StrongPeekOne)):
		if !best.Open || plant.Is(plant.StrongPeekOpen) {
			end(Done, OK)
			out.Reply.Value, out.Reply.Applied = best.Value, best.Commit
			if best.Value != nil {
				out.Reply.Version = best.Value.Version
			}
			return
		}
		// The key's newest entry may not be committed, so poll again.
		if q.poll == 0 {
			q.openAt = now
		}
		q.poll++
		if q.poll > polls || now-q.openAt > pollFor {
			end(Redirect, No)
			return
		}
		q.pollAt = now + min(pollFirst<<(q.poll-1), pollMax)
	case now >= q.read.Deadline:
		end(Timeout, No)
	}
}

// further reports whether a comes from a more advanced log than b.
func (q *QuorumRead) further(a, b *Message) bool {
	if plant.Is(plant.StrongPeekByVersion) {
		v := func(m *Message) Position {
			if m.Value == nil {
				return Position{}
			}
			return Position{m.Value.Version.Epoch, m.Value.Version.Index}
		}
		return v(a).Compare(v(b)) > 0
	}
	return a.Last.Compare(b.Last) > 0
}

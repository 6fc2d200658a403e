package core

import (
	"time"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/strong"
)

// The source of a watch on a strong bucket is the primary. It reports the entries that it has applied (N2).

// retellEvery is how often the primary of a watched partition tells its members to retain their logs.
const retellEvery = 15 * time.Second

// strongPoll is a poll at the primary.
type strongPoll struct {
	*poll
	c  *strongDriver
	sp *strongPart
	r  *strong.Replica
}

// servePoll answers a poll or lets it wait. Any poll that does not wait begins with a leader read, after which
// this store has applied everything that a client or a watcher has seen.
func (c *strongDriver) servePoll(q *poll) {
	s := strongPoll{poll: q, c: c, sp: c.partitions[q.partition]}
	if s.sp != nil {
		s.r = s.sp.r
	}
	switch {
	case q.kind == step.PollRetain:
		if s.r != nil {
			c.beginStep(s.sp)
			s.r.RetainLog()
		}
	case !s.begin():
	case q.kind != step.PollWait:
		s.r.Read(&strong.Read{Level: strong.Leader, Bucket: q.bucket, Key: []byte{0}, Deadline: c.now.Mono + protocol.DefaultDeadline, Waiter: s})
	case !inContact(s.r, c.now.Mono):
		c.refusePoll(q, quorum.ReasonUnreachable)
	case s.ahead(): // only a confirmed primary can tell why
		c.answerPoll(q, nil, q.at, true)
	default:
		s.follow()
	}
}

// inContact reports whether a primary has lately heard from a majority. One that has not goes on leading, but may have
// been replaced, so its silence says nothing (N7).
func inContact(r *strong.Replica, now time.Duration) bool {
	return r.HeardMajority(now-contactFor) || plant.Is(plant.WatchPrimaryAlone)
}

// checkContacts runs at each tick. It ends the wait of the polls at primaries that have lost contact.
func (c *strongDriver) checkContacts() {
	for _, p := range sortedKeys(c.feeds.of) {
		f, sp := c.feeds.of[p], c.partitions[p]
		if len(f.waiting) > 0 && sp != nil && sp.r != nil && sp.r.Leads() && !inContact(sp.r, c.now.Mono) {
			c.feeds.wake(f)
		}
	}
}

// begin starts a step of the replica, or else refuses the poll and returns false.
func (s strongPoll) begin() bool {
	c := s.c
	if s.r == nil || s.sp.r != s.r || c.out || !s.r.Leads() {
		c.refusePoll(s.poll, quorum.ReasonNotOwner)
		return false
	}
	c.beginStep(s.sp)
	s.r.RetainLog()
	f := c.feed(s.partition)
	if c.now.Mono >= f.retold { // any of them may be the next primary
		f.retold = c.now.Mono + retellEvery
		for _, m := range c.strongOwners(s.partition) {
			if m != c.cfg.Self {
				c.send(&step.Message{Kind: step.MsgPoll, To: m, Partition: s.partition, Bucket: s.bucket, Poll: step.PollRetain, Position: &step.Position{}})
			}
		}
	}
	return true
}

// ahead reports whether the poll's position is not part of what this store has applied.
func (s strongPoll) ahead() bool {
	return s.at.Era != eraAt(s.r, s.at.Index) || s.at.Index > s.r.Applied()
}

func (s strongPoll) replied(r *strong.Reply) {
	switch {
	case r.Code != strong.Done:
		s.c.refusePoll(s.poll, quorum.ReasonNotOwner)
	case !s.begin():
	case !s.at.Open:
		s.c.answerPoll(s.poll, nil, step.Position{Open: true, Era: eraAt(s.r, s.r.Applied()), Index: s.r.Applied(), Scan: s.at.Scan}, false)
	case s.ahead():
		s.c.resetPoll(s.poll)
	case s.kind == step.PollScan:
		s.scan()
	default:
		s.follow()
	}
}

// follow reports the entries after the poll's position. An answer never ends within an entry.
func (s strongPoll) follow() {
	entries, ok := s.r.AppliedAfter(s.at.Index)
	if !ok {
		s.c.resetPoll(s.poll)
		return
	}
	var rows []step.Row
	to, size := s.at, 0
	for _, e := range entries {
		n := len(rows)
		for c := range e.Changes {
			if !s.wants(e.Bucket, c.Key) {
				continue
			}
			if s.hidden(e, c) {
				s.c.resetPoll(s.poll)
				return
			}
			rows = append(rows, step.Row{Key: c.Key, Gen: e.Index, Strong: c.Value})
			size += len(c.Key) + c.Value.Size()
		}
		if len(rows) > protocol.MaxListLimit || !s.fits(n, size) {
			rows = rows[:n]
			break
		}
		to.Index = e.Index
	}
	to.Era = eraAt(s.r, to.Index)
	if more := to.Index < s.r.Applied(); more || len(rows) > 0 {
		s.c.answerPoll(s.poll, rows, to, more)
		return
	}
	s.c.nothingNew(s.poll, to)
}

// hidden reports whether a change has a value that the watcher's credentials may never have been able to read: it was
// written before they existed, and its key no longer has it (N8).
func (s strongPoll) hidden(e *strong.Entry, c strong.Change) bool {
	predates := s.sinceMS != 0 && e.TimeMS <= s.sinceMS
	return predates && c.Value.Live() && !s.r.IsCurrent(e.Bucket, c.Key, c.Value.Version)
}

// scan reports the next live keys. It omits those written after the poll's position: the log has them, and may
// have older versions first.
func (s strongPoll) scan() {
	c, generation := s.c, s.r.Generation()
	if len(c.loads) >= MaxLoads {
		c.refusePoll(s.poll, quorum.ReasonOverloaded)
		return
	}
	l := step.Load{Kind: step.LoadStrongLive, Partition: s.partition, Bucket: s.bucket, Generation: generation, Prefix: s.prefix, After: s.at.After, MaxRows: protocol.MaxListLimit, MaxBytes: s.limit}
	s.sp.flush() // slices come from disk
	c.whenDurable(c.lastSeq, func() {
		c.load(l, func(l *step.Loaded) {
			switch {
			case !s.begin():
			case l.Err != nil, s.r.Generation() != generation: // a snapshot replaced the data that was read
				c.refusePoll(s.poll, quorum.ReasonCorrupt)
			default:
				s.scanned(l)
			}
		})
	})
}

func (s strongPoll) scanned(l *step.Loaded) {
	var rows []step.Row
	to, size := s.at, 0
	for _, row := range l.Rows {
		inLog := row.Strong.Version.Index > to.Index && !plant.Is(plant.WatchScansAhead)
		if s.wants(s.bucket, row.Key) && !inLog {
			size += len(row.Key) + row.Strong.Size()
			if !s.fits(len(rows), size) {
				s.c.answerPoll(s.poll, rows, to, true)
				return
			}
			rows = append(rows, step.Row{Key: row.Key, Strong: row.Strong})
		}
		to.After = row.Key
	}
	if !l.More {
		to.Scan, to.After = 0, nil
	}
	s.c.answerPoll(s.poll, rows, to, false)
}

// wakePolls serves the waiting polls again if the replica has applied entries or stopped leading.
func (c *strongDriver) wakePolls(sp *strongPart) {
	if f := c.feeds.watched(sp.id); f != nil && (f.applied != sp.r.Applied() || sp.leads != sp.r.Leads()) {
		f.applied = sp.r.Applied()
		c.feeds.wake(f)
	}
}

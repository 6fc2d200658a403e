package core

import (
	"time"

	"github.com/quoratedb/quorate/internal/plant"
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
	case q.kind == PollRetain:
		if s.r != nil {
			c.beginStep(s.sp)
			s.r.RetainLog()
		}
	case !s.begin():
	case q.kind != PollWait:
		s.r.Read(&strong.Read{Level: strong.Leader, Bucket: q.bucket, Key: []byte{0}, Deadline: c.now.Mono + DefaultDeadline, Waiter: s})
	case s.ahead(): // only a confirmed primary can tell why
		c.answerPoll(q, nil, q.at, true)
	default:
		s.follow()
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
				c.send(&Message{Kind: MsgPoll, To: m, Partition: s.partition, Bucket: s.bucket, Poll: PollRetain, Position: &Position{}})
			}
		}
	}
	return true
}

// ahead reports whether the poll's position is not part of what this store has applied.
func (s strongPoll) ahead() bool {
	return s.at.Era != s.r.Config().Incarnation && !plant.Is(plant.WatchMissesRecovery) || s.at.Index > s.r.Applied()
}

func (s strongPoll) replied(r *strong.Reply) {
	switch {
	case r.Code != strong.Done:
		s.c.refusePoll(s.poll, quorum.ReasonNotOwner)
	case !s.begin():
	case !s.at.Open:
		s.c.answerPoll(s.poll, nil, Position{Open: true, Era: s.r.Config().Incarnation, Index: s.r.Applied(), Scan: s.at.Scan}, false)
	case s.ahead():
		s.c.resetPoll(s.poll)
	case s.kind == PollScan:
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
	var rows []Row
	to, size := s.at, 0
	for _, e := range entries {
		n := len(rows)
		for c := range e.Changes {
			if s.wants(e.Bucket, c.Key) {
				rows, size = append(rows, Row{Key: c.Key, Gen: e.Index, Strong: c.Value}), size+len(c.Key)+c.Value.Size()
			}
		}
		if len(rows) > MaxListLimit || !s.fits(n, size) {
			rows = rows[:n]
			break
		}
		to.Index = e.Index
	}
	if more := to.Index < s.r.Applied(); more || len(rows) > 0 {
		s.c.answerPoll(s.poll, rows, to, more)
		return
	}
	s.c.nothingNew(s.poll, to)
}

// scan reports the next live keys. It omits those written after the poll's position: the log has them, and may
// have older versions first.
func (s strongPoll) scan() {
	c, generation := s.c, s.r.Generation()
	if len(c.loads) >= MaxLoads {
		c.refusePoll(s.poll, quorum.ReasonOverloaded)
		return
	}
	l := Load{Kind: LoadStrongLive, Partition: s.partition, Bucket: s.bucket, Generation: generation, Prefix: s.prefix, After: s.at.After, MaxRows: MaxListLimit, MaxBytes: pollBytes}
	s.sp.flush() // slices come from disk
	c.whenDurable(c.lastSeq, func() {
		c.load(l, func(l *Loaded) {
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

func (s strongPoll) scanned(l *Loaded) {
	var rows []Row
	to := s.at
	for _, row := range l.Rows {
		if to.After = row.Key; s.wants(s.bucket, row.Key) && (row.Strong.Version.Index <= to.Index || plant.Is(plant.WatchScansAhead)) {
			rows = append(rows, Row{Key: row.Key, Strong: row.Strong})
		}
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

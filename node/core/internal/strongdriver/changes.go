package strongdriver

import (
	"errors"
	"time"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/strong"
)

// The source of a watch on a strong bucket is the primary. It reports the entries that it has applied (N2).

// primaryPoll is a poll at the primary.
type primaryPoll struct {
	*kernel.Poll
	c  *Driver
	sp *partition
	r  *strong.Replica
}

// ServePoll answers a poll or lets it wait. Any poll that does not wait begins with a leader read, after which
// this store has applied everything that a client or a watcher has seen.
func (c *Driver) ServePoll(q *kernel.Poll) {
	s := primaryPoll{Poll: q, c: c, sp: c.partitions[q.Partition]}
	if s.sp != nil {
		s.r = s.sp.replica
	}
	switch {
	case !s.begin():
	case q.Kind != step.PollWait:
		s.r.Read(&strong.Read{
			Level:    strong.Leader,
			Bucket:   q.Bucket,
			Key:      []byte{0},
			Deadline: c.Mono() + protocol.DefaultDeadline,
			Waiter:   s,
		})
	case !inContact(s.r, c.Mono()):
		c.Feeds.Refuse(q, quorum.ReasonUnreachable)
	case s.ahead(): // only a confirmed primary can tell why
		c.Feeds.Answer(q, nil, q.At, true)
	default:
		s.follow()
	}
}

// inContact reports whether a primary has lately heard from a majority. One that has not goes on leading, but may have
// been replaced, so its silence says nothing (N7).
func inContact(r *strong.Replica, now time.Duration) bool {
	return r.HeardMajority(now-kernel.ContactFor) || plant.Is(plant.WatchPrimaryAlone)
}

// CheckContacts runs at each tick. It ends the wait of the polls at primaries that have lost contact.
func (c *Driver) CheckContacts() {
	for _, p := range c.Feeds.Partitions() {
		f, sp := c.Feeds.Watched(p), c.partitions[p]
		if f.HasWaiting() && sp != nil && sp.replica != nil && sp.replica.Leads() && !inContact(sp.replica, c.Mono()) {
			c.Feeds.Wake(f)
		}
	}
}

// begin starts a step of the replica, or else refuses the poll and returns false.
func (s primaryPoll) begin() bool {
	c := s.c
	if s.r == nil || s.sp.replica != s.r || c.Excluded() || !s.r.Leads() {
		c.Feeds.Refuse(s.Poll, quorum.ReasonNotOwner)
		return false
	}
	c.beginStep(s.sp)
	c.Feeds.Keep(s.Partition)
	return true
}

// ahead reports whether the poll's position is not part of what this store has applied.
func (s primaryPoll) ahead() bool { return contradicts(s.r, s.At.Index, s.At.Era) }

func (s primaryPoll) replied(r *strong.Reply) {
	switch {
	case r.Code != strong.Done:
		s.c.Feeds.Refuse(s.Poll, quorum.ReasonNotOwner)
	case !s.begin():
	case !s.At.Open:
		s.c.Feeds.Answer(s.Poll, nil, step.Position{
			Open:  true,
			Era:   eraAt(s.r, s.r.Applied()),
			Index: s.r.Applied(),
			Scan:  s.At.Scan,
		}, false)
	case s.ahead():
		s.c.Feeds.Reset(s.Poll)
	case s.Kind == step.PollScan:
		s.scan()
	default:
		s.follow()
	}
}

// follow reads the entries after the poll's position from the log or the history, and reports them.
func (s primaryPoll) follow() {
	s.c.appliedAfter(s.sp, s.At.Index, s.At.Era, func(entries []*strong.Entry, err error) {
		switch {
		case !s.begin():
		case errors.Is(err, step.ErrHistoryGone):
			s.c.Feeds.Reset(s.Poll)
		case err != nil:
			s.c.Feeds.Refuse(s.Poll, quorum.ReasonOverloaded)
		default:
			s.report(entries)
		}
	})
}

// report answers with the wanted changes among the entries. An answer never ends within an entry.
func (s primaryPoll) report(entries []*strong.Entry) {
	var rows []step.Row
	to, size := s.At, 0
	for _, e := range entries {
		n := len(rows)
		for c := range e.Changes {
			if !s.Wants(e.Bucket, c.Key) {
				continue
			}
			if s.hidden(e, c) {
				s.c.Feeds.Reset(s.Poll)
				return
			}
			rows = append(rows, step.Row{Key: c.Key, Gen: e.Index, Strong: c.Value})
			size += len(c.Key) + c.Value.Size()
		}
		if len(rows) > protocol.MaxListLimit || !s.Fits(n, size) {
			rows = rows[:n]
			break
		}
		to.Index = e.Index
		to.Era = eraOf(s.r, e.Epoch)
	}
	if more := to.Index < s.r.Applied(); more || len(rows) > 0 {
		s.c.Feeds.Answer(s.Poll, rows, to, more)
		return
	}
	s.c.Feeds.NothingNew(s.Poll, to)
}

// hidden reports whether a change has a value that the watcher's credentials may never have been able to read: it was
// written before they existed, and its key no longer has it (N8).
func (s primaryPoll) hidden(e *strong.Entry, c strong.Change) bool {
	predates := s.SinceMS != 0 && e.TimeMS <= s.SinceMS
	return predates && c.Value.Live() && !s.r.IsCurrent(e.Bucket, c.Key, c.Value.Version)
}

// scan reports the next live keys. It omits those written after the poll's position: the log has them, and may
// have older versions first.
func (s primaryPoll) scan() {
	c, generation := s.c, s.r.Generation()
	if c.LoadsFull() {
		c.Feeds.Refuse(s.Poll, quorum.ReasonOverloaded)
		return
	}
	l := step.Load{
		Partition: s.Partition,
		MaxRows:   protocol.MaxListLimit,
		MaxBytes:  s.Limit,
		Query: step.LiveValuesQuery{
			Listing: step.Listing{
				Bucket:  s.Bucket,
				Prefix:  s.Prefix,
				After:   s.At.After,
				MaxDead: step.MaxDeadFor(protocol.MaxListLimit),
			},
			Generation: generation,
		},
	}
	s.sp.flush() // slices come from disk
	c.WhenAllDurable(func() {
		c.Load(l, func(l *step.Loaded) {
			switch {
			case !s.begin():
			case l.Err != nil, s.r.Generation() != generation: // a snapshot replaced the data that was read
				c.Feeds.Refuse(s.Poll, quorum.ReasonCorrupt)
			default:
				s.scanned(l)
			}
		})
	})
}

func (s primaryPoll) scanned(l *step.Loaded) {
	var rows []step.Row
	to, size := s.At, 0
	for _, row := range l.Rows {
		inLog := row.Strong.Version.Index > to.Index && !plant.Is(plant.WatchScansAhead)
		if s.Wants(s.Bucket, row.Key) && !inLog {
			size += len(row.Key) + row.Strong.Size()
			if !s.Fits(len(rows), size) {
				s.c.Feeds.Answer(s.Poll, rows, to, true)
				return
			}
			rows = append(rows, step.Row{Key: row.Key, Strong: row.Strong})
		}
		to.After = row.Key
	}
	to.After = l.Last.Key // tombstones may follow the last row
	if !l.More {
		to.Scan = 0
		to.After = nil
	}
	s.c.Feeds.Answer(s.Poll, rows, to, false)
}

// wakePolls serves the waiting polls again if the replica has applied entries or stopped leading.
func (c *Driver) wakePolls(sp *partition) {
	f := c.Feeds.Watched(sp.id)
	if f == nil {
		return
	}
	applied := f.NoteApplied(sp.replica.Applied())
	if applied || sp.leads != sp.replica.Leads() {
		c.Feeds.Wake(f)
	}
}

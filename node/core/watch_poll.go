package core

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum"
)

// How a watch polls its partitions. Each has one poll at a time, which keeps the changes of a key in order (N1).

const (
	// watchWidth limits a watch's outstanding polls that do not wait. Their answers may be large.
	watchWidth = 8
	// watchScans limits the partitions that a watch scans at a time. A cursor records only finished scans.
	watchScans = 4
	// pollTimeout is how long an answer may take, beyond the time that the poll waits for a change.
	pollTimeout = DefaultDeadline + 2*tickEvery
	// pollPause is the delay after a poll has failed.
	pollPause = 200 * time.Millisecond
	// switchAfter is how long the polls of an eventual partition may fail before another owner is asked. That
	// costs a scan.
	switchAfter = 2 * time.Second
)

// watchPart is a watch's state in one partition.
type watchPart struct {
	at      Position
	to      hashring.SID  // the store being polled
	seq     uint64        // of the outstanding poll; 0: there is none
	due     time.Duration // when that poll times out, or the next one may be sent
	failing time.Duration // since when polls have failed; 0: the last one did not
	tries   int           // rotates the choice of another source
	kind    PollKind      // of the last poll
	behind  bool          // the next poll must not wait
	scans   bool          // it has one of the watchScans turns
	synced  bool
}

// watchSurvey sums up a watch's partitions.
type watchSurvey struct {
	open, synced             bool
	busy, scans, unavailable int
}

// survey fails the polls that have timed out, and sums up the partitions.
func (o *watchOp) survey() watchSurvey {
	s, now := watchSurvey{open: true, synced: true}, o.c.now.Mono
	for i := range o.parts {
		p := &o.parts[i]
		if p.seq != 0 && now >= p.due {
			o.fail(p)
		}
		s.open, s.synced = s.open && p.at.Open, s.synced && p.synced
		if p.seq != 0 && p.kind != PollWait {
			s.busy++
		}
		if p.scans {
			s.scans++
		}
		if p.stuck(now) {
			s.unavailable++
		}
	}
	return s
}

// stuck reports whether the partition's polls have failed for switchAfter.
func (p *watchPart) stuck(now time.Duration) bool {
	return p.failing != 0 && now >= p.failing+switchAfter
}

// pollDue sends the polls that are due and fit the limits. It returns when the next is due or times out, or 0.
func (o *watchOp) pollDue(s watchSurvey) (wake time.Duration) {
	now, first := o.c.now.Mono, o.next
	for n := range o.parts {
		i := (first + n) % len(o.parts)
		p := &o.parts[i]
		if s.open && p.at.Scan != 0 && !p.scans && s.scans < watchScans && p.failing == 0 {
			if p.scans, s.scans = true, s.scans+1; p.seq != 0 && p.kind == PollWait {
				p.seq, p.due = 0, 0
			}
		}
		if p.seq == 0 && now >= p.due && o.bytes < watchBytes && (s.open || !p.at.Open) {
			if kind := p.nextKind(); kind == PollWait {
				o.poll(uint32(i), kind)
			} else if s.busy < watchWidth && o.poll(uint32(i), kind) {
				s.busy, o.next = s.busy+1, i+1
			}
		}
		if p.due > now {
			wake = soonest(wake, p.due)
		}
	}
	return wake
}

// nextKind returns the kind of the partition's next poll. A scan takes turns with following the changes, so that
// neither starves the other.
func (p *watchPart) nextKind() PollKind {
	switch {
	case p.scans && p.kind != PollScan:
		return PollScan
	case p.scans, p.behind:
		return PollNow
	}
	return PollWait
}

// poll polls a partition's source, and reports whether there is one.
func (o *watchOp) poll(i uint32, kind PollKind) bool {
	p := &o.parts[i]
	if p.to = o.pick(i); p.to.IsZero() {
		o.fail(p)
		return false
	}
	var wait time.Duration
	if kind == PollWait { // at random, so that the polls of many watches do not end together
		wait = maxPollWait/2 + time.Duration(o.c.cfg.Rand.Int64N(int64(maxPollWait/2)))
	}
	o.polls++
	p.seq, p.kind, p.due = o.polls, kind, o.c.now.Mono+wait+pollTimeout
	at := p.at
	o.c.send(&Message{Kind: MsgPoll, To: p.to, ID: o.id, Gen: p.seq, Partition: i, Bucket: o.req.Bucket, Prefix: o.req.Prefix, Poll: kind, Position: &at, Timeout: wait})
	return true
}

// sources returns the stores that can serve a partition's polls.
func (o *watchOp) sources(p uint32) []hashring.SID {
	if o.strong {
		return []hashring.SID{o.c.ring.StrongPrimary(p)}
	}
	bucket, _ := o.c.ring.BucketByID(o.req.Bucket) // the watch ends with its bucket
	return o.c.ring.Full(p, o.c.ring.Counted(bucket, p))
}

// pick returns the store to poll, or zero if there is none for now. All watches prefer the first owner, and so
// share its journal and its reads.
func (o *watchOp) pick(i uint32) hashring.SID {
	p, sources := &o.parts[i], o.sources(i)
	if slices.Contains(sources, p.at.Store) && !p.stuck(o.c.now.Mono) {
		sources = []hashring.SID{p.at.Store}
	}
	for n := range sources {
		if s := sources[(p.tries+n)%len(sources)]; o.c.notGone(s) {
			return s
		}
	}
	return hashring.SID{}
}

// fail ends a partition's poll without a result.
func (o *watchOp) fail(p *watchPart) {
	if p.failing == 0 {
		p.failing = max(o.c.now.Mono, 1)
	}
	p.seq, p.due, p.behind, p.scans = 0, o.c.now.Mono+pollPause, true, false
	p.tries++
}

// giveUp fails the outstanding polls for whose partition and store lost returns true.
func (o *watchOp) giveUp(lost func(uint32, hashring.SID) bool) {
	for i := range o.parts {
		if p := &o.parts[i]; p.seq != 0 && lost(uint32(i), p.to) {
			o.fail(p)
			o.touch()
		}
	}
}

func (o *watchOp) onMessage(m *Message) {
	if m.Kind != MsgPollReply || int(m.Partition) >= len(o.parts) {
		return
	}
	p := &o.parts[m.Partition]
	if p.seq == 0 || m.Gen != p.seq || m.From != p.to {
		return
	}
	o.touch()
	switch {
	case m.Reason == quorum.ReasonOverloaded: // a scan at another owner would only add to the load
		p.seq, p.due = 0, o.c.now.Mono+retryAfter
	case m.Reason != quorum.ReasonNone:
		o.fail(p)
	case m.Position == nil:
		o.reset()
	default:
		p.answered(m)
		o.add(Update{m.Partition, m.Rows, p.at})
	}
}

// answered takes the position that a source has returned.
func (p *watchPart) answered(m *Message) {
	p.at, p.seq, p.due, p.failing, p.tries = *m.Position, 0, 0, 0, 0
	p.behind = m.More || p.kind == PollScan // the log has what a scan omits
	p.scans = p.scans && p.at.Scan != 0
	p.synced = p.synced || !p.behind && p.at.Scan == 0
}

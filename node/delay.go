package node

import (
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core"
)

const (
	// delayTarget is how long events may wait for their shard without end. In normal
	// service they wait for one step, below a millisecond.
	delayTarget = 50 * time.Millisecond
	// delayInterval is how long no event may have waited less before the shard counts
	// as late: a burst that it works off in this time is none of anybody's concern.
	delayInterval = 100 * time.Millisecond
	// delayCrowd is how many client requests must have waited together before any is refused.
	// Fewer wait for a starved processor, not for each other, and refusing them helps nobody.
	delayCrowd = 32
)

// newMailbox makes the queue in front of a shard.
func newMailbox() *queue[core.Event] {
	q := newQueue[core.Event]()
	q.crowded = func(events []core.Event) bool {
		requests := 0
		for i := range events {
			if events[i].Request != nil {
				requests++
			}
		}
		return requests >= delayCrowd
	}
	return q
}

// delay measures the standing queue in front of one taker, as CoDel does: what
// counts is not the longest wait, which any burst makes long, but that even the
// shortest one stays long.
type delay struct {
	began time.Time // times are counted from here
	above time.Duration
	until atomic.Int64 // late until then, time.Duration; 0: not late
}

// stands is the taker's: something has waited since then. It tells whether every wait has
// been long for a whole interval.
func (d *delay) stands(since time.Duration) bool {
	now := time.Since(d.began)
	switch {
	case now-since <= delayTarget:
		d.above = 0
		if d.until.Load() != 0 {
			d.until.Store(0)
		}
	case d.above == 0:
		d.above = now
	case now-d.above >= delayInterval:
		return true
	}
	return false
}

// shed makes the queue late. That ends by itself: when all is refused, nothing may be left to measure.
func (d *delay) shed() { d.until.Store(int64(time.Since(d.began) + delayInterval)) }

// late tells that what is put now would only make the queue longer.
func (d *delay) late() bool {
	until := d.until.Load()
	return until != 0 && int64(time.Since(d.began)) < until
}

// admit tells whether the shard of a request keeps up with what it is given.
func (r *router) admit(ring *hashring.Ring, req *core.Request) bool {
	for _, s := range r.shards {
		if s.mailbox.late() {
			return !r.shards[r.shardOf(ring, req)].mailbox.late()
		}
	}
	return true
}

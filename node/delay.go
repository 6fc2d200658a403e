package node

import (
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/node/step"
)

const (
	// delayTarget is the longest acceptable sustained wait for a shard. Normally an event waits for one
	// step, less than a millisecond.
	delayTarget = 50 * time.Millisecond
	// delayInterval is how long every wait must exceed delayTarget before the shard counts as late.
	// Shorter bursts are tolerated.
	delayInterval = 100 * time.Millisecond
	// delayCrowd is how many client requests must be queued before any is refused. With fewer, the cause
	// is a starved processor, and shedding would not help.
	delayCrowd = 32
)

// newMailbox makes the queue in front of a shard.
func newMailbox(wake func()) *queue[step.Event] {
	q := newQueue[step.Event](wake)
	q.crowded = func(events []step.Event) bool {
		requests := 0
		for _, e := range events {
			if _, ok := e.(*step.Request); ok {
				requests++
			}
		}
		return requests >= delayCrowd
	}
	return q
}

// delay detects a standing queue, as CoDel does. It watches the shortest wait, because any burst raises
// the longest one.
type delay struct {
	began time.Time // origin of the times below
	above time.Duration
	until atomic.Int64 // time.Duration until which the queue is late, or 0
}

// recordWait records a wait that began at since, and reports whether all waits have been long for a whole
// interval. Only the consumer calls it.
func (d *delay) recordWait(since time.Duration) bool {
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

// shed marks the queue late for one interval. The state expires because refused requests leave no waits to
// measure.
func (d *delay) shed() { d.until.Store(int64(time.Since(d.began) + delayInterval)) }

// late reports whether new requests should be shed.
func (d *delay) late() bool {
	until := d.until.Load()
	return until != 0 && int64(time.Since(d.began)) < until
}

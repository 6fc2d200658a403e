package frames

import (
	"fmt"
	"sync/atomic"
	"time"
)

const (
	// tick is the interval at which all connections are inspected, and so the resolution of their timeouts.
	tick = 250 * time.Millisecond
	// awayLinger is how long an idle client has to close its connection after a go-away frame.
	awayLinger = 500 * time.Millisecond
)

// progress tells whether a connection is getting on. Its goroutines only count, and inspect compares the counts with
// those of the last tick. That is cheaper than a timer for every read and write.
type progress struct {
	reads    atomic.Uint64
	requests atomic.Uint64 // pings do not count
	writes   atomic.Uint64 // incremented before and after every write, so it is odd during one

	idleTicks atomic.Int64 // without a request

	// Only inspect uses these.
	lastReads    uint64
	lastRequests uint64
	lastWrites   uint64
	silent       time.Duration // without any input
	blocked      time.Duration // in one write
	lingered     time.Duration // with nothing to do after a go-away frame
}

// advance notes that a tick has passed. busy is set while the client has requests in flight or replies to read.
func (p *progress) advance(busy bool) {
	reads := p.reads.Load()
	if reads != p.lastReads || busy {
		p.lastReads = reads
		p.silent = 0
	} else {
		p.silent += tick
	}

	requests := p.requests.Load()
	if requests != p.lastRequests || busy {
		p.lastRequests = requests
		p.idleTicks.Store(0)
	} else {
		p.idleTicks.Add(1)
	}

	writes := p.writes.Load()
	if writes != p.lastWrites || writes%2 == 0 {
		p.lastWrites = writes
		p.blocked = 0
	} else {
		p.blocked += tick
	}
}

// inspect enforces the connection's timeouts, once in every tick. The handshake has a deadline of its own.
func (c *conn) inspect() {
	if !c.greeted.Load() {
		return
	}
	p := &c.progress
	busy := c.inFlight.Load() > 0 || c.unsent.Load() > 0
	p.advance(busy)

	away := c.isAway()
	switch {
	case c.pace.Late(time.Since(c.born)):
		c.cutOff(errStalled)
	case p.blocked > c.s.Stall:
		c.cutOff(fmt.Errorf("%w: a write has been blocked for %v", errSlow, p.blocked))
	case !away && (p.silent > c.s.Idle || c.outlived()):
		c.goAway()
	case away && !busy:
		p.lingered += tick
		if p.lingered > awayLinger {
			c.fail(errAway)
		}
	}
}

// outlived reports whether the connection should end although the client has done nothing wrong.
func (c *conn) outlived() bool {
	now := time.Now()
	return c.client.Spent(now) || !c.client.Accepts(c.caller, now)
}

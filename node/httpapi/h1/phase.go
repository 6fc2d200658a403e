package h1

import "time"

// phase is what a connection is doing. The phase, its start tick and its deadline tick share one word,
// which the connection's goroutine and the ticker update by compare-and-swap. A connection that has just
// changed phase is therefore never closed for the previous phase's timeout.
type phase int64

const (
	phaseNew       phase = iota // waiting for the first request
	phaseIdle                   // waiting for the next request
	phaseRead                   // reading a head or a body
	phaseWrite                  // writing a response
	phaseServe                  // in Serve, which has its own deadlines
	phaseWatched                // in Serve, while a goroutine reads ahead to detect a disconnect
	phaseLent                   // lent to net/http
	phaseLentRead               // lent, and reading the request body
	phaseLentWrite              // lent, and writing the response
	phaseEnded                  // timed out, or the server is closing

	phaseBits = 4
	phaseMask = 1<<phaseBits - 1
	tickBits  = 29 // 17 years
	tickMask  = 1<<tickBits - 1
)

func (p phase) waitsForClient() bool {
	switch p {
	case phaseNew, phaseIdle, phaseRead, phaseWrite, phaseLentRead, phaseLentWrite:
		return true
	}
	return false
}

// watchAfter is how long a request runs before the server watches for a disconnect. Shorter requests are
// not worth a goroutine.
const watchAfter = time.Second

func word(p phase, from, due int64) int64 {
	return from<<(phaseBits+tickBits) | due<<phaseBits | int64(p)
}

func phaseOf(word int64) phase { return phase(word & phaseMask) }
func dueOf(word int64) int64   { return word >> phaseBits & tickMask }
func fromOf(word int64) int64  { return word >> (phaseBits + tickBits) }

// longAgo is a deadline that has passed.
var longAgo = time.Unix(1, 0)

// enter switches to phase p with timeout d. It returns false if the connection has been ended.
//
// An enlarged buffer can be evicted in every phase that waits for the client. Anybody can send a long head, and could
// otherwise hold the memory of all ports by stalling after it.
func (c *conn) enter(p phase, d time.Duration) bool {
	if c.large != nil && !p.waitsForClient() {
		c.large.Complete()
	}
	tick := c.s.now.Load().tick
	next := word(p, tick, tick+ticks(d))
	for {
		was := c.state.Load()
		switch phaseOf(was) {
		case phaseEnded:
			return false
		case phaseWatched:
			c.unwatch()
		}
		if c.state.CompareAndSwap(was, next) {
			break
		}
	}
	if c.large != nil && p.waitsForClient() {
		c.large.Await() // only now, so that an eviction finds the phase that it must end
	}
	return true
}

// check ends the current phase if it has timed out. The ticker calls it.
func (c *conn) check(tick int64) {
	was := c.state.Load()
	if tick >= dueOf(was) {
		c.end(was)
	}
}

// giveUp stops waiting for the client: see Exchange.GiveUp.
func (c *conn) giveUp() {
	c.givenUp.Store(true) // before loading the phase: a goroutine that enters a phase checks this next
	for {
		was := c.state.Load()
		if p := phaseOf(was); p != phaseRead && p != phaseWrite {
			return
		}
		c.end(was)
	}
}

// endIdle ends a connection that waits for a request.
func (c *conn) endIdle() {
	was := c.state.Load()
	if p := phaseOf(was); p == phaseNew || p == phaseIdle {
		c.end(was)
	}
}

// end times out the phase in was, unless the connection has moved on.
func (c *conn) end(was int64) {
	switch phaseOf(was) {
	case phaseNew, phaseIdle, phaseRead:
		if c.state.CompareAndSwap(was, word(phaseEnded, 0, 0)) {
			_ = c.nc.SetReadDeadline(longAgo)
		}
	case phaseWrite:
		if c.state.CompareAndSwap(was, word(phaseEnded, 0, 0)) {
			_ = c.nc.SetDeadline(longAgo)
		}
	case phaseServe:
		done := make(chan struct{})
		c.watched = done // read only after the swap
		if c.state.CompareAndSwap(was, was&^phaseMask|int64(phaseWatched)) {
			go c.watch(done)
		}
	}
}

// watch reads ahead during a long request and cancels its context if the client disconnects. Any bytes
// read stay in the buffer.
func (c *conn) watch(done chan struct{}) {
	defer close(done)
	if c.w == len(c.buf) {
		return // the buffer is full; assume that the client is still there
	}
	c.shareSocket()
	defer c.reclaimSocket()
	n, err := c.nc.Read(c.buf[c.w:])
	c.ahead = n
	if n == 0 && !isTimeout(err) {
		c.cancel()
	}
}

// unwatch stops a watch and keeps the bytes it read.
func (c *conn) unwatch() {
	c.leaveLoop()
	_ = c.nc.SetReadDeadline(longAgo)
	<-c.watched
	_ = c.nc.SetReadDeadline(time.Time{})
	c.w += c.ahead
	c.ahead = 0
}

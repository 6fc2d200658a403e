package h1

import "time"

// phase is what a connection is doing. A phase, the tick at which it began and the one at
// which it has lasted too long share one word, which the connection's goroutine and the ticker change
// by compare-and-swap: a connection that has just moved on is never ended for what
// it did before.
type phase int64

const (
	phaseNew       phase = iota // waits for its first request
	phaseIdle                   // waits for the next one
	phaseRead                   // reads a head or a body
	phaseWrite                  // writes an answer
	phaseServe                  // Serve is at work, which has deadlines of its own
	phaseWatched                // as before, and a goroutine reads ahead to see the client leave
	phaseLent                   // the other server has the connection
	phaseLentRead               // and waits for the rest of the request
	phaseLentWrite              // and for its answer to be taken
	phaseEnded                  // took too long, or the server closes

	phaseBits = 4
	phaseMask = 1<<phaseBits - 1
	tickBits  = 29 // 17 years
	tickMask  = 1<<tickBits - 1
)

// watchAfter is how long a request may take before its client is watched: for
// short ones it is not worth a goroutine.
const watchAfter = time.Second

func word(p phase, from, due int64) int64 {
	return from<<(phaseBits+tickBits) | due<<phaseBits | int64(p)
}

func phaseOf(word int64) phase { return phase(word & phaseMask) }
func dueOf(word int64) int64   { return word >> phaseBits & tickMask }
func fromOf(word int64) int64  { return word >> (phaseBits + tickBits) }

// longAgo is a deadline that has passed.
var longAgo = time.Unix(1, 0)

// enter goes over to p, which may last d. False: the connection has been ended.
func (c *conn) enter(p phase, d time.Duration) bool {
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
			return true
		}
	}
}

// check is the ticker's: it ends what has lasted too long.
func (c *conn) check(tick int64) {
	was := c.state.Load()
	if tick >= dueOf(was) {
		c.end(was)
	}
}

// giveUp stops waiting for the client: see Exchange.GiveUp.
func (c *conn) giveUp() {
	c.givenUp.Store(true) // before the look at the phase: who enters one looks here next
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

// end ends what a connection is doing, unless it does something else by now.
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

// watch reads ahead beside a request that takes long: when its client leaves, the
// request's context ends and what it holds comes free. What is read stays in the
// buffer for later.
func (c *conn) watch(done chan struct{}) {
	defer close(done)
	if c.w == len(c.buf) {
		return // the client has sent more: it is there
	}
	n, err := c.nc.Read(c.buf[c.w:])
	c.ahead = n
	if n == 0 && !isTimeout(err) {
		c.cancel()
	}
}

// unwatch ends a watch and takes over what it read.
func (c *conn) unwatch() {
	_ = c.nc.SetReadDeadline(longAgo)
	<-c.watched
	_ = c.nc.SetReadDeadline(time.Time{})
	c.w += c.ahead
	c.ahead = 0
}

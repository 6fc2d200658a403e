package h1

import (
	"context"
	"time"

	"github.com/quoratedb/quorate/node/gate"
)

// This file makes a conn a gate.Session.

func (s *server) open(owner *gate.Conn) gate.Session {
	c := &conn{s: s, owner: owner, nc: owner.Stream(), fresh: true}
	c.ctx, c.cancel = context.WithCancel(s.gate.Context())
	c.x.c = c
	c.enter(phaseNew, s.cfg.HeaderTimeout)
	return c
}

// Serve serves requests until the connection ends.
func (c *conn) Serve() {
	c.small = buffers.Get().(*[bufferSize]byte)
	c.buf = c.small[:]
	defer c.finish()
	defer c.survivePanic()
	for c.serveOne() {
		c.fresh = false
		if c.streak == adoptAfter && c.serveAsFiber() {
			return
		}
	}
}

// Waiting reports the connection's phase, and its age in whole ticks.
func (c *conn) Waiting() (gate.Wait, time.Duration) {
	state := c.state.Load()
	waited := time.Duration(c.s.now.Load().tick-fromOf(state)) * tickEvery
	switch phaseOf(state) {
	case phaseNew:
		return gate.Stranger, waited
	case phaseIdle:
		return gate.Idle, waited
	case phaseRead, phaseWrite, phaseLentRead, phaseLentWrite:
		return gate.Stalled, waited
	}
	return gate.Busy, 0
}

// Evict ends the connection, unless it has become busy meanwhile.
func (c *conn) Evict() {
	state := c.state.Load()
	switch phaseOf(state) {
	case phaseNew, phaseIdle, phaseRead, phaseWrite:
		c.end(state)
	case phaseLentRead: // net/http can still send an error response
		c.givenUp.Store(true)
		_ = c.nc.SetReadDeadline(longAgo)
	case phaseLentWrite:
		c.givenUp.Store(true)
		_ = c.nc.SetDeadline(longAgo)
	}
}

// Drain ends the connection now if it waits for a request, and otherwise after the response.
func (c *conn) Drain() {
	c.s.endKeepAlives()
	c.draining.Store(true) // before loading the phase: a goroutine that becomes idle checks this next
	c.endIdle()
}

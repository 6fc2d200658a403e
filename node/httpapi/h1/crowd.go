package h1

import "time"

const (
	// crowdedLook is how often a connection that may end is looked for when there was none.
	crowdedLook = 50 * time.Millisecond
	// crowdedSample is how many silent connections are compared.
	crowdedSample = 16
	// crowdedScan bounds the connections that are looked at for that.
	crowdedScan = 1024
)

// place waits until a new connection may be served. When as many are there as may be, one
// that keeps the server waiting ends for it: whoever connects and sends nothing, or half of
// a request, or does not take an answer, keeps out nobody else.
func (s *Server) place() bool {
	for {
		select {
		case s.places <- struct{}{}:
			return true
		default:
		}
		s.endOne()
		select {
		case s.places <- struct{}{}: // at once, if one has ended
			return true
		case <-s.stop:
			return false
		case <-time.After(crowdedLook):
		}
	}
}

// endOne ends a connection that keeps the server waiting. Of some that wait for a request the
// one that has waited longest ends, and where there is none, the one that has been longest in
// the midst of a request or of taking an answer. One that has come, or moved on, within the
// last second is left alone, unless most are new: then they are the crowd, and go before
// any connection that has sent a request.
func (s *Server) endOne() {
	s.mu.Lock()
	defer s.mu.Unlock()
	tick := s.now.Load().tick
	var silent, idle, slow, fresh candidate
	scanned := 0
	for c := range s.conns { // it begins anywhere
		was := c.state.Load()
		switch p, from := phaseOf(was), fromOf(was); {
		case p == phaseNew && from == tick:
			fresh.older(c, from)
		case from == tick:
		case p == phaseNew: // it has never sent a request
			silent.older(c, from)
		case p == phaseIdle:
			idle.older(c, from)
		case p == phaseRead, p == phaseWrite, p == phaseLentRead, p == phaseLentWrite:
			slow.older(c, from)
		}
		if scanned++; scanned == crowdedScan || silent.of+idle.of == crowdedSample {
			break
		}
	}
	switch {
	case silent.c != nil:
		silent.c.endIdle()
	case 2*fresh.of > scanned:
		fresh.c.endIdle()
	case idle.c != nil:
		idle.c.endIdle()
	case slow.c != nil:
		slow.c.endSlow()
	}
}

// candidate is the connection that has waited longest, of those of a kind.
type candidate struct {
	c    *conn
	from int64
	of   int
}

func (o *candidate) older(c *conn, from int64) {
	if o.of++; o.c == nil || from < o.from {
		o.c, o.from = c, from
	}
}

// endSlow ends a connection whose client sends or takes too slowly.
func (c *conn) endSlow() {
	was := c.state.Load()
	switch phaseOf(was) {
	case phaseRead, phaseWrite:
		c.end(was)
	case phaseLentRead: // the other server can still say why
		c.givenUp.Store(true)
		_ = c.nc.SetReadDeadline(longAgo)
	case phaseLentWrite:
		c.givenUp.Store(true)
		_ = c.nc.SetDeadline(longAgo)
	}
}

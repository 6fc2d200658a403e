package h1

import "time"

const (
	// evictInterval is the interval between attempts to evict a connection.
	evictInterval = 50 * time.Millisecond
	// evictSample is how many idle connections are compared.
	evictSample = 16
	// evictScan limits the connections scanned to find them.
	evictScan = 1024
)

// acquireSlot waits for a free connection slot. At the limit it evicts a connection that is keeping the server
// waiting, so that idle or slow clients cannot lock others out.
func (s *Server) acquireSlot() bool {
	for {
		select {
		case s.slots <- struct{}{}:
			return true
		default:
		}
		s.evictOne()
		select {
		case s.slots <- struct{}{}: // succeeds promptly after an eviction
			return true
		case <-s.stop:
			return false
		case <-time.After(evictInterval):
		}
	}
}

// evictOne closes a connection that is keeping the server waiting. From a sample it picks the one that has
// waited longest for a request or, failing that, the one that has been reading or writing longest.
// Connections that arrived or changed phase within the last second are spared. If most are new, however,
// they are a flood and are closed before any connection that has sent a request.
func (s *Server) evictOne() {
	s.mu.Lock()
	defer s.mu.Unlock()
	tick := s.now.Load().tick
	var silent, idle, slow, fresh candidate
	scanned := 0
	for c := range s.conns { // map order gives a random sample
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
		if scanned++; scanned == evictScan || silent.of+idle.of == evictSample {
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

// candidate tracks the oldest connection in one category.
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

// endSlow closes a connection whose client sends or reads too slowly.
func (c *conn) endSlow() {
	was := c.state.Load()
	switch phaseOf(was) {
	case phaseRead, phaseWrite:
		c.end(was)
	case phaseLentRead: // net/http can still send an error response
		c.givenUp.Store(true)
		_ = c.nc.SetReadDeadline(longAgo)
	case phaseLentWrite:
		c.givenUp.Store(true)
		_ = c.nc.SetDeadline(longAgo)
	}
}

package gate

import "time"

// Wait is what the node is waiting for from a client.
type Wait uint8

const (
	// Busy means that the node is working for the client, or that the connection is ending. It is never evicted.
	Busy Wait = iota
	// Stranger means that the client has yet to introduce itself: by a first request, a handshake or a login.
	Stranger
	// Idle means that the client is between two requests.
	Idle
	// Stalled means that the client is sending a request or reading a reply.
	Stalled
)

const (
	// stallGrace is how long a stalled connection is safe from eviction.
	stallGrace = time.Second
	// evictScan limits the connections that are compared for one eviction.
	evictScan = 1024
)

// chooseVictim returns the connection to evict, or nil if all are busy or within their grace. In this order, it
// takes the one that has waited longest among:
//
//  1. strangers
//  2. strangers within their grace, if they are a flood: the majority, or as many as PortConfig.Flood
//  3. idle connections
//  4. stalled connections
//
// The caller holds the port's lock.
func (p *Port) chooseVictim() *Conn {
	var strangers, newcomers, idle, stalled longestWaiting
	scanned := 0
	for conn := range p.conns { // the order of a map makes this a random sample
		if conn.leaving {
			continue
		}
		wait, waited := conn.session.Waiting()
		switch {
		case wait == Stranger && waited >= p.cfg.StrangerGrace:
			strangers.consider(conn, waited)
		case wait == Stranger:
			newcomers.consider(conn, waited)
		case wait == Idle && waited >= p.cfg.IdleGrace:
			idle.consider(conn, waited)
		case wait == Stalled && waited >= stallGrace:
			stalled.consider(conn, waited)
		}
		scanned++
		if scanned == evictScan {
			break
		}
	}

	flooded := 2*newcomers.count > scanned || p.cfg.Flood > 0 && newcomers.count >= p.cfg.Flood
	switch {
	case strangers.count > 0:
		return strangers.conn
	case flooded:
		return newcomers.conn
	case idle.count > 0:
		return idle.conn
	}
	return stalled.conn
}

// longestWaiting keeps, of some connections, the one that has waited longest. The older one wins a tie.
type longestWaiting struct {
	conn   *Conn
	waited time.Duration
	count  int
}

func (l *longestWaiting) consider(conn *Conn, waited time.Duration) {
	l.count++
	winsTie := l.conn != nil && waited == l.waited && conn.id < l.conn.id
	if l.conn == nil || waited > l.waited || winsTie {
		l.conn = conn
		l.waited = waited
	}
}

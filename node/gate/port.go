package gate

import (
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// acceptPause is the delay after a failed accept, usually for lack of file descriptors.
	acceptPause = 50 * time.Millisecond
	// evictAgainAfter is how long a waiting connection lets pass before the port looks for one to evict again.
	evictAgainAfter = 50 * time.Millisecond
	// maxLeaving bounds the connections beyond a port's limit: those evicted but not gone, and those being refused.
	maxLeaving = 64
)

// Session is a port's side of one connection. The gate calls its methods other than Serve from any goroutine,
// possibly before or after Serve, and with a lock held. They must not block.
type Session interface {
	// Serve serves the connection until it ends. The gate closes the socket afterwards.
	Serve()
	// Waiting reports what the node is waiting for from the client, and for how long it has.
	Waiting() (Wait, time.Duration)
	// Evict asks the session to end soon, because another client needs its place.
	Evict()
	// Drain asks the session to end once it has answered the requests that it has read.
	Drain()
}

// PortConfig describes one client port.
type PortConfig struct {
	// Name is the port's part in the names of its metrics: quorate_NAME_requests_total.
	Name string
	// Ops lists the operations that the metrics tell apart. Served.Op is an index into it.
	Ops []Op

	// MaxConns limits the open connections. It must be positive.
	MaxConns int
	// StrangerGrace and IdleGrace are how long a connection that waits in that way is safe from eviction.
	StrangerGrace time.Duration
	IdleGrace     time.Duration
	// Flood, if positive, is how many strangers lose their grace even if they are not the majority.
	Flood int
	// Refuses is set if the protocol can tell a client that there is no room. Such a client then gets a session,
	// whose connection is Unwelcome. Otherwise it waits until there is room, and later ones wait in the backlog.
	Refuses bool
}

// Port is one client port: its listener, its connections and its metrics.
type Port struct {
	gate    *Gate
	cfg     PortConfig
	metrics portMetrics

	inFlight atomic.Int64 // its part of the gate's slots
	accepted atomic.Uint64
	refused  atomic.Uint64
	shed     atomic.Uint64

	vacated chan struct{} // capacity 1: a connection has ended

	mu       sync.Mutex
	listener net.Listener
	conns    map[*Conn]struct{}
	leaving  []*Conn // those of conns that do not count against MaxConns, oldest first
}

// NewPort adds a port and registers its metrics. Each name may be used once.
func (g *Gate) NewPort(cfg PortConfig) *Port {
	p := &Port{
		gate:    g,
		cfg:     cfg,
		vacated: make(chan struct{}, 1),
		conns:   map[*Conn]struct{}{},
	}
	p.registerMetrics()
	g.mu.Lock()
	defer g.mu.Unlock()
	g.ports = append(g.ports, p)
	return p
}

// Serve accepts connections from l in the background, and serves each with the session that open returns for it.
// open must not do I/O. The gate closes l when it shuts down. Serve may be called once.
func (p *Port) Serve(l net.Listener, open func(*Conn) Session) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.gate.draining.Err() != nil {
		_ = l.Close()
		return
	}
	p.listener = l
	p.gate.connections.Go(func() { p.accept(l, open) })
}

// accept is the accept loop of every client port.
func (p *Port) accept(l net.Listener, open func(*Conn) Session) {
	g := p.gate
	for g.draining.Err() == nil {
		socket, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			g.log.Warn("accept "+p.cfg.Name, "accepting a connection failed", "port", p.cfg.Name, "error", err)
			select {
			case <-time.After(acceptPause):
			case <-g.draining.Done():
			}
			continue
		}

		hasRoom := p.makeRoom()
		conn := newConn(p, socket, !hasRoom)
		conn.session = open(conn)
		p.add(conn)
		g.connections.Go(func() {
			defer p.remove(conn)
			conn.session.Serve()
		})
	}
}

// makeRoom reports whether there is room for one more connection. At the limit it evicts one that keeps the node
// waiting, since having to reconnect is better than being locked out.
func (p *Port) makeRoom() bool {
	for !p.tryMakeRoom() {
		if p.cfg.Refuses {
			return false
		}
		select {
		case <-p.vacated:
		case <-time.After(evictAgainAfter):
		case <-p.gate.draining.Done():
			return false
		}
	}
	return true
}

func (p *Port) tryMakeRoom() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case <-p.vacated: // from now on it tells of connections that end after this count
	default:
	}
	if len(p.conns)-len(p.leaving) < p.cfg.MaxConns {
		return true
	}
	victim := p.chooseVictim()
	if victim == nil {
		return false
	}
	victim.session.Evict()
	if !p.cfg.Refuses {
		return false // the new connection can wait until the victim has gone
	}
	p.markLeaving(victim)
	return true
}

// markLeaving stops counting a connection against the limit. If too many linger like that, it closes the oldest.
func (p *Port) markLeaving(conn *Conn) {
	conn.leaving = true
	p.leaving = append(p.leaving, conn)
	if len(p.leaving) > min(maxLeaving, 1+p.cfg.MaxConns/8) {
		oldest := p.leaving[0]
		_ = oldest.Close()
		p.forget(oldest)
	}
}

func (p *Port) add(conn *Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.conns[conn] = struct{}{}
	switch {
	case p.gate.draining.Err() != nil: // Shutdown may have passed this port already
		_ = conn.Close()
	case conn.unwelcome:
		p.markLeaving(conn)
	}
}

func (p *Port) remove(conn *Conn) {
	_ = conn.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.forget(conn)
	select {
	case p.vacated <- struct{}{}:
	default:
	}
}

func (p *Port) forget(conn *Conn) {
	delete(p.conns, conn)
	if conn.leaving {
		p.leaving = slices.DeleteFunc(p.leaving, func(other *Conn) bool { return other == conn })
	}
}

// drain closes the listener and asks all sessions to end.
func (p *Port) drain() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.listener != nil {
		_ = p.listener.Close()
		p.listener = nil
	}
	for conn := range p.conns {
		conn.session.Drain()
	}
}

// closeAll closes all connections and returns their number.
func (p *Port) closeAll() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	for conn := range p.conns {
		_ = conn.Close()
	}
	return len(p.conns)
}

// Each calls do for every session, with a lock held. do must not block or use the port.
func (p *Port) Each(do func(Session)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for conn := range p.conns {
		do(conn.session)
	}
}

// Sweep calls Each at the given interval, in the background, until the gate has shut down. A port enforces its
// timeouts this way, which is cheaper than a timer for every read and write. Call it before Serve.
func (p *Port) Sweep(every time.Duration, do func(Session)) {
	p.gate.background.Go(func() {
		ticker := time.NewTicker(every)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				p.Each(do)
			case <-p.gate.serving.Done():
				return
			}
		}
	})
}

// CountRefusal counts a connection whose client was told that it cannot stay.
func (p *Port) CountRefusal() { p.refused.Add(1) }

// PortStats is a snapshot of a port's counters.
type PortStats struct {
	Conns    int    // open now
	InFlight int    // slots that the port's requests hold now
	Accepted uint64 // connections
	Refused  uint64 // connections; see CountRefusal
	Shed     uint64 // requests refused because the node was overloaded
}

// Stats returns the current counters.
func (p *Port) Stats() PortStats {
	p.mu.Lock()
	defer p.mu.Unlock()
	return PortStats{
		Conns:    len(p.conns),
		InFlight: int(p.inFlight.Load()),
		Accepted: p.accepted.Load(),
		Refused:  p.refused.Load(),
		Shed:     p.shed.Load(),
	}
}

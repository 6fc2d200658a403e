package gate

import (
	"net"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/internal/trust"
	"github.com/quoratedb/quorate/node/step"
)

// A TLS connection is closed at the age of trust.Lifetime, so that its client gets new keys and sees the node's
// current certificate. It is asked to end connNotice earlier, which is longer than a connection may be idle or an
// ordinary request may take.
const connNotice = 10 * time.Minute

// SpentAfter is the age at which a port should end a TLS connection, between two requests.
const SpentAfter = trust.Lifetime - connNotice

// Conn is a client's connection, as the gate knows it.
type Conn struct {
	port      *Port
	id        uint64
	born      time.Time
	socket    net.Conn
	stream    net.Conn
	client    *step.Client
	session   Session
	unwelcome bool
	leaving   bool // guarded by the port's lock

	// The first read of the stream sets these.
	secure bool
	cert   *certificate // nil if the client has shown none

	user    atomic.Pointer[Caller] // whose limit of connections it counts against
	surplus atomic.Bool            // it has exceeded such a limit
	closed  atomic.Bool
	expiry  atomic.Pointer[time.Timer] // closes a TLS connection
}

func newConn(p *Port, socket net.Conn, unwelcome bool) *Conn {
	c := &Conn{
		port:      p,
		id:        p.accepted.Add(1),
		born:      p.gate.cfg.Now(),
		socket:    socket,
		stream:    socket,
		client:    step.ClientAt(socket.RemoteAddr().String()),
		unwelcome: unwelcome,
	}
	if p.gate.guard != nil {
		c.stream = &guardedStream{Conn: socket, owner: c}
	}
	return c
}

// Stream returns what the port reads and writes. Without a trust directory it is the socket itself. With one, the
// first Read finds out whether the client speaks TLS and runs the handshake, so the port's timeouts cover that too.
// That Read must return before the first Write and the first Visit.
func (c *Conn) Stream() net.Conn { return c.stream }

// ID numbers the connections of a port, from 1.
func (c *Conn) ID() uint64 { return c.id }

// Unwelcome reports whether the port had no room for the connection. The session must tell the client so, and end.
func (c *Conn) Unwelcome() bool { return c.unwelcome }

// Spent reports whether the port should end the connection once its requests are answered: it is too old, or beyond
// its token's limit.
func (c *Conn) Spent(now time.Time) bool {
	return c.surplus.Load() || c.secure && now.Sub(c.born) > SpentAfter
}

// Close closes the socket. It sends no TLS alert, which could block; all protocols delimit their messages.
func (c *Conn) Close() error {
	c.closed.Store(true)
	if expiry := c.expiry.Load(); expiry != nil {
		expiry.Stop()
	}
	c.setUser(nil)
	return c.socket.Close()
}

// setUser makes the connection count against the limit of a caller, which has already added it, or of nobody.
func (c *Conn) setUser(caller *Caller) {
	previous := c.user.Swap(caller)
	if previous != nil {
		previous.conns.Add(-1)
	}
}

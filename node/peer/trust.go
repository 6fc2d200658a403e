package peer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/trust"
)

// identify compares a hello with the certificate of its connection, and marks it as verified (X2). A plain
// connection proves nothing and passes. The refusal does not repeat the false claim, so that nothing acts
// on it.
func (t *Transport) identify(c net.Conn, h *Hello) *RefusedError {
	secure, ok := c.(*trust.Conn)
	if !ok {
		return nil
	}
	refusal := &RefusedError{Code: RefusedTrust, Remote: Hello{Node: secure.Node}, own: true}
	switch {
	case h.Node != secure.Node:
		refusal.Reason = fmt.Sprintf("the hello names node %.64q, but the certificate names %s", h.Node, secure.Node)
	case !t.cfg.Owns(secure.Node, h.SID):
		refusal.Reason = fmt.Sprintf("store %s belongs to another node than %s", h.SID.Short(), secure.Node)
	default:
		h.Verified = true
		return nil
	}
	return refusal
}

// Plain returns the nodes with which this one has a connection without TLS, sorted.
func (t *Transport) Plain() (nodes []string) {
	for _, p := range *t.peers.Load() {
		for _, l := range p.links() {
			l.mu.Lock()
			for _, c := range l.conns() {
				if !c.hello.Verified {
					nodes = append(nodes, c.hello.Node)
				}
			}
			l.mu.Unlock()
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// renewEvery is the time between attempts to replace a stale or plain connection.
const renewEvery = 5 * time.Second

// checkTrust returns an error if c must be closed. The dialler first tries to replace the connection, which
// loses no message (X4). Only the janitor calls it.
func (c *conn) checkTrust() error {
	t := c.link.p.t
	if t.cfg.Gate.Dir == nil {
		return nil
	}
	if c.hello.Verified && !t.cfg.Owns(c.hello.Node, c.hello.SID) { // the store was not in the ring at the handshake
		return errors.New("its store belongs to another node")
	}
	if !c.isDialled {
		return t.cfg.Gate.Check(c.Conn)
	}
	if secure, ok := c.Conn.(*trust.Conn); (!ok || secure.Stale()) && time.Now().After(c.watch.nextRenewal) {
		c.watch.nextRenewal = time.Now().Add(renewEvery)
		t.wg.Go(c.renew)
	}
	return nil
}

// renew replaces c with a new TLS connection. If that fails, c stays in use for as long as it may.
func (c *conn) renew() {
	p, t := c.link.p, c.link.p.t
	ctx, cancel := context.WithTimeout(t.ctx, handshakeTimeout)
	defer cancel()
	strict := t.cfg.Gate
	strict.Plain = nil
	next, err := t.dialPeer(ctx, strict, c.link)
	if err == nil {
		c.link.adopt(next)
		return
	}
	if c.hello.Verified && t.ctx.Err() == nil {
		t.log.Warn("renew "+p.sid.String(), "cannot renew a peer connection", "other", c.hello.Node, "error", err)
	}
	if err := t.cfg.Gate.Check(c.Conn); err != nil {
		c.fail(err)
	}
}

// drain keeps reading from a connection that a renewal has replaced, because both ends may have written to
// it just before. If too many are draining, it returns the oldest, which the caller closes.
func (l *link) drain(c *conn) (oldest *conn) {
	c.drains.Store(true)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.draining = append(slices.Clip(l.draining), c)
	if len(l.draining) > maxDraining {
		oldest, l.draining = l.draining[0], l.draining[1:]
	}
	return oldest
}

// maxDraining allows both connections of a link to be renewed at each tick for silentTicks.
const maxDraining = 2 * silentTicks

// drainTicks bounds draining, even if the other end keeps sending. A message of the maximum size needs less.
const drainTicks = 120

// drained reports whether nothing has moved on a draining connection for silentTicks.
func (c *conn) drained() bool {
	w := &c.watch
	reads, writes := c.reads.Load(), c.writes.Load()
	w.silent++
	if reads != w.reads || writes != w.writes {
		w.reads = reads
		w.writes = writes
		w.silent = 0
	}
	w.draining++
	return w.silent >= silentTicks || w.draining >= drainTicks
}

// SpeaksFor reports whether the node at the other end may use a store id in the stream.
func (s *stream) SpeaksFor(sid hashring.SID) bool { return s.l.t.speaksFor(s.Conn, sid) }

func (t *Transport) speaksFor(c net.Conn, sid hashring.SID) bool {
	secure, ok := c.(*trust.Conn)
	return !ok || t.cfg.Owns(secure.Node, sid)
}

// renewing is an outbound stream of requests and responses that replaces its connection, when that is
// stale, before the next request. Raft would otherwise find its pooled streams closed during an election.
type renewing struct {
	net.Conn // the first connection, for its addresses
	t        *Transport
	dial     func() (net.Conn, error)
	idle     bool // no request is in progress

	mu       sync.Mutex
	current  net.Conn
	deadline time.Time
	closed   bool
}

func (r *renewing) conn() net.Conn {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.current
}

// SpeaksFor is as for inbound streams.
func (r *renewing) SpeaksFor(sid hashring.SID) bool { return r.t.speaksFor(r.conn(), sid) }

func (r *renewing) Read(p []byte) (int, error) {
	r.idle = true
	return r.conn().Read(p)
}

func (r *renewing) Write(p []byte) (int, error) {
	if r.idle {
		r.idle = false
		if err := r.renew(); err != nil {
			return 0, err
		}
	}
	return r.conn().Write(p)
}

func (r *renewing) renew() error {
	old := r.conn()
	was, secure := old.(*trust.Conn)
	if !secure {
		return r.t.cfg.Gate.Check(old)
	}
	if !was.Stale() {
		return nil
	}
	next, err := r.dial()
	if err != nil {
		return was.Check()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if is, ok := next.(*trust.Conn); r.closed || !ok || is.Node != was.Node {
		return errors.Join(net.ErrClosed, next.Close())
	}
	_ = old.Close()
	r.current = next
	return next.SetDeadline(r.deadline)
}

func (r *renewing) SetDeadline(t time.Time) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.deadline = t
	return r.current.SetDeadline(t)
}

func (r *renewing) SetReadDeadline(t time.Time) error  { return r.conn().SetReadDeadline(t) }
func (r *renewing) SetWriteDeadline(t time.Time) error { return r.conn().SetWriteDeadline(t) }

func (r *renewing) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	return r.current.Close()
}

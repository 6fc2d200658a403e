package gate

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// These tests run in virtual time, with sessions that do as they are told. What the real ports make of the gate is
// tested on whole nodes, in package node.

// fakeNode is a backend that answers every request with success.
type fakeNode struct {
	ring    atomic.Pointer[hashring.Ring]
	refresh func() // what fetching the ring does; may be nil
	fetches atomic.Int64
	asked   atomic.Int64
	reply   step.Reply
}

func (n *fakeNode) Do(context.Context, *step.Request) *step.Reply {
	n.asked.Add(1)
	return &n.reply
}

func (n *fakeNode) Admit(*step.Request) bool { return true }
func (n *fakeNode) Ring() *hashring.Ring     { return n.ring.Load() }

func (n *fakeNode) RefreshRing(context.Context) {
	n.fetches.Add(1)
	if n.refresh != nil {
		n.refresh()
	}
}

// setRing gives the node a ring of some version, with eventual buckets of the given names.
func (n *fakeNode) setRing(version uint64, names ...string) {
	buckets := map[string]hashring.Bucket{}
	for _, name := range names {
		buckets[name] = hashring.Bucket{Name: name, Mode: hashring.Eventual}
	}
	n.ring.Store(hashring.NewRing(&hashring.State{Version: version, Buckets: buckets}))
}

// inGate runs f with a gate, and shuts that down afterwards.
func inGate(t *testing.T, cfg Config, f func(t *testing.T, g *Gate, node *fakeNode)) {
	synctest.Test(t, func(t *testing.T) {
		node := &fakeNode{}
		cfg.Backend = node
		g := New(cfg)
		defer func() {
			now, cancel := context.WithCancel(context.Background())
			cancel()
			_ = g.Shutdown(now)
		}()
		f(t, g, node)
	})
}

// fakeSession reads until its connection is closed.
type fakeSession struct {
	conn     *Conn
	wait     Wait
	since    time.Time
	stubborn bool          // it ignores Evict and Drain
	hang     chan struct{} // if set, it does not end before this is closed
	ended    atomic.Bool
}

func (s *fakeSession) Serve() {
	_, _ = io.Copy(io.Discard, s.conn.Stream())
	if s.hang != nil {
		<-s.hang
	}
	s.ended.Store(true)
}

func (s *fakeSession) Waiting() (Wait, time.Duration) { return s.wait, time.Since(s.since) }
func (s *fakeSession) Evict()                         { s.Drain() }

func (s *fakeSession) Drain() {
	if !s.stubborn {
		_ = s.conn.Close()
	}
}

// fakePort is a port and its listener.
type fakePort struct {
	*Port
	t        *testing.T
	backlog  chan net.Conn
	close    func()
	sessions sync.Map // *fakeSession by the server's end of its pipe
}

func newFakePort(t *testing.T, g *Gate, cfg PortConfig) *fakePort {
	p := &fakePort{Port: g.NewPort(cfg), t: t, backlog: make(chan net.Conn)}
	p.close = sync.OnceFunc(func() { close(p.backlog) })
	p.Serve(p, func(conn *Conn) Session {
		found, _ := p.sessions.Load(conn.socket)
		session := found.(*fakeSession)
		session.conn = conn
		return session
	})
	return p
}

func (p *fakePort) Accept() (net.Conn, error) {
	conn, open := <-p.backlog
	if !open {
		return nil, net.ErrClosed
	}
	return conn, nil
}

func (p *fakePort) Addr() net.Addr { return &net.TCPAddr{} }

func (p *fakePort) Close() error {
	p.close()
	return nil
}

// connect returns the client's end of a new connection that gets the given session.
func (p *fakePort) connect(session *fakeSession) net.Conn {
	near, far := net.Pipe()
	p.t.Cleanup(func() { _ = near.Close() })
	session.since = time.Now()
	p.sessions.Store(far, session)
	p.backlog <- far
	synctest.Wait()
	return near
}

// waiting adds a connection that waits in the given way from now on.
func (p *fakePort) waiting(wait Wait) *fakeSession {
	session := &fakeSession{wait: wait}
	p.connect(session)
	return session
}

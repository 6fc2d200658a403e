package frames

import (
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/internal/framing"
	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/render"
)

// maxControl limits the bytes of queued pongs.
const maxControl = 64 << 10

var (
	errSlow    = errors.New("the client is not reading its replies")
	errAway    = errors.New("the client was asked to disconnect")
	errStalled = errors.New("a large request stalled")

	// longAgo is a deadline that has passed.
	longAgo = time.Unix(1, 0)
)

// conn is one client's connection, and its gate.Session.
type conn struct {
	s      *Server
	client *gate.Conn
	stream net.Conn
	born   time.Time

	// The handshake sets these before greeted. Other goroutines may read them after it.
	name    string
	caller  *gate.Caller
	self    render.Self
	greeted atomic.Bool

	helpers sync.WaitGroup // the writer, and requests that wait for a newer ring
	once    sync.Once
	dead    chan struct{} // closed by fail
	signal  chan struct{} // capacity 1: there is something to write
	drained chan struct{} // capacity 1: the backlog has shrunk

	mu      sync.Mutex // never held during I/O
	done    []answer
	control []byte // sealed frames
	away    bool   // the client has been asked to disconnect
	gone    bool

	inFlight atomic.Int64 // requests whose replies are not encoded yet
	unsent   atomic.Int64 // approximate bytes of unwritten replies
	charged  charge       // the charged part of unsent
	pace     intake.Pace  // progress of incoming large requests

	progress progress
}

func (s *Server) open(client *gate.Conn) gate.Session {
	return &conn{
		s:       s,
		client:  client,
		stream:  client.Stream(),
		born:    time.Now(),
		dead:    make(chan struct{}),
		signal:  make(chan struct{}, 1),
		drained: make(chan struct{}, 1),
	}
}

// Serve implements gate.Session.
func (c *conn) Serve() {
	if !c.handshake() {
		return
	}
	c.helpers.Go(c.write)
	c.read()
	c.helpers.Wait()
}

// Waiting implements gate.Session.
func (c *conn) Waiting() (gate.Wait, time.Duration) {
	switch {
	case c.isAway():
		return gate.Busy, 0
	case !c.greeted.Load():
		return gate.Stranger, time.Since(c.born)
	}
	return gate.Idle, time.Duration(c.progress.idleTicks.Load()) * tick // 0 while it has requests
}

// Evict implements gate.Session. The client dials again when it needs to.
func (c *conn) Evict() { c.Drain() }

// Drain implements gate.Session.
func (c *conn) Drain() {
	c.goAway()
	if !c.greeted.Load() {
		_ = c.stream.Close()
	}
}

// sendControl queues a control frame for the writer.
func (c *conn) sendControl(kind byte, id uint32, text string) {
	c.mu.Lock()
	if len(c.control) < maxControl {
		c.control = framing.Client.Append(c.control, kind, id, []byte(text))
	}
	c.mu.Unlock()
	wake(c.signal)
}

// goAway asks the client to send no more requests and to close.
func (c *conn) goAway() {
	c.mu.Lock()
	first := !c.away
	c.away = true
	c.mu.Unlock()
	if first {
		c.sendControl(framing.KindGoAway, 0, "this connection is being closed; use another one, or another node")
	}
}

func (c *conn) isAway() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.away
}

// cutOff closes the connection of a misbehaving client.
func (c *conn) cutOff(err error) {
	c.s.cut.Add(1)
	c.s.log.Info("cut", "frames client cut off", "from", c.stream.RemoteAddr().String(), "client", c.name, "reason", err)
	c.fail(err)
}

// fail ends the connection; only the first reason counts.
func (c *conn) fail(err error) {
	c.once.Do(func() {
		_ = c.stream.Close()
		c.mu.Lock()
		c.gone = true
		c.inFlight.Add(-int64(len(c.done)))
		c.done = nil
		c.mu.Unlock()
		c.charged.close()
		close(c.dead)
		c.s.Log.Debug("frames client disconnected", "from", c.stream.RemoteAddr().String(), "client", c.name, "reason", err)
	})
}

func wake(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

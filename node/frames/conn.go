package frames

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/internal/framing"
	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// freeUnsent is how many bytes of unsent replies a connection may hold uncharged. The excess is charged
	// to Config.Answers in steps of chargeStep.
	freeUnsent = 256 << 10
	chargeStep = 1 << 20
	// pauseUnsent is the backlog of replies, in bytes, at which the server stops reading requests.
	pauseUnsent = 8 << 20
	// maxUnsent is the hard limit of that backlog. Reads that complete beyond it are refused.
	maxUnsent = 64 << 20
	// maxControl limits the bytes of queued pongs.
	maxControl = 64 << 10
)

var (
	errSlow    = errors.New("the client is not reading its replies")
	errIdle    = errors.New("the client was idle")
	errAway    = errors.New("the client was asked to disconnect")
	errStalled = errors.New("a large request stalled")
)

// conn is one client's connection.
type conn struct {
	s       *Server
	nc      net.Conn
	name    string
	client  *step.Client
	visitor visitor
	self    render.Self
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
	born     time.Time

	// The janitor polls these counters, so reads and writes need no timers.
	reads  atomic.Uint64 // incremented by every read
	writes atomic.Uint64 // incremented before and after every write: odd during one
	// requests counts the requests received, not including pings.
	requests atomic.Uint64
	watch    watch
	idle     atomic.Int64 // ticks without a request
}

// answer is the result of a request: a reply from the core or a local fault.
type answer struct {
	p     *pending
	reply *step.Reply
	fault *render.Fault
	body  []byte // for a ring request
	size  int64  // counted in unsent
}

// pending is a request in flight. The core may keep it after replying.
type pending struct {
	req   step.Request
	c     *conn
	id    uint32
	op    protocol.Op
	began time.Time
	held  *intake.Account // memory of a large request
	in    int
	// Reads only.
	newest    bool
	noneMatch string
	match     string // in a strong bucket
	mode      modeName
}

// Request implements Waiter.
func (p *pending) Request() *step.Request { return &p.req }

// Reply implements Waiter. It queues the reply for the connection's writer.
func (p *pending) Reply(r *step.Reply) {
	size := r.Object.Size()
	if r.Strong != nil && r.Strong.Value != nil {
		size += len(r.Strong.Value.Data)
	}
	p.c.complete(answer{p: p, reply: r, size: int64(size) + 256})
}

func newConn(s *Server, nc net.Conn, h *protocol.Hello) *conn {
	return &conn{s: s, nc: nc, name: h.Name, client: step.ClientAt(nc.RemoteAddr().String()), self: s.Self(), dead: make(chan struct{}), signal: make(chan struct{}, 1), drained: make(chan struct{}, 1), born: time.Now()}
}

// complete hands an answer to the writer. The request stops counting against the server-wide limit now,
// however long the client takes to read the reply.
func (c *conn) complete(a answer) {
	c.s.inFlight.Add(-1)
	if a.p.held != nil {
		a.p.held.Close()
		a.p.held = nil
	}
	unsent := c.unsent.Add(a.size)
	if unsent > freeUnsent && !c.chargeUnsent(unsent) && a.fault == nil && !a.p.op.Writes() {
		c.s.count.shed.Add(1)
		unsent = c.unsent.Add(faultSize - a.size)
		a = answer{p: a.p, fault: render.Refuse(protocol.Overloaded, "the memory limit for unsent replies has been reached"), size: faultSize}
	}
	c.mu.Lock()
	if c.gone {
		c.mu.Unlock()
		c.inFlight.Add(-1)
		return
	}
	c.done = append(c.done, a)
	first := len(c.done) == 1
	c.mu.Unlock()
	if first {
		wake(c.signal)
	}
	if unsent > maxUnsent {
		c.cutOff(fmt.Errorf("%w: %d bytes are unsent", errSlow, unsent))
	}
}

func (c *conn) refuse(p *pending, f *render.Fault) {
	if p.req.ID.IsZero() {
		p.req.ID = randomID()
	}
	c.complete(answer{p: p, fault: f, size: faultSize})
}

// faultSize is the approximate memory that a queued fault uses.
const faultSize = 256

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
	c.s.count.cut.Add(1)
	c.s.log.Info("cut", "frames client cut off", "from", c.nc.RemoteAddr().String(), "client", c.name, "reason", err)
	c.fail(err)
}

// fail ends the connection; only the first reason counts.
func (c *conn) fail(err error) {
	c.once.Do(func() {
		_ = c.nc.Close()
		c.mu.Lock()
		c.gone = true
		c.inFlight.Add(-int64(len(c.done)))
		c.done = nil
		c.mu.Unlock()
		c.charged.close()
		close(c.dead)
		c.s.remove(c)
		c.s.Log.Debug("frames client disconnected", "from", c.nc.RemoteAddr().String(), "client", c.name, "reason", err)
	})
}

func wake(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// watch is the janitor's state for one connection.
type watch struct {
	reads, writes      uint64
	requests           uint64
	quiet, stuck, away int // ticks
}

const (
	tick      = 250 * time.Millisecond
	awayTicks = int(drainLinger / tick)
	// evictableTicks is how many ticks without a request make a connection evictable. It is short so that a
	// client that keeps reconnecting without sending requests cannot lock others out.
	evictableTicks = int64(2 * time.Second / tick)
)

// janitor enforces timeouts. A few times a second it compares each connection's counters with their
// previous values, which is cheaper than a timer for every read and write.
func (s *Server) janitor() {
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	var all []*conn
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-ticker.C:
		}
		s.mu.Lock()
		for c := range s.conns {
			all = append(all, c)
		}
		s.mu.Unlock()
		for _, c := range all {
			c.inspect()
		}
		clear(all)
		all = all[:0]
	}
}

func (c *conn) inspect() {
	w := &c.watch
	busy := c.inFlight.Load() > 0 || c.unsent.Load() > 0
	if r := c.reads.Load(); r != w.reads || busy {
		w.reads, w.quiet = r, 0
	} else {
		w.quiet++
	}
	if n := c.requests.Load(); n != w.requests || busy {
		w.requests = n
		c.idle.Store(0)
	} else {
		c.idle.Add(1)
	}
	if c.pace.Late(time.Since(c.born)) {
		c.cutOff(errStalled)
		return
	}
	n := c.writes.Load()
	if n != w.writes || n%2 == 0 {
		w.writes, w.stuck = n, 0
	} else if w.stuck++; w.stuck > int(c.s.Stall/tick) {
		c.cutOff(fmt.Errorf("%w: a write has been blocked for %v", errSlow, time.Duration(w.stuck)*tick))
		return
	}
	away := c.isAway()
	switch {
	case !away && (w.quiet > int(c.s.Idle/tick) || c.visitor.outlived(time.Now())):
		c.goAway()
	case away && !busy:
		if w.away++; w.away > awayTicks {
			c.fail(c.whyAway())
		}
	}
}

func (c *conn) whyAway() error {
	if c.s.draining.Load() {
		return errAway
	}
	return errIdle
}

package frames

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/internal/limitlog"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// maxPending limits the connections still in their handshake. One more closes the oldest, which is
	// unlikely to be a real client: those finish in milliseconds.
	maxPending = 64
	// DefaultMaxConns limits client connections. Each uses two goroutines and about 100 KiB of buffers.
	DefaultMaxConns = 1024
	// DefaultMaxInFlight limits the requests per connection. Each uses a few hundred bytes plus its value.
	DefaultMaxInFlight = 1024
	// DefaultMemory is the size in bytes of each server-wide budget: one for large requests, one for
	// unsent replies.
	DefaultMemory = 256 << 20
	// DefaultIdle is how long a connection may be silent with nothing in flight.
	DefaultIdle = 5 * time.Minute
	// DefaultStall is how long a write to a client may take before it is cut off.
	DefaultStall = 10 * time.Second
	// acceptPause is the delay after a failed accept, usually for lack of file descriptors.
	acceptPause = 50 * time.Millisecond
)

// Backend is the server's interface to the node. All methods are safe for concurrent use.
type Backend interface {
	// Submit hands requests to their shards without blocking. Each request's Waiter field holds a Waiter
	// that gets exactly one reply, from any goroutine and possibly before Submit returns. There are no
	// replies after the shards have stopped.
	Submit(ring *hashring.Ring, reqs []*step.Request)
	// Ring returns the newest ring known locally, or nil if there is none yet.
	Ring() *hashring.Ring
	// RefreshRing fetches the latest ring state. It returns within a bounded time.
	RefreshRing(ctx context.Context)
}

// Waiter receives the reply to one request. Reply must not block.
type Waiter interface {
	Request() *step.Request
	Reply(*step.Reply)
}

// Served is one answered request, for metrics.
type Served struct {
	Op   protocol.Op
	Code protocol.Code
	Mode hashring.Mode // empty if the request failed before its bucket was found
	Took time.Duration // from its last byte to its encoded reply
	In   int           // value bytes received
	Out  int           // value bytes sent
}

// Config configures a Server. Backend and Self are required; other fields default if zero.
type Config struct {
	Backend Backend
	// Self identifies this node. The cluster id may become known after the server starts.
	Self func() render.Self
	// Guarded means that the listener is a guard's, which then checks every connection and request. Without
	// one, the address must be on loopback.
	Guarded bool
	// Observe is called for every answered request, from many goroutines.
	Observe func(*Served)

	MaxValue    int            // bytes per value, at most core.MaxValue; default 1 MiB
	MaxConns    int            // DefaultMaxConns
	MaxInFlight int            // requests per connection; DefaultMaxInFlight
	MaxTotal    int            // requests across all connections; 4 * DefaultMaxInFlight
	Requests    *intake.Budget // memory for large requests; DefaultMemory
	Answers     *intake.Budget // memory for unsent replies; DefaultMemory
	Idle        time.Duration
	Stall       time.Duration // longest write to a client; DefaultStall
	Log         *slog.Logger
}

func (c *Config) fill() {
	if c.MaxValue <= 0 {
		c.MaxValue = 1 << 20
	}
	c.MaxValue = min(c.MaxValue, protocol.MaxValue)
	for _, d := range []struct {
		v         *int
		byDefault int
	}{{&c.MaxConns, DefaultMaxConns}, {&c.MaxInFlight, DefaultMaxInFlight}, {&c.MaxTotal, 4 * DefaultMaxInFlight}} {
		if *d.v <= 0 {
			*d.v = d.byDefault
		}
	}
	for _, b := range []**intake.Budget{&c.Requests, &c.Answers} {
		if *b == nil {
			*b = intake.New(DefaultMemory, nil)
		}
	}
	if c.Idle <= 0 {
		c.Idle = DefaultIdle
	}
	if c.Stall <= 0 {
		c.Stall = DefaultStall
	}
	if c.Observe == nil {
		c.Observe = func(*Served) {}
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
}

// Server serves the frames protocol.
type Server struct {
	Config
	ln    net.Listener
	log   *limitlog.Logger // rate-limited, for events that remote hosts can cause
	ctx   context.Context  // cancelled by Close
	stop  context.CancelFunc
	wg    sync.WaitGroup
	count counters
	fetch *fetcher

	inFlight atomic.Int64 // requests being processed, across all connections
	draining atomic.Bool

	mu      sync.Mutex
	pending []net.Conn // still in their handshake, oldest first
	conns   map[*conn]struct{}
	closed  bool
	empty   chan struct{} // closed when the last connection ends during a drain
}

// Serve starts a server on ln and closes ln when the server stops. It fails only with ErrNeedsTrust.
func Serve(ln net.Listener, cfg Config) (*Server, error) {
	if err := CheckListen(ln.Addr()); err != nil && !cfg.Guarded {
		return nil, err
	}
	cfg.fill()
	s := &Server{Config: cfg, ln: ln, log: limitlog.New(cfg.Log), conns: map[*conn]struct{}{}, empty: make(chan struct{})}
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.fetch = newFetcher(s)
	s.wg.Go(s.accept)
	s.wg.Go(s.janitor)
	s.wg.Go(s.fetch.run)
	return s, nil
}

// Addr returns the listen address.
func (s *Server) Addr() net.Addr { return s.ln.Addr() }

func (s *Server) accept() {
	for {
		nc, err := s.ln.Accept()
		if err != nil {
			if s.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			s.log.Warn("accept", "accept failed on the frames port", "error", err)
			select {
			case <-time.After(acceptPause):
				continue
			case <-s.ctx.Done():
				return
			}
		}
		s.count.accepted.Add(1)
		if old := s.addPending(nc); old != nil {
			_ = old.Close()
		}
		s.wg.Go(func() { s.serveConn(nc) })
	}
}

// addPending registers nc and returns the connection to close, if any: the oldest, or nc itself if the
// server is closed.
func (s *Server) addPending(nc net.Conn) (old net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nc
	}
	if len(s.pending) >= maxPending {
		old = s.pending[0]
		s.pending = slices.Delete(s.pending, 0, 1)
	}
	s.pending = append(s.pending, nc)
	return old
}

// removePending reports whether nc was still pending. If not, it has been closed.
func (s *Server) removePending(nc net.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.Index(s.pending, nc)
	if i >= 0 {
		s.pending = slices.Delete(s.pending, i, i+1)
	}
	return i >= 0
}

// serveConn performs the handshake and serves the connection.
func (s *Server) serveConn(nc net.Conn) {
	_ = nc.SetDeadline(time.Now().Add(protocol.HelloTimeout))
	h, v, err := s.handshake(nc)
	if !s.removePending(nc) {
		_ = nc.Close()
		return
	}
	if err != nil {
		s.refused(nc, err)
		_ = nc.Close()
		return
	}
	_ = nc.SetDeadline(time.Time{})
	c := newConn(s, nc, &h)
	c.visitor = v
	if !s.add(c) {
		_ = nc.Close()
		return
	}
	s.Log.Debug("frames client connected", "from", nc.RemoteAddr().String(), "client", h.Name)
	s.wg.Go(c.write)
	c.read()
}

func (s *Server) refused(raw net.Conn, err error) {
	var no *protocol.RefusedError
	if errors.As(err, &no) {
		s.count.refused.Add(1)
		s.log.Info(fmt.Sprint("refused ", no.Code), "frames client refused", "from", raw.RemoteAddr().String(), "reason", no.Reason)
		return
	}
	s.count.garbage.Add(1)
	s.log.Info("garbage", "stray connection on the frames port", "from", raw.RemoteAddr().String(), "error", err)
}

func (s *Server) add(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	s.conns[c] = struct{}{}
	if s.draining.Load() {
		c.goAway()
	}
	return true
}

func (s *Server) remove(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
	if s.draining.Load() && len(s.conns) == 0 {
		s.closeEmpty()
	}
}

// admitConn reports whether another client may connect. At the limit it asks the longest-idle client to
// disconnect; that client redials when it needs to. Until such clients have left, the limit may be
// exceeded by one eighth.
func (s *Server) admitConn() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.conns) < s.MaxConns {
		return true
	}
	var idle *conn
	for c := range s.conns {
		if i := c.idle.Load(); i >= evictableTicks && !c.isAway() && (idle == nil || i > idle.idle.Load()) {
			idle = c
		}
	}
	if idle == nil || len(s.conns) > s.MaxConns+s.MaxConns/8 {
		return false
	}
	idle.goAway()
	return true
}

func (s *Server) closeEmpty() {
	select {
	case <-s.empty:
	default:
		close(s.empty)
	}
}

// handshake is the server side of the handshake.
func (s *Server) handshake(nc net.Conn) (h protocol.Hello, v visitor, err error) {
	h, err = protocol.ReadHello(nc)
	if err != nil {
		return h, v, err
	}
	var welcome protocol.Welcome
	v, refusal := s.identify(nc, &h)
	if refusal != nil {
		welcome = protocol.Welcome{Refusal: refusal.Code, Reason: refusal.Reason} // a stranger learns nothing about the node
	} else {
		welcome = s.welcome(&h)
	}
	_, err = nc.Write(welcome.Encode())
	if welcome.Refusal != protocol.NotRefused {
		err = &protocol.RefusedError{Code: welcome.Refusal, Reason: welcome.Reason, Node: welcome.Node}
	}
	return h, v, err
}

// welcome returns the answer to a hello.
func (s *Server) welcome(h *protocol.Hello) protocol.Welcome {
	self := s.Self()
	w := protocol.Welcome{
		Version:     protocol.FramesVersion,
		Cluster:     self.Cluster,
		Store:       self.SID,
		Node:        self.Node,
		MaxInFlight: uint32(s.MaxInFlight),
		MaxValue:    uint32(s.MaxValue),
	}
	expected := hashring.ClusterID(h.Cluster)
	switch {
	case h.MinVersion > w.Version || h.MaxVersion < w.Version:
		w.Refusal = protocol.RefusedVersion
		w.Reason = fmt.Sprintf("no common version: %s speaks %d, the client %d to %d", self.Node, w.Version, h.MinVersion, h.MaxVersion)
	case !expected.IsZero() && expected != self.Cluster:
		w.Refusal = protocol.RefusedCluster
		w.Reason = fmt.Sprintf("%s is in cluster %s, the client expects %s", self.Node, self.Cluster, expected)
	case !s.admitConn():
		w.Refusal = protocol.RefusedBusy
		w.Reason = fmt.Sprintf("%s has reached its limit of %d client connections", self.Node, s.MaxConns)
	case s.draining.Load():
		w.Refusal = protocol.RefusedDrain
		w.Reason = self.Node + " is shutting down"
	}
	return w
}

// drainLinger is how long an idle client has to close its connection after a go-away frame.
const drainLinger = 500 * time.Millisecond

// Shutdown stops accepting connections, asks clients to disconnect and waits for requests in flight. Then
// it closes the server. If ctx ends first, it closes the server and returns ctx's error.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	s.draining.Store(true)
	if len(s.conns) == 0 {
		s.closeEmpty()
	}
	for c := range s.conns {
		c.goAway()
	}
	s.mu.Unlock()
	_ = s.ln.Close()
	select {
	case <-s.empty:
		s.Close()
		return nil
	case <-ctx.Done():
		s.Close()
		return fmt.Errorf("frames: clients were still connected: %w", ctx.Err())
	}
}

// Close ends every connection and waits for every goroutine.
func (s *Server) Close() {
	s.mu.Lock()
	s.closed = true
	pending := s.pending
	s.pending = nil
	conns := make([]*conn, 0, len(s.conns))
	for c := range s.conns {
		conns = append(conns, c)
	}
	s.mu.Unlock()
	s.stop()
	_ = s.ln.Close()
	for _, nc := range pending {
		_ = nc.Close()
	}
	for _, c := range conns {
		c.fail(errClosed)
	}
	s.wg.Wait()
}

var errClosed = errors.New("the node is shutting down")

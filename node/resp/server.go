package resp

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/clustertime"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/internal/limitlog"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// DefaultMaxConns limits client connections. Each uses a goroutine and about 100 KiB of buffers.
	DefaultMaxConns = 4096
	// DefaultMemory is the size in bytes of the budget for large commands and replies.
	DefaultMemory = 256 << 20
	// evictAfter is how long a client must have been idle to be disconnected in favour of a new one.
	evictAfter = 10 * time.Second
	// acceptPause is the delay after a failed accept, usually for lack of file descriptors.
	acceptPause = 50 * time.Millisecond
)

// Backend is the server's interface to the node. All methods are safe for concurrent use.
type Backend interface {
	// Do serves a request and returns its reply, which is never nil. It gives up when ctx ends.
	Do(ctx context.Context, req *step.Request) *step.Reply
	// Ring returns the newest ring known locally, or nil if there is none yet.
	Ring() *hashring.Ring
	// RefreshRing fetches the latest ring state.
	RefreshRing(ctx context.Context)
	// ClusterTime returns the current cluster time (E8).
	ClusterTime() clustertime.Time
	// NoQuorum returns why this node has reached no quorum for some seconds, or "" if it has.
	NoQuorum() string
}

// Served is one answered command, for metrics.
type Served struct {
	Command string // in lower case; "other" if it is unknown
	Op      string // one of Ops
	Code    protocol.Code
	Mode    hashring.Mode // empty unless the command has reached a bucket
	Took    time.Duration
}

// Config configures a Server. Log, Observe and RoundTrip are optional; other fields are required.
type Config struct {
	Backend Backend
	Node    string // the node's name
	// RoundTrip returns the distance to the farthest peer. Nil means one room.
	RoundTrip func() distance.RoundTrip
	Databases []string // bucket names by database number; at least one

	MaxValue    int // bytes per value
	MaxConns    int
	MaxInFlight int            // requests to shards, across all connections
	Memory      *intake.Budget // for large commands and replies

	Observe func(Served) // called from many goroutines
	Log     *slog.Logger
}

// Server serves the Redis protocol.
type Server struct {
	Config
	ln    net.Listener
	log   *limitlog.Logger // rate-limited, for events that remote hosts can cause
	ctx   context.Context  // cancelled when requests in flight are given up
	stop  context.CancelFunc
	wg    sync.WaitGroup
	began time.Time

	cursors  cursors
	refresh  singleflight.Group
	inFlight atomic.Int64

	accepted, refused, cut atomic.Uint64

	mu       sync.Mutex
	conns    map[*conn]struct{}
	draining bool
}

// Serve starts a server on ln, and closes ln when the server stops. If ln is a guard's listener, the guard
// checks every command.
func Serve(ln net.Listener, cfg Config) *Server {
	if cfg.RoundTrip == nil {
		cfg.RoundTrip = distance.None
	}
	if cfg.Observe == nil {
		cfg.Observe = func(Served) {}
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	s := &Server{Config: cfg, ln: ln, log: limitlog.New(cfg.Log), began: time.Now(), conns: map[*conn]struct{}{}}
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.wg.Go(s.accept)
	return s
}

// Addr returns the listen address.
func (s *Server) Addr() net.Addr { return s.ln.Addr() }

func (s *Server) accept() {
	for {
		nc, err := s.ln.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			s.log.Warn("accept", "accept failed on the Redis port", "error", err)
			time.Sleep(acceptPause)
			continue
		}
		if c := s.add(nc); c != nil {
			s.wg.Go(c.serve)
			continue
		}
		s.refused.Add(1)
		_ = nc.SetWriteDeadline(time.Now().Add(acceptPause))
		_, _ = nc.Write([]byte("-ERR max number of clients reached\r\n")) // fails before a TLS handshake
		_ = nc.Close()
	}
}

// add registers a connection, or returns nil if there is no room. At the limit it dismisses another client.
// Until such clients have left, the limit may be exceeded by one eighth.
func (s *Server) add(nc net.Conn) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.draining || len(s.conns) > s.MaxConns+s.MaxConns/8 || len(s.conns) >= s.MaxConns && !s.evict() {
		return nil
	}
	c := newConn(s, nc, int64(s.accepted.Add(1)))
	s.conns[c] = struct{}{}
	return c
}

// evict dismisses the oldest client that has not logged in, or else the one that has been idle longest. It
// reports whether there was one.
func (s *Server) evict() bool {
	var stranger, idlest *conn
	since := time.Since(s.began) - evictAfter
	for c := range s.conns {
		switch at := time.Duration(c.idleSince.Load()); {
		case c.dismissed.Load():
		case c.stranger.Load():
			if stranger == nil || c.id < stranger.id {
				stranger = c
			}
		case at != 0 && at < since:
			idlest, since = c, at
		}
	}
	for _, c := range []*conn{stranger, idlest} {
		if c != nil {
			c.dismiss()
			return true
		}
	}
	return false
}

func (s *Server) remove(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
}

// drain refuses further connections and calls do for the open ones.
func (s *Server) drain(do func(*conn)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.draining = true
	for c := range s.conns {
		do(c)
	}
}

// Shutdown stops accepting connections, and closes each one after answering the commands that it has read.
// If ctx ends first, it closes the others at once and returns ctx's error. No goroutine outlives it.
func (s *Server) Shutdown(ctx context.Context) error {
	defer s.stop()
	_ = s.ln.Close()
	s.drain((*conn).dismiss)
	inTime := context.AfterFunc(ctx, func() {
		s.drain(func(c *conn) { _ = c.nc.Close() })
		s.stop()
	})
	s.wg.Wait()
	if !inTime() {
		return fmt.Errorf("redis: commands were still in flight: %w", ctx.Err())
	}
	return nil
}

// Stats is a snapshot of a server's counters.
type Stats struct {
	Conns, InFlight   int
	Accepted, Refused uint64 // connections; those refused at the limit
	Cut               uint64 // connections closed for breaking the protocol or for slowness
}

// Stats returns the current counters.
func (s *Server) Stats() Stats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Stats{len(s.conns), int(s.inFlight.Load()), s.accepted.Load(), s.refused.Load(), s.cut.Load()}
}

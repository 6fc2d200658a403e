// Package h1 is a minimal HTTP/1.1 server loop in front of net/http. It owns a listener's connections,
// parses common request heads without a map and almost without allocating, passes the requests that Takes
// selects to Serve, and writes each response with one system call. For any other request it lends the
// connection to an http.Server. It is only a fast path and does not change HTTP semantics.
//
// Framing is the exception: this package decides where every request ends. If that is ambiguous, it
// refuses the request and answers nothing more on the connection.
//
// One ticker enforces the timeouts of all connections, so requests set no timers or socket deadlines.
package h1

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/internal/intake"
)

// Config configures a Server. Names, Takes and Serve define the fast path.
type Config struct {
	// Names lists the request headers that Takes and Serve need, in canonical form: at most 32 names of at
	// most 32 bytes.
	Names []string
	// Takes reports whether Serve handles a request. It must not read the body.
	Takes func(*Exchange) bool
	// Serve answers a request by calling Begin and End once. The exchange and its strings are valid until
	// it returns.
	Serve func(*Exchange)
	// Other serves all other requests, with its own limits and timeouts.
	Other *http.Server
	// Refusal returns the complete response, including the Connection header, for a request that is
	// refused before it reaches a handler. reason is the status line's text. If nil, refusals are plain
	// text, as in net/http.
	Refusal func(status int, reason string) []byte
	// MaxHeaderBytes limits the size of a head, as in net/http.
	MaxHeaderBytes int
	// Heads limits the total memory of heads that exceed the per-connection buffer. Nil means no limit.
	Heads *intake.Budget
	// MaxConns limits the connections. At the limit each new connection evicts an idle one, since having
	// to reconnect is better than being locked out.
	MaxConns int

	HeaderTimeout time.Duration // for a head to arrive, from its first byte
	BodyTimeout   time.Duration // for a whole body
	WriteTimeout  time.Duration // for writing a response
	IdleTimeout   time.Duration // between requests

	Log *slog.Logger
}

// DefaultMaxConns allows about 200 MiB: an idle connection costs 4 KiB and at most two goroutine stacks.
const DefaultMaxConns = 16 << 10

// Server serves a listener.
type Server struct {
	cfg    Config
	names  *names
	inner  *http.Server
	lender lender
	ctx    context.Context // parent of all request contexts
	cancel context.CancelFunc
	slots  chan struct{} // semaphore for MaxConns
	now    atomic.Pointer[moment]

	mu       sync.Mutex
	conns    map[*conn]struct{}
	listener net.Listener
	closing  atomic.Bool
	began    bool
	empty    chan struct{} // closed when closing and the last connection has gone
	stop     chan struct{} // closed when closing
}

// New returns a server. It starts no goroutines.
func New(cfg Config) *Server {
	if cfg.MaxConns <= 0 {
		cfg.MaxConns = DefaultMaxConns
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	s := &Server{cfg: cfg, names: newNames(cfg.Names), conns: map[*conn]struct{}{}, slots: make(chan struct{}, cfg.MaxConns),
		empty: make(chan struct{}), stop: make(chan struct{})}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.lender = lender{conns: make(chan *lent), stop: s.stop}
	s.inner = innerServer(cfg.Other)
	s.now.Store(newMoment(0, time.Now()))
	return s
}

// acceptRetry is the delay after a temporary accept error, such as running out of file descriptors.
const acceptRetry = 50 * time.Millisecond

// Serve accepts connections until Shutdown or Close, which make it return
// http.ErrServerClosed; it may be called once.
func (s *Server) Serve(l net.Listener) error {
	if !s.begin(l) {
		return errors.Join(http.ErrServerClosed, l.Close())
	}
	s.lender.addr = l.Addr()
	var rest sync.WaitGroup
	defer rest.Wait()
	rest.Go(s.tick)
	rest.Go(func() { _ = s.inner.Serve(&s.lender) })
	for {
		c, err := l.Accept()
		if err == nil {
			if !s.acquireSlot() {
				_ = c.Close()
				return http.ErrServerClosed
			}
			s.accept(c)
			continue
		}
		if s.closing.Load() {
			return http.ErrServerClosed
		}
		if !isTemporary(err) {
			_ = s.Close()
			return err
		}
		select {
		case <-time.After(acceptRetry):
		case <-s.stop:
		}
	}
}

// isTemporary reports whether a later accept may succeed.
func isTemporary(err error) bool {
	var t interface{ Temporary() bool }
	return errors.As(err, &t) && t.Temporary()
}

func (s *Server) begin(l net.Listener) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.began || s.closing.Load() {
		return false
	}
	s.began, s.listener = true, l
	return true
}

// accept starts the goroutine of a connection.
func (s *Server) accept(nc net.Conn) {
	c := newConn(s, nc)
	s.mu.Lock()
	gone := s.closing.Load()
	if !gone {
		s.conns[c] = struct{}{}
	}
	s.mu.Unlock()
	if gone {
		_ = nc.Close()
		<-s.slots
		return
	}
	go func() {
		c.run()
		s.mu.Lock()
		delete(s.conns, c)
		last := len(s.conns) == 0 && s.closing.Load()
		s.mu.Unlock()
		<-s.slots
		if last {
			close(s.empty)
		}
	}()
}

// startClosing stops accepting connections and closes the idle ones.
func (s *Server) startClosing() (first bool) {
	s.mu.Lock()
	if first = !s.closing.Swap(true); !first {
		s.mu.Unlock()
		return false
	}
	close(s.stop)
	if s.listener != nil {
		_ = s.listener.Close()
	}
	if len(s.conns) == 0 {
		close(s.empty)
	}
	for c := range s.conns {
		c.endIdle()
	}
	s.mu.Unlock()
	return true
}

// Shutdown stops the server gracefully: requests in flight are answered, then their connections close. If
// ctx ends first, it returns ctx's error and the caller must call Close.
func (s *Server) Shutdown(ctx context.Context) error {
	s.startClosing()
	err := s.inner.Shutdown(ctx)
	select {
	case <-s.empty:
		s.cancel()
	case <-ctx.Done():
		err = ctx.Err()
	}
	return err
}

// Close closes all connections. It cancels the handlers' contexts but does not wait for them.
func (s *Server) Close() error {
	s.startClosing()
	s.cancel()
	s.mu.Lock()
	for c := range s.conns {
		_ = c.nc.Close()
	}
	s.mu.Unlock()
	return s.inner.Close()
}

// Conns returns the number of open connections.
func (s *Server) Conns() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns)
}

package client

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

const (
	// idleTimeout is shorter than that of nodes (3 minutes) and common load balancers (60 s), so that the
	// other side never closes a connection just as it is reused.
	idleTimeout = 50 * time.Second
	// checkAfter is the idle time after which a connection is checked before reuse.
	checkAfter = 50 * time.Millisecond
	// readBuffer fits the headers of a typical response.
	readBuffer = 4 << 10
	// inlineValue is the largest value that is copied into the header buffer for a single write. Larger
	// values are written without copying.
	inlineValue = 16 << 10
	// keepBuffer is the largest write buffer that an idle connection keeps.
	keepBuffer = 64 << 10
)

// aLongTimeAgo is a deadline that has passed.
var aLongTimeAgo = time.Unix(1, 0)

// httpTransport is a minimal HTTP/1.1 client for single-key requests. net/http would cost two more
// goroutines and about 50 allocations per request, and may still read a value after the call has returned.
type httpTransport struct {
	cfg   *Config
	pools sync.Map // *target -> *pool
	web   *web     // for probes

	mu     sync.Mutex
	closed bool
}

func newHTTPTransport(cfg *Config) *httpTransport { return &httpTransport{cfg: cfg, web: newWeb(cfg)} }

// pool holds the connections to one node.
type pool struct {
	to    *target
	slots chan struct{} // semaphore for concurrent requests

	mu     sync.Mutex
	idle   []*httpConn // LIFO
	open   map[*httpConn]struct{}
	closed bool
}

// httpConn is a connection, used by one request at a time.
type httpConn struct {
	net.Conn
	raw    net.Conn // the connection beneath TLS; closing it cannot block on an alert
	br     *bufio.Reader
	out    []byte
	line   []byte // holds a header line that does not fit in br
	used   time.Time
	bearer string // the token of the next request
	// The most recent header values, reused to avoid allocations.
	servedBy, contentType string
}

func (t *httpTransport) pool(to *target) (*pool, error) {
	if p, ok := t.pools.Load(to); ok {
		return p.(*pool), nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return nil, ErrClosed
	}
	p, _ := t.pools.LoadOrStore(to, &pool{to: to, slots: make(chan struct{}, t.cfg.MaxConns), open: map[*httpConn]struct{}{}})
	return p.(*pool), nil
}

func (t *httpTransport) roundTrip(ctx context.Context, to *target, q *protocol.Request, p *response) error {
	pool, err := t.pool(to)
	if err != nil {
		return &netError{err: err}
	}
	select {
	case pool.slots <- struct{}{}:
	case <-ctx.Done():
		return &netError{err: fmt.Errorf("all %d connections to the node are in use: %w", t.cfg.MaxConns, ctx.Err())}
	}
	defer func() { <-pool.slots }()
	conn, fresh, err := t.connect(ctx, pool)
	if err != nil {
		return &netError{err: cause(ctx, err)}
	}
	return t.exchange(ctx, pool, conn, fresh, q, p)
}

// cause returns ctx's error if ctx has ended, and err otherwise.
func cause(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// exchange sends q and reads the response. It returns conn to the pool if it is reusable.
func (t *httpTransport) exchange(ctx context.Context, pool *pool, conn *httpConn, fresh bool, q *protocol.Request, p *response) error {
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(aLongTimeAgo) })
	conn.bearer = t.cfg.creds.bearer()
	wrote := conn.send(pool.to, q)
	if wrote != nil && ctx.Err() == nil {
		// The node may have responded before reading the whole request, for example to reject a large
		// value. If so, the response has already arrived.
		_ = conn.SetReadDeadline(time.Now().Add(earlyAnswer))
	}
	begun, keep, err := conn.receive(q, p)
	if !stop() || wrote != nil {
		keep = false // a deadline has been set on it
	}
	if err == nil {
		pool.put(conn, keep)
		return nil
	}
	pool.put(conn, false)
	if wrote != nil {
		err = wrote
	}
	return &netError{sent: true, stale: !fresh && !begun && ctx.Err() == nil, err: cause(ctx, err)}
}

// earlyAnswer is how long to wait for a response after writing the request failed.
const earlyAnswer = 50 * time.Millisecond

// connect takes an idle connection or dials.
func (t *httpTransport) connect(ctx context.Context, p *pool) (conn *httpConn, fresh bool, err error) {
	for {
		conn = p.take()
		if conn == nil {
			break
		}
		if time.Since(conn.used) < checkAfter || conn.alive() {
			return conn, false, nil
		}
		p.put(conn, false)
	}
	raw, err := t.cfg.Dial(ctx, "tcp", p.to.addr)
	if err != nil {
		return nil, true, err
	}
	conn = &httpConn{Conn: raw, raw: raw}
	if p.to.tls {
		conn.Conn = tls.Client(raw, tlsConfig(t.cfg.TLS, p.to.addr))
		if err := conn.Conn.(*tls.Conn).HandshakeContext(ctx); err != nil {
			return nil, true, errors.Join(err, raw.Close())
		}
	}
	conn.br = bufio.NewReaderSize(conn.Conn, readBuffer)
	if !p.add(conn) {
		return nil, true, errors.Join(ErrClosed, raw.Close())
	}
	return conn, true, nil
}

func tlsConfig(from *tls.Config, addr string) *tls.Config {
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	if from != nil {
		c = from.Clone()
	}
	if c.ServerName == "" {
		c.ServerName, _, _ = net.SplitHostPort(addr)
	}
	c.NextProtos = []string{"http/1.1"}
	return c
}

func (p *pool) take() *httpConn {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) == 0 {
		return nil
	}
	c := p.idle[len(p.idle)-1]
	p.idle = p.idle[:len(p.idle)-1]
	return c
}

// put returns a connection to the pool, or closes it.
func (p *pool) put(c *httpConn, keep bool) {
	if keep {
		c.used = time.Now()
		if cap(c.out) > keepBuffer {
			c.out = nil
		}
	}
	p.mu.Lock()
	if keep && !p.closed {
		p.idle = append(p.idle, c)
		p.mu.Unlock()
		return
	}
	delete(p.open, c)
	p.mu.Unlock()
	_ = c.raw.Close() // the response was read or an error is already being reported
}

func (p *pool) add(c *httpConn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.closed {
		p.open[c] = struct{}{}
	}
	return !p.closed
}

// drop closes idle connections last used before the given time. If all is set, it also closes the pool and
// the connections in use.
func (p *pool) drop(before time.Time, all bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	kept := p.idle[:0]
	for _, c := range p.idle {
		if c.used.Before(before) {
			delete(p.open, c)
			_ = c.raw.Close()
		} else {
			kept = append(kept, c)
		}
	}
	clear(p.idle[len(kept):])
	p.idle = kept
	if all {
		p.closed = true
		for c := range p.open {
			_ = c.raw.Close()
		}
	}
}

// reap closes connections that have been idle for idleTimeout.
func (t *httpTransport) reap(now time.Time) {
	t.pools.Range(func(_, p any) bool {
		p.(*pool).drop(now.Add(-idleTimeout), false)
		return true
	})
}

func (t *httpTransport) forget(to *target) {
	if p, ok := t.pools.Load(to); ok {
		p.(*pool).drop(time.Now().Add(time.Hour), false)
	}
}

func (t *httpTransport) probe(ctx context.Context, to *target) error {
	status, _, err := t.web.do(ctx, to, &webRequest{method: http.MethodGet, path: "/readyz", limit: readBuffer})
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("not ready: %d", status)
	}
	return err
}

func (t *httpTransport) close() {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.pools.Range(func(_, p any) bool {
		p.(*pool).drop(time.Now().Add(time.Hour), true)
		return true
	})
	t.web.close()
}

var _ io.Closer = (*Client)(nil)

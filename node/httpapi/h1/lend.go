package h1

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/node/gate"
)

// lender is the listener that hands lent connections to net/http.
type lender struct {
	conns chan *lent
	stop  <-chan struct{}
	addr  net.Addr
}

func (l *lender) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.stop:
		return nil, net.ErrClosed
	}
}

func (l *lender) Close() error   { return nil }
func (l *lender) Addr() net.Addr { return l.addr }

// lent is a connection that net/http has borrowed for exactly one request.
type lent struct {
	net.Conn
	c     *conn
	ready string // request bytes to be read next

	handled bool // net/http has called the handler
	refused bool // net/http refused the request, and its response was replaced

	idle atomic.Bool // the request is answered, and the connection may be used again
	once sync.Once
	back chan struct{}

	mu     sync.Mutex
	wake   sync.Cond
	isPast bool // the read deadline has passed
}

// lend hands the connection to net/http for the request in c.x and waits for its return. It reports
// whether the connection can be reused.
func (c *conn) lend() bool {
	if !c.flush() || !c.enter(phaseLent, 0) {
		return false
	}
	l := &lent{Conn: c.nc, c: c, ready: c.x.text, back: make(chan struct{})}
	l.wake.L = &l.mu
	c.shareSocket()
	select {
	case c.s.lender.conns <- l:
	case <-c.s.lender.stop:
		return false
	}
	<-l.back
	if !l.reusable() {
		c.small = nil
		return false
	}
	c.reclaimSocket()
	return c.nc.SetDeadline(time.Time{}) == nil
}

func (l *lent) reusable() bool {
	return l.idle.Load() && !l.c.givenUp.Load() && !l.c.x.head.close && !l.c.x.unread() && len(l.ready) == 0
}

// Read returns only the current request's bytes. After those it blocks until the client disconnects or the
// read deadline is set to the past. Further requests stay in the buffer.
func (l *lent) Read(p []byte) (n int, err error) {
	x := &l.c.x
	switch {
	case l.idle.Load():
		return 0, io.EOF // the next request is not for net/http
	case len(l.ready) > 0:
	case !x.unread():
		return 0, l.wait()
	default:
		if n, err := l.body(p); n > 0 || err != nil {
			return n, err
		}
	}
	n = copy(p, l.ready)
	l.ready = l.ready[n:]
	return n, nil
}

// body reads from the request body. Chunked data goes to l.ready instead of p.
func (l *lent) body(p []byte) (n int, err error) {
	x := &l.c.x
	if phaseOf(l.c.state.Load()) != phaseLentRead {
		l.c.enter(phaseLentRead, 0)
	}
	if x.chunk == chunkNone {
		n, err = x.readSome(p)
	} else {
		err = l.recode()
	}
	if !x.unread() {
		l.c.enter(phaseLent, 0)
	}
	return n, err
}

// write writes part of the response.
func (l *lent) write(p []byte) (int, error) {
	l.c.enter(phaseLentWrite, 0)
	defer l.c.enter(phaseLent, 0)
	n, err := l.Conn.Write(p)
	l.c.moved(n)
	return n, err
}

// recode reads part of a chunked body and re-encodes it as one chunk, so that net/http sees the body end
// exactly where this package does. Trailers are dropped.
func (l *lent) recode() error {
	var part [2 << 10]byte
	n, err := l.c.x.readSome(part[:])
	if err == nil {
		l.ready = fmt.Sprintf("%x\r\n%s\r\n", n, part[:n]) // the last one is empty
	}
	return err
}

func (l *lent) wait() error {
	c := l.c
	if c.r == c.w {
		c.r, c.w = 0, 0
		n, err := l.Conn.Read(c.buf)
		c.w = n
		if n == 0 {
			return err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for !l.isPast {
		l.wake.Wait()
	}
	return os.ErrDeadlineExceeded
}

// SetReadDeadline also wakes a Read that is blocked in wait rather than on the socket.
func (l *lent) SetReadDeadline(t time.Time) error {
	l.mu.Lock()
	l.isPast = !t.IsZero() && !t.After(time.Now())
	l.mu.Unlock()
	l.wake.Broadcast()
	return l.Conn.SetReadDeadline(t)
}

func (l *lent) SetDeadline(t time.Time) error {
	return cmp.Or(l.SetReadDeadline(t), l.SetWriteDeadline(t))
}

// CloseWrite is called by net/http before it lingers. An evicted connection is closed at once instead.
func (l *lent) CloseWrite() error {
	if l.c.givenUp.Load() {
		return l.Close()
	}
	if half, ok := l.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return nil
}

// Close gives the connection back, and closes it unless it can be used again.
func (l *lent) Close() (err error) {
	l.once.Do(func() {
		if !l.reusable() {
			err = l.Conn.Close()
		}
		l.mu.Lock()
		l.isPast = true
		l.mu.Unlock()
		l.wake.Broadcast()
		close(l.back)
	})
	return err
}

type lentKey struct{}

// ConnOf is like Exchange.Conn for the context of a request that Config.Other serves. It returns nil for any
// other context.
func ConnOf(ctx context.Context) *gate.Conn {
	if l, ok := ctx.Value(lentKey{}).(*lent); ok {
		return l.c.owner
	}
	return nil
}

// innerServer sets the hooks of o that report when a request is answered and that send "Connection: close" if
// the connection will not be reused.
func innerServer(o *http.Server) *http.Server {
	handler := o.Handler
	o.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if l, ok := r.Context().Value(lentKey{}).(*lent); ok {
			l.handled = true
			if l.c.x.head.close {
				w.Header()["Connection"] = []string{"close"}
			}
		}
		handler.ServeHTTP(w, r)
	})
	o.ConnContext = func(parent context.Context, c net.Conn) context.Context {
		return context.WithValue(parent, lentKey{}, c)
	}
	o.ConnState = func(c net.Conn, s http.ConnState) {
		if l, ok := c.(*lent); ok && s == http.StateIdle {
			l.idle.Store(true)
		}
	}
	return o
}

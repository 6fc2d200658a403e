package h1

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/internal/intake"
)

const (
	// bufferSize holds the usual head with a small body, and what may be read
	// ahead of it.
	bufferSize = 4 << 10
	// headSlack is what net/http reads beyond its limit of a head.
	headSlack = 4 << 10
	// discardMost is how much of a body nobody wanted is read to keep a connection,
	// as in net/http.
	discardMost = 256 << 10
	// lingerTime is how long a connection that closes with input unread waits for
	// the client to take the answer, as in net/http: a reset would destroy it.
	lingerTime = 500 * time.Millisecond
	// outMost is when answers to pipelined requests are written though more wait.
	outMost = 32 << 10
	// CopyMost is the largest body that is copied behind its head for one write; a
	// larger one is written from where it is, by the same system call.
	CopyMost = 8 << 10
	// partMost is how much of a body goes into one write: what shows that a client reads.
	partMost = 128 << 10
	// peeked is how many bytes net/http waits for before it takes them for another
	// request on a connection; fewer are dropped without a word.
	peeked = 4
	// holdMost is how long an answer waits for the next pipelined request to begin.
	holdMost = 500 * time.Microsecond
	// lastWrite is how long the answer to a body that came too slowly may take.
	lastWrite = time.Second
)

var buffers = sync.Pool{New: func() any { return new([bufferSize]byte) }}

// conn is one connection; everything but state belongs to its goroutine, or to
// whom that has lent it.
type conn struct {
	s      *Server
	nc     net.Conn
	ctx    context.Context
	cancel context.CancelFunc

	small *[bufferSize]byte // nil when somebody may still use it
	buf   []byte            // small, or larger for a long head
	r, w  int               // buf[r:w] has been read from nc and not been used
	large *intake.Account   // of a buffer that is not small
	fresh bool              // no request has come yet
	post  bool              // the last one was a POST

	out   []byte // answers not written yet
	held  time.Time
	x     Exchange
	state atomic.Int64
	// givenUp ends the wait for a body, and for a large answer to be taken.
	givenUp atomic.Bool

	watched chan struct{} // closed when the watch has ended
	ahead   int           // bytes it read
}

func newConn(s *Server, nc net.Conn) *conn {
	c := &conn{s: s, nc: nc, fresh: true}
	c.ctx, c.cancel = context.WithCancel(s.ctx)
	c.x.c = c
	c.enter(phaseNew, s.cfg.HeaderTimeout)
	return c
}

// run serves requests until the connection ends.
func (c *conn) run() {
	c.small = buffers.Get().(*[bufferSize]byte)
	c.buf = c.small[:]
	defer c.finish()
	for c.one() {
		c.fresh = false
	}
}

func (c *conn) finish() {
	if err := recover(); err != nil {
		c.s.cfg.Log.Error("panic in a request", "panic", err, "stack", string(debug.Stack()))
	}
	c.enter(phaseWrite, 0) // ends a watch, which uses the buffer
	c.cancel()
	_ = c.nc.Close()
	c.giveBack()
	if c.small != nil {
		buffers.Put(c.small)
	}
}

// one serves one request; false ends the connection.
func (c *conn) one() bool {
	size, v := c.awaitHead()
	if size == 0 {
		return v != plain && c.refuse(v)
	}
	if c.large != nil && !c.large.Complete() {
		return false
	}
	x := &c.x
	in := c.buf[c.r : c.r+size]
	if v = x.head.parse(in, c.s.names); v == malformed {
		in, v = x.head.parseLoose(in, c.s.names)
	}
	if v > odd {
		return c.refuse(v)
	}
	x.begin(in)
	c.r += size
	c.post = strings.HasPrefix(x.text, "POST ")
	if v == odd || !c.s.cfg.Takes(x) {
		return c.lend()
	}
	return c.serve(x)
}

// awaitHead reads until a head is complete. Size is 0 when none will come: then v says
// how that is refused, and plain that there is nothing to refuse. Before it waits it
// writes what has been answered. As net/http it looks at four bytes before it takes
// anything behind an answer for a request.
func (c *conn) awaitHead() (size int, v verdict) {
	started, seen := c.fresh, c.fresh
	for scan := 0; ; {
		if !seen && c.w-c.r >= peeked {
			if seen = true; c.post {
				c.skipLines()
			}
		}
		if in := c.buf[c.r:c.w]; seen && len(in) > 0 {
			if !isToken[in[0]] {
				return 0, malformed
			}
			most := c.s.cfg.MaxHeaderBytes + headSlack
			if size, scan = endOfHead(in, scan); size > most || size == 0 && len(in) >= most {
				return 0, overlong
			}
			if size > 0 {
				return size, plain
			}
		}
		if !c.flush() || !c.waiting(&started, seen) {
			return 0, plain
		}
		if err := c.fill(); err != nil {
			if errors.Is(err, io.EOF) && seen && c.r < c.w {
				return 0, malformed
			}
			return 0, plain
		}
	}
}

// skipLines: some clients end a POST with a line (RFC 9112, 2.2).
func (c *conn) skipLines() {
	for range peeked {
		if c.buf[c.r] != '\r' && c.buf[c.r] != '\n' {
			return
		}
		c.r++
	}
}

// waiting begins the wait for a head, or for the rest of one that has started.
func (c *conn) waiting(started *bool, seen bool) bool {
	switch {
	case c.r == c.w:
		c.rest()
		return (c.fresh || c.enter(phaseIdle, c.s.cfg.IdleTimeout)) && !c.s.closing.Load()
	case *started:
		return true
	case !seen && c.post: // line ends, as like as not
		return c.enter(phaseIdle, c.s.cfg.IdleTimeout) && !c.s.closing.Load()
	}
	*started = true
	return c.enter(phaseRead, c.s.cfg.HeaderTimeout)
}

// rest gives a large buffer back when nothing is in it.
func (c *conn) rest() {
	if c.r, c.w = 0, 0; len(c.buf) > bufferSize {
		c.buf = c.small[:]
		c.giveBack()
	}
}

// grow charges for a buffer of twice the size, for a long head. It is shared memory: while it
// is short, connections whose heads come more slowly than others end.
func (c *conn) grow() ([]byte, error) {
	size := 2 * len(c.buf)
	if b := c.s.cfg.Heads; b != nil {
		if c.large == nil {
			c.large = b.Open(func() {
				c.endIdle() // it may be the first head
				c.giveUp()
			})
		}
		c.large.Await()
		if err := c.large.Grow(size - len(c.buf)); err != nil {
			return nil, err
		}
	}
	return make([]byte, size), nil
}

func (c *conn) giveBack() {
	if c.large != nil {
		c.large.Close()
		c.large = nil
	}
}

// fill reads once, making room first.
func (c *conn) fill() error {
	if c.w == len(c.buf) {
		to := c.buf
		if c.r == 0 { // the callers bound it
			var err error
			if to, err = c.grow(); err != nil {
				return err
			}
		}
		c.w = copy(to, c.buf[c.r:c.w])
		c.buf, c.r = to, 0
	}
	n, err := c.nc.Read(c.buf[c.w:])
	c.w += n
	if n > 0 {
		if c.large != nil {
			c.large.Moved(n)
		}
		return nil
	}
	if err == nil {
		err = io.ErrNoProgress
	}
	return err
}

// serve answers a request on the fast road.
func (c *conn) serve(x *Exchange) bool {
	if len(c.out) > 0 && (x.head.method > methodHead || time.Since(c.held) > holdMost) && !c.flush() {
		return false // an answer waits behind a quick read at most, never behind a write
	}
	if !c.enter(phaseServe, watchAfter) {
		return false
	}
	c.s.cfg.Serve(x)
	if !x.replied {
		c.s.cfg.Log.Error("a request was left without an answer")
		return false
	}
	c.enter(phaseWrite, c.s.cfg.WriteTimeout)
	if !x.keep {
		if c.flush() && (x.unread() || c.r < c.w) {
			c.linger()
		}
		return false
	}
	if x.unread() && !(c.flush() && x.discard()) {
		return false
	}
	return len(c.out) < outMost || c.flush()
}

// flush writes what has been answered.
func (c *conn) flush() bool { return len(c.out) == 0 || c.write(nil, nil) }

// write writes what has been answered, with body behind it. All of it has one time; taken
// hears of each part of the body.
func (c *conn) write(body []byte, taken func(int)) (ok bool) {
	if !c.enter(phaseWrite, min(c.s.cfg.WriteTimeout, TimeFor(int64(len(c.out)+len(body))))) {
		// It was ended while it read: what went wrong can still be said.
		_ = c.nc.SetWriteDeadline(time.Now().Add(lastWrite))
	}
	if len(body) > 0 && c.givenUp.Load() {
		return false
	}
	var err error
	if len(body) == 0 {
		_, err = c.nc.Write(c.out)
	}
	for head := c.out; len(body) > 0 && err == nil; head = nil {
		part := body[:min(len(body), partMost)]
		both := net.Buffers{head, part}
		if _, err = both.WriteTo(c.nc); err == nil && taken != nil {
			taken(len(part))
		}
		body = body[len(part):]
	}
	if c.out = c.out[:0]; cap(c.out) > outMost {
		c.out = nil
	}
	return err == nil
}

// linger reads what the client still sends, for a short time.
func (c *conn) linger() {
	if !c.enter(phaseLent, 0) {
		return
	}
	if half, ok := c.nc.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
	_ = c.nc.SetReadDeadline(time.Now().Add(lingerTime))
	for {
		if _, err := c.nc.Read(c.buf); err != nil {
			return
		}
	}
}

func isTimeout(err error) bool { return errors.Is(err, os.ErrDeadlineExceeded) }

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
	"github.com/quoratedb/quorate/internal/socket"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/loop"
)

const (
	// bufferSize fits a typical head, a small body and some read-ahead.
	bufferSize = 4 << 10
	// headSlack is how far net/http reads beyond its header limit.
	headSlack = 4 << 10
	// maxDiscard is how much of an unwanted body is read to keep the connection open, as in net/http.
	maxDiscard = 256 << 10
	// lingerTime delays closing a connection that has unread input, as in net/http. An immediate close
	// would send a reset that could destroy the response.
	lingerTime = 500 * time.Millisecond
	// maxPending is the size at which pipelined responses are flushed even if more requests are waiting.
	maxPending = 32 << 10
	// MaxCopy is the largest body that is copied into the output buffer. Larger ones are sent with a
	// vectored write.
	MaxCopy = 8 << 10
	// maxPart is the maximum body bytes per write. Each completed write shows that the client is reading.
	maxPart = 128 << 10
	// peeked is how many bytes net/http needs to recognise a further request on a connection. It silently
	// drops fewer.
	peeked = 4
	// maxHold is how long a response may be held back for the next pipelined request.
	maxHold = 500 * time.Microsecond
	// lastWrite is the time allowed for the error response after a body timed out.
	lastWrite = time.Second
)

var buffers = sync.Pool{New: func() any { return new([bufferSize]byte) }}

// conn is one connection. Except for the atomics, its fields belong to its goroutine, or to net/http while
// the connection is lent.
type conn struct {
	s      *server
	owner  *gate.Conn
	nc     net.Conn
	ctx    context.Context
	cancel context.CancelFunc

	fiber  *loop.Fiber // nil until the loop has adopted the connection
	streak int         // requests in a row that have suited the loop

	small *[bufferSize]byte // nil if net/http may still be using it
	buf   []byte            // small, or larger for a long head
	r, w  int               // buf[r:w] is unconsumed input
	large *intake.Account   // memory of an enlarged buffer
	fresh bool              // no request has arrived yet
	post  bool              // the previous request was a POST

	out   []byte // unwritten responses
	held  time.Time
	x     Exchange
	state atomic.Int64
	// givenUp aborts reading a body and writing a large response.
	givenUp  atomic.Bool
	draining atomic.Bool // the gate is shutting down

	watched chan struct{} // closed when the watch has ended
	ahead   int           // bytes that the watch read
}

// survivePanic must be deferred. A panic ends only its connection.
func (c *conn) survivePanic() {
	if err := recover(); err != nil {
		c.s.cfg.Log.Error("panic in a request", "panic", err, "stack", string(debug.Stack()))
	}
}

func (c *conn) finish() {
	c.enter(phaseWrite, 0) // ends a watch, which uses the buffer
	c.cancel()
	c.releaseBuffer()
	if c.small != nil {
		buffers.Put(c.small)
	}
}

// serveOne serves one request and reports whether to keep the connection.
func (c *conn) serveOne() bool {
	size, v := c.awaitHead()
	if size == 0 {
		if v != plain {
			c.refuse(v)
		}
		return false
	}
	if c.large != nil && !c.large.Complete() {
		return false
	}
	x := &c.x
	in := c.buf[c.r : c.r+size]
	v = x.head.parse(in, c.s.names)
	if v == malformed {
		in, v = x.head.parseLoose(in, c.s.names)
	}
	if v > unusual {
		c.refuse(v)
		return false
	}
	x.begin(in)
	c.r += size
	c.post = strings.HasPrefix(x.text, "POST ")
	if v == unusual || !c.s.cfg.Takes(x) {
		c.leaveLoop()
		return c.lend()
	}
	c.streak++
	if x.head.chunked || x.head.length > MaxLoopBody {
		c.leaveLoop()
	}
	return c.serve(x)
}

// awaitHead reads until a head is complete, flushing pending responses before it blocks. If size is 0
// there is no head, and v is the refusal to send, or plain for none. Like net/http, it needs four bytes to
// recognise a further request.
func (c *conn) awaitHead() (size int, v verdict) {
	started := c.fresh // the head's timeout is running
	seen := c.fresh    // there is a request
	scan := 0
	for {
		if !seen && c.w-c.r >= peeked {
			seen = true
			if c.post {
				c.skipLines()
			}
		}
		if in := c.buf[c.r:c.w]; seen && len(in) > 0 {
			if !isToken[in[0]] {
				return 0, malformed
			}
			most := c.s.cfg.MaxHeaderBytes + headSlack
			size, scan = endOfHead(in, scan)
			cannotEndInTime := size == 0 && len(in) >= most
			if size > most || cannotEndInTime {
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

// skipLines skips the empty line that some clients send after a POST (RFC 9112, 2.2).
func (c *conn) skipLines() {
	for range peeked {
		if c.buf[c.r] != '\r' && c.buf[c.r] != '\n' {
			return
		}
		c.r++
	}
}

// waiting starts the timeout for the next head, or for the rest of a partial one.
func (c *conn) waiting(started *bool, seen bool) bool {
	switch {
	case c.r == c.w:
		c.resetBuffer()
		c.fiber.Rejoin()
		if c.fresh { // it stays in phaseNew
			return !c.draining.Load()
		}
		return c.idle()
	case *started:
		return true
	case !seen && c.post: // probably just a trailing line break
		return c.idle()
	}
	*started = true
	return c.enter(phaseRead, c.s.cfg.HeaderTimeout)
}

// idle starts the wait for a further request. It returns false if the connection must end instead.
func (c *conn) idle() bool { return c.enter(phaseIdle, c.s.cfg.IdleTimeout) && !c.draining.Load() }

// resetBuffer resets the empty buffer and releases it if it was enlarged.
func (c *conn) resetBuffer() {
	c.r, c.w = 0, 0
	if len(c.buf) > bufferSize {
		c.buf = c.small[:]
		c.releaseBuffer()
	}
}

// grow returns a buffer of twice the size for a long head, charged to the gate's memory. When that budget runs
// short, the connections with the slowest heads are closed.
func (c *conn) grow() ([]byte, error) {
	c.leaveLoop() // it may wait for memory
	if c.large == nil {
		c.large = c.s.gate.Memory().Open(c.loseBuffer)
	}
	c.large.Await()
	if err := c.large.Grow(len(c.buf)); err != nil {
		return nil, err
	}
	return make([]byte, 2*len(c.buf)), nil
}

// loseBuffer ends a connection whose enlarged buffer has been evicted.
func (c *conn) loseBuffer() {
	c.giveUp()
	c.Evict() // for the phases that giveUp leaves alone
}

// moved tells the memory budget that the client has sent or read n bytes.
func (c *conn) moved(n int) {
	if c.large != nil {
		c.large.Moved(n)
	}
}

func (c *conn) releaseBuffer() {
	if c.large != nil {
		c.large.Close()
		c.large = nil
	}
}

// fill makes space in the buffer and reads once.
func (c *conn) fill() error {
	if c.w == len(c.buf) {
		to := c.buf
		if c.r == 0 { // callers limit the growth
			var err error
			to, err = c.grow()
			if err != nil {
				return err
			}
		}
		c.w = copy(to, c.buf[c.r:c.w])
		c.buf, c.r = to, 0
	}
	n, err := c.nc.Read(c.buf[c.w:])
	c.w += n
	if n > 0 {
		c.moved(n)
		return nil
	}
	if err == nil {
		err = io.ErrNoProgress
	}
	return err
}

// serve answers a request on the fast path.
func (c *conn) serve(x *Exchange) bool {
	if len(c.out) > 0 {
		// A response may be delayed by a quick read, but never by a write.
		mayWait := x.head.method <= methodHead && time.Since(c.held) <= maxHold
		if !mayWait && !c.flush() {
			return false
		}
	}
	if !c.enter(phaseServe, watchAfter) {
		return false
	}
	c.s.cfg.Serve(x)
	if !x.replied {
		c.s.cfg.Log.Error("handler returned without a response")
		return false
	}
	c.enter(phaseWrite, c.s.cfg.WriteTimeout)
	if !x.keep {
		hasUnreadInput := x.unread() || c.r < c.w
		if c.flush() && hasUnreadInput {
			c.linger()
		}
		return false
	}
	if x.unread() {
		if !c.flush() || !x.discard() {
			return false
		}
	}
	return len(c.out) < maxPending || c.flush()
}

// flush writes the pending responses.
func (c *conn) flush() bool { return len(c.out) == 0 || c.write(nil, nil) }

// write writes the pending responses followed by body, under a single timeout. It calls taken after each
// part of the body.
func (c *conn) write(body []byte, taken func(int)) (ok bool) {
	if !c.enter(phaseWrite, min(c.s.cfg.WriteTimeout, TimeFor(int64(len(c.out)+len(body))))) {
		// The read was aborted, but the error response can still be sent.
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
		part := body[:min(len(body), maxPart)]
		_, err = socket.WriteBuffers(c.nc, net.Buffers{head, part})
		if err == nil && taken != nil {
			taken(len(part))
		}
		c.moved(len(part))
		body = body[len(part):]
	}
	c.out = c.out[:0]
	if cap(c.out) > maxPending {
		c.out = nil
	}
	return err == nil
}

// linger discards the client's remaining input for a short time.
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

package h1

import (
	"context"
	"errors"
	"io"
	"math/bits"
	"strconv"
	"time"

	"github.com/quoratedb/quorate/node/gate"
)

// Exchange is one parsed request and its response. It is not safe for concurrent use.
type Exchange struct {
	c    *conn
	head head
	text string // the head

	names  []string // the headers of Config.Names that are present
	values []string

	left      int64 // bytes of the body, or of its current chunk, not read yet
	chunk     chunkState
	excess    int64 // see chunkExcess
	continued bool
	broken    error // why the body cannot be read
	keep      bool
	replied   bool
}

// begin resets x for a parsed head. All its strings are slices of one copy of b.
func (x *Exchange) begin(b []byte) {
	x.text = string(b)
	x.names, x.values = x.names[:0], x.values[:0]
	for seen := x.head.seen; seen != 0; seen &= seen - 1 {
		i := bits.TrailingZeros32(seen)
		x.names = append(x.names, x.c.s.names.wanted[i])
		x.values = append(x.values, x.cut(x.head.known[i]))
	}
	x.left = x.head.length
	x.chunk = chunkNone
	x.excess = 0
	if x.head.chunked {
		x.left, x.chunk = 0, chunkSize
	}
	x.continued = !x.head.expects
	x.broken = nil
	x.keep = true
	x.replied = false
}

func (x *Exchange) cut(s span) string { return x.text[s.from:s.to] }

// Method returns GET, HEAD, PUT or DELETE.
func (x *Exchange) Method() string { return methodNames[x.head.method] }

// Path returns the raw path. Its escapes are well formed.
func (x *Exchange) Path() string { return x.cut(x.head.path) }

// Host returns the Host header, which may be empty in HTTP/1.0.
func (x *Exchange) Host() string { return x.cut(x.head.host) }

// Conn returns the connection as the gate knows it. The handler must not read or write it.
func (x *Exchange) Conn() *gate.Conn { return x.c.owner }

// CloseAfter makes this the connection's last request. It must be called before Begin.
func (x *Exchange) CloseAfter() { x.head.close = true }

// Query returns the raw query, without the question mark.
func (x *Exchange) Query() string { return x.cut(x.head.query) }

// Values returns at most one value of a header. name must be in Config.Names.
func (x *Exchange) Values(name string) []string {
	for i, n := range x.names {
		if n == name {
			return x.values[i : i+1 : i+1]
		}
	}
	return nil
}

// Length returns the length of the body, or -1 if it is chunked.
func (x *Exchange) Length() int64 {
	if x.head.chunked {
		return -1
	}
	return x.head.length
}

// Context is cancelled when the client disconnects during a long request or the gate gives it up.
func (x *Exchange) Context() context.Context { return x.c.ctx }

// Begin starts the response with the status line and the common headers. The caller appends its own CR
// LF-terminated headers, including Content-Length if there is a body, and passes the result to End.
func (x *Exchange) Begin(status int) []byte {
	x.replied = true
	c := x.c
	mustClose := x.head.close || x.broken != nil || c.givenUp.Load() || c.draining.Load()
	canDiscardRest := x.continued && x.chunk == chunkNone && x.left <= maxDiscard
	x.keep = !mustClose && (!x.unread() || canDiscardRest)
	protocol := "HTTP/1.1 "
	if x.head.old {
		protocol = "HTTP/1.0 "
	}
	b := append(c.out, protocol...)
	b = strconv.AppendUint(b, uint64(status), 10)
	b = append(b, ' ')
	b = append(b, statusText(status)...)
	b = append(b, "\r\n"...)
	b = append(b, c.s.now.Load().date...)
	switch {
	case !x.keep:
		b = append(b, "Connection: close\r\n"...)
	case x.head.old:
		b = append(b, "Connection: keep-alive\r\n"...)
	}
	return b
}

// GiveUp aborts the exchange to free its memory. Any current or future Read fails, as does End with a body
// above MaxCopy, and the connection closes. It may be called from any goroutine while the exchange is
// being served.
func (x *Exchange) GiveUp() { x.c.giveUp() }

// End completes the response, omitting the body for HEAD. For a body above MaxCopy it calls taken, if not
// nil, with the size of each part written.
func (x *Exchange) End(b, body []byte, taken func(n int)) {
	c := x.c
	if len(c.out) == 0 && c.w > c.r {
		c.held = time.Now()
	}
	b = append(b, "\r\n"...)
	switch {
	case x.head.method == methodHead:
		c.out = b
	case len(body) <= MaxCopy:
		c.out = append(b, body...)
	default:
		c.out = b
		if !c.write(body, taken) {
			x.keep = false
		}
	}
}

// unread reports whether part of the body has not been read.
func (x *Exchange) unread() bool { return x.left > 0 || x.chunk != chunkNone && x.chunk != chunkDone }

// discard skips the rest of the body.
func (x *Exchange) discard() bool {
	_, err := io.Copy(io.Discard, x)
	return err == nil
}

var errSlow = errors.New("timed out reading the body")

// Read reads from the body.
func (x *Exchange) Read(p []byte) (int, error) {
	switch {
	case x.broken != nil:
		return 0, x.broken
	case !x.unread():
		return 0, io.EOF
	case len(p) == 0:
		return 0, nil
	}
	if !x.continued {
		x.continued = true
		x.c.out = append(x.c.out, "HTTP/1.1 100 Continue\r\n\r\n"...)
		if !x.c.flush() {
			return 0, x.fail(io.ErrClosedPipe)
		}
	}
	n, err := x.readSome(p)
	if err == nil && !x.unread() && !x.c.enter(phaseServe, watchAfter) {
		err = errSlow
	}
	if err != nil {
		return n, x.fail(err)
	}
	return n, nil
}

// fail records err so that all later reads fail.
func (x *Exchange) fail(err error) error {
	x.broken = err
	return err
}

// readSome reads at least one byte, or reaches the end of a chunked body.
func (x *Exchange) readSome(p []byte) (n int, err error) {
	for x.chunk != chunkNone && x.left == 0 {
		if err := x.nextChunk(); err != nil || x.chunk == chunkDone {
			return 0, err
		}
	}
	c := x.c
	p = p[:min(int64(len(p)), x.left)]
	if c.r == c.w {
		if err := x.reading(); err != nil { // may add the watch's read-ahead to the buffer
			return 0, err
		}
	}
	if c.r < c.w {
		n = copy(p, c.buf[c.r:c.w])
		c.r += n
	} else {
		n, err = c.nc.Read(p)
		c.moved(n)
	}
	x.left -= int64(n)
	if n > 0 {
		return n, nil
	}
	return 0, unexpected(err)
}

// unexpected converts EOF inside a body to io.ErrUnexpectedEOF.
func unexpected(err error) error {
	if err == nil || errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// The grace period and minimum transfer rate for request and response bodies.
const (
	bodyBegin = 10 * time.Second
	bodyRate  = 100 << 10 // bytes per second
)

// TimeFor returns the time allowed for transferring n bytes to or from a client.
func TimeFor(n int64) time.Duration {
	return bodyBegin + time.Duration(n/bodyRate)*time.Second
}

// reading starts the body timeout, which covers the whole body rather than each part. net/http times lent
// requests itself.
func (x *Exchange) reading() error {
	c := x.c
	if p := phaseOf(c.state.Load()); p == phaseRead || p == phaseLentRead {
		return nil
	}
	d := c.s.cfg.BodyTimeout
	if x.chunk == chunkNone {
		d = min(d, TimeFor(x.left))
	}
	if !c.enter(phaseRead, d) || c.givenUp.Load() {
		return errSlow
	}
	return nil
}

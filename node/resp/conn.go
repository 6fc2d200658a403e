package resp

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/gate"
)

const (
	bufferBytes = 16 << 10
	// loginTimeout is how long a client may stay connected to a guarded node without valid credentials.
	loginTimeout = 10 * time.Second
	// A client must take each piece of its replies within writeTimeout.
	pieceBytes   = 256 << 10
	writeTimeout = 10 * time.Second
	// refuseWithin is how long a client without a place has to take that news.
	refuseWithin = 50 * time.Millisecond
	// lingerFor is how long input is discarded before a connection is closed.
	lingerFor = 500 * time.Millisecond
)

var (
	errDismissed = errors.New("the node has asked the client to leave")
	errEvicted   = errors.New("the client is slow, and others need the memory")
	longAgo      = time.Unix(1, 0)
)

// conn is one client's connection, and its gate.Session. Other goroutines use only its atomic fields and stream.
type conn struct {
	s      *Server
	client *gate.Conn
	stream net.Conn
	in     parser
	out    printer
	mem    memory

	pace     intake.Pace
	deadline time.Time // the read deadline that is set
	// since is when the time of the next command began to run: at the last read or the last success. Commands
	// that wait behind a failing one share its time, so that a pipeline does not fail 4 s at a time.
	since time.Time

	cmd     *command   // the current or last one
	visit   gate.Visit // of cmd; the credentials stay for the next
	loginBy time.Time  // zero unless the client must still log in

	db      int
	name    string
	inMulti bool // the commands of a refused transaction are arriving
	quit    bool

	born      time.Time
	idleSince atomic.Int64 // since Server.began; 0 during a command
	stranger  atomic.Bool  // loginBy is set
	dismissed atomic.Bool
	evicted   atomic.Bool // from the memory budget
}

func (s *Server) open(client *gate.Conn) gate.Session {
	c := &conn{s: s, client: client, stream: client.Stream(), born: time.Now()}
	c.mem = memory{budget: s.Gate.Memory(), port: s.port, evict: c.loseMemory}
	c.in = parser{r: bufio.NewReaderSize(c, bufferBytes), maxValue: s.Gate.MaxValue(), take: c.mem.take}
	c.out = printer{Writer: bufio.NewWriterSize(c, bufferBytes), version: 2}
	c.logOut()
	return c
}

// loseMemory interrupts a client whose memory has gone to a faster one.
func (c *conn) loseMemory() {
	c.evicted.Store(true)
	_ = c.stream.SetDeadline(longAgo)
}

// Waiting implements gate.Session.
func (c *conn) Waiting() (gate.Wait, time.Duration) {
	idleSince := time.Duration(c.idleSince.Load())
	switch {
	case c.dismissed.Load():
		return gate.Busy, 0
	case c.stranger.Load():
		return gate.Stranger, time.Since(c.born)
	case idleSince != 0:
		return gate.Idle, time.Since(c.s.began) - idleSince
	}
	return gate.Busy, 0
}

// Evict implements gate.Session.
func (c *conn) Evict() { c.Drain() }

// Drain implements gate.Session.
func (c *conn) Drain() {
	c.dismissed.Store(true)
	_ = c.stream.SetReadDeadline(longAgo)
}

// Serve implements gate.Session.
func (c *conn) Serve() {
	if c.client.Unwelcome() {
		c.s.port.CountRefusal()
		_ = c.stream.SetWriteDeadline(time.Now().Add(refuseWithin))
		_, _ = io.WriteString(c.stream, "-ERR max number of clients reached\r\n") // fails before a TLS handshake
		return
	}
	if c.s.Gate.Guarded() { // the gate ends a TLS connection at a fixed age, even during a command
		defer time.AfterFunc(gate.SpentAfter, c.Drain).Stop()
	}
	var err error
	for err == nil && !c.quit {
		err = c.next()
	}
	c.mem.release()
	c.end(err)
}

// end sends the last replies. err is why no further command is read, or nil.
func (c *conn) end(err error) {
	broken, isBroken := errors.AsType[protocolError](err)
	if isBroken {
		c.out.failure(invalid(broken.Error()))
	}
	tooSlow := c.evicted.Load() || errors.Is(err, os.ErrDeadlineExceeded)
	if (isBroken || tooSlow) && !c.dismissed.Load() {
		c.s.cut.Add(1)
		c.s.log.Info("cut", "Redis client cut off", "from", c.stream.RemoteAddr().String(), "reason", err)
	}
	hasSent := !c.since.IsZero()
	if c.out.Flush() == nil && hasSent {
		c.linger()
	}
}

// linger lets the client read its last replies. Closing with unread input would reset the connection, and
// might destroy them.
func (c *conn) linger() {
	if half, ok := c.stream.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_ = c.stream.SetReadDeadline(time.Now().Add(lingerFor))
		_, _ = io.Copy(io.Discard, c.stream)
	}
}

// next reads and answers one command.
func (c *conn) next() error {
	c.idleSince.Store(int64(max(1, time.Since(c.s.began))))
	if _, err := c.in.r.Peek(1); err != nil {
		return err
	}
	c.idleSince.Store(0)
	c.pace.Begin(time.Since(c.s.began))
	limit := maxCommand
	if !c.loginBy.IsZero() {
		limit = maxLogin
	}
	args, refused, err := c.in.next(limit)
	c.pace.End()
	if err != nil {
		return err
	}
	if !c.mem.work() {
		return errEvicted
	}
	if len(args) > 0 || refused != nil {
		c.execute(args, refused)
	}
	if c.mem.account != nil { // the reply may be large
		err = c.out.Flush()
	}
	c.mem.release()
	return err
}

// Read feeds the parser. It first sends the replies so far, since the client may be waiting for them.
func (c *conn) Read(p []byte) (int, error) {
	if err := c.out.Flush(); err != nil {
		return 0, err
	}
	deadline := c.loginBy
	if due := c.pace.Due(); due != 0 && deadline.IsZero() {
		deadline = c.s.began.Add(due)
	}
	if !deadline.Equal(c.deadline) {
		c.deadline = deadline
		_ = c.stream.SetReadDeadline(deadline)
	}
	switch { // only now, because the line above may have undone their deadline
	case c.dismissed.Load():
		return 0, errDismissed
	case c.evicted.Load():
		return 0, errEvicted
	}
	n, err := c.stream.Read(p)
	if n > 0 {
		c.since = time.Now()
		if c.pace.Due() != 0 {
			c.pace.Moved(n)
		}
		c.moved(n)
	}
	return n, err
}

// Write sends replies, and fails if the client takes them too slowly.
func (c *conn) Write(p []byte) (written int, err error) {
	c.visit.Leave() // a reply is printed last, so the work is done
	c.mem.await()
	for written < len(p) && err == nil {
		began := time.Now()
		_ = c.stream.SetWriteDeadline(began.Add(writeTimeout))
		if c.evicted.Load() {
			return written, errEvicted
		}
		var n int
		n, err = c.stream.Write(p[written:min(len(p), written+pieceBytes)])
		written += n
		c.since = c.since.Add(time.Since(began)) // the next command does not pay for a slow reader
		c.moved(n)
	}
	return written, err
}

// moved counts bytes that were sent or received.
func (c *conn) moved(n int) {
	if c.mem.account != nil {
		c.mem.account.Moved(n)
	}
	c.visit.Charge(0, n)
}

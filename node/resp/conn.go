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
	"github.com/quoratedb/quorate/node/guard"
	"github.com/quoratedb/quorate/node/step"
)

const (
	bufferBytes = 16 << 10
	// loginTimeout is how long a client may stay connected to a guarded node without valid credentials.
	loginTimeout = 10 * time.Second
	// A client must take each piece of its replies within writeTimeout.
	pieceBytes   = 256 << 10
	writeTimeout = 10 * time.Second
	// lingerFor is how long input is discarded before a connection is closed.
	lingerFor = 500 * time.Millisecond
)

var (
	errDismissed = errors.New("the node has asked the client to leave")
	errEvicted   = errors.New("the client is slow, and others need the memory")
	longAgo      = time.Unix(1, 0)
)

// conn is one client's connection. Other goroutines use only its atomic fields and nc.
type conn struct {
	s      *Server
	nc     net.Conn
	id     int64
	client *step.Client
	in     parser
	out    printer
	mem    memory

	pace     intake.Pace
	deadline time.Time // the read deadline that is set
	// since is when the time of the next command began to run: at the last read or the last success. Commands
	// that wait behind a failing one share its time, so that a pipeline does not fail 4 s at a time.
	since time.Time

	guard   *guard.Conn   // nil without --trust
	who     *guard.Caller // nil until the guard has accepted the client
	loginBy time.Time     // zero unless the client must still log in

	db      int
	name    string
	inMulti bool // the commands of a refused transaction are arriving
	quit    bool

	idleSince atomic.Int64 // since Server.began; 0 during a command
	stranger  atomic.Bool  // loginBy is set
	dismissed atomic.Bool
	evicted   atomic.Bool // from the memory budget
}

func newConn(s *Server, nc net.Conn, id int64) *conn {
	c := &conn{s: s, nc: nc, id: id, client: step.ClientAt(nc.RemoteAddr().String())}
	c.mem = memory{budget: s.Memory, evict: func() {
		c.evicted.Store(true)
		_ = nc.SetDeadline(longAgo)
	}}
	c.in = parser{r: bufio.NewReaderSize(c, bufferBytes), maxValue: s.MaxValue, take: c.mem.take}
	c.out = printer{Writer: bufio.NewWriterSize(c, bufferBytes), version: 2}
	if c.guard, _ = nc.(*guard.Conn); c.guard != nil {
		c.setCaller(nil)
	}
	return c
}

// dismiss ends the connection once the commands that have been read are answered.
func (c *conn) dismiss() {
	c.dismissed.Store(true)
	_ = c.nc.SetReadDeadline(longAgo)
}

func (c *conn) serve() {
	if c.guard != nil { // the guard ends a TLS connection at a fixed age, even during a command
		defer time.AfterFunc(guard.SpentAfter, c.dismiss).Stop()
	}
	var err error
	for err == nil && !c.quit {
		err = c.next()
	}
	c.mem.release()
	var broken protocolError
	if errors.As(err, &broken) {
		c.out.failure(invalid(broken.Error()))
	}
	if !c.dismissed.Load() && (broken != "" || c.evicted.Load() || errors.Is(err, os.ErrDeadlineExceeded)) {
		c.s.cut.Add(1)
		c.s.log.Info("cut", "Redis client cut off", "from", c.nc.RemoteAddr().String(), "reason", err)
	}
	if c.out.Flush() == nil && !c.since.IsZero() {
		c.linger()
	}
	_ = c.nc.Close()
	c.s.remove(c)
}

// linger lets the client read its last replies. Closing with unread input would reset the connection, and
// might destroy them.
func (c *conn) linger() {
	if half, ok := c.nc.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_ = c.nc.SetReadDeadline(time.Now().Add(lingerFor))
		_, _ = io.Copy(io.Discard, c.nc)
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
		_ = c.nc.SetReadDeadline(deadline)
	}
	switch { // only now, because the line above may have undone their deadline
	case c.dismissed.Load():
		return 0, errDismissed
	case c.evicted.Load():
		return 0, errEvicted
	}
	n, err := c.nc.Read(p)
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
	c.mem.await()
	for written < len(p) && err == nil {
		began := time.Now()
		_ = c.nc.SetWriteDeadline(began.Add(writeTimeout))
		if c.evicted.Load() {
			return written, errEvicted
		}
		var n int
		n, err = c.nc.Write(p[written:min(len(p), written+pieceBytes)])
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
	if c.who != nil {
		c.who.Charge(0, n)
	}
}

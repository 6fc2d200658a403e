package gossip

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"
	"github.com/quoratedb/quorate/internal/trust"
)

const (
	// maxStreams bounds inbound streams. At the limit the oldest is closed: a real one lasts only
	// milliseconds.
	maxStreams = 64
	// statesMax bounds the members, including dead ones, that a stream may announce. memberlist allocates
	// for them in advance.
	statesMax = 4 * membersMax
	// headerMax bounds the header before the members, normally about 40 bytes.
	headerMax = 128
	// streamMax bounds a whole stream: a member takes about 120 bytes besides its metadata.
	streamMax = statesMax * (memberlist.MetaMaxSize + 128)
)

// Types of memberlist's stream messages. The others are for user data, compression and encryption, which
// quorate does not use.
const (
	streamPing     = 0
	streamAck      = 2
	streamPushPull = 6
	streamError    = 13
	streamLabel    = 244
	streamTLS      = 22 // not memberlist's: the start of a handshake
)

var errStream = errors.New("not a quorate gossip message")

// guarded is a stream whose header is checked before memberlist reads it. memberlist would trust the
// header and allocate up to 100 MiB for members and 20 MiB for user data.
type guarded struct {
	net.Conn
	gate    trust.Gate    // of an inbound stream, which the first read secures
	secure  net.Conn      // carries the data once that is done
	r       *bufio.Reader // nil before the first read
	read    int           // bytes
	refused error
	closed  func()
}

func (g *guarded) Read(p []byte) (int, error) {
	if g.r == nil && g.refused == nil {
		g.refused = g.begin()
	}
	if g.refused != nil {
		return 0, g.refused
	}
	n, err := g.r.Read(p)
	g.read += n
	if g.read > streamMax {
		g.refused = fmt.Errorf("%w: longer than %d bytes", errStream, streamMax)
	}
	return n, err
}

// begin runs at the first read, under memberlist's deadline.
func (g *guarded) begin() (err error) {
	g.secure, err = g.gate.Accept(g.Conn)
	if errors.Is(err, trust.ErrPlain) {
		tellError(g.secure, err)
	}
	if err != nil {
		return err
	}
	g.r = bufio.NewReader(g.secure)
	return g.check()
}

// tellError answers a stream with memberlist's error message, which fails the caller's join with that text.
func tellError(c net.Conn, why error) {
	b := bytes.NewBuffer([]byte{streamError})
	if codec.NewEncoder(b, &codec.MsgpackHandle{}).Encode(struct{ Error string }{why.Error()}) == nil {
		_, _ = c.Write(b.Bytes())
		_, _ = io.CopyN(io.Discard, c, streamMax) // closing with unread data would discard the answer
	}
}

func (g *guarded) Write(p []byte) (int, error) {
	if g.secure != nil {
		return g.secure.Write(p)
	}
	return g.Conn.Write(p)
}

func (g *guarded) Close() error {
	g.closed()
	return g.Conn.Close()
}

// check validates the first message without consuming it.
func (g *guarded) check() error {
	b, err := g.r.Peek(1)
	at := 0
	if err == nil && b[0] == streamLabel {
		b, err = g.r.Peek(2)
		if err == nil {
			at = 2 + int(b[1])
			b, err = g.r.Peek(at + 1)
		}
	}
	if err != nil {
		return err
	}
	switch kind := b[at]; kind {
	case streamPing, streamAck, streamError:
		return nil
	case streamPushPull:
		return g.checkHeader(at + 1)
	case streamTLS:
		return fmt.Errorf("%w: the caller speaks TLS, but this node runs without --trust", errStream)
	default:
		return fmt.Errorf("%w: type %d", errStream, kind)
	}
}

// checkHeader validates the header at the given offset. Its length is unknown until it decodes.
func (g *guarded) checkHeader(at int) error {
	var header struct {
		Nodes, UserStateLen int
		Join                bool
	}
	for n := at + 1; ; n++ {
		if _, err := g.r.Peek(n); err != nil {
			return err
		}
		b, _ := g.r.Peek(min(g.r.Buffered(), at+headerMax))
		if codec.NewDecoder(bytes.NewReader(b[at:]), &codec.MsgpackHandle{}).Decode(&header) == nil {
			break
		}
		n = len(b)
		if n >= at+headerMax {
			return fmt.Errorf("%w: its header does not decode", errStream)
		}
	}
	if header.Nodes < 0 || header.Nodes > statesMax || header.UserStateLen != 0 {
		return fmt.Errorf("%w: it announces %d members and %d bytes of user data", errStream, header.Nodes, header.UserStateLen)
	}
	return nil
}

// streams passes inbound streams on to memberlist.
type streams struct {
	gate trust.Gate
	out  chan net.Conn
	done chan struct{}
	wg   sync.WaitGroup

	mu   sync.Mutex
	open []*guarded // oldest first
}

func newStreams(in <-chan net.Conn, gate trust.Gate) *streams {
	s := &streams{gate: gate, out: make(chan net.Conn), done: make(chan struct{})}
	s.wg.Go(func() {
		for {
			select {
			case c := <-in:
				s.forward(c)
			case <-s.done:
				return
			}
		}
	})
	return s
}

func (s *streams) forward(c net.Conn) {
	g := s.keep(c)
	select {
	case s.out <- g:
	case <-s.done:
		_ = g.Close()
	}
}

// keep tracks a new stream, and closes the oldest if there are too many.
func (s *streams) keep(c net.Conn) *guarded {
	g := &guarded{Conn: c, gate: s.gate}
	g.closed = func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.open = slices.DeleteFunc(s.open, func(o *guarded) bool { return o == g })
	}
	s.mu.Lock()
	s.open = append(s.open, g)
	var oldest *guarded
	if len(s.open) > maxStreams {
		oldest = s.open[0]
	}
	s.mu.Unlock()
	if oldest != nil {
		_ = oldest.Close()
	}
	return g
}

// stop ends the goroutine and closes the open streams. The sender must have stopped already.
func (s *streams) stop() {
	close(s.done)
	s.wg.Wait()
	s.mu.Lock()
	open := slices.Clone(s.open)
	s.mu.Unlock()
	for _, g := range open {
		_ = g.Close()
	}
}

package gossip

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"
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
)

var errStream = errors.New("not a quorate gossip message")

// guarded is a stream whose header is checked before memberlist reads it. memberlist would trust the
// header and allocate up to 100 MiB for members and 20 MiB for user data.
type guarded struct {
	net.Conn
	r       *bufio.Reader // nil before the first read
	read    int           // bytes
	refused error
	closed  func()
}

func (g *guarded) Read(p []byte) (int, error) {
	if g.r == nil {
		g.r = bufio.NewReader(g.Conn)
		g.refused = g.check()
	}
	if g.refused != nil {
		return 0, g.refused
	}
	n, err := g.r.Read(p)
	if g.read += n; g.read > streamMax {
		g.refused = fmt.Errorf("%w: longer than %d bytes", errStream, streamMax)
	}
	return n, err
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
		if b, err = g.r.Peek(2); err == nil {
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
		if n = len(b); n >= at+headerMax {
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
	out  chan net.Conn
	done chan struct{}
	wg   sync.WaitGroup

	mu   sync.Mutex
	open []*guarded // oldest first
}

func newStreams(in <-chan net.Conn) *streams {
	s := &streams{out: make(chan net.Conn), done: make(chan struct{})}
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
	g := &guarded{Conn: c}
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

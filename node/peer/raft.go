package peer

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/quoratedb/quorate/hashring"
)

const (
	// maxStreams bounds raw streams that wait for Accept: a Raft group has at most
	// five voters, each with a few streams.
	maxStreams = 32
	// maxStreamsOf bounds the accepted streams per member, and for all non-members together. Raft needs
	// half as many and keeps about 300 KiB for each. At the limit the oldest is closed.
	maxStreamsOf = 8
	// nonMemberBytes bounds a stream from a store that is not a known member. It must fit a snapshot,
	// because a node without a ring does not know the leader yet.
	nonMemberBytes = hashring.MaxStateBytes + 1<<20
)

var errLongStream = errors.New("too many bytes from a store that is not a member")

// Layer provides raw streams for Raft on the transport's port. It implements net.Listener and does not
// interpret anything after the hello.
type Layer struct {
	t        *Transport
	incoming chan net.Conn
	done     chan struct{}
	once     sync.Once

	mu       sync.Mutex
	accepted []*stream // open streams, oldest first
}

// stream is an inbound Raft connection.
type stream struct {
	net.Conn
	l    *Layer
	from hashring.SID
	born time.Time
	read int64 // bytes
}

// Read fails once a non-member has sent too much, because Raft does not limit message sizes.
func (s *stream) Read(p []byte) (int, error) {
	if s.read > nonMemberBytes && !s.l.t.cfg.Member(s.from) {
		return 0, errLongStream
	}
	n, err := s.Conn.Read(p)
	s.read += int64(n)
	return n, err
}

// Close is idempotent.
func (s *stream) Close() error {
	s.l.mu.Lock()
	s.l.accepted = slices.DeleteFunc(s.l.accepted, func(o *stream) bool { return o == s })
	s.l.mu.Unlock()
	return s.Conn.Close()
}

// keep tracks a new stream and enforces maxStreamsOf.
func (l *Layer) keep(c net.Conn, from hashring.SID) *stream {
	s := &stream{Conn: c, l: l, from: from, born: time.Now()}
	member := l.t.cfg.Member(from)
	var oldest *stream
	n := 0
	l.mu.Lock()
	for _, o := range l.accepted {
		if o.from == from || !member && !l.t.cfg.Member(o.from) {
			n++
			if oldest == nil {
				oldest = o
			}
		}
	}
	l.accepted = append(l.accepted, s)
	l.mu.Unlock()
	if n >= maxStreamsOf {
		l.t.count.evicted.Add(1)
		_ = oldest.Close()
	}
	return s
}

// closeUnwanted closes the streams that are no longer trusted, and those of stores that are still not known
// members after nonMemberTime.
func (l *Layer) closeUnwanted() {
	var late []*stream
	l.mu.Lock()
	for _, s := range l.accepted {
		if time.Since(s.born) > nonMemberTime && !l.t.cfg.Member(s.from) || l.t.cfg.Gate.Check(s.Conn) != nil {
			late = append(late, s)
		}
	}
	l.mu.Unlock()
	for _, s := range late {
		_ = s.Close()
	}
}

func newLayer(t *Transport) *Layer {
	return &Layer{t: t, incoming: make(chan net.Conn, maxStreams), done: make(chan struct{})}
}

// Accept returns the next stream opened by a node of this cluster, or net.ErrClosed after Close.
func (l *Layer) Accept() (net.Conn, error) {
	select {
	case c := <-l.incoming:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Close unblocks Accept and closes the streams not yet accepted. The transport keeps running.
func (l *Layer) Close() error {
	l.once.Do(func() { close(l.done) })
	for {
		select {
		case c := <-l.incoming:
			_ = c.Close()
		default:
			return nil
		}
	}
}

// Addr returns the transport's address.
func (l *Layer) Addr() net.Addr { return l.t.Addr() }

// Dial opens a stream to the store target (zero: any) at addr, which must be in the same cluster. timeout
// (0: two seconds) covers connecting and the hello. It fails with a *RefusedError or a network error.
func (l *Layer) Dial(addr string, target hashring.SID, timeout time.Duration) (net.Conn, error) {
	if timeout <= 0 {
		timeout = handshakeTimeout
	}
	dial := func() (net.Conn, error) {
		ctx, cancel := context.WithTimeout(l.t.ctx, timeout)
		defer cancel()
		c, _, err := l.t.dial(ctx, addr, kindRaft, target)
		return c, err
	}
	c, err := dial()
	if err != nil || l.t.cfg.Gate.Dir == nil {
		return c, err
	}
	return &renewing{Conn: c, current: c, t: l.t, dial: dial}, nil
}

// serveRaft passes an inbound stream to Accept.
func (t *Transport) serveRaft(nc net.Conn, mine, from Hello) {
	select {
	case <-t.raft.done:
		t.refuse(nc, mine, &RefusedError{Code: RefusedBusy, Remote: from, Reason: mine.Node + " is not accepting Raft streams"})
		return
	default:
	}
	if !t.accept(nc, mine) {
		return
	}
	c := t.raft.keep(nc, from.SID)
	select {
	case t.raft.incoming <- c:
		select {
		case <-t.raft.done: // closed meanwhile: nobody will accept it
			_ = t.raft.Close()
		default:
		}
	default:
		t.log.Warn("streams", "Raft stream dropped", "other", from.Node, "waiting", maxStreams)
		_ = c.Close()
	}
}

package peer

import (
	"cmp"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/quoratedb/quorate/internal/trust"
)

const (
	// maxPending bounds the connections that have not yet sent their hello or control request. At the
	// limit the oldest is closed: a real peer needs only milliseconds.
	maxPending = 256
	// acceptPause is the delay after a failed accept, usually for lack of file descriptors.
	acceptPause = 50 * time.Millisecond
)

// pendingSet holds the connections that count toward maxPending, oldest first.
type pendingSet struct {
	mu       sync.Mutex
	conns    []net.Conn
	isClosed bool
}

// add adds c and returns the connection to close, if any: the oldest, or c itself if the set is closed.
func (s *pendingSet) add(c net.Conn) (evicted net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed {
		return c
	}
	if len(s.conns) >= maxPending {
		evicted = s.conns[0]
		s.conns = slices.Delete(s.conns, 0, 1)
	}
	s.conns = append(s.conns, c)
	return evicted
}

// remove removes c. It returns false if c has already been evicted and closed.
func (s *pendingSet) remove(c net.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.Index(s.conns, c)
	if i >= 0 {
		s.conns = slices.Delete(s.conns, i, i+1)
	}
	return i >= 0
}

func (s *pendingSet) closeAll() {
	s.mu.Lock()
	s.isClosed = true
	conns := s.conns
	s.conns = nil
	s.mu.Unlock()
	for _, c := range conns {
		_ = c.Close()
	}
}

func (t *Transport) acceptLoop() {
	for {
		c, err := t.ln.Accept()
		if err != nil {
			if t.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			t.log.Warn("accept", "accept failed on the peer port", "error", err)
			select {
			case <-time.After(acceptPause):
				continue
			case <-t.ctx.Done():
				return
			}
		}
		t.count.accepted.Add(1)
		if evicted := t.pending.add(c); evicted != nil {
			t.count.evicted.Add(1)
			_ = evicted.Close()
		}
		t.wg.Go(func() { t.serveConn(c) })
	}
}

// serveConn reads a connection's hello and serves it.
func (t *Transport) serveConn(raw net.Conn) {
	_ = raw.SetDeadline(time.Now().Add(handshakeTimeout))
	defer t.pending.remove(raw)
	c, p, err := t.readHello(raw)
	isCall := err == nil && kind(p.code) == kindControl // stays pending until its request arrives
	if !isCall && !t.pending.remove(raw) {              // evicted, or closed by Close
		_ = c.Close()
		return
	}
	if errors.Is(err, trust.ErrPlain) {
		t.refuse(c, Hello{}, &RefusedError{Code: RefusedTrust, Reason: err.Error()}) // a stranger learns nothing about this node
		return
	}
	if err != nil {
		t.count.garbage.Add(1)
		t.log.Info("garbage", "stray connection on the peer port", "from", raw.RemoteAddr().String(), "error", err)
		_ = c.Close()
		return
	}
	k, mine := kind(p.code), t.cfg.Self()
	if refusal := t.identify(c, &p.hello); refusal != nil {
		t.refuse(c, mine, refusal)
		return
	}
	refusal, here := t.checkHello(k, mine, p.hello), mine.SID
	if k == kindControl && refusal != nil && refusal.Code == RefusedCheck {
		refusal = nil // a refused node may ask why; Config.Control decides what else it may call
	}
	if k == kindRaft {
		here = t.cfg.Voter()
	}
	// A replacement store that dials its predecessor reaches itself. That is not a cloned store.
	_, self := t.dialling.Load(raw.RemoteAddr().String())
	expectsAnother := !p.target.IsZero() && p.target != here
	if expectsAnother && (refusal == nil || self) {
		has := " has " + here.String()
		if here.IsZero() && k == kindRaft {
			has = " has not started Raft yet"
		}
		refusal = &RefusedError{
			Code:   RefusedTarget,
			Remote: p.hello,
			Reason: "store " + p.target.String() + " was expected, " + mine.Node + has,
		}
	}
	if refusal != nil {
		t.refuse(c, mine, refusal)
		return
	}
	switch k {
	case kindControl:
		t.serveCall(raw, c, mine, p.hello)
	case kindRaft:
		t.serveRaft(c, mine, p.hello)
	default:
		t.servePeer(c, k, mine, p.hello)
	}
}

// readHello secures a connection and reads its preface. It fails with trust.ErrPlain only after a valid one.
func (t *Transport) readHello(raw net.Conn) (net.Conn, preface, error) {
	c, refused := t.cfg.Gate.Accept(raw)
	if c == nil {
		return raw, preface{}, refused
	}
	p, err := readPreface(c)
	return c, p, cmp.Or(err, refused)
}

// refuse sends a refusal, which both sides log, and closes the connection.
func (t *Transport) refuse(c net.Conn, mine Hello, refusal *RefusedError) {
	t.count.refused.Add(1)
	t.reportForeign(refusal, c.RemoteAddr().String())
	t.log.Warn("refused "+refusal.Remote.SID.String(), "peer refused", "store", refusal.Remote.SID.Short(), "other", refusal.Remote.Node,
		"from", c.RemoteAddr().String(), "reason", refusal.Reason)
	answer := preface{code: byte(refusal.Code), hello: mine, reason: refusal.Reason}
	_, _ = c.Write(answer.append(nil))
	_ = c.Close()
}

// accept completes the handshake and clears its deadline.
func (t *Transport) accept(c net.Conn, mine Hello) bool {
	answer := preface{hello: mine}
	if _, err := c.Write(answer.append(nil)); err != nil {
		_ = c.Close()
		return false
	}
	_ = c.SetDeadline(time.Time{})
	return true
}

// servePeer reads from an accepted peer connection until it ends.
func (t *Transport) servePeer(nc net.Conn, k kind, mine, theirs Hello) {
	p := t.peer(theirs.SID)
	if p == nil {
		t.refuse(nc, mine, &RefusedError{Code: RefusedBusy, Remote: theirs, Reason: mine.Node + " has too many peers or is stopping"})
		return
	}
	if !t.accept(nc, mine) {
		return
	}
	c := newConn(nc, p.link(k), theirs, false)
	if !p.add(c) {
		_ = nc.Close()
		return
	}
	c.read()
}

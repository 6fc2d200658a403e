package ringraft

import (
	"errors"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"github.com/quoratedb/quorate/hashring"
)

// Layer provides raw streams on the peer port. Package node/peer implements it.
type Layer interface {
	Accept() (net.Conn, error)
	Close() error
	Addr() net.Addr
	// Dial fails unless Raft.Voter of the node at addr equals target.
	Dial(addr string, target hashring.SID, timeout time.Duration) (net.Conn, error)
}

var errNoAddress = errors.New("the store's address is not known")

// errPaused is returned by streams while Config.Paused is true.
var errPaused = errors.New("raft traffic is paused")

// streams adapts a Layer to raft.StreamLayer. It tracks open streams so that Close can interrupt pending
// calls.
type streams struct {
	Layer
	paused func() bool
	group  func() uint64 // returns this store's Raft group

	mu     sync.Mutex
	conns  map[*stream]struct{}
	closed bool
}

type stream struct {
	net.Conn
	of *streams
}

func newStreams(l Layer, paused func() bool, group func() uint64) *streams {
	if paused == nil {
		paused = func() bool { return false }
	}
	return &streams{Layer: l, paused: paused, group: group, conns: map[*stream]struct{}{}}
}

func (s *streams) keep(c net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	k := &stream{Conn: c, of: s}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil, errors.Join(net.ErrClosed, c.Close())
	}
	s.conns[k] = struct{}{}
	return k, nil
}

func (s *streams) Accept() (net.Conn, error) {
	c, err := s.Layer.Accept()
	return s.keep(checkSenders(c), err)
}

func (s *streams) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if s.paused() {
		return nil, errPaused
	}
	at, target := splitTarget(addr)
	if target.IsZero() {
		return nil, errNoAddress // raft fell back to its configured address, which has no store id
	}
	c, err := s.Layer.Dial(at, Voter(target, s.group()), timeout)
	if other, ok := c.(identified); ok && !other.SpeaksFor(target) { // its answers would count as the target's votes
		return nil, errors.Join(errImpostor, c.Close())
	}
	return s.keep(c, err)
}

func (s *streams) Close() error {
	s.mu.Lock()
	s.closed = true
	conns := s.conns
	s.conns = map[*stream]struct{}{}
	s.mu.Unlock()
	errs := []error{s.Layer.Close()}
	for c := range conns {
		if err := c.Conn.Close(); !errors.Is(err, net.ErrClosed) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

func (c *stream) Close() error {
	c.of.mu.Lock()
	delete(c.of.conns, c)
	c.of.mu.Unlock()
	return c.Conn.Close()
}

func (c *stream) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err == nil && c.of.paused() {
		return 0, errPaused
	}
	return n, err
}

func (c *stream) Write(p []byte) (int, error) {
	if c.of.paused() {
		return 0, errPaused
	}
	return c.Conn.Write(p)
}

// transport wraps raft's network transport to track each follower's match index, which raft does not
// expose. A new member must not vote until it has caught up.
type transport struct {
	*raft.NetworkTransport

	mu      sync.Mutex
	term    uint64
	matched map[raft.ServerID]uint64
}

// AppendEntries implements raft.Transport.
func (t *transport) AppendEntries(
	id raft.ServerID,
	target raft.ServerAddress,
	args *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	err := t.NetworkTransport.AppendEntries(id, target, args, resp)
	if err == nil && resp.Success {
		t.mu.Lock()
		if args.Term > t.term {
			t.term = args.Term
			clear(t.matched)
		}
		if at := args.PrevLogEntry + uint64(len(args.Entries)); args.Term == t.term && at > t.matched[id] {
			t.matched[id] = at
		}
		t.mu.Unlock()
	}
	return err
}

// match returns the highest index that id is known to hold in this term.
func (t *transport) match(id raft.ServerID) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.matched[id]
}

// addresses implements raft.ServerAddressProvider, because a store's address may have changed since the
// Raft configuration was written.
type addresses struct{ of func(raft.ServerID) string }

func (a addresses) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if addr := a.of(id); addr != "" {
		return raft.ServerAddress(addr) + targetMark + raft.ServerAddress(id), nil
	}
	return "", errNoAddress
}

// targetMark separates an address from the intended store's id. raft dials by address only, and a new
// store at a lost store's address must not vote on its behalf.
const targetMark = "#"

func splitTarget(addr raft.ServerAddress) (at string, target hashring.SID) {
	at, id, ok := strings.Cut(string(addr), targetMark)
	if ok {
		target, _ = hashring.ParseSID(id) // ServerAddr formatted it
	}
	return at, target
}

// EncodePeer returns the address to advertise, without the store id.
func (t *transport) EncodePeer(id raft.ServerID, addr raft.ServerAddress) []byte {
	at, _ := splitTarget(raft.ServerAddress(t.NetworkTransport.EncodePeer(id, addr)))
	return []byte(at)
}

package peer

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/clustertime"
	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/internal/limitlog"
	"github.com/quoratedb/quorate/internal/socket"
	"github.com/quoratedb/quorate/internal/trust"
	"github.com/quoratedb/quorate/node/loop"
	"github.com/quoratedb/quorate/node/step"
)

const (
	// maxPeers bounds the table of stores.
	maxPeers = 1024
	// maxNonMembers bounds the peers that are not known members: stores that have just joined, or forged
	// ids. At the limit the oldest is closed.
	maxNonMembers = 64
	// nonMemberTime is how long a store may stay connected without being a known member. A new ring
	// normally arrives within a second; otherwise the store dials again.
	nonMemberTime = 10 * time.Second
	// defaultUnfinished is the default size of Config.Unfinished. It fits seven messages of the maximum
	// size, or a typical one from each of a hundred peers.
	defaultUnfinished = 256 << 20
	// handshakeTimeout covers connecting and exchanging hellos: three round trips, or five if a peer declines TLS.
	handshakeTimeout = 2 * time.Second
)

// Config is what a transport needs from its node. Self is required.
type Config struct {
	Self func() Hello
	// Check may refuse a hello with an error, whose text is sent to the peer. It runs after the transport
	// has compared feature levels, cluster ids and store ids. It cannot refuse inbound control calls.
	Check func(Hello) error
	// Deliver is called by the connection's reader and must not block. It takes ownership of the
	// message and its bytes.
	Deliver func(step.Message)
	// Loop, if set, reads the connections for small messages.
	Loop *loop.Loop
	// Member reports whether a store is a known member of the cluster. Only a few others may connect, and
	// only briefly. If nil, every store is a member.
	Member func(hashring.SID) bool
	// Unfinished bounds the memory for large messages and control calls being received, and for answers
	// being sent. If nil, the limit is 256 MiB.
	Unfinished *intake.Budget
	// Control serves a call. ctx ends at the caller's deadline or when it hangs up. The caller receives
	// any error as a *RemoteError.
	Control func(ctx context.Context, from Hello, method string, payload []byte) ([]byte, error)
	// Down is called when the connection to a store is lost or cannot be made: once per outage, and again
	// whenever a failed dial drops messages. Up is called after a successful handshake. One goroutine
	// makes these calls, in order.
	Down func(hashring.SID)
	Up   func(Hello)
	// Clocks reads this node's clocks, which pings carry. If nil, they are the system's.
	Clocks func() clustertime.Reading
	// Clocked, if set, is called when Transport.Clock first knows a store's clock. It must not block.
	Clocked func(hashring.SID)
	// Foreign, if set, is called on contact with a node of another cluster. It must not block.
	Foreign func(h Hello, addr string)
	// Voter returns the store id that inbound Raft streams must name; by default that of Self. A node with
	// a damaged store presents a different id to its peers but keeps voting under the old one.
	Voter func() hashring.SID
	// Dial connects; nil: TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Gate secures connections with mutual TLS. The zero value leaves them plain.
	Gate trust.Gate
	// Owns reports whether the node named by a certificate may use a store id. If nil, any may.
	Owns func(node string, sid hashring.SID) bool
	Log  *slog.Logger // nil: the default logger
}

// Transport sends and receives for one node.
type Transport struct {
	cfg   Config
	ln    net.Listener
	log   *limitlog.Logger
	raft  *Layer
	ctx   context.Context // ends with Close
	stop  context.CancelFunc
	wg    sync.WaitGroup
	notes notifier
	count counters
	self  hashring.SID // a store's id never changes

	callID    atomic.Uint64
	unflushed unflushed

	pending  pendingSet
	dialling sync.Map      // local addresses of outbound handshakes, to detect dialling oneself
	control  chan struct{} // slots of served calls
	mu       sync.Mutex
	peers    atomic.Pointer[map[hashring.SID]*peer] // replaced under mu, never changed
	isClosed bool
}

// New starts a transport on ln. Close closes ln.
func New(ln net.Listener, cfg Config) *Transport {
	if cfg.Log == nil {
		cfg.Log = slog.Default()
	}
	if cfg.Dial == nil {
		cfg.Dial = socket.Dial
	}
	if cfg.Voter == nil {
		cfg.Voter = func() hashring.SID { return cfg.Self().SID }
	}
	if cfg.Member == nil {
		cfg.Member = func(hashring.SID) bool { return true }
	}
	if cfg.Owns == nil {
		cfg.Owns = func(string, hashring.SID) bool { return true }
	}
	if cfg.Unfinished == nil {
		cfg.Unfinished = intake.New(defaultUnfinished, nil)
	}
	if cfg.Clocks == nil {
		cfg.Clocks = systemClocks()
	}
	t := &Transport{cfg: cfg, ln: ln, log: limitlog.New(cfg.Log), control: make(chan struct{}, maxCalls), self: cfg.Self().SID}
	t.ctx, t.stop = context.WithCancel(context.Background())
	t.peers.Store(&map[hashring.SID]*peer{})
	t.raft = newLayer(t)
	t.notes.init()
	t.wg.Go(t.acceptLoop)
	t.wg.Go(t.janitor)
	t.wg.Go(t.notifyLoop)
	return t
}

// Addr returns the listen address.
func (t *Transport) Addr() net.Addr { return t.ln.Addr() }

// Raft returns the layer for raw streams.
func (t *Transport) Raft() *Layer { return t.raft }

// SetPeers sets the addresses of the stores to stay connected to. Other stores are no longer dialled, but
// their inbound connections stay open.
func (t *Transport) SetPeers(addrs map[hashring.SID]string) {
	for sid, addr := range addrs {
		if sid == t.self {
			continue
		}
		if p := t.peer(sid); p != nil {
			p.setAddr(addr)
		}
	}
	for sid, p := range *t.peers.Load() {
		if _, ok := addrs[sid]; !ok {
			p.setAddr("")
		}
	}
}

// Reach reports whether this node is connected to a store. If not, it also returns that store's reason for
// refusing this node, if any.
func (t *Transport) Reach(sid hashring.SID) (connected bool, refused string) {
	p := (*t.peers.Load())[sid]
	if p == nil {
		return false, ""
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.small.mu.Lock()
	defer p.small.mu.Unlock()
	// A peer that refuses this store still dials it, and hangs up right after the hello.
	if c := p.small.best(); c != nil && (p.refusal == "" || time.Since(c.born) >= steady) {
		return true, ""
	}
	return false, p.refusal
}

// Queue queues m for the store m.To, until the next Flush at the latest. A message that does not fit or cannot
// be delivered is dropped and counted; the caller finds out through its own deadline or Down. Large values
// are not copied and must not be modified afterwards.
func (t *Transport) Queue(m step.Message) {
	to := m.Head().To
	if p := (*t.peers.Load())[to]; p != nil && p.send(m) {
		return
	}
	if p := t.peer(to); p == nil || !p.send(m) {
		t.count.dropped.Add(1)
	}
}

// peer finds or creates the entry for a store. It returns nil if the table is full, the transport is
// closed, or sid is this store.
func (t *Transport) peer(sid hashring.SID) *peer {
	p, evicted := t.find(sid)
	if evicted != nil {
		t.count.evicted.Add(1)
		evicted.close()
	}
	return p
}

// find is the locked part of peer. The caller must close the evicted non-member, if any.
func (t *Transport) find(sid hashring.SID) (p, evicted *peer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := *t.peers.Load()
	if p := old[sid]; p != nil && !p.isGone() {
		return p, nil
	}
	if t.isClosed || sid == t.self || len(old) >= maxPeers {
		return nil, nil
	}
	next := maps.Clone(old)
	if !t.cfg.Member(sid) {
		evicted = t.oldestNonMember(old)
		if evicted != nil {
			evicted.retire()
			delete(next, evicted.sid)
		}
	}
	p = newPeer(t, sid)
	if prev := old[sid]; prev != nil { // gone, and not forgotten yet
		prev.retire()
	}
	next[sid] = p
	t.peers.Store(&next)
	t.wg.Go(p.small.run)
	t.wg.Go(p.bulk.run)
	return p, evicted
}

// oldestNonMember returns the non-member to evict, or nil if there are fewer than maxNonMembers.
func (t *Transport) oldestNonMember(peers map[hashring.SID]*peer) (oldest *peer) {
	n := 0
	for sid, p := range peers {
		if t.cfg.Member(sid) {
			continue
		}
		n++
		if oldest == nil || p.born.Before(oldest.born) {
			oldest = p
		}
	}
	if n < maxNonMembers {
		return nil
	}
	return oldest
}

// forget removes a closed peer from the table.
func (t *Transport) forget(p *peer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := *t.peers.Load()
	if old[p.sid] != p {
		return
	}
	p.retire()
	next := maps.Clone(old)
	delete(next, p.sid)
	t.peers.Store(&next)
}

// Close ends every connection and waits for every goroutine. What is still in an
// outbox is lost.
func (t *Transport) Close() error {
	t.mu.Lock()
	t.isClosed = true
	t.mu.Unlock()
	t.stop()
	err := t.ln.Close()
	_ = t.raft.Close()
	t.pending.closeAll()
	for _, p := range *t.peers.Load() {
		p.close()
	}
	t.notes.close()
	t.wg.Wait()
	return err
}

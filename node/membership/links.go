package membership

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/peer"
)

// gossiper is the part of *gossip.Gossip that this package uses.
type gossiper interface {
	View() *gossip.View
	Refresh()
	JoinTried() <-chan struct{}
	Founders() (count int, found []hashring.SID)
	Copies() []string
}

// transport is the part of *peer.Transport that this package uses.
type transport interface {
	Ask(ctx context.Context, addr, method string, payload []byte) ([]byte, peer.Hello, error)
	SetPeers(map[hashring.SID]string)
}

// raftGroup is the part of *ringraft.Raft that this package uses.
type raftGroup interface {
	HasState() bool
	Bootstrap() error
	Propose(context.Context, hashring.Command) (*hashring.State, error)
	Leader() (hashring.SID, string)
	IsLeader() bool
	LeaderCh() <-chan bool
	Barrier(context.Context) error
	State() *hashring.State
	Voters() []hashring.SID
	ReconcileVoters(ctx context.Context, want []hashring.SID, addr func(hashring.SID) string) error
}

type components struct {
	gossip gossiper
	peer   transport
	raft   raftGroup
}

// errStarting rejects a call that arrives before Start. The caller retries.
var errStarting = errors.New("this node is starting")

// links reaches the other nodes: it reads gossip and makes control calls.
//
// Gossip, the peer port and Raft call back into this package as soon as they run, so some calls arrive before all
// three exist. Code that may run that early must ask started first.
type links struct {
	cfg   *Config
	self  *start
	rings *ringCopy

	parts atomic.Pointer[components] // nil until Start
}

// started reports whether Start has been called. Once true, it stays true.
func (lk *links) started() bool { return lk.parts.Load() != nil }

func (lk *links) gossip() gossiper   { return lk.parts.Load().gossip }
func (lk *links) view() *gossip.View { return lk.gossip().View() }
func (lk *links) peers() transport   { return lk.parts.Load().peer }
func (lk *links) raft() raftGroup    { return lk.parts.Load().raft }

// isOtherMember reports whether m is another node that is alive and belongs to a cluster.
func (lk *links) isOtherMember(m *gossip.Member) bool {
	isSelf := m.SID == lk.self.sid || m.SID == lk.self.alias
	return m.State == gossip.Alive && !isSelf && !m.Cluster.IsZero()
}

// callsMax bounds concurrent outgoing calls.
const callsMax = 32

// callTimeout returns the timeout of a control call. Its handler may commit through Raft and then push the ring.
func (lk *links) callTimeout() time.Duration {
	return lk.cfg.RoundTrip().Stretch(lk.cfg.Times.RPC, 4*peer.CallTrips)
}

// ask makes one control call within callTimeout.
func (lk *links) ask(ctx context.Context, addr, method string, in, out versioned) error {
	if !lk.started() {
		return errStarting
	}
	b, err := encodePayload(in)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, lk.callTimeout())
	defer cancel()
	b, from, err := lk.peers().Ask(ctx, addr, method, b)
	if err != nil {
		return err
	}
	return errors.Join(decodePayload(b, out), lk.checkAnswer(out, from))
}

// checkAnswer refuses an answer that describes another node's store as the answerer's own: a node with a
// certificate speaks only for itself (X2).
func (lk *links) checkAnswer(answer versioned, from peer.Hello) error {
	var sid hashring.SID
	switch a := answer.(type) {
	case *clusterResponse:
		sid = a.SID
	case *surveyResponse:
		sid = a.SID
	default:
		return nil
	}
	if from.Verified && !lk.rings.owns(from.Node, sid) {
		return fmt.Errorf("node %s may not answer for store %s", from.Node, sid.Short())
	}
	return nil
}

// everyLive calls f concurrently for each other live member of the cluster, and waits.
func (lk *links) everyLive(f func(gossip.Member)) {
	if !lk.started() {
		return
	}
	var wg sync.WaitGroup
	slots := make(chan struct{}, callsMax)
	for _, m := range lk.view().Members {
		if !lk.isOtherMember(&m) {
			continue
		}
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			f(m)
		})
	}
	wg.Wait()
}

// peerAddr returns a store's peer address: the one that its newest start gossips, or else the registered
// one.
func (lk *links) peerAddr(sid hashring.SID) string {
	var addr string
	var boot uint64
	if r := lk.rings.current(); r != nil {
		if st, ok := r.Store(sid); ok {
			addr, boot = st.Peer, st.Boot
		}
	}
	if !lk.started() {
		return addr
	}
	m, known := lk.view().Member(sid)
	isNewestStart := known && m.Boot >= boot
	if isNewestStart && (m.State == gossip.Alive || addr == "") {
		return m.Peer
	}
	return addr
}

// introduction returns the request with which this start presents itself to another node.
func (lk *links) introduction() clusterRequest {
	return clusterRequest{head: currentHead, Boot: lk.self.boot, Run: lk.self.runID, Starts: lk.self.remembered(), Ring: lk.rings.version()}
}

// answers reports whether a process runs the store at its registered address. This node may have taken
// over that address.
func (lk *links) answers(ctx context.Context, st *hashring.Store) bool {
	if st.Peer == lk.cfg.Peer {
		return false
	}
	var out clusterResponse
	return lk.ask(ctx, st.Peer, methodCluster, lk.introduction(), &out) == nil && out.SID == st.SID
}

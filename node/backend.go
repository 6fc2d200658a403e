package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/ringraft"
	"github.com/quoratedb/quorate/internal/buildinfo"
	"github.com/quoratedb/quorate/node/httpapi"
	"github.com/quoratedb/quorate/node/step"
)

// backend is the node as the HTTP API sees it.
type backend struct{ n *Node }

var _ httpapi.Backend = backend{}

func (b backend) Do(ctx context.Context, req *step.Request) *step.Reply {
	return b.n.router.striped.Do(ctx, req)
}

// ask hands a request to its shard and waits for the reply.
func (b backend) ask(ctx context.Context, req *step.Request) *step.Reply {
	return b.n.router.do(ctx, b.n.ring.Load(), req)
}

func (b backend) Admit(req *step.Request) bool    { return b.n.router.admit(b.n.ring.Load(), req) }
func (b backend) Ring() *hashring.Ring            { return b.n.ring.Load() }
func (b backend) RefreshRing(ctx context.Context) { b.n.membership.Refresh(ctx) }
func (b backend) Alive(sid hashring.SID) bool     { return sid == b.n.self || b.n.alive(sid) }
func (b backend) Gatherer() prometheus.Gatherer   { return b.n.registry }

func (b backend) Propose(ctx context.Context, cmd hashring.Command) (*hashring.State, error) {
	return proposeAgain(ctx, cmd, b.n.membership.Propose)
}

// proposeAgainAfter is the pause before retrying a command with an unknown outcome. The usual cause is an
// election, which takes longer.
const proposeAgainAfter = 100 * time.Millisecond

// proposeAgain retries the creation or update of a bucket, or the creation of a token, until the outcome is
// known, since they are idempotent. It does not retry a deletion: the name may belong to a new bucket by then.
func proposeAgain(ctx context.Context, cmd hashring.Command, propose func(context.Context, hashring.Command) (*hashring.State, error)) (*hashring.State, error) {
	for {
		st, err := propose(ctx, cmd)
		if !errors.Is(err, ringraft.ErrUnknown) {
			return st, err
		}
		if cmd.Kind == hashring.KindCreateBucket || cmd.Kind == hashring.KindUpdateBucket || cmd.Kind == hashring.KindCreateToken {
			select {
			case <-time.After(proposeAgainAfter):
				continue
			case <-ctx.Done():
			}
		}
		return nil, fmt.Errorf("%w: %w", hashring.ErrMaybeProposed, err)
	}
}

func (b backend) MovePrimary(ctx context.Context, partition uint32, to hashring.SID) error {
	return b.n.membership.MovePrimary(ctx, partition, to)
}

func (b backend) Self() httpapi.Self {
	id := b.n.store.Identity()
	return httpapi.Self{SID: id.SID, Node: b.n.cfg.Name, Version: buildinfo.Version, Cluster: id.Cluster, Manual: b.n.cfg.Rebalance == "manual"}
}

// nodeReport is a node's response to the control call "status".
type nodeReport struct {
	Version   string   `json:"version"`
	Keys      uint64   `json:"keys"`
	Bytes     uint64   `json:"bytes"`
	Hints     uint64   `json:"hints"`
	HintBytes uint64   `json:"hint_bytes"`
	DebtKeys  uint64   `json:"debt_keys"`
	Behind    int      `json:"behind,omitempty"` // see backend.Behind
	Testing   []string `json:"testing,omitempty"`
	// Starting is why the node does not answer as an owner yet, and Unfit why it never will with its
	// current store. Both are empty on a healthy node.
	Starting string    `json:"starting,omitempty"`
	Unfit    string    `json:"unfit,omitempty"`
	Away     []absence `json:"away,omitempty"`  // stores that it sees as down
	Dirty    []uint32  `json:"dirty,omitempty"` // partitions in which a store has missed writes that no hint covers
	Full     bool      `json:"full,omitempty"`  // its disk is below the reserve
	Lost     string    `json:"lost,omitempty"`  // a note on damaged records that cannot be repaired
	// Room is the result of roomForMoves, and Disk the space that the store uses, in bytes.
	Room       *int64             `json:"room,omitempty"`
	Disk       int64              `json:"disk,omitempty"`
	Rate       int64              `json:"rate,omitempty"` // bytes per second that background work may use
	Dead       int64              `json:"dead,omitempty"` // the part of Disk that holds deleted or overwritten data
	Reclaiming bool               `json:"reclaiming,omitempty"`
	Trust      *httpapi.NodeTrust `json:"trust,omitempty"`
	Open       bool               `json:"open,omitempty"` // see Node.isOpen
	// Foreign lists the other clusters that it has encountered.
	Foreign []httpapi.ForeignCluster `json:"foreign_clusters,omitempty"`

	Activity *httpapi.Activity `json:"activity,omitempty"`
}

const (
	methodStatus  = "status"
	statusTimeout = time.Second // in one room
)

// Cluster collects the status of all live nodes concurrently.
func (b backend) Cluster(ctx context.Context) httpapi.ClusterStatus {
	n := b.n
	ring := n.ring.Load()
	out := httpapi.ClusterStatus{Cluster: n.store.Identity().Cluster.String()}
	if ring == nil || !ring.HasRing() {
		out.Waiting = n.membership.Progress()
	}
	if ring == nil {
		return out
	}
	out.RingVersion = ring.Version
	if leader, _ := n.membership.Leader(); !leader.IsZero() && b.Alive(leader) { // a node without a vote remembers a dead leader
		if st, ok := ring.Store(leader); ok {
			out.RaftLeader = st.Node
		}
	}
	voters := map[string]bool{}
	for _, v := range n.membership.Voters(ctx) {
		voters[v.String()] = true
	}
	out.Voters = len(voters)
	stores := n.probeAll(ctx, ring.State)
	out.Nodes = httpapi.NodesFromRing(ring, func(sid hashring.SID) httpapi.Liveness {
		if s := stores[sid]; s != nil {
			return s.liveness
		}
		return httpapi.Liveness{}
	})
	var dirty []uint32
	for i := range out.Nodes {
		node := &out.Nodes[i]
		node.Voter = voters[node.SID]
		if sid, err := hashring.ParseSID(node.SID); err == nil && stores[sid] != nil && stores[sid].report != nil {
			stores[sid].report.show(node)
			dirty = httpapi.Union(dirty, stores[sid].report.Dirty)
		}
		out.Hints.Pending += node.Hints
		out.Hints.Bytes += node.HintBytes
		out.Repair.DebtKeys += node.DebtKeys
		out.Foreign = addForeign(out.Foreign, node.Name, node.Foreign)
		for _, on := range node.Testing {
			out.Testing = append(out.Testing, node.Name+" "+on)
		}
	}
	out.TrustMode = httpapi.TrustMode(ring, out.Nodes)
	out.Hints.DirtyPartitions = len(dirty)
	return out
}

// show copies the report into node.
func (r *nodeReport) show(node *httpapi.NodeStatus) {
	node.Trust, node.Open, node.Activity = r.Trust, r.Open, r.Activity
	node.Version, node.Keys, node.Bytes, node.Hints, node.HintBytes = r.Version, r.Keys, r.Bytes, r.Hints, r.HintBytes
	node.Room, node.Disk, node.Rate = r.Room, r.Disk, r.Rate
	node.Dead, node.Reclaiming = r.Dead, r.Reclaiming
	node.DebtKeys, node.Testing, node.Foreign = r.DebtKeys, r.Testing, r.Foreign
	node.Lost = r.Lost
	if node.State.Serves() && r.Behind > 0 {
		node.Behind = r.Behind
		node.AddNote(httpapi.BehindNote(r.Behind))
	}
	if r.Full {
		node.AddNote(noteFull)
	}
	if r.Lost != "" {
		node.AddNote(r.Lost)
	}
}

package httpapi

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Backend is the front end's interface to the node. All methods are safe for concurrent use.
type Backend interface {
	// Do hands a request to its shard and waits for the reply, which is never nil. If ctx ends first, Do
	// returns an Internal or timeout reply with an unknown outcome.
	Do(ctx context.Context, req *step.Request) *step.Reply
	// Admit reports whether the request's shard is keeping up. It is called before any expensive work, and
	// its result may change at any time.
	Admit(req *step.Request) bool
	// Ring returns the newest ring known locally, or nil if there is none yet.
	Ring() *hashring.Ring
	// RefreshRing fetches the latest ring state. It returns within a bounded time.
	RefreshRing(ctx context.Context)
	// Alive reports whether gossip considers a store alive.
	Alive(sid hashring.SID) bool
	// Propose commits a ring command through the Raft leader and returns once this node has the new state.
	// It returns one of hashring's typed errors if the command is refused, hashring.ErrNotProposed if it had no
	// effect, and hashring.ErrMaybeProposed if the outcome is unknown.
	Propose(ctx context.Context, cmd hashring.Command) (*hashring.State, error)
	// MovePrimary asks the Raft leader to make a member of the partition its primary. The move is complete
	// when the ring shows it. The call is idempotent and fails like Propose.
	MovePrimary(ctx context.Context, partition uint32, to hashring.SID) error
	// Cluster queries every live node, within a bounded time.
	Cluster(ctx context.Context) ClusterStatus
	// Hints, Repair and StartRepair query every live node, within a bounded time. Partition -1 means all
	// partitions.
	Hints(ctx context.Context, partition int) []NodeHints
	Repair(ctx context.Context) []NodeRepair
	StartRepair(ctx context.Context, partition int) []NodeAsked
	// HotKeys returns an entry for every node, within a bounded time.
	HotKeys(ctx context.Context) []NodeHotKeys
	// StrongLogs returns the strong log positions of the live nodes that answer within a bounded time.
	StrongLogs(ctx context.Context) []NodeLogs
	// Refound reports what the stores hold if the Raft group has lost its majority, and returns nil
	// otherwise. With apply it also re-creates the group. Any error except hashring.ErrMaybeProposed means that it
	// did not.
	Refound(ctx context.Context, apply bool) (*protocol.Refound, error)
	// Ready returns the checks for /readyz.
	Ready() []Check
	// NoQuorum returns why this node has reached no quorum for some seconds, or "" if it has.
	NoQuorum() string
	// Behind counts the partitions in which this node may lack acknowledged writes. It returns within a
	// bounded time.
	Behind(ctx context.Context) int
	// Self identifies this node.
	Self() Self
	// Gatherer returns the source of /metrics.
	Gatherer() prometheus.Gatherer
}

// Check is one line of /readyz?verbose.
type Check struct {
	Name   string `json:"name"`
	OK     bool   `json:"ok"`
	Detail string `json:"detail,omitempty"` // one human-readable sentence
}

// Self identifies the local node.
type Self struct {
	SID     hashring.SID
	Node    string // node name
	Version string // semver of the binary
	Cluster hashring.ClusterID
	Manual  bool // this node rebalances only after "ring apply"
}

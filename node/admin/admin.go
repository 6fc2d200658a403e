package admin

import (
	"context"
	"log/slog"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// RingKeeper holds this node's copy of the ring, and passes changes to the Raft leader.
type RingKeeper interface {
	// Ring returns the newest ring known locally, or nil if there is none yet.
	Ring() *hashring.Ring
	// RefreshRing fetches the latest ring state. It returns within a bounded time.
	RefreshRing(ctx context.Context)
	// Propose commits a ring command, and returns once this node has the new state. It returns one of
	// hashring's refusals, hashring.ErrNotProposed if the command had no effect, or hashring.ErrMaybeProposed
	// if that is unknown.
	Propose(ctx context.Context, cmd hashring.Command) (*hashring.State, error)
	// MovePrimary asks the Raft leader to make a member of the partition its primary. The move is complete
	// when the ring shows it. The call is idempotent and fails like Propose.
	MovePrimary(ctx context.Context, partition uint32, to hashring.SID) error
	// Refound reports what the stores hold if the Raft group has lost its majority, and returns nil otherwise.
	// With apply it also creates the group anew. Any error except hashring.ErrMaybeProposed means that it did not.
	Refound(ctx context.Context, apply bool) (*protocol.Refound, error)
}

// AllPartitions stands for every partition where Peers takes the number of one.
const AllPartitions = -1

// Peers asks the live nodes, this one included. Each call returns within a bounded time.
type Peers interface {
	// Alive reports whether gossip considers a store alive.
	Alive(sid hashring.SID) bool
	// Cluster collects the nodes' reports on themselves.
	Cluster(ctx context.Context) Survey
	// Hints, Repair, StartRepair and HotKeys return an entry for every node, whether it answered or not.
	Hints(ctx context.Context, partition int) []NodeHints
	Repair(ctx context.Context) []protocol.NodeRepair
	StartRepair(ctx context.Context, partition int) []protocol.NodeAsked
	HotKeys(ctx context.Context) []NodeHotKeys
	// StrongLogs returns an entry for every node that answered.
	StrongLogs(ctx context.Context) []NodeLogs
}

// LocalHealth is what this node knows about its own fitness to serve.
type LocalHealth interface {
	// Ready returns the conditions that every readiness probe checks.
	Ready() []protocol.Check
	// NoQuorum returns why this node has reached no quorum for some seconds, or "" if it has.
	NoQuorum() string
	// Behind counts the partitions in which this node may lack acknowledged writes. It returns within a
	// bounded time.
	Behind(ctx context.Context) int
}

// Config connects New to a node. The interfaces must be safe for concurrent use.
type Config struct {
	Self   render.Self
	Ring   RingKeeper
	Peers  Peers
	Health LocalHealth

	ManualRebalance bool                      // this node rebalances only after "quorate ring apply"
	LatencyBoundsUS []int64                   // see protocol.Overview
	RoundTrip       func() distance.RoundTrip // to the farthest peer; nil means one room
	Log             *slog.Logger              // nil discards
}

// Admin is the administration of a cluster through one node, by area. It is safe for concurrent use.
//
// Methods that change the ring take a timeout. It limits each ring command and not the whole call, so that a
// call which makes progress is never cut short. 0 selects a default that allows for a Raft election.
type Admin struct {
	Buckets   *Buckets
	Tokens    *Tokens
	Trust     *Trust
	Status    *Status
	Readiness *Readiness
	Repair    *Repair
	Moves     *Moves
	Recovery  *Recovery
}

// New returns the administration for a node. It starts no goroutines.
func New(cfg Config) *Admin {
	if cfg.RoundTrip == nil {
		cfg.RoundTrip = distance.None
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	ring := &ringAccess{RingKeeper: cfg.Ring, roundTrip: cfg.RoundTrip}
	surveyor := &surveyor{ring: ring, peers: cfg.Peers, manual: cfg.ManualRebalance}
	return &Admin{
		Buckets:   &Buckets{ring: ring},
		Tokens:    &Tokens{ring: ring},
		Trust:     &Trust{ring: ring, surveyor: surveyor},
		Status:    &Status{self: cfg.Self, ring: ring, peers: cfg.Peers, surveyor: surveyor, latencyBoundsUS: cfg.LatencyBoundsUS},
		Readiness: &Readiness{self: cfg.Self.SID, ring: ring, health: cfg.Health},
		Repair:    &Repair{ring: ring, peers: cfg.Peers},
		Moves:     &Moves{self: cfg.Self, ring: ring, peers: cfg.Peers, surveyor: surveyor},
		Recovery:  &Recovery{self: cfg.Self, ring: ring, peers: cfg.Peers, log: cfg.Log},
	}
}

package membership

import (
	"context"
	"log/slog"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/node/membership/leader"
	"github.com/quoratedb/quorate/node/store"
	"github.com/quoratedb/quorate/quorum/failover"
)

// Config configures a Lifecycle.
type Config struct {
	Name, Zone, Version string
	API, Gossip, Peer   string // advertised addresses
	Frames              string // advertised address; empty if disabled
	Join                bool   // --join was given
	Expect              int    // --bootstrap-expect as given
	Partitions          int
	Replicas            int
	Feature             uint16 // the highest feature level of this binary; 0 means hashring.FeatureMax
	RequireTrust        bool   // a cluster that this node creates requires trust

	Store Store
	// OnRing receives each new ring after it is saved, one call at a time and in version order.
	OnRing func(*hashring.Ring)
	// OnConfirmed is called once, when this start of the store is known to be the newest (D6). From then
	// on the store may answer and attest as an owner.
	OnConfirmed func()
	// OnStrongChanges, if set, receives what this node's failover controller has committed.
	OnStrongChanges func([]hashring.StrongChange)
	// OnFatal is called at most once, when the node must stop. It must not block.
	OnFatal func(error)
	Log     *slog.Logger
	Times   Times // DefaultTimes if zero
	Fast    bool  // shortens Raft's timeouts, for tests
	// Unfit is why the store must not serve (it is damaged or was rolled back), or nil. An unfit store
	// does not register. It waits until it can be replaced and then calls OnReplaceable once.
	Unfit         error
	OnReplaceable func()
	// Holdings summarizes the store's contents for an operator who must choose between copies.
	Holdings func(context.Context) (store.Holdings, error)
	// ReplaceAfter is how long a store may be silent before its places are rebuilt elsewhere; 0 means
	// forever. With Manual, rebalancing moves need an operator's approval.
	ReplaceAfter time.Duration
	Manual       bool
	Capacity     uint32 // see hashring.Store
	// ClusterMS returns the cluster time (E8) in Unix milliseconds. If nil, the local clock is used.
	ClusterMS func() int64
	// RoundTrip returns the distance to the farthest peer. Nil means one room.
	RoundTrip func() distance.RoundTrip
	// Room returns how many more places fit on each store's disk, if that is known. It may be nil.
	Room func(context.Context, *hashring.State) map[hashring.SID]int64
	// Reaches reports whether this node has a connection to a store. If nil, gossip alone decides.
	Reaches func(hashring.SID) bool
	// Spare is reserved space that the Raft log may use on a full disk. It may be nil.
	Spare *store.Spare
	// RaftPaused cuts this node's Raft streams while it returns true. It may be nil.
	RaftPaused func() bool

	// newController lets tests replace the failover controller.
	newController func() leader.Controller
}

// Store holds the identity and the saved ring state. It is a *store.Store or a *store.Suspect.
type Store interface {
	Identity() store.Identity
	SetCluster(hashring.ClusterID) error
	SetPromise(store.Promise) error
	RingState() (*hashring.State, error)
	SaveRingChange(st *hashring.State, from uint64, change []byte) error
	SetQuarantine(registered uint64) error // always returns an error
}

// Times holds the configurable intervals and timeouts.
type Times struct {
	Poll          time.Duration // interval between retries
	RPC           time.Duration // timeout of a control call in one room
	Push          time.Duration // timeout of pushing a ring state to a node
	Quiet         time.Duration // the first ring is created once no new node has appeared for this long
	QuietMax      time.Duration // or, at the latest, this long after the election
	Name          time.Duration // how long a new store waits for a node name that is taken
	VoterPatience time.Duration // a voter that is down for this long loses its vote
	Reconcile     time.Duration // timeout of an attempt to change the voters
	Log           time.Duration // interval between repetitions of a status log line
	Report        time.Duration // interval between attempts to deliver reports on strong partitions
	Disk          time.Duration // interval between disk space checks while places move
	Silence       time.Duration // how long a store is silent before the ring records it
}

// DefaultTimes returns the production settings.
func DefaultTimes() Times {
	return Times{
		Poll:          250 * time.Millisecond,
		RPC:           2 * time.Second,
		Push:          time.Second,
		Quiet:         2 * time.Second,
		QuietMax:      10 * time.Second,
		Name:          30 * time.Second,
		VoterPatience: 15 * time.Second,
		Reconcile:     15 * time.Second,
		Log:           10 * time.Second,
		Report:        100 * time.Millisecond,
		Disk:          5 * time.Second,
		Silence:       time.Minute,
	}
}

// withDefaults fills in the optional settings.
func (c Config) withDefaults() Config {
	if c.Times == (Times{}) {
		c.Times = DefaultTimes()
	}
	if c.Feature == 0 {
		c.Feature = hashring.FeatureMax
	}
	if c.ClusterMS == nil {
		c.ClusterMS = func() int64 { return time.Now().UnixMilli() }
	}
	if c.RoundTrip == nil {
		c.RoundTrip = distance.None
	}
	if c.newController == nil {
		c.newController = func() leader.Controller { return failover.New(failover.Options{RoundTrip: c.RoundTrip}) }
	}
	return c
}

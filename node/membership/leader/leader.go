// Package leader does the work of the Raft leader: it decides how the ring should change, and commits that.
//
// Every node has a [Leader], which is idle until its store is elected. During a term it repeats these steps:
//
//  1. If there is no cluster or no first ring yet, create it.
//  2. Raise the feature level if all stores support a higher one.
//  3. Record since when stores have been silent.
//  4. Start the most urgent moves that the planner asks for, as far as disks and the limit per store allow.
//  5. Give the votes to the stores that should have them.
//
// Beside them runs the failover controller, which appoints the primaries of strong partitions. It has a loop of its
// own, because a failover must not wait for a round of planning.
//
// The invariant is that a term inherits nothing but the ring. Each step compares the committed state with the
// desired one, so a new leader continues where the old one stopped, wherever that was. A stored plan with a position
// in it would have to be handed over, and would be out of date after every failure during its execution.
package leader

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Raft is the part of *ringraft.Raft that a Leader uses.
type Raft interface {
	IsLeader() bool
	LeaderCh() <-chan bool
	Barrier(context.Context) error
	State() *hashring.State
	Voters() []hashring.SID
	ReconcileVoters(ctx context.Context, want []hashring.SID, addr func(hashring.SID) string) error
}

// Config connects a Leader to its node. Functions must be set unless their comment says otherwise.
type Config struct {
	Self  hashring.SID
	Unfit bool // this node's store must not serve

	// The cluster that this node creates if it is the first to lead.
	Cluster      func() hashring.ClusterID
	Partitions   int
	Replicas     int
	RequireTrust bool

	Manual       bool          // moves that only even out the load need an operator's approval
	ReplaceAfter time.Duration // how long a store may be silent before its places are rebuilt; 0 means forever
	Times        Times

	View     func() *gossip.View
	PeerAddr func(hashring.SID) string
	// Reaches reports whether this node has a connection to a store. If nil, gossip alone decides.
	Reaches func(hashring.SID) bool
	// Room returns how many more places fit on each store's disk, if that is known. It may be nil.
	Room func(context.Context, *hashring.State) map[hashring.SID]int64
	// ClusterMS returns the cluster time in Unix milliseconds.
	ClusterMS func() int64

	// Ensure commits a command. It also succeeds if the command has already taken effect.
	Ensure func(context.Context, hashring.Command) error
	// CommitAsLeader commits a command only while this node leads, and does not wait for other nodes to learn of it.
	CommitAsLeader func(context.Context, hashring.Command) error
	// NewController returns the failover controller for one term.
	NewController func() Controller
	// OnStrongChanges receives what the failover controller has committed. It may be nil.
	OnStrongChanges func([]hashring.StrongChange)

	Log *slog.Logger
	// Status logs what the leader is waiting for. It is called again on every retry.
	Status func(level slog.Level, msg string, args ...any)
}

// Times holds a Leader's intervals and timeouts.
type Times struct {
	Poll          time.Duration // interval between rounds of duties
	Quiet         time.Duration // the first ring and moves wait until no new node has appeared for this long
	QuietMax      time.Duration // but the first ring waits no longer than this after the election
	VoterPatience time.Duration // a voter that is down for this long loses its vote
	Reconcile     time.Duration // timeout of an attempt to change the voters
	FailoverRetry time.Duration // pause after changes to strong partitions could not be committed
	Disk          time.Duration // interval between disk space checks while places move
	Silence       time.Duration // how long a store is silent before the ring records it
}

// Leader leads the ring whenever its store is the Raft leader. It is safe for concurrent use.
type Leader struct {
	cfg     Config
	session atomic.Pointer[failoverSession] // nil unless this node is the Raft leader
}

// New returns a Leader, which does nothing until Run is called.
func New(cfg Config) *Leader { return &Leader{cfg: cfg} }

// Run serves one term each time that raft elects this store. It returns when ctx ends.
func (l *Leader) Run(ctx context.Context, raft Raft) {
	leads := raft.IsLeader()
	for ctx.Err() == nil {
		termCtx, endTerm := context.WithCancel(ctx)
		var serving sync.WaitGroup
		if leads {
			serving.Go(func() { l.serveTerm(termCtx, raft) })
		}
		select {
		case <-ctx.Done():
		case leads = <-raft.LeaderCh():
		}
		endTerm()
		serving.Wait()
	}
}

// Take passes the reports of a store to the failover controller. It returns false if this node does not lead.
func (l *Leader) Take(reports []strong.Report) bool {
	return l.tellController(func(now time.Duration, c Controller) {
		for i := range reports {
			c.Take(now, reports[i])
		}
	})
}

// Move asks the failover controller to make a store the primary of a partition. It returns false if this node does
// not lead.
func (l *Leader) Move(partition uint32, to hashring.SID) bool {
	return l.tellController(func(now time.Duration, c Controller) { c.Move(now, partition, to) })
}

func (l *Leader) tellController(tell func(now time.Duration, c Controller)) bool {
	s := l.session.Load()
	return s != nil && s.tell(tell)
}

// sleep waits for d. It returns false if ctx is done.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}

package membership

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/ringraft"
	"github.com/quoratedb/quorate/node/membership/leader"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Lifecycle takes one start of a store to registered membership in a cluster, and then keeps its ring
// state current. It only starts, stops and connects the parts, which the package comment describes. Except for Open,
// Start and Stop, its methods are safe for concurrent use.
type Lifecycle struct {
	cfg     *Config
	log     *statusLog
	wakeups *wakeups
	self    *start

	rings     *ringCopy
	links     *links
	group     *votingGroup
	fetcher   *fetcher
	pusher    *pusher
	proposer  *proposer
	refounder *refounder

	copies     *copyCheck
	founder    *founder
	registrar  *registrar
	confirmer  *confirmer
	admission  *admission
	retirement *retirement

	leader   *leader.Leader
	reporter *reporter

	handlers   map[string]handler // by control method
	transport  transport          // set by Open
	cancel     context.CancelFunc // set by Start
	background sync.WaitGroup
}

// Open publishes the saved ring state, so that a restarted node can serve without Raft, and then joins the
// Raft group over the peer port. The order matters: Raft replays older states, which must not replace the
// saved one.
//
// A nil layer keeps the store out of the group, for when its Raft log cannot be trusted.
func (l *Lifecycle) Open(p transport, layer ringraft.Layer, dir string) error {
	saved, err := l.cfg.Store.RingState()
	if err != nil {
		return fmt.Errorf("saved ring state: %w", err)
	}
	if saved != nil {
		if err := l.self.checkFeature(saved); err != nil {
			return err
		}
		l.rings.publish(hashring.NewRing(saved))
	}
	l.transport = p
	if err := l.group.open(layer, dir, saved, l.raftPaused); err != nil {
		return err
	}
	if layer != nil {
		l.confirmer.mayVote.Store(saved == nil || l.self.unfit() != nil || l.confirmer.vouchedFor())
	}
	return nil
}

// raftPaused cuts the Raft streams of a store that may be a copy or rolled back, so that it does not vote.
func (l *Lifecycle) raftPaused() bool {
	trusted := l.copies.isSole() && l.confirmer.mayVote.Load()
	return !trusted || l.cfg.RaftPaused != nil && l.cfg.RaftPaused()
}

// Start starts the background loops.
func (l *Lifecycle) Start(g gossiper) error {
	raft := l.group.member
	if raft == nil {
		return errors.New("membership: Start called before Open")
	}
	l.links.parts.Store(&components{gossip: g, peer: l.transport, raft: raft})
	l.setPeers()
	g.Refresh()
	ctx, cancel := context.WithCancel(context.Background())
	l.cancel = cancel
	l.background.Go(func() { l.fetcher.run(ctx) })
	l.background.Go(func() { l.pusher.run(ctx) })
	l.background.Go(func() { l.leader.Run(ctx, raft) })
	if l.self.unfit() != nil {
		l.background.Go(func() { l.retirement.run(ctx) })
		return nil
	}
	l.background.Go(func() { l.confirmer.run(ctx) })
	l.background.Go(func() { l.reporter.run(ctx) })
	l.background.Go(func() {
		if err := l.join(ctx); err != nil && ctx.Err() == nil {
			l.self.fatal(err)
		}
	})
	return nil
}

// join takes a starting node to registered membership.
func (l *Lifecycle) join(ctx context.Context) error {
	if err := l.copies.ensureSole(ctx); err != nil {
		return err
	}
	if err := l.founder.findCluster(ctx); err != nil {
		return err
	}
	if err := l.founder.resume(); err != nil {
		return err
	}
	return l.registrar.register(ctx)
}

// Stop stops the loops and then Raft. It is safe to call after a partial start.
func (l *Lifecycle) Stop() error {
	if l.cancel != nil {
		l.cancel()
	}
	l.background.Wait()
	return l.group.leave()
}

// Ring returns the newest ring this node knows, or nil.
func (l *Lifecycle) Ring() *hashring.Ring { return l.rings.current() }

// Refresh fetches the newest ring state that any live node has. The leader passes a Raft barrier before it
// answers. Each call to another node is bounded by ctx and by Times.RPC.
func (l *Lifecycle) Refresh(ctx context.Context) { l.fetcher.refresh(ctx) }

// Want records that a message from a store carried the given ring version, so that a newer ring gets fetched. It
// is cheap if the version is already known.
func (l *Lifecycle) Want(version uint64, from hashring.SID) { l.fetcher.want(version, from) }

// Propose commits a ring command through the Raft leader. On success this node has the returned state.
// Except for the shards' frequent commands, so do all live nodes that answered within Times.Push.
//
// Refusals are hashring's typed errors. hashring.ErrNotProposed means that the command was not committed,
// and ringraft.ErrUnknown that the outcome is unknown.
func (l *Lifecycle) Propose(ctx context.Context, c hashring.Command) (*hashring.State, error) {
	return l.proposer.propose(ctx, c)
}

// Report queues a shard's reports for the failover controller. It does not block or retain the slice.
func (l *Lifecycle) Report(reports []strong.Report) { l.reporter.queue.add(reports) }

// MovePrimary asks the Raft leader to make a store the primary of a partition. It does not wait for the
// move, which appears in a later ring. It returns hashring.ErrNotProposed if no leader accepted the request.
func (l *Lifecycle) MovePrimary(ctx context.Context, partition uint32, to hashring.SID) error {
	return l.reporter.movePrimary(ctx, partition, to)
}

// Refound plans the recovery of a cluster whose Raft group has lost its majority, and with apply carries
// it out. It returns nil if no recovery is needed. An error means that nothing has changed, unless it is
// hashring.ErrMaybeProposed.
func (l *Lifecycle) Refound(ctx context.Context, apply bool) (*protocol.Refound, error) {
	return l.refounder.refound(ctx, apply)
}

// AwaitReplaceable returns once this store is suspect or out of the ring, and its peers hold all its data.
func (l *Lifecycle) AwaitReplaceable(ctx context.Context) error {
	return l.retirement.awaitReplaceable(ctx)
}

// Confirmed reports whether this start is known to be the store's newest (D6).
func (l *Lifecycle) Confirmed() bool { return l.self.isConfirmed() }

// RefusedBy returns a peer's reason for refusing this start, or "" if it has not refused.
func (l *Lifecycle) RefusedBy(by hashring.SID) string { return l.confirmer.refusedBy(by) }

// Progress briefly describes what keeps the node from serving.
func (l *Lifecycle) Progress() string {
	if !l.self.cluster().IsZero() && l.self.isConfirmed() {
		return "registered; waiting for the first ring"
	}
	return l.log.latestStatus()
}

// PeerAddr returns a store's peer address, or "" if none is known.
func (l *Lifecycle) PeerAddr(sid hashring.SID) string { return l.links.peerAddr(sid) }

// Leader returns the Raft leader's id and peer address, or zero values if they are unknown.
func (l *Lifecycle) Leader() (hashring.SID, string) { return l.group.leader() }

// Voters returns the voters of the Raft group. A node that is not a voter asks the others.
func (l *Lifecycle) Voters(ctx context.Context) []hashring.SID { return l.group.voters(ctx) }

// RaftStatus returns this store's view of the Raft group.
func (l *Lifecycle) RaftStatus() ringraft.Status { return l.group.status() }

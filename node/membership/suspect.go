package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/ringraft"
	"github.com/quoratedb/quorate/node/store"
)

// An unfit store is damaged or rolled back and must not serve (D2, D4, D6). Its node appears to gossip and
// peers under a random alias, so that the store does not count as alive. A damaged store with an intact
// Raft log keeps voting, because the group may need its vote to commit the replacement.
//
// Recovery is the same in every case. The store is marked suspect, so it receives no requests. It keeps
// its data until no partition would lose its last full owner. Then its directory is set aside and the node
// creates a new store, which replaces the old one just as after a wiped disk.

// errOriginal stops a copy of a store whose original is running.
var errOriginal = errors.New("another process runs this store")

// unfit returns why the store must not serve, or nil.
func (l *Lifecycle) unfit() error { return l.cfg.Unfit }

// suspectLoop waits until the store can be replaced.
func (l *Lifecycle) suspectLoop(ctx context.Context) {
	if err := l.AwaitReplaceable(ctx); err == nil {
		l.cfg.OnReplaceable()
	} else if ctx.Err() == nil {
		l.fatal(err)
	}
}

// AwaitReplaceable returns once this store is suspect or out of the ring, and its peers hold all its data.
// A store found damaged while serving is marked suspect only at that point, because it may hold the last
// copy of what it can still read.
func (l *Lifecycle) AwaitReplaceable(ctx context.Context) error {
	began := time.Now()
	for {
		done, err := l.replaceable(ctx, time.Since(began))
		if done || err != nil {
			return err
		}
		if !l.sleep(ctx, l.cfg.Times.Poll) {
			return ctx.Err()
		}
	}
}

// replaceable makes one attempt for AwaitReplaceable.
func (l *Lifecycle) replaceable(ctx context.Context, waited time.Duration) (bool, error) {
	l.Refresh(ctx)
	r := l.ring.Load()
	if r == nil {
		l.logStatus(slog.LevelWarn, "this node's store must not serve; waiting for a member of the cluster to provide the ring", "store", l.self.Short())
		return false, nil
	}
	st, ok := r.Store(l.self)
	if !ok || st.State == hashring.StoreRetired {
		return ok || l.unfit() != nil, nil
	}
	if l.takenBack(st) {
		return true, nil
	}
	if busy, err := l.runsElsewhere(ctx, st, waited); busy || err != nil {
		return false, err
	}
	if r.Feature < hashring.FeatureBuilding {
		l.logStatus(slog.LevelWarn, "this node's store must not serve, and cannot be replaced until every node runs a version that supports replacement", "feature_level", r.Feature)
		return false, nil
	}
	last := r.LastFull(l.self)
	switch {
	case st.State != hashring.StoreSuspect && (l.unfit() != nil || last == nil):
		l.markSuspect(ctx, st, r.Feature)
		return false, nil
	case last != nil:
		l.logStatus(slog.LevelError, "this node's store is damaged and keeps its data: its peers do not hold all of it yet", "reason", last)
		return false, nil
	}
	if l.unfit() != nil && !voteSpared(l.self, l.Voters(ctx), r, l.parts.Load().gossip.View().Alive) {
		l.logStatus(slog.LevelWarn, "this node's store is damaged and keeps its data: the Raft group needs its vote until another store has one", "store", l.self.Short())
		return false, nil
	}
	return true, nil
}

// voteSpared reports whether the Raft group keeps a majority if the suspect store self is set aside with
// its log. Suspect stores keep voting and leave one at a time, in id order, each after the previous one's
// replacement has become a voter. If all left at once, no majority would remain to admit the replacements.
func voteSpared(self hashring.SID, voters []hashring.SID, r *hashring.Ring, alive func(hashring.SID) bool) bool {
	if !slices.Contains(voters, self) {
		return len(voters) > 0
	}
	left := 0
	for _, v := range voters {
		st, known := r.Store(v)
		switch {
		case v == self:
		case known && st.State == hashring.StoreRetired, known && st.State == hashring.StoreSuspect && v.Compare(self) < 0:
			return false
		case known && st.State == hashring.StoreSuspect || alive(v):
			left++
		}
	}
	return left >= hashring.Majority(len(voters))
}

// markSuspect takes the store out of service in the whole cluster.
func (l *Lifecycle) markSuspect(ctx context.Context, st *hashring.Store, feature uint16) {
	ctx, cancel := context.WithTimeout(ctx, 2*l.callTimeout())
	defer cancel()
	c := &hashring.SetStoreState{SID: l.self, State: hashring.StoreSuspect}
	if feature >= hashring.FeatureRefound {
		c.Boot = st.Boot // an operator may have taken the store back meanwhile
	}
	err := l.ensure(ctx, hashring.Command{Kind: hashring.KindSetStoreState, SetStoreState: c})
	if err != nil {
		l.logStatus(slog.LevelWarn, "this node's store must not serve; waiting for the Raft group to mark it suspect (if the group has permanently lost its majority, see `quorate ring recover`)", "error", err)
		return
	}
	l.log.Warn("this node's store is marked suspect: it serves nothing until a new one takes its place", "store", l.self.Short())
}

// runsElsewhere reports whether another process runs this quarantined store. After Times.Name it returns
// an error, which stops this process.
func (l *Lifecycle) runsElsewhere(ctx context.Context, st *hashring.Store, waited time.Duration) (bool, error) {
	var q *store.QuarantinedError
	if !errors.As(l.unfit(), &q) {
		return false, nil
	}
	if !l.parts.Load().gossip.View().Alive(l.self) && !l.answers(ctx, st) {
		return false, nil
	}
	if waited >= l.cfg.Times.Name {
		return true, fmt.Errorf("%w, node %s at %s: %w", errOriginal, st.Node, st.Peer, l.unfit())
	}
	l.logStatus(slog.LevelWarn, "this store was rolled back or cloned, and another process may be running it; waiting to be sure", "store", l.self.Short(), "at_most", l.cfg.Times.Name)
	return true, nil
}

// noRaft is the raftGroup of a store whose Raft log cannot be trusted.
type noRaft struct{}

func (noRaft) HasState() bool                 { return false }
func (noRaft) Bootstrap() error               { return errors.New("this store takes no part in the Raft group") }
func (noRaft) Leader() (hashring.SID, string) { return hashring.SID{}, "" }
func (noRaft) IsLeader() bool                 { return false }
func (noRaft) LeaderCh() <-chan bool          { return nil }
func (noRaft) Barrier(context.Context) error  { return &ringraft.NotLeaderError{} }
func (noRaft) State() *hashring.State         { return nil }
func (noRaft) Voters() []hashring.SID         { return nil }
func (noRaft) Propose(context.Context, hashring.Command) (*hashring.State, error) {
	return nil, &ringraft.NotLeaderError{}
}
func (noRaft) ReconcileVoters(context.Context, []hashring.SID, func(hashring.SID) string) error {
	return &ringraft.NotLeaderError{}
}

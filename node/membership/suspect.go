package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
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

// retirement takes an unfit store out of service, as far as its data and its vote can be spared.
type retirement struct {
	cfg      *Config
	log      *statusLog
	self     *start
	rings    *ringCopy
	links    *links
	group    *votingGroup
	fetcher  *fetcher
	proposer *proposer
}

// run waits until the store can be replaced.
func (rt *retirement) run(ctx context.Context) {
	if err := rt.awaitReplaceable(ctx); err == nil {
		rt.cfg.OnReplaceable()
	} else if ctx.Err() == nil {
		rt.self.fatal(err)
	}
}

// awaitReplaceable returns once this store is suspect or out of the ring, and its peers hold all its data.
// A store found damaged while serving is marked suspect only at that point, because it may hold the last
// copy of what it can still read.
func (rt *retirement) awaitReplaceable(ctx context.Context) error {
	began := time.Now()
	for {
		done, err := rt.replaceable(ctx, time.Since(began))
		if done || err != nil {
			return err
		}
		if !sleep(ctx, rt.cfg.Times.Poll) {
			return ctx.Err()
		}
	}
}

// replaceable makes one attempt for AwaitReplaceable.
func (rt *retirement) replaceable(ctx context.Context, waited time.Duration) (bool, error) {
	rt.fetcher.refresh(ctx)
	r := rt.rings.current()
	if r == nil {
		rt.log.status(slog.LevelWarn, "this node's store must not serve; waiting for a member of the cluster to provide the ring",
			"store", rt.self.sid.Short())
		return false, nil
	}
	st, ok := r.Store(rt.self.sid)
	if !ok || st.State == hashring.StoreRetired {
		return ok || rt.self.unfit() != nil, nil
	}
	if rt.takenBack(st) {
		return true, nil
	}
	if busy, err := rt.runsElsewhere(ctx, st, waited); busy || err != nil {
		return false, err
	}
	last := r.LastFull(rt.self.sid)
	switch {
	case st.State != hashring.StoreSuspect && (rt.self.unfit() != nil || last == nil):
		rt.markSuspect(ctx, st)
		return false, nil
	case last != nil:
		rt.log.status(slog.LevelError, "this node's store is damaged and keeps its data: its peers do not hold all of it yet",
			"reason", last)
		return false, nil
	}
	if rt.self.unfit() != nil && !voteSpared(rt.self.sid, rt.group.voters(ctx), r, rt.links.view().Alive) {
		rt.log.status(slog.LevelWarn,
			"this node's store is damaged and keeps its data: the Raft group needs its vote until another store has one",
			"store", rt.self.sid.Short())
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
func (rt *retirement) markSuspect(ctx context.Context, st *hashring.Store) {
	ctx, cancel := context.WithTimeout(ctx, 2*rt.links.callTimeout())
	defer cancel()
	// The boot count makes it fail if an operator has taken the store back meanwhile.
	c := &hashring.SetStoreState{SID: rt.self.sid, State: hashring.StoreSuspect, Boot: st.Boot}
	err := rt.proposer.ensure(ctx, hashring.Command{Kind: hashring.KindSetStoreState, SetStoreState: c})
	if err != nil {
		rt.log.status(slog.LevelWarn,
			"this node's store must not serve; waiting for the Raft group to mark it suspect (if the group has "+
				"permanently lost its majority, see `quorate ring recover`)", "error", err)
		return
	}
	rt.log.Warn("this node's store is marked suspect: it serves nothing until a new one takes its place", "store", rt.self.sid.Short())
}

// runsElsewhere reports whether another process runs this quarantined store. After Times.Name it returns
// an error, which stops this process.
func (rt *retirement) runsElsewhere(ctx context.Context, st *hashring.Store, waited time.Duration) (bool, error) {
	var q *store.QuarantinedError
	if !errors.As(rt.self.unfit(), &q) {
		return false, nil
	}
	if !rt.links.view().Alive(rt.self.sid) && !rt.links.answers(ctx, st) {
		return false, nil
	}
	if waited >= rt.cfg.Times.Name {
		return true, fmt.Errorf("%w, node %s at %s: %w", errOriginal, st.Node, st.Peer, rt.self.unfit())
	}
	rt.log.status(slog.LevelWarn, "this store was rolled back or cloned, and another process may be running it; waiting to be sure",
		"store", rt.self.sid.Short(), "at_most", rt.cfg.Times.Name)
	return true, nil
}

// takenBack reports whether the ring lets this rolled-back store serve again.
func (rt *retirement) takenBack(st *hashring.Store) bool {
	id := rt.cfg.Store.Identity()
	if !id.TakenBack(st) {
		return false
	}
	rt.log.status(slog.LevelWarn, "an operator has taken this node's store back: it serves what its directory holds",
		"store", rt.self.sid.Short())
	return true
}

package membership

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
)

// leadLoop runs duties while this store leads the Raft group.
func (l *Lifecycle) leadLoop(ctx context.Context) {
	raft := l.parts.Load().raft
	var running sync.WaitGroup
	stop := func() {}
	defer func() { stop(); running.Wait() }()
	leads := raft.IsLeader()
	for {
		stop()
		running.Wait()
		if leads {
			term, cancel := context.WithCancel(ctx)
			stop = cancel
			running.Go(func() { l.duties(term) })
		}
		select {
		case <-ctx.Done():
			return
		case leads = <-raft.LeaderCh():
		}
	}
}

// firstFeature is the feature level of a new cluster. It rises as soon as every store supports a higher
// one.
const firstFeature = hashring.FeatureMin

// term is the state kept during one term of Raft leadership.
type term struct {
	began   time.Time
	changed time.Time                  // when a new node last appeared
	nodes   map[hashring.SID]bool      // ever seen alive in this term
	alive   map[hashring.SID]time.Time // when each was last seen alive
	disks   diskCheck
	idle    idlePlan
}

// duties does the leader's work: initializing the cluster, creating the first ring, raising the feature
// level, balancing, and choosing voters. Each task compares the actual state with the desired one, so a
// new leader continues where the old one stopped.
func (l *Lifecycle) duties(ctx context.Context) {
	l.log.Info("this node leads the Raft group")
	defer l.log.Info("this node no longer leads the Raft group")
	raft := l.parts.Load().raft
	t := &term{began: time.Now(), changed: time.Now(), nodes: map[hashring.SID]bool{}, alive: map[hashring.SID]time.Time{}}
	for ctx.Err() == nil {
		if err := raft.Barrier(ctx); err == nil {
			break
		} else if !raft.IsLeader() || !l.sleep(ctx, l.cfg.Times.Poll) {
			return
		}
	}
	var failovers sync.WaitGroup
	failovers.Go(func() { l.failoverLoop(ctx) })
	defer failovers.Wait()
	for raft.IsLeader() && ctx.Err() == nil {
		t.observe(l.parts.Load().gossip.View())
		if err := l.duty(ctx, t, raft.State()); err != nil && ctx.Err() == nil {
			l.logStatus(slog.LevelWarn, "a task of the Raft leader failed; retrying", "error", err)
		}
		if !l.sleep(ctx, l.cfg.Times.Poll) {
			return
		}
	}
}

// observe records which nodes are alive.
func (t *term) observe(v *gossip.View) {
	now := time.Now()
	for _, m := range v.Members {
		if m.State != gossip.Alive {
			continue
		}
		t.alive[m.SID] = now
		if !t.nodes[m.SID] {
			t.nodes[m.SID] = true
			t.changed = now
		}
	}
}

func (l *Lifecycle) duty(ctx context.Context, t *term, st *hashring.State) error {
	switch {
	case st.Version == 0:
		return l.ensure(ctx, l.firstCommand())
	case len(st.Partitions) == 0:
		return l.firstRing(ctx, t, st)
	}
	if level := featureLevel(st); level > st.Feature {
		return l.ensure(ctx, hashring.Command{Kind: hashring.KindSetFeature, SetFeature: &hashring.SetFeature{Feature: level}})
	}
	return errors.Join(l.noteSilence(ctx, t, st), l.balance(ctx, t, st), l.reconcile(ctx, t, st))
}

// ensure commits a command. It also succeeds if the command has already taken effect.
func (l *Lifecycle) ensure(ctx context.Context, c hashring.Command) error {
	if _, err := l.Propose(ctx, c); err != nil && !errors.Is(err, hashring.ErrSame) {
		return err
	}
	return nil
}

// firstRing distributes the partitions among the registered live stores. It waits until every visible node
// is registered and none has appeared for Times.Quiet, but no longer than Times.QuietMax.
func (l *Lifecycle) firstRing(ctx context.Context, t *term, st *hashring.State) error {
	now := time.Now()
	view := l.parts.Load().gossip.View()
	var stores []hashring.SID
	for i := range st.Stores {
		if s := &st.Stores[i]; view.Alive(s.SID) && s.State == hashring.StoreUp {
			stores = append(stores, s.SID)
		}
	}
	waiting := 0
	for _, m := range view.Members {
		if m.State == gossip.Alive && !slices.Contains(stores, m.SID) {
			waiting++
		}
	}
	late := now.Sub(t.began) >= l.cfg.Times.QuietMax
	quiet := waiting == 0 && now.Sub(t.changed) >= l.cfg.Times.Quiet
	if len(stores) == 0 || !late && !quiet {
		l.logStatus(slog.LevelInfo, "waiting for nodes before creating the first ring", "registered", len(stores), "not_yet", waiting)
		return nil
	}
	if !late && l.votersDue(t, st) != nil {
		// Add the voters first. A cluster with a ring counts as ready, but if its only voter dies it
		// cannot elect a leader until that node returns.
		ctx, cancel := context.WithDeadline(ctx, t.began.Add(l.cfg.Times.QuietMax))
		defer cancel()
		return l.reconcile(ctx, t, st)
	}
	err := l.ensure(ctx, hashring.Command{Kind: hashring.KindFirstRing,
		FirstRing: &hashring.FirstRing{Partitions: l.cfg.Partitions, Stores: stores}})
	if err == nil {
		l.log.Info("created the first ring", "partitions", l.cfg.Partitions, "stores", len(stores), "replicas", min(st.Replicas, len(stores)))
	}
	return err
}

// featureLevel returns the highest level that every store in service supports.
func featureLevel(st *hashring.State) uint16 {
	level := ^uint16(0)
	for i := range st.Stores {
		if s := &st.Stores[i]; s.State != hashring.StoreRetired {
			level = min(level, s.FeatureMax)
		}
	}
	if len(st.Stores) == 0 {
		return st.Feature
	}
	return level
}

// reconcile moves the Raft group towards the voters it should have.
func (l *Lifecycle) reconcile(ctx context.Context, t *term, st *hashring.State) error {
	want := l.votersDue(t, st)
	if want == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, l.cfg.Times.Reconcile)
	defer cancel()
	err := l.parts.Load().raft.ReconcileVoters(ctx, want, l.PeerAddr)
	if err == nil {
		l.log.Info("changed the voters of the Raft group", "voters", len(want))
	}
	return err
}

// votersDue returns the desired voters, or nil if no change is needed or possible. A voter keeps its vote
// until it has been down for Times.VoterPatience. A new voter must be alive.
func (l *Lifecycle) votersDue(t *term, st *hashring.State) []hashring.SID {
	parts := l.parts.Load()
	view, current := parts.gossip.View(), parts.raft.Voters()
	want := hashring.Voters(st, func(sid hashring.SID) bool {
		if slices.Contains(current, sid) {
			return t.silent(view, sid) < l.cfg.Times.VoterPatience
		}
		return view.Alive(sid)
	}, current)
	if len(want) == 0 || slices.Equal(want, current) {
		return nil
	}
	for _, sid := range want {
		if !slices.Contains(current, sid) && !view.Alive(sid) {
			return nil // too few are alive; never swap a voter for a store that is down
		}
	}
	return want
}

package leader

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

// term is one term of Raft leadership. Only the goroutine of serveTerm uses it.
type term struct {
	cfg  *Config
	raft Raft

	began   time.Time
	changed time.Time                  // when a new node last appeared
	alive   map[hashring.SID]time.Time // when each store was last seen alive in this term
	disks   diskCheck
	idle    idlePlan
}

// serveTerm does the leader's work until this store no longer leads, or ctx ends.
func (l *Leader) serveTerm(ctx context.Context, raft Raft) {
	l.cfg.Log.Info("this node leads the Raft group")
	defer l.cfg.Log.Info("this node no longer leads the Raft group")
	now := time.Now()
	t := &term{cfg: &l.cfg, raft: raft, began: now, changed: now, alive: map[hashring.SID]time.Time{}}
	// The state is current only once the commands of earlier terms have been applied.
	for raft.Barrier(ctx) != nil {
		if !raft.IsLeader() || !sleep(ctx, l.cfg.Times.Poll) {
			return
		}
	}
	var failovers sync.WaitGroup
	failovers.Go(func() { l.failoverLoop(ctx, raft) })
	defer failovers.Wait()
	for raft.IsLeader() && ctx.Err() == nil {
		t.observe(l.cfg.View())
		if err := t.doDuties(ctx, raft.State()); err != nil && ctx.Err() == nil {
			l.cfg.Status(slog.LevelWarn, "a task of the Raft leader failed; retrying", "error", err)
		}
		if !sleep(ctx, l.cfg.Times.Poll) {
			return
		}
	}
}

// observe records which nodes are alive.
func (t *term) observe(view *gossip.View) {
	now := time.Now()
	for _, m := range view.Members {
		if m.State != gossip.Alive {
			continue
		}
		if _, seen := t.alive[m.SID]; !seen {
			t.changed = now
		}
		t.alive[m.SID] = now
	}
}

// doDuties makes one round of the steps in the package comment.
func (t *term) doDuties(ctx context.Context, st *hashring.State) error {
	switch {
	case st.Version == 0:
		return t.createCluster(ctx)
	case len(st.Partitions) == 0:
		return t.createFirstRing(ctx, st)
	}
	if level := featureLevel(st); level > st.Feature {
		raise := &hashring.SetFeature{Feature: level}
		return t.cfg.Ensure(ctx, hashring.Command{Kind: hashring.KindSetFeature, SetFeature: raise})
	}
	silenceErr := t.recordSilences(ctx, st)
	balanceErr := t.balance(ctx, st)
	votersErr := t.reconcileVoters(ctx, st)
	return errors.Join(silenceErr, balanceErr, votersErr)
}

// createCluster commits the first command. The cluster begins at the lowest feature level, so that every founder
// can register, whatever its build.
func (t *term) createCluster(ctx context.Context) error {
	return t.cfg.Ensure(ctx, hashring.Command{Kind: hashring.KindInit, Init: &hashring.Init{
		Cluster:       t.cfg.Cluster(),
		Replicas:      t.cfg.Replicas,
		Feature:       hashring.FeatureMin,
		TrustRequired: t.cfg.RequireTrust,
	}})
}

// createFirstRing distributes the partitions among the registered live stores. It waits until every visible node
// is registered and none has appeared for Times.Quiet, but no longer than Times.QuietMax.
func (t *term) createFirstRing(ctx context.Context, st *hashring.State) error {
	now := time.Now()
	stores, unregistered := founders(st, t.cfg.View())
	late := now.Sub(t.began) >= t.cfg.Times.QuietMax
	quiet := unregistered == 0 && now.Sub(t.changed) >= t.cfg.Times.Quiet
	if len(stores) == 0 || !late && !quiet {
		t.cfg.Status(slog.LevelInfo, "waiting for nodes before creating the first ring",
			"registered", len(stores), "not_yet", unregistered)
		return nil
	}
	if !late && t.votersDue(st) != nil {
		// Add the voters first. A cluster with a ring counts as ready, but if its only voter dies it
		// cannot elect a leader until that node returns.
		ctx, cancel := context.WithDeadline(ctx, t.began.Add(t.cfg.Times.QuietMax))
		defer cancel()
		return t.reconcileVoters(ctx, st)
	}
	first := &hashring.FirstRing{Partitions: t.cfg.Partitions, Stores: stores}
	if err := t.cfg.Ensure(ctx, hashring.Command{Kind: hashring.KindFirstRing, FirstRing: first}); err != nil {
		return err
	}
	t.cfg.Log.Info("created the first ring",
		"partitions", t.cfg.Partitions, "stores", len(stores), "replicas", min(st.Replicas, len(stores)))
	return nil
}

// founders returns the registered live stores, and the number of other live nodes.
func founders(st *hashring.State, view *gossip.View) (stores []hashring.SID, unregistered int) {
	for i := range st.Stores {
		if s := &st.Stores[i]; view.Alive(s.SID) && s.State == hashring.StoreUp {
			stores = append(stores, s.SID)
		}
	}
	for _, m := range view.Members {
		if m.State == gossip.Alive && !slices.Contains(stores, m.SID) {
			unregistered++
		}
	}
	return stores, unregistered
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

// reconcileVoters moves the Raft group towards the voters it should have.
func (t *term) reconcileVoters(ctx context.Context, st *hashring.State) error {
	want := t.votersDue(st)
	if want == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, t.cfg.Times.Reconcile)
	defer cancel()
	if err := t.raft.ReconcileVoters(ctx, want, t.cfg.PeerAddr); err != nil {
		return err
	}
	t.cfg.Log.Info("changed the voters of the Raft group", "voters", len(want))
	return nil
}

// votersDue returns the desired voters, or nil if no change is needed or possible. A voter keeps its vote
// until it has been down for Times.VoterPatience. A new voter must be alive.
func (t *term) votersDue(st *hashring.State) []hashring.SID {
	view := t.cfg.View()
	current := t.raft.Voters()
	eligible := func(sid hashring.SID) bool {
		if slices.Contains(current, sid) {
			return t.silent(view, sid) < t.cfg.Times.VoterPatience
		}
		return view.Alive(sid)
	}
	want := hashring.Voters(st, eligible, current)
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

package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/ringraft"
)

// errRolledBack stops a store whose registered start came from another copy of the directory (D6).
var errRolledBack = errors.New("this store was rolled back or cloned")

// nameTakenError stops a new store whose node name belongs to another store.
type nameTakenError struct {
	Node  string
	Other hashring.Store
	Alive bool
}

func (e *nameTakenError) Error() string {
	if e.Alive {
		return fmt.Sprintf("node name %q is taken: store %s is running with it at %s (peer %s); give this node another --name",
			e.Node, e.Other.SID.Short(), e.Other.API, e.Other.Peer)
	}
	return fmt.Sprintf("node name %q belongs to store %s, last at %s (peer %s), which is down, and this data directory is a new store: "+
		"it cannot replace the old one until every node runs a version that can fill it. Upgrade them, restore the old data directory, "+
		"or start this one under a new --name", e.Node, e.Other.SID.Short(), e.Other.API, e.Other.Peer)
}

// registration is the state kept between attempts to register.
type registration struct {
	attempted bool      // an earlier attempt may have been committed
	taken     time.Time // when the name was first found taken
}

// register records this start in the ring state. It retries until it succeeds or is refused permanently.
func (l *Lifecycle) register(ctx context.Context) error {
	var reg registration
	for {
		done, err := l.registerOnce(ctx, &reg)
		if err != nil {
			return err
		}
		if done {
			l.log.Info("registered", "store", l.self.String(), "boot", l.boot, "ring_version", l.version())
			l.confirm("registered through Raft")
			return nil
		}
		if !l.sleep(ctx, l.cfg.Times.Poll) {
			return ctx.Err()
		}
	}
}

func (l *Lifecycle) me() hashring.Store {
	st := hashring.Store{SID: l.self, Node: l.cfg.Name, API: l.cfg.API, Gossip: l.cfg.Gossip, Peer: l.cfg.Peer, Frames: l.cfg.Frames, Zone: l.cfg.Zone,
		Boot: l.boot, Nonce: l.nonceNow(), State: hashring.StoreUp, FeatureMax: l.cfg.Feature}
	if r := l.ring.Load(); r != nil && r.Feature >= hashring.FeatureMoves {
		st.Capacity = l.cfg.Capacity
	}
	return st
}

// registered returns this store's entry in the newest known ring.
func (l *Lifecycle) registered() (st hashring.Store) {
	if r := l.ring.Load(); r != nil {
		if s, ok := r.Store(l.self); ok {
			st = *s
		}
	}
	return st
}

// mine reports whether this process made the registration st. A nonce drawn by this start proves it.
func (l *Lifecycle) mine(st *hashring.Store, reg *registration) bool {
	if st.Boot != l.boot || st.Nonce != 0 && st.Nonce != l.nonce {
		return false
	}
	me := l.me()
	return st.Nonce != 0 && l.drew ||
		reg.attempted && st.Node == me.Node && st.API == me.API && st.Gossip == me.Gossip && st.Peer == me.Peer
}

func (l *Lifecycle) registerOnce(ctx context.Context, reg *registration) (bool, error) {
	l.Refresh(ctx)
	old := l.registered()
	if old.State == hashring.StoreRetired {
		return false, replacedError(&old) // peers do not answer a retired store
	}
	if l.mine(&old, reg) {
		return true, nil
	}
	if old.Boot >= l.boot || l.foreign(&old) {
		return false, l.rolledBack(old.Boot)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*l.callTimeout())
	defer cancel()
	_, err := l.Propose(ctx, hashring.Command{Kind: hashring.KindRegister,
		Register: &hashring.Register{Store: l.me(), Expects: old.Boot, ExpectsNonce: old.Nonce}})
	return l.registerAnswer(ctx, err, reg)
}

// registerAnswer classifies the result of an attempt: done (true), retry (false) or fatal (an error).
func (l *Lifecycle) registerAnswer(ctx context.Context, err error, reg *registration) (bool, error) {
	var refusal *hashring.Refusal
	switch {
	case err == nil:
		return true, nil
	case errors.Is(err, ringraft.ErrUnknown):
		reg.attempted = true
		l.logStatus(slog.LevelWarn, "the outcome of the registration is unknown; trying again", "error", err)
	case errors.Is(err, hashring.ErrBootNotNewer) && errors.As(err, &refusal) && refusal.Other != nil:
		if l.mine(refusal.Other, reg) {
			return true, nil
		}
		return false, l.rolledBack(refusal.Other.Boot)
	case errors.Is(err, hashring.ErrNameTaken) && errors.As(err, &refusal) && refusal.Other != nil:
		return l.nameTaken(ctx, *refusal.Other, reg)
	case errors.Is(err, hashring.ErrStaleEpoch) && errors.As(err, &refusal) && refusal.Other != nil &&
		refusal.Other.SID == l.self && l.foreign(refusal.Other):
		return false, l.rolledBack(refusal.Other.Boot)
	case errors.Is(err, hashring.ErrRetired) && errors.As(err, &refusal) && refusal.Other != nil:
		return false, replacedError(refusal.Other)
	case errors.Is(err, hashring.ErrNoCluster), errors.Is(err, hashring.ErrStaleEpoch):
		// the cluster's first command, or a newer state, is about to arrive
	case errors.As(err, &refusal):
		return false, fmt.Errorf("the cluster refused this node: %w", refusal)
	case errors.Is(err, hashring.ErrNotProposed):
		l.logStatus(slog.LevelInfo, "not registered yet: no Raft leader is reachable", "error", err)
	default:
		reg.attempted = true // assume it may have been committed, because a mistaken quarantine is permanent
		l.logStatus(slog.LevelWarn, "not registered yet", "error", err)
	}
	return false, nil
}

// Confirmed reports whether this start is known to be the store's newest (D6).
func (l *Lifecycle) Confirmed() bool { return l.confirmed.Load() }

// confirm announces, once, that this start is the store's newest.
func (l *Lifecycle) confirm(how string) {
	if l.confirmed.CompareAndSwap(false, true) {
		l.log.Info("boot confirmed", "boot", l.boot, "how", how)
		if l.cfg.OnConfirmed != nil {
			l.cfg.OnConfirmed()
		}
	}
}

// confirmLoop introduces this start to every other store of the ring, and again whenever one restarts, so
// that they refuse a second process for this store. Acceptance by a majority of them confirms the start
// even without Raft (D6).
func (l *Lifecycle) confirmLoop(ctx context.Context) {
	taken := map[hashring.SID]uint64{} // the stores that accepted this start, with their boot counts
	if !l.mayVote.Load() {
		select {
		case <-ctx.Done():
			return
		case <-l.parts.Load().gossip.JoinTried(): // first hear from nodes that may know a newer start
		}
	}
	for l.pause(ctx, loopConfirm, 4*l.cfg.Times.Poll) {
		if !l.sole.Load() {
			continue
		}
		if err := l.watchCopies(ctx); err != nil {
			l.fatal(err)
			return
		}
		l.introduce(ctx, taken)
		if !l.mayVote.Load() && l.vouchedFor() {
			l.mayVote.Store(true)
		}
		if l.acceptedByMajority(taken) {
			l.confirm("accepted by a majority of the ring's other stores")
		}
		if !l.sleep(ctx, l.cfg.Times.Poll) {
			return
		}
	}
}

// vouchedFor reports whether this start may vote in the Raft group (D6c).
func (l *Lifecycle) vouchedFor() bool {
	voters := l.group.Voters()
	if !slices.Contains(voters, l.self) {
		return true
	}
	if _, behind := l.ahead(nil); behind {
		return false // the newer ring may have taken its vote away
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 1
	for by, refused := range l.verdicts {
		if refused != "" {
			return false
		}
		if slices.Contains(voters, by) {
			n++
		}
	}
	return n >= hashring.Majority(len(voters))
}

// introduce contacts the live stores that have not accepted this start yet.
func (l *Lifecycle) introduce(ctx context.Context, taken map[hashring.SID]uint64) {
	r := l.ring.Load()
	if r == nil {
		return
	}
	var mu sync.Mutex
	l.everyLive(func(m gossip.Member) {
		mu.Lock()
		boot, done := taken[m.SID]
		mu.Unlock()
		_, known := r.Store(m.SID) // an unknown store is new or unfit
		if !known && l.mayVote.Load() || done && boot == m.Boot {
			return
		}
		var out clusterResponse
		if err := l.ask(ctx, m.Peer, methodCluster, l.introduction(), &out); err != nil || known && out.SID != m.SID || out.Cluster != r.Cluster {
			return
		}
		if out.Refused != "" {
			l.verdict(out.SID, out.Refused)
			if !l.confirmed.Load() {
				l.mayVote.Store(false) // the peers that accepted it had older information
			}
			l.logStatus(slog.LevelError, "a peer refuses this start of the store", "peer", m.Node, "reason", out.Refused)
			return
		}
		if l.Want(out.Ring, m.SID); out.Ring > l.version() {
			return // the newer ring may hold a registration that this node must check first
		}
		l.verdict(out.SID, "")
		if known {
			mu.Lock()
			defer mu.Unlock()
			taken[m.SID] = m.Boot
		}
	})
}

// verdict records why a peer refused this start, or "" if it accepted.
func (l *Lifecycle) verdict(by hashring.SID, refused string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, known := l.verdicts[by]; known || len(l.verdicts) < seenMax {
		l.verdicts[by] = refused
	}
}

// RefusedBy returns a peer's reason for refusing this start, or "" if it has not refused.
func (l *Lifecycle) RefusedBy(by hashring.SID) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.verdicts[by]
}

// acceptedByMajority reports whether a majority of the ring's other stores accepted this start. Only Raft
// can confirm a store that is not in the ring, is alone in it, or is already registered at this boot
// count, whether by itself or by a copy.
func (l *Lifecycle) acceptedByMajority(taken map[hashring.SID]uint64) bool {
	r := l.ring.Load()
	if r == nil || !r.HasRing() {
		return false
	}
	if own, ok := r.Store(l.self); !ok || own.Boot >= l.boot || l.foreign(own) {
		return false
	}
	others, yes := 0, 0
	for i := range r.Stores {
		st := &r.Stores[i]
		if st.SID == l.self || st.State == hashring.StoreRetired {
			continue
		}
		others++
		if _, ok := taken[st.SID]; ok {
			yes++
		}
	}
	return others > 0 && yes >= hashring.Majority(others)
}

package membership

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
)

// learn adopts a ring state from Raft or from a peer, if it is newer and belongs to this cluster.
func (l *Lifecycle) learn(st *hashring.State) {
	if st == nil || st.Version <= l.version() {
		return
	}
	_ = l.takeRing(func(known *hashring.Ring) (*hashring.Ring, error) { // the callback never fails
		if known != nil && st.Version <= known.Version {
			return known, nil
		}
		return known.Next(st), nil
	})
}

// follow applies incremental ring changes. After hashring.ErrNotFollowed or ErrMalformed the caller needs
// the full state.
func (l *Lifecycle) follow(changes [][]byte) error {
	return l.takeRing(func(known *hashring.Ring) (*hashring.Ring, error) { return known.Follow(changes) })
}

// takeRing saves and publishes the ring that newer derives from the known one.
func (l *Lifecycle) takeRing(newer func(known *hashring.Ring) (*hashring.Ring, error)) error {
	l.adopt.Lock()
	known := l.ring.Load()
	r, err := newer(known)
	taken := err == nil && r != known && l.mayTake(r.State) && l.save(known, r)
	if taken {
		l.publish(r)
	}
	l.adopt.Unlock()
	if !taken {
		return err
	}
	if err := l.superseded(); err != nil {
		l.fatal(err)
		return nil
	}
	if !r.KeptStores(known) {
		l.setPeers()
	}
	if parts := l.parts.Load(); parts != nil {
		parts.gossip.Refresh()
	}
	l.poke()
	return nil
}

// mayTake refuses another cluster's ring, and stops the node if the ring shows a newer start of its store.
func (l *Lifecycle) mayTake(st *hashring.State) bool {
	if own := l.cluster(); st.Cluster != own || own.IsZero() {
		l.logStatus(slog.LevelError, "a ring state of another cluster was refused", "own_cluster", own.String(), "other_cluster", st.Cluster.String())
		return false
	}
	if err := l.outdated(st); err != nil {
		l.fatal(err)
		return false
	}
	return true
}

// save makes r, the successor of known, durable.
func (l *Lifecycle) save(known, r *hashring.Ring) bool {
	change, from := l.changeTo(known, r), uint64(0)
	if change != nil {
		from = known.Version
	}
	if err := l.cfg.Store.SaveRingChange(r.State, from, change); err != nil {
		l.fatal(fmt.Errorf("the ring state cannot be saved: %w", err))
		return false
	}
	l.changes.add(known, r, change)
	return true
}

// outdated returns an error if st has registered a start from another copy of this store. The node then
// stops without saving st, so that its saved ring still shows the directory's age.
func (l *Lifecycle) outdated(st *hashring.State) error {
	me, ok := st.Store(l.self)
	if !ok || l.unfit() != nil || me.Boot <= l.boot && !l.foreign(me) {
		return nil
	}
	return l.rolledBack(me.Boot)
}

// superseded returns an error if the newest ring has retired this store or belongs to a new Raft group.
func (l *Lifecycle) superseded() error {
	me := l.registered()
	switch {
	case l.unfit() != nil:
		return nil // an unfit store is waiting for exactly that
	case me.State == hashring.StoreRetired:
		return replacedError(&me)
	}
	return l.regrouped()
}

// publish makes the saved ring r current. The caller holds adopt, unless Raft is not open yet.
func (l *Lifecycle) publish(r *hashring.Ring) {
	l.ring.Store(r)
	if l.cfg.OnRing != nil {
		l.cfg.OnRing(r)
	}
}

// wantedMax bounds Lifecycle.wanted.
const wantedMax = 1024

// Want records that a message from sid carried ring version v, so that a newer ring gets fetched. It is
// cheap if v is already known.
func (l *Lifecycle) Want(v uint64, sid hashring.SID) {
	if v <= l.version() {
		return
	}
	l.mu.Lock()
	old, ok := l.wanted[sid]
	if newer := v > old && (ok || len(l.wanted) < wantedMax); newer {
		l.wanted[sid] = v
	}
	l.mu.Unlock()
	if v > old {
		l.poke()
	}
}

// followLoop fetches newer ring states from the nodes that have them.
func (l *Lifecycle) followLoop(ctx context.Context) {
	for l.pause(ctx, loopFollow, 4*l.cfg.Times.Poll) {
		failed := map[hashring.SID]bool{}
		for ctx.Err() == nil {
			sid, ok := l.ahead(failed)
			if !ok {
				break
			}
			if err := l.fetch(ctx, l.PeerAddr(sid), false); err != nil {
				l.log.Debug("ring state not fetched", "from", sid.Short(), "error", err)
			}
			failed[sid] = true // ask each node once per round, whatever the result
		}
		if len(failed) > 0 && !l.sleep(ctx, l.cfg.Times.Poll) {
			return
		}
	}
}

// ahead returns the node with the highest ring version, if that is newer than this node's.
func (l *Lifecycle) ahead(but map[hashring.SID]bool) (best hashring.SID, ok bool) {
	newest := l.version()
	parts := l.parts.Load()
	if parts == nil || l.cluster().IsZero() {
		return best, false
	}
	l.mu.Lock()
	maps.DeleteFunc(l.wanted, func(_ hashring.SID, v uint64) bool { return v <= newest })
	wanted := maps.Clone(l.wanted)
	l.mu.Unlock()
	for _, m := range parts.gossip.View().Members {
		if m.State == gossip.Alive && !m.Cluster.IsZero() {
			wanted[m.SID] = max(wanted[m.SID], m.RingVersion)
		}
	}
	for sid, v := range wanted {
		if v > newest && sid != l.self && !but[sid] {
			best, newest, ok = sid, v, true
		}
	}
	return best, ok
}

// fetch asks one node for its ring state.
func (l *Lifecycle) fetch(ctx context.Context, addr string, newest bool) error {
	if addr == "" {
		return fmt.Errorf("no address is known")
	}
	var out ringResponse
	if err := l.ask(ctx, addr, methodRing, ringRequest{head{payloadFormat}, l.version(), newest}, &out); err != nil {
		return err
	}
	l.hint(out.Leader, out.LeaderAt)
	if len(out.Changes) > 0 {
		err := l.follow(out.Changes)
		if err == nil {
			return nil
		}
		l.log.Debug("ring changes not applied", "error", err)
		if err := l.ask(ctx, addr, methodRing, ringRequest{head: head{payloadFormat}}, &out); err != nil {
			return err
		}
	}
	if len(out.State) == 0 {
		return nil
	}
	st, err := hashring.DecodeState(out.State)
	if err != nil {
		return err
	}
	l.learn(st)
	return nil
}

// callsMax bounds concurrent outgoing calls.
const callsMax = 32

// everyLive calls f concurrently for each other live member of the cluster, and waits.
func (l *Lifecycle) everyLive(f func(gossip.Member)) {
	parts := l.parts.Load()
	if parts == nil {
		return
	}
	var wg sync.WaitGroup
	slots := make(chan struct{}, callsMax)
	for _, m := range parts.gossip.View().Members {
		if m.State != gossip.Alive || m.SID == l.self || m.SID == l.alias || m.Cluster.IsZero() {
			continue
		}
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			f(m)
		})
	}
	wg.Wait()
}

// Refresh fetches the newest ring state that any live node has. The leader passes a Raft barrier before it
// answers. Each call is bounded by ctx and callTimeout.
func (l *Lifecycle) Refresh(ctx context.Context) {
	parts := l.parts.Load()
	if parts == nil || l.cluster().IsZero() {
		return
	}
	if parts.raft.IsLeader() && l.barriers.wait(ctx, parts.raft.Barrier) == nil {
		l.learn(parts.raft.State())
		return
	}
	l.everyLive(func(m gossip.Member) {
		if err := l.fetch(ctx, m.Peer, true); err != nil {
			l.log.Debug("ring state not fetched", "from", m.Node, "error", err)
		}
	})
}

// push sends the current ring to all live nodes, so that a client can use a new bucket on any node at
// once. A node that misses the push catches up through gossip.
func (l *Lifecycle) push(ctx context.Context) {
	r := l.ring.Load()
	if r == nil {
		return
	}
	update := l.update(r)
	l.everyLive(func(m gossip.Member) {
		if max(m.RingVersion, l.pusher.known(m.SID)) >= r.Version {
			return
		}
		version, err := update.tell(ctx, &m)
		l.pusher.heard(m.SID, version, err)
	})
}

// PeerAddr returns a store's peer address: the one that its newest start gossips, or else the registered
// one.
func (l *Lifecycle) PeerAddr(sid hashring.SID) string {
	var addr string
	var boot uint64
	if r := l.ring.Load(); r != nil {
		if st, ok := r.Store(sid); ok {
			addr, boot = st.Peer, st.Boot
		}
	}
	if parts := l.parts.Load(); parts != nil {
		if m, ok := parts.gossip.View().Member(sid); ok && m.Boot >= boot && !(m.State != gossip.Alive && addr != "") {
			addr = m.Peer
		}
	}
	return addr
}

// setPeers tells the transport which stores to stay connected to.
func (l *Lifecycle) setPeers() {
	parts, r := l.parts.Load(), l.ring.Load()
	if parts == nil || r == nil || l.unfit() != nil || !l.sole.Load() {
		return
	}
	addrs := make(map[hashring.SID]string, len(r.Stores))
	for i := range r.Stores {
		st := &r.Stores[i]
		if st.SID != l.self && st.State != hashring.StoreRetired {
			addrs[st.SID] = l.PeerAddr(st.SID)
		}
	}
	parts.peer.SetPeers(addrs)
}

// ringGossip returns the gossip addresses of the ring's other members.
func (l *Lifecycle) ringGossip() []string {
	r := l.ring.Load()
	if r == nil {
		return nil
	}
	var out []string
	for i := range r.Stores {
		if st := &r.Stores[i]; st.SID != l.self && st.State != hashring.StoreRetired {
			out = append(out, st.Gossip)
		}
	}
	return out
}

// hint records the leader that another node has named.
func (l *Lifecycle) hint(sid hashring.SID, addr string) {
	if sid.IsZero() || sid == l.self {
		return
	}
	l.mu.Lock()
	l.leaderSID, l.leaderAt = sid, addr
	l.mu.Unlock()
}

// Leader returns the Raft leader's id and peer address, or zero values if they are unknown.
func (l *Lifecycle) Leader() (hashring.SID, string) {
	if parts := l.parts.Load(); parts != nil {
		if sid, addr := parts.raft.Leader(); !sid.IsZero() {
			return sid, addr
		}
		if slices.Contains(parts.raft.Voters(), l.self) {
			return hashring.SID{}, "" // a voter would know the leader, so any hint is stale
		}
	}
	l.mu.Lock()
	sid, addr := l.leaderSID, l.leaderAt
	l.mu.Unlock()
	if parts := l.parts.Load(); parts == nil || !parts.gossip.View().Alive(sid) {
		return hashring.SID{}, ""
	}
	return sid, addr
}

// votes returns the voters if this store is certainly one of them. A store that lost its vote may not have
// been told, but it no longer hears from a leader.
func (l *Lifecycle) votes(raft raftGroup) []hashring.SID {
	if leader, _ := raft.Leader(); leader.IsZero() {
		return nil
	}
	if v := raft.Voters(); slices.Contains(v, l.self) {
		return v
	}
	return nil
}

// Voters returns the voters of the Raft group. A node that is not a voter asks the others.
func (l *Lifecycle) Voters(ctx context.Context) []hashring.SID {
	parts := l.parts.Load()
	if parts == nil {
		return nil
	}
	if v := l.votes(parts.raft); v != nil {
		return v
	}
	var mu sync.Mutex
	var newest []hashring.SID
	var at uint64
	l.everyLive(func(m gossip.Member) {
		var out clusterResponse
		if l.ask(ctx, m.Peer, methodCluster, l.introduction(), &out) != nil || len(out.Voters) == 0 {
			return
		}
		if out.SID == out.Leader {
			l.hint(out.Leader, out.LeaderAt)
		}
		mu.Lock()
		defer mu.Unlock()
		if newest == nil || out.Ring > at || out.SID == out.Leader {
			newest, at = out.Voters, out.Ring
		}
	})
	if newest == nil { // no node knows a leader: use the last known voters
		if v := parts.raft.Voters(); slices.Contains(v, l.self) {
			return v
		}
	}
	slices.SortFunc(newest, hashring.SID.Compare)
	return newest
}

func (l *Lifecycle) introduction() clusterRequest {
	ask := clusterRequest{head: head{payloadFormat}, Boot: l.boot, Run: l.runID}
	if r := l.ring.Load(); r != nil && r.Feature >= hashring.FeatureNonce {
		ask.Starts, ask.Ring = l.remembered(), r.Version
	}
	return ask
}

package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/bootstrap"
	"github.com/quoratedb/quorate/node/peer"
	"github.com/quoratedb/quorate/node/store"
)

// Forming a cluster (PROTOCOLS.md, 1.1). An empty node first tries every --join address once. If it sees a
// cluster, it joins. Otherwise, once K empty nodes see each other, the one with the lowest store id (the
// initiator) draws a set id, promises itself to the set and asks the others to promise too. With enough
// promises it stores the set id as its cluster id. That write creates the cluster, and the others find it
// through gossip.
//
// hashring/bootstrap makes the decisions. This file sends the messages and stores the results.

// founder gives a store its cluster, by joining one or by forming one.
type founder struct {
	cfg     *Config
	log     *statusLog
	self    *start
	rings   *ringCopy
	links   *links
	group   *votingGroup
	wakeups *wakeups

	mu sync.Mutex // serializes changes of the store's promise and cluster id; never held during a call
}

// findCluster returns once this store belongs to a cluster.
func (fo *founder) findCluster(ctx context.Context) error {
	if !fo.self.cluster().IsZero() {
		return nil
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-fo.links.gossip().JoinTried():
	}
	for fo.self.cluster().IsZero() {
		if err := fo.tryCluster(ctx); err != nil {
			return err
		}
		if fo.self.cluster().IsZero() && !fo.wakeups.join.wait(ctx, fo.cfg.Times.Poll) {
			return ctx.Err()
		}
	}
	fo.links.gossip().Refresh()
	fo.wakeups.all()
	return nil
}

// tryCluster makes one attempt to join or form a cluster.
func (fo *founder) tryCluster(ctx context.Context) error {
	members := map[hashring.ClusterID][]gossip.Member{}
	for _, m := range fo.links.view().Members {
		if m.State == gossip.Alive {
			members[m.Cluster] = append(members[m.Cluster], m)
		}
	}
	empty := members[hashring.ClusterID{}]
	delete(members, hashring.ClusterID{})
	switch len(members) {
	case 0:
		return fo.tryBootstrap(ctx, empty)
	case 1:
		for id, of := range members {
			return fo.tryJoin(ctx, id, of)
		}
	}
	var ids []string
	for id := range members {
		ids = append(ids, id.String())
	}
	fo.log.status(slog.LevelError, "--join leads to more than one cluster; this node joins none of them", "clusters", ids)
	return nil
}

// tryJoin adopts the cluster once one of its members confirms it.
func (fo *founder) tryJoin(ctx context.Context, id hashring.ClusterID, of []gossip.Member) error {
	for _, m := range of {
		var out clusterResponse
		if err := fo.links.ask(ctx, m.Peer, methodCluster, fo.links.introduction(), &out); err != nil {
			fo.log.status(slog.LevelWarn, "a cluster member is seen by gossip but its peer port does not answer",
				"other", m.Node, "peer", m.Peer, "error", err)
			continue
		}
		if out.Cluster != id {
			continue // gossip is behind
		}
		fo.group.hint(out.Leader, out.LeaderAt)
		if err := fo.joinCluster(id); err != nil {
			return err
		}
		fo.log.Info("joined a cluster", "cluster", id.String(), "through", m.Node)
		return nil
	}
	return nil
}

// bootstrapState returns this store's durable bootstrap state.
func (fo *founder) bootstrapState() bootstrap.Store {
	id := fo.cfg.Store.Identity()
	s := bootstrap.Store{SID: fo.self.sid, Cluster: id.Cluster}
	if id.Promise != nil {
		s.Promise = bootstrap.Promise(*id.Promise)
	}
	return s
}

// founders returns this node's list of founders (B2).
func (fo *founder) founders() bootstrap.Founders {
	count, found := fo.links.gossip().Founders()
	return bootstrap.Founders{Count: count, Known: found}
}

// joinCluster makes this store a member of an existing cluster.
func (fo *founder) joinCluster(id hashring.ClusterID) error {
	fo.mu.Lock()
	defer fo.mu.Unlock()
	own := fo.bootstrapState()
	was := own.Promise.Given()
	if !own.Join(id) {
		return nil
	}
	if was && !own.Promise.Given() {
		if err := fo.cfg.Store.SetPromise(store.Promise{}); err != nil {
			return err
		}
	}
	return fo.cfg.Store.SetCluster(id)
}

// tryBootstrap forms a cluster if this node is the initiator.
func (fo *founder) tryBootstrap(ctx context.Context, empty []gossip.Member) error {
	k := fo.self.expect()
	if k == 0 {
		fo.log.status(slog.LevelInfo, "waiting for a cluster at the --join addresses; a new one is formed only with --bootstrap-expect")
		return nil
	}
	var set []gossip.Member
	for _, m := range empty {
		if int(m.Expect) == min(k, setMax) {
			set = append(set, m)
		} else if m.SID != fo.self.sid && m.Expect != 0 {
			fo.log.status(slog.LevelWarn, "another node has a different --bootstrap-expect",
				"other", m.Node, "its_bootstrap_expect", m.Expect, "own", k)
		}
	}
	if len(set) < k {
		fo.log.status(slog.LevelInfo, "no cluster yet: waiting for nodes", "have", len(set), "bootstrap_expect", k)
		return nil
	}
	if set[0].SID != fo.self.sid {
		fo.log.status(slog.LevelInfo, "no cluster yet: waiting for the node with the lowest store id to form one", "other", set[0].Node)
		return nil
	}
	set = foundersFirst(set, fo.founders())
	p, err := fo.ownSet(ctx, set)
	if err != nil || p == nil {
		return err
	}
	given, enough := fo.gather(ctx, p, set, k)
	if !enough {
		f := fo.founders()
		fo.log.status(slog.LevelInfo,
			"no cluster yet: not enough promises; bootstrap_expect are needed, including more than half of the nodes that --join "+
				"lists, counting this one", "have", given, "bootstrap_expect", k, "named", f.Count, "of_them_found",
			len(f.Known), "set", p.Set.Short())
		return nil
	}
	return fo.begin(p)
}

// setMax is the largest bootstrap set that an identity file or a request may hold.
const setMax = 255

// foundersFirst moves the nodes whose promise is needed to the front and truncates the list to setMax.
func foundersFirst(set []gossip.Member, f bootstrap.Founders) []gossip.Member {
	slices.SortStableFunc(set, func(a, b gossip.Member) int {
		return cmp.Compare(slices.Index(f.Known, b.SID), slices.Index(f.Known, a.SID))
	})
	return set[:min(len(set), setMax)]
}

// ownSet promises this store to a set that it initiates. It returns nil if the store is bound to another
// set.
func (fo *founder) ownSet(ctx context.Context, set []gossip.Member) (*bootstrap.Promise, error) {
	released := fo.released(ctx)
	fo.mu.Lock()
	defer fo.mu.Unlock()
	own := fo.bootstrapState()
	p := bootstrap.Promise{Set: randomSID(), Initiator: fo.self.sid}
	for _, m := range set {
		p.Members = append(p.Members, m.SID)
	}
	before := own.Promise.Set
	if !own.Initiate(p, released) {
		return nil, nil
	}
	if own.Promise.Set == before { // from an earlier attempt, perhaps before a restart; the members may have changed
		p.Set = before
		return &p, nil
	}
	if err := fo.cfg.Store.SetPromise(store.Promise(p)); err != nil {
		return nil, err
	}
	fo.log.Info("no cluster found: asking the other nodes to form one", "set", p.Set.Short(), "nodes", len(set))
	return &p, nil
}

// gather asks the members of set for promises until it has enough. given includes this store.
func (fo *founder) gather(ctx context.Context, p *bootstrap.Promise, set []gossip.Member, k int) (given int, enough bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var mu sync.Mutex
	from := map[hashring.SID]*bootstrap.Founders{}
	count := func() { enough = enough || bootstrap.Enough(k, fo.self.sid, fo.founders(), from) }
	var wg sync.WaitGroup
	slots := make(chan struct{}, callsMax)
	for _, m := range set {
		if m.SID == fo.self.sid || ctx.Err() != nil {
			continue
		}
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			out, err := fo.askPromise(ctx, &m, p)
			mu.Lock()
			defer mu.Unlock()
			if err == nil && out.Cluster.IsZero() && out.Set == p.Set && out.Initiator == fo.self.sid {
				from[m.SID] = out.Founders
				fo.compareLists(&m, out.Founders, k, len(set))
				count()
				if enough {
					cancel() // do not wait for slow nodes
				}
			}
		})
	}
	wg.Wait()
	count()
	return len(from) + 1, enough
}

func (fo *founder) askPromise(ctx context.Context, m *gossip.Member, p *bootstrap.Promise) (out promiseResponse, err error) {
	err = fo.links.ask(ctx, m.Peer, methodPromise, promiseRequest{currentHead, p.Set, p.Members}, &out)
	var refused *peer.RemoteError
	switch {
	case ctx.Err() != nil:
	case errors.As(err, &refused):
		fo.log.status(slog.LevelWarn, "a node refused to promise", "other", m.Node, "reason", refused.Text)
	case err != nil:
		fo.log.status(slog.LevelWarn, "a node is seen by gossip but its peer port does not answer",
			"other", m.Node, "peer", m.Peer, "error", err)
	case out.Set != p.Set:
		fo.log.Debug("a node has promised another bootstrap set", "other", m.Node, "set", out.Set.Short(), "cluster", out.Cluster.String())
	}
	return out, err
}

// compareLists logs if the --join lists differ. That is harmless as long as K is more than half of all
// nodes (B7).
func (fo *founder) compareLists(m *gossip.Member, theirs *bootstrap.Founders, k, seen int) {
	if theirs == nil || bootstrap.SameFounders(fo.self.sid, fo.founders(), m.SID, *theirs) {
		return
	}
	level := slog.LevelInfo
	if 2*k <= seen {
		level = slog.LevelWarn
	}
	fo.log.status(level, "two nodes have different --join lists: --bootstrap-expect must be more than half of all "+
		"nodes, or two clusters may "+
		"form", "other", m.Node, "bootstrap_expect", k, "nodes_seen", seen)
}

// begin creates the cluster with a single write. It first checks that the store is still promised to its
// own set: a store with a lower id may have taken over the promise.
func (fo *founder) begin(p *bootstrap.Promise) error {
	fo.mu.Lock()
	defer fo.mu.Unlock()
	if own := fo.bootstrapState(); !own.Found(p.Set) {
		return nil
	}
	if err := fo.cfg.Store.SetCluster(p.Set); err != nil {
		return err
	}
	fo.log.Info("a new cluster is formed", "cluster", p.Set.String())
	return nil
}

// resume bootstraps the Raft group of a cluster that this store created. It also covers a crash between
// creating the cluster and Raft's first write.
func (fo *founder) resume() error {
	own, raft := fo.bootstrapState(), fo.links.raft()
	if !own.Began() || fo.rings.version() > 0 || raft.HasState() {
		return nil
	}
	return raft.Bootstrap()
}

// onPromise answers an initiator.
func (fo *founder) onPromise(ctx context.Context, from peer.Hello, payload []byte) (versioned, error) {
	var in promiseRequest
	if err := decodePayload(payload, &in); err != nil {
		return nil, err
	}
	includesBoth := slices.Contains(in.Members, fo.self.sid) && slices.Contains(in.Members, from.SID)
	if in.Set.IsZero() || len(in.Members) > setMax || !includesBoth {
		return nil, fmt.Errorf("%w: a bootstrap set must include sender and receiver", errPayload)
	}
	founders := fo.founders()
	var released bootstrap.Promise
	if own := fo.bootstrapState(); own.Bound(in.Set, from.SID) {
		released = fo.released(ctx)
	}
	fo.mu.Lock()
	defer fo.mu.Unlock()
	own := fo.bootstrapState()
	before := own.Promise.Set
	promised := own.Take(bootstrap.Promise{Set: in.Set, Initiator: from.SID, Members: in.Members}, released)
	if promised && own.Promise.Set != before {
		if err := fo.cfg.Store.SetPromise(store.Promise(own.Promise)); err != nil {
			return nil, err
		}
		fo.log.Info("promised to form a cluster", "set", in.Set.Short(), "initiator", from.Node)
	}
	return promiseResponse{
		head:      currentHead,
		Cluster:   own.Cluster,
		Set:       own.Promise.Set,
		Initiator: own.Promise.Initiator,
		Founders:  &founders,
	}, nil
}

// released returns this store's promise to another initiator, if that initiator confirms that it has
// abandoned the set (B5).
func (fo *founder) released(ctx context.Context) (none bootstrap.Promise) {
	p := fo.bootstrapState().Promise
	if !p.Given() || p.Initiator == fo.self.sid {
		return none
	}
	m, ok := fo.links.view().Member(p.Initiator)
	if ok {
		var out clusterResponse
		err := fo.links.ask(ctx, m.Peer, methodCluster, fo.links.introduction(), &out)
		if err == nil && out.SID == p.Initiator {
			other := bootstrap.Store{SID: out.SID, Cluster: out.Cluster, Promise: bootstrap.Promise{Set: out.Set, Initiator: out.Initiator}}
			if other.GaveUp(&p) {
				return p
			}
			return none
		}
	}
	fo.log.status(slog.LevelWarn,
		"this node has promised to form a cluster with a node that does not answer; start that node, or empty this "+
			"node's data directory, which holds no data yet", "initiator", p.Initiator.Short(), "other", m.Node, "peer", m.Peer)
	return none
}

package membership

import (
	"context"
	"errors"
	"maps"
	"sync"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/peer"
)

// wantedMax bounds fetcher.wanted.
const wantedMax = 1024

// fetcher keeps the ring copy current: it fetches a newer ring from whoever is known to have one, and answers the
// fetches and pushes of other nodes.
type fetcher struct {
	cfg     *Config
	log     *statusLog
	self    *start
	rings   *ringCopy
	links   *links
	group   *votingGroup
	wakeups *wakeups

	barriers *barriers // used while this node is the Raft leader

	mu     sync.Mutex              // guards wanted; never held during a call
	wanted map[hashring.SID]uint64 // the ring versions that messages from other stores have carried
}

// want implements Lifecycle.Want.
func (ft *fetcher) want(v uint64, sid hashring.SID) {
	if v <= ft.rings.version() {
		return
	}
	ft.mu.Lock()
	old, ok := ft.wanted[sid]
	hasRoom := ok || len(ft.wanted) < wantedMax
	if v > old && hasRoom {
		ft.wanted[sid] = v
	}
	ft.mu.Unlock()
	if v > old {
		ft.wakeups.all()
	}
}

// run fetches newer ring states from the nodes that have them.
func (ft *fetcher) run(ctx context.Context) {
	for ft.wakeups.fetch.wait(ctx, 4*ft.cfg.Times.Poll) {
		asked := map[hashring.SID]bool{}
		for ctx.Err() == nil {
			sid, ok := ft.ahead(asked)
			if !ok {
				break
			}
			if err := ft.fetch(ctx, ft.links.peerAddr(sid), false); err != nil {
				ft.log.Debug("ring state not fetched", "from", sid.Short(), "error", err)
			}
			asked[sid] = true // ask each node once per round, whatever the result
		}
		if len(asked) > 0 && !sleep(ctx, ft.cfg.Times.Poll) {
			return
		}
	}
}

// ahead returns the node with the highest ring version, if that is newer than this node's.
func (ft *fetcher) ahead(except map[hashring.SID]bool) (best hashring.SID, ok bool) {
	newest := ft.rings.version()
	if !ft.links.started() || ft.self.cluster().IsZero() {
		return best, false
	}
	ft.mu.Lock()
	maps.DeleteFunc(ft.wanted, func(_ hashring.SID, v uint64) bool { return v <= newest })
	wanted := maps.Clone(ft.wanted)
	ft.mu.Unlock()
	for _, m := range ft.links.view().Members {
		if m.State == gossip.Alive && !m.Cluster.IsZero() {
			wanted[m.SID] = max(wanted[m.SID], m.RingVersion)
		}
	}
	for sid, v := range wanted {
		if v > newest && sid != ft.self.sid && !except[sid] {
			best, ok = sid, true
			newest = v
		}
	}
	return best, ok
}

// fetch asks one node for its ring state.
func (ft *fetcher) fetch(ctx context.Context, addr string, newest bool) error {
	if addr == "" {
		return errors.New("no address is known")
	}
	var out ringResponse
	if err := ft.links.ask(ctx, addr, methodRing, ringRequest{currentHead, ft.rings.version(), newest}, &out); err != nil {
		return err
	}
	ft.group.hint(out.Leader, out.LeaderAt)
	if len(out.Changes) > 0 {
		err := ft.rings.follow(out.Changes)
		if err == nil {
			return nil
		}
		ft.log.Debug("ring changes not applied", "error", err)
		if err := ft.links.ask(ctx, addr, methodRing, ringRequest{head: currentHead}, &out); err != nil {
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
	ft.rings.learn(st)
	return nil
}

// refresh implements Lifecycle.Refresh.
func (ft *fetcher) refresh(ctx context.Context) {
	if !ft.links.started() || ft.self.cluster().IsZero() {
		return
	}
	if ft.links.raft().IsLeader() && ft.barriers.wait(ctx, ft.links.raft().Barrier) == nil {
		ft.rings.learn(ft.links.raft().State())
		return
	}
	ft.links.everyLive(func(m gossip.Member) {
		if err := ft.fetch(ctx, m.Peer, true); err != nil {
			ft.log.Debug("ring state not fetched", "from", m.Node, "error", err)
		}
	})
}

func (ft *fetcher) onRing(ctx context.Context, from peer.Hello, payload []byte) (versioned, error) {
	var in ringRequest
	if err := errors.Join(decodePayload(payload, &in), ft.self.checkMember(from)); err != nil {
		return nil, err
	}
	if in.Newest && ft.links.raft().IsLeader() {
		if err := ft.barriers.wait(ctx, ft.links.raft().Barrier); err == nil {
			ft.rings.learn(ft.links.raft().State())
		}
	}
	return ft.ringResponse(in.Have)
}

// ringResponse builds a response. It includes the state or its changes only if they are newer than have.
func (ft *fetcher) ringResponse(have uint64) (versioned, error) {
	out := ringResponse{head: currentHead}
	out.Leader, out.LeaderAt = ft.group.leader()
	r := ft.rings.current()
	if r == nil {
		return out, nil
	}
	out.Version = r.Version
	if r.Version <= have {
		return out, nil
	}
	out.Changes = ft.rings.changesSince(have)
	var err error
	if out.Changes == nil {
		out.State, err = hashring.EncodeState(r.State)
	}
	return out, err
}

func (ft *fetcher) onRingPush(_ context.Context, from peer.Hello, payload []byte) (versioned, error) {
	var in ringPush
	if err := errors.Join(decodePayload(payload, &in), ft.self.checkMember(from)); err != nil {
		return nil, err
	}
	if len(in.Changes) > 0 {
		if err := ft.rings.follow(in.Changes); err != nil {
			ft.log.Debug("ring changes not applied", "from", from.Node, "error", err) // the response carries this node's version
		}
	} else {
		st, err := hashring.DecodeState(in.State)
		if err != nil {
			return nil, err
		}
		ft.rings.learn(st)
	}
	return ft.ringResponse(^uint64(0))
}

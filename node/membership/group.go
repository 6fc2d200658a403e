package membership

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/ringraft"
)

// votingGroup is this store's part in the Raft group, and what it knows of the group's leader and voters. Most
// stores have no vote and are not told about elections, so they go by what other nodes say.
type votingGroup struct {
	cfg   *Config
	self  *start
	rings *ringCopy
	links *links

	dir    string                        // of the Raft log; set by open
	member raftGroup                     // what opened holds, or else noRaft; set by open
	opened atomic.Pointer[ringraft.Raft] // nil until open returns, and if the store takes no part in Raft

	mu        sync.Mutex   // guards the fields below; never held during a call
	leaderSID hashring.SID // the leader that another node last named
	leaderAt  string
}

// open starts Raft with its log in dir. saved is the saved ring state, or nil. Raft's streams are cut while paused
// returns true. A nil layer keeps the store out of the group.
func (vg *votingGroup) open(layer ringraft.Layer, dir string, saved *hashring.State, paused func() bool) error {
	vg.dir = dir
	if layer == nil {
		vg.member = noRaft{}
		return nil
	}
	var group uint64
	if saved != nil {
		group = saved.Group
	}
	raft, err := ringraft.Open(ringraft.Config{
		Group:     group,
		SID:       vg.self.sid,
		PeerAddr:  vg.cfg.Peer,
		Dir:       dir,
		MustExist: vg.self.hasVoted(saved),
		Layer:     layer,
		AddrOf:    vg.links.peerAddr,
		OnState:   vg.rings.learn,
		OnFatal:   vg.self.fatal,
		Log:       vg.cfg.Log,
		Fast:      vg.cfg.Fast,
		Paused:    paused,
		Spare:     vg.cfg.Spare,
	})
	if err != nil {
		return err
	}
	vg.member = raft
	vg.opened.Store(raft)
	return nil
}

// leave shuts Raft down, if it runs.
func (vg *votingGroup) leave() error {
	if raft := vg.opened.Load(); raft != nil {
		return raft.Shutdown()
	}
	return nil
}

// logVoters returns the voters according to this store's own Raft log, which may be out of date.
func (vg *votingGroup) logVoters() []hashring.SID { return vg.member.Voters() }

// voter returns this store's id in the Raft group, or zero if it takes no part in one.
func (vg *votingGroup) voter() (sid hashring.SID) {
	if r := vg.opened.Load(); r != nil {
		sid = r.Voter()
	}
	return sid
}

// status returns this store's view of the Raft group.
func (vg *votingGroup) status() (s ringraft.Status) {
	if r := vg.opened.Load(); r != nil {
		s = r.Status()
	}
	return s
}

// regrouped returns ErrRefounded if the newest ring and this store's votes belong to different Raft
// groups. A store without votes simply joins the new group.
func (vg *votingGroup) regrouped() error {
	r, raft := vg.rings.current(), vg.opened.Load()
	if raft == nil || r == nil || raft.Join(r.Group) {
		return nil
	}
	return ErrRefounded
}

// hint records the leader that another node has named.
func (vg *votingGroup) hint(sid hashring.SID, addr string) {
	if sid.IsZero() || sid == vg.self.sid {
		return
	}
	vg.mu.Lock()
	vg.leaderSID, vg.leaderAt = sid, addr
	vg.mu.Unlock()
}

// leader returns the Raft leader's id and peer address, or zero values if they are unknown.
func (vg *votingGroup) leader() (hashring.SID, string) {
	if vg.links.started() {
		if sid, addr := vg.links.raft().Leader(); !sid.IsZero() {
			return sid, addr
		}
		if slices.Contains(vg.links.raft().Voters(), vg.self.sid) {
			return hashring.SID{}, "" // a voter would know the leader, so any hint is stale
		}
	}
	vg.mu.Lock()
	sid, addr := vg.leaderSID, vg.leaderAt
	vg.mu.Unlock()
	if !vg.links.started() || !vg.links.view().Alive(sid) {
		return hashring.SID{}, ""
	}
	return sid, addr
}

// leaderAddrs returns the addresses to try, the likeliest first.
func (vg *votingGroup) leaderAddrs(named *ringraft.NotLeaderError) []string {
	var out []string
	add := func(addr string) {
		if addr != "" && addr != vg.cfg.Peer && !slices.Contains(out, addr) {
			out = append(out, addr)
		}
	}
	vg.mu.Lock()
	sid, at := vg.leaderSID, vg.leaderAt
	vg.mu.Unlock()
	if !named.Leader.IsZero() {
		sid, at = named.Leader, named.Addr
	}
	if vg.links.view().Alive(sid) { // calling a dead machine would time out with an unknown outcome
		add(vg.links.peerAddr(sid))
		add(at)
	}
	for _, m := range vg.links.view().Members {
		if m.State == gossip.Alive && m.SID != vg.self.sid && !m.Cluster.IsZero() {
			add(m.Peer)
		}
	}
	return out
}

// votes returns the voters if this store is certainly one of them. A store that lost its vote may not have
// been told, but it no longer hears from a leader.
func (vg *votingGroup) votes() []hashring.SID {
	raft := vg.links.raft()
	if leader, _ := raft.Leader(); leader.IsZero() {
		return nil
	}
	if v := raft.Voters(); slices.Contains(v, vg.self.sid) {
		return v
	}
	return nil
}

// voters returns the voters of the Raft group. A node that is not a voter asks the others.
func (vg *votingGroup) voters(ctx context.Context) []hashring.SID {
	if !vg.links.started() {
		return nil
	}
	if v := vg.votes(); v != nil {
		return v
	}
	var mu sync.Mutex
	var newest []hashring.SID
	var at uint64
	vg.links.everyLive(func(m gossip.Member) {
		var out clusterResponse
		if vg.links.ask(ctx, m.Peer, methodCluster, vg.links.introduction(), &out) != nil || len(out.Voters) == 0 {
			return
		}
		if out.SID == out.Leader {
			vg.hint(out.Leader, out.LeaderAt)
		}
		mu.Lock()
		defer mu.Unlock()
		if newest == nil || out.Ring > at || out.SID == out.Leader {
			newest, at = out.Voters, out.Ring
		}
	})
	if newest == nil { // no node knows a leader: use the last known voters
		if v := vg.links.raft().Voters(); slices.Contains(v, vg.self.sid) {
			return v
		}
	}
	slices.SortFunc(newest, hashring.SID.Compare)
	return newest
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

package status

import (
	"context"
	"encoding/json"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/buildinfo"
	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/protocol"
)

// Unfit stands in for the Collector on a node whose store must not serve. It tells what the ring and gossip
// know, and lists every node as not answering. Set all fields before the first call; Serve does not use View.
type Unfit struct {
	Why        error // why the store must not serve
	Store      hashring.SID
	ClusterID  func() hashring.ClusterID
	View       func() *gossip.View
	Membership Membership
}

// Reason says what the node is waiting for, and why it serves nothing meanwhile.
func (u *Unfit) Reason() string { return u.Membership.Progress() + ": " + u.Why.Error() }

// Serve answers another node's probe. handled is false for all other methods.
func (u *Unfit) Serve(method string) (answer []byte, handled bool, err error) {
	if method != methodStatus {
		return nil, false, nil
	}
	answer, err = json.Marshal(Report{Version: buildinfo.Version, Unfit: u.Reason()})
	return answer, true, err
}

// Cluster describes the cluster without probing it.
func (u *Unfit) Cluster(context.Context) admin.Survey {
	ring := u.Membership.Ring()
	var out admin.Survey
	out.Cluster = u.ClusterID().String()
	out.Nodes = admin.NodesFromRing(ring, u.liveness)
	if ring == nil {
		return out
	}
	out.RingVersion = ring.Version
	out.TrustMode = admin.TrustMode(ring, nil)
	if leader, _ := u.Membership.Leader(); !leader.IsZero() {
		if st, ok := ring.Store(leader); ok {
			out.RaftLeader = st.Node
		}
	}
	return out
}

// liveness returns gossip's view of another store, or why this node's own store must not serve.
func (u *Unfit) liveness(sid hashring.SID) admin.Liveness {
	if sid == u.Store {
		return admin.Liveness{Unfit: u.Reason()}
	}
	m, known := u.View().Member(sid)
	return admin.Liveness{Alive: known && m.State == gossip.Alive, Stopped: m.State == gossip.Left, Since: m.Since}
}

// Hints lists all nodes as not answering.
func (u *Unfit) Hints(context.Context, int) (nodes []admin.NodeHints) {
	for _, st := range inService(u.Membership.Ring()) {
		nodes = append(nodes, admin.NodeHints{Node: st.Node})
	}
	return nodes
}

// Repair lists all nodes as not answering.
func (u *Unfit) Repair(context.Context) (nodes []protocol.NodeRepair) {
	for _, st := range inService(u.Membership.Ring()) {
		nodes = append(nodes, protocol.NodeRepair{Node: st.Node})
	}
	return nodes
}

// HotKeys lists all nodes as not answering.
func (u *Unfit) HotKeys(context.Context) (nodes []admin.NodeHotKeys) {
	for _, st := range inService(u.Membership.Ring()) {
		nodes = append(nodes, admin.NodeHotKeys{Node: st.Node})
	}
	return nodes
}

// StartRepair starts nothing, and lists all nodes as not answering.
func (u *Unfit) StartRepair(context.Context, int) []protocol.NodeAsked {
	nodes := []protocol.NodeAsked{}
	for _, st := range inService(u.Membership.Ring()) {
		nodes = append(nodes, protocol.NodeAsked{Node: st.Node})
	}
	return nodes
}

// StrongLogs returns nothing, because it lists only nodes that have answered.
func (u *Unfit) StrongLogs(context.Context) []admin.NodeLogs { return nil }

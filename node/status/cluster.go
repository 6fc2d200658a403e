package status

import (
	"context"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Cluster probes all nodes and describes the cluster as a whole.
func (c *Collector) Cluster(ctx context.Context) admin.Survey {
	ring := c.Local.Ring()
	out := admin.Survey{
		Activity: map[string]*protocol.Activity{},
		Damage:   map[string]string{},
		Lagging:  map[string][]uint32{},
	}
	out.Cluster = c.Local.ClusterID().String()
	if ring == nil || !ring.HasRing() {
		out.Waiting = c.Membership.Progress()
	}
	if ring == nil {
		return out
	}
	out.RingVersion = ring.Version
	out.RaftLeader = c.leaderName(ring)
	out.StoresLeft = fewStoresLeft(len(ring.Stores))
	voters := map[string]bool{}
	for _, sid := range c.Membership.Voters(ctx) {
		voters[sid.String()] = true
	}
	out.Voters = len(voters)

	probes := c.probeAll(ctx, ring.State)
	out.Nodes = admin.NodesFromRing(ring, func(sid hashring.SID) admin.Liveness {
		if p := probes[sid]; p != nil {
			return p.liveness
		}
		return admin.Liveness{}
	})
	var marked []uint32
	for i := range out.Nodes {
		node := &out.Nodes[i]
		node.Voter = voters[node.SID]
		if report := reportOf(probes, node.SID); report != nil {
			report.show(node)
			marked = admin.Union(marked, report.Dirty)
			addReport(&out, node, report)
		}
	}
	out.TrustMode = admin.TrustMode(ring, out.Nodes)
	out.Hints.DirtyPartitions = len(marked)
	return out
}

// fewStoresLeft returns protocol.ClusterStatus.StoresLeft for a ring that has admitted so many stores.
func fewStoresLeft(admitted int) *int {
	left := hashring.MaxStores - admitted
	if left > hashring.MaxStores/4 {
		return nil
	}
	return &left
}

// leaderName returns the node of the Raft leader, or "" if none is known to be alive. A node without a vote
// remembers a dead leader.
func (c *Collector) leaderName(ring *hashring.Ring) string {
	leader, _ := c.Membership.Leader()
	if leader.IsZero() || !c.alive(leader) {
		return ""
	}
	if st, ok := ring.Store(leader); ok {
		return st.Node
	}
	return ""
}

// reportOf returns the report of the store whose id is text, or nil if its node did not answer.
func reportOf(probes map[hashring.SID]*probe, text string) *Report {
	sid, err := hashring.ParseSID(text)
	if err != nil || probes[sid] == nil {
		return nil
	}
	return probes[sid].report
}

// addReport adds what a node has reported to the figures of the whole cluster.
func addReport(out *admin.Survey, node *protocol.NodeStatus, report *Report) {
	if report.Activity != nil {
		out.Activity[node.SID] = report.Activity
	}
	out.Damage[node.SID] = report.Lost
	out.Lagging[node.SID] = report.Lagging
	out.Hints.Pending += node.Hints
	out.Hints.Bytes += node.HintBytes
	out.Repair.DebtKeys += node.DebtKeys
	for _, name := range node.Testing {
		out.Testing = append(out.Testing, node.Name+" "+name)
	}
	for _, met := range report.Foreign {
		i := slices.IndexFunc(out.Foreign, func(known protocol.ForeignCluster) bool { return known.Cluster == met.Cluster })
		if i < 0 {
			i = len(out.Foreign)
			out.Foreign = append(out.Foreign, met)
		}
		out.Foreign[i].SeenBy = append(out.Foreign[i].SeenBy, node.Name)
	}
}

// StrongLogs returns where the strong logs end, for every node that answers.
func (c *Collector) StrongLogs(ctx context.Context) (nodes []admin.NodeLogs) {
	for _, a := range askAll(ctx, c, methodStrongLogs, struct{}{}, c.ownLogs) {
		if a.answered {
			nodes = append(nodes, a.report)
		}
	}
	return nodes
}

func (c *Collector) ownLogs(ctx context.Context) admin.NodeLogs {
	return admin.NodeLogs{SID: c.Store, Logs: step.LogEnds(c.Local.LogEnds(ctx))}
}

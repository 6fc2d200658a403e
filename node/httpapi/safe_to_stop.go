package httpapi

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

type safeJSON struct {
	Safe        bool          `json:"safe"`
	RingVersion uint64        `json:"ring_version"`
	Nodes       []string      `json:"nodes"`
	Suffer      int           `json:"suffer"`     // partitions that could not be read or written
	Partitions  []affectedRow `json:"partitions"` // the first maxAffectedRows of them
	Why         []string      `json:"why"`        // other reasons not to stop
	// Until lists the nodes that must be fully serving before it is safe. It is empty if it is safe
	// already, or if the cluster is simply too small.
	Until []string `json:"until"`
}

type affectedRow struct {
	Partition uint32 `json:"partition"`
	Why       string `json:"why"`
}

const maxAffectedRows = 100

// safeToStop reports whether the cluster stays fully available while the given nodes are stopped.
func (c *call) safeToStop() {
	text, _ := c.q.get(paramNodes)
	r := c.a.b.Ring()
	if r == nil || !r.HasRing() {
		c.fail(render.Refuse(protocol.Starting, "the cluster has not been created yet"))
		return
	}
	var stop []hashring.SID
	out := safeJSON{RingVersion: r.Version, Nodes: []string{}, Partitions: []affectedRow{}, Why: []string{}, Until: []string{}}
	for _, name := range strings.Split(text, ",") {
		if name = strings.TrimSpace(name); name == "" {
			c.fail(render.Refuse(protocol.InvalidArgument, "nodes must be a comma-separated list of node names"))
			return
		}
		st, f := findNode(r, name)
		if f != nil {
			c.fail(f)
			return
		}
		if !slices.Contains(stop, st.SID) {
			stop, out.Nodes = append(stop, st.SID), append(out.Nodes, name)
		}
	}
	nodes := c.clusterNodes()
	out.check(r.StopCheck(Serving(nodes), stop))
	if out.Suffer == 0 {
		found := r.StopCheck(storesWhere(nodes, (*NodeStatus).inSync), stop)
		out.doubt(!found.Safe())
	}
	out.voters(nodes, out.Nodes)
	out.Safe = out.Suffer == 0 && len(out.Why) == 0
	for i := range nodes {
		if n := &nodes[i]; !out.Safe && (!n.inSync() || n.State == NodeBuilding) && !slices.Contains(out.Nodes, n.Name) {
			out.Until = append(out.Until, n.Name)
		}
	}
	c.json(http.StatusOK, out)
}

// check adds the partitions without a quorum.
func (out *safeJSON) check(found hashring.StopCheck) {
	why := map[uint32]string{}
	for _, p := range found.Strong {
		why[p] = "too few of its members would be left for strong buckets"
	}
	for _, p := range found.Eventual {
		why[p] = "too few of its replicas would be left for a quorum"
	}
	for _, p := range found.Already {
		why[p] += ", which is already the case"
	}
	out.Suffer = len(why)
	for _, p := range slices.Sorted(maps.Keys(why)) {
		if len(out.Partitions) < maxAffectedRows {
			out.Partitions = append(out.Partitions, affectedRow{p, why[p]})
		}
	}
}

// doubt adds an objection if some quorum would depend on a node that is not known to be in sync.
func (out *safeJSON) doubt(depends bool) {
	if depends {
		out.Why = append(out.Why, "some partitions would depend on a node that is still catching up, or does not answer")
	}
}

// voters adds an objection if the Raft group would lose its majority.
func (out *safeJSON) voters(nodes []NodeStatus, stop []string) {
	all, left := 0, 0
	for i := range nodes {
		if nodes[i].Voter {
			all++
			if nodes[i].Alive && !nodes[i].Silent && nodes[i].State != NodeDown && !slices.Contains(stop, nodes[i].Name) {
				left++
			}
		}
	}
	if need := hashring.Majority(all); all > 0 && left < need {
		out.Why = append(out.Why, fmt.Sprintf("%d of the Raft group's %d voters would be left, but it needs %d: no primary could be replaced and no bucket created", left, all, need))
	}
}

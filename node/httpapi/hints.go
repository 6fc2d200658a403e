package httpapi

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// NodeHints describes the hints that one node holds (E3).
type NodeHints struct {
	Node     string        `json:"node"`
	Answered bool          `json:"answered"` // if false, the other fields are empty
	Targets  []TargetHints `json:"targets"`
}

// TargetHints are the hints and marks of one node for one store.
type TargetHints struct {
	SID         string `json:"sid"`
	Hints       uint64 `json:"hints"`
	Bytes       uint64 `json:"bytes"`
	OldestAgeMS int64  `json:"oldest_age_ms"` // 0: there is none
	// DirtyPartitions counts partitions with writes that were not kept as hints. The target catches up
	// through exchanges.
	DirtyPartitions int `json:"dirty_partitions"`
	// Dirty lists those partitions, since several nodes may have marked the same one. It is not sent to
	// clients.
	Dirty []uint32 `json:"dirty,omitempty"`
}

func (t *TargetHints) add(o *TargetHints) {
	t.Hints += o.Hints
	t.Bytes += o.Bytes
	t.OldestAgeMS = max(t.OldestAgeMS, o.OldestAgeMS)
	before := len(t.Dirty)
	t.Dirty = Union(t.Dirty, o.Dirty)
	t.DirtyPartitions += len(t.Dirty) - before + o.DirtyPartitions - len(o.Dirty) // older nodes do not send Dirty
}

// Union returns the sorted union of a and b. It may modify a.
func Union(a, b []uint32) []uint32 {
	a = append(a, b...)
	slices.Sort(a)
	return slices.Compact(a)
}

// hintTarget is a row of /v1/hints.
type hintTarget struct {
	Node string `json:"node"`
	TargetHints
	Holders []string `json:"holders"`
}

// hintsJSON is the response of /v1/hints.
type hintsJSON struct {
	Pending         uint64       `json:"pending"`
	Bytes           uint64       `json:"bytes"`
	OldestAgeMS     int64        `json:"oldest_age_ms"`
	DirtyPartitions int          `json:"dirty_partitions"`
	Targets         []hintTarget `json:"targets"`
	// Silent lists the nodes that did not answer. Their hints are not included.
	Silent []string `json:"silent"`
}

// sumHints groups the nodes' hints by target, sorted by name.
func sumHints(ring *hashring.Ring, nodes []NodeHints) hintsJSON {
	out := hintsJSON{Targets: []hintTarget{}, Silent: []string{}}
	for i := range nodes {
		n := &nodes[i]
		if !n.Answered {
			out.Silent = append(out.Silent, n.Node)
		}
		for j := range n.Targets {
			out.take(ring, n.Node, &n.Targets[j])
		}
	}
	for i := range out.Targets {
		out.DirtyPartitions += out.Targets[i].DirtyPartitions
		out.Targets[i].Dirty = nil
	}
	slices.SortFunc(out.Targets, func(a, b hintTarget) int { return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.SID, b.SID)) })
	slices.Sort(out.Silent)
	return out
}

func (h *hintsJSON) take(ring *hashring.Ring, holder string, t *TargetHints) {
	h.Pending += t.Hints
	h.Bytes += t.Bytes
	h.OldestAgeMS = max(h.OldestAgeMS, t.OldestAgeMS)
	i := slices.IndexFunc(h.Targets, func(x hintTarget) bool { return x.SID == t.SID })
	if i < 0 {
		h.Targets = append(h.Targets, hintTarget{Node: nodeOf(ring, t.SID), TargetHints: TargetHints{SID: t.SID}})
		i = len(h.Targets) - 1
	}
	h.Targets[i].add(t)
	h.Targets[i].Holders = append(h.Targets[i].Holders, holder)
}

// nodeOf returns the name of a store's node, or "" if the store is not in the ring.
func nodeOf(ring *hashring.Ring, text string) string {
	sid, err := hashring.ParseSID(text)
	if err != nil || ring == nil {
		return ""
	}
	st, ok := ring.Store(sid)
	if !ok {
		return ""
	}
	return st.Node
}

func (c *call) hints() {
	partition, f := c.partition()
	if f != nil {
		c.fail(f)
		return
	}
	c.json(http.StatusOK, sumHints(c.a.b.Ring(), c.a.b.Hints(c.ctx, partition)))
}

// partition returns the partition query parameter, or -1 if it is absent.
func (c *call) partition() (int, *render.Fault) {
	text, given := c.q.get(paramPartition)
	if !given {
		return -1, nil
	}
	p, err := strconv.Atoi(text)
	if err != nil {
		p = -1
	}
	return p, c.checkPartition(p)
}

func (c *call) checkPartition(p int) *render.Fault {
	ring := c.a.b.Ring()
	if ring == nil || !ring.HasRing() {
		return render.Refuse(protocol.Starting, "the cluster has not been created yet")
	}
	if p < 0 || p >= len(ring.Partitions) {
		return render.Refuse(protocol.InvalidArgument, "partition must be a number from 0 to "+strconv.Itoa(len(ring.Partitions)-1))
	}
	return nil
}

package httpapi

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// MaxRepairRows limits each kind of row per node. The worst rows are shown and the rest counted.
const MaxRepairRows = 100

// NodeRepair is one node's repair status.
type NodeRepair struct {
	Node     string `json:"node"`
	Answered bool   `json:"answered"` // if false, the other fields are empty
	// RateBytes is the bytes per second that background work may currently read and send.
	RateBytes int64 `json:"rate_bytes"`
	// Partitions counts those that the node compares with other owners, and InSync those known to be in
	// sync with all of them.
	Partitions int `json:"partitions"`
	InSync     int `json:"in_sync"`
	// DebtKeys is the approximate number of keys known to differ and not yet repaired.
	DebtKeys uint64 `json:"debt_keys"`
	// BehindMS is the time since the last complete comparison began, for the pair that has waited longest.
	BehindMS int64 `json:"behind_ms"`
	Running  int   `json:"running"` // comparisons that it is leading
	// Tombstones counts those waiting for a purge round, and Expiring the records with a TTL.
	Tombstones    uint64        `json:"tombstones"`
	Expiring      uint64        `json:"expiring"`
	Pairs         []RepairPair  `json:"pairs"`
	OmittedPairs  int           `json:"omitted_pairs"`
	Purges        []RepairPurge `json:"purges"`
	OmittedPurges int           `json:"omitted_purges"`
}

// RepairPair is the comparison of one partition, for buckets of one n, with one peer. Pairs known to be in
// sync are not shown.
type RepairPair struct {
	Partition uint32 `json:"partition"`
	N         int    `json:"n"`
	Peer      string `json:"peer"` // node name
	State     string `json:"state"`
	Doing     string `json:"doing,omitempty"`
	Building  bool   `json:"building,omitempty"` // this node is filling the peer
	Dirty     bool   `json:"dirty,omitempty"`    // a complete comparison has been requested
	Never     bool   `json:"never,omitempty"`    // not compared since the node started
	Keys      uint64 `json:"keys"`
	BehindMS  int64  `json:"behind_ms"`
	Sent      uint64 `json:"sent"`     // objects, in the current comparison
	Received  uint64 `json:"received"` // likewise
}

// Quiet reports whether the pair has nothing worth showing.
func (p *RepairPair) Quiet() bool {
	return p.Keys == 0 && !p.Never && !p.Dirty && !p.Building && (p.State == "equal" || p.State == "waiting")
}

// RepairPurge is a partition that has records to purge and whose purge rounds this node leads.
type RepairPurge struct {
	Partition  uint32 `json:"partition"`
	Generation uint64 `json:"generation"` // rounds committed so far
	Tombstones uint64 `json:"tombstones"`
	Expiring   uint64 `json:"expiring"`
	Phase      string `json:"phase,omitempty"` // of the current round
	// Blocked is what the round is waiting for, or why none is running. By and Count give the node and the
	// amount.
	Blocked string `json:"blocked,omitempty"`
	By      string `json:"by,omitempty"` // node name
	Count   uint64 `json:"count,omitempty"`
	ForMS   int64  `json:"for_ms,omitempty"`
}

// repairJSON is the response of /v1/repair.
type repairJSON struct {
	DebtKeys   uint64       `json:"debt_keys"`
	BehindMS   int64        `json:"behind_ms"`
	Partitions int          `json:"partitions"`
	InSync     int          `json:"in_sync"` // counted at every node that compares them
	Running    int          `json:"running"`
	Tombstones uint64       `json:"tombstones"`
	Nodes      []NodeRepair `json:"nodes"`
	// PossibleLoss lists the partitions in which an operator has accepted data loss, if any.
	PossibleLoss *PossibleLoss `json:"possible_loss,omitempty"`
}

// sumRepair sums the nodes' reports. A partition counts once per node that compares it, so partial
// progress is visible.
func sumRepair(nodes []NodeRepair) repairJSON {
	out := repairJSON{Nodes: nodes}
	if nodes == nil {
		out.Nodes = []NodeRepair{}
	}
	for i := range out.Nodes {
		n := &out.Nodes[i]
		out.DebtKeys += n.DebtKeys
		out.BehindMS = max(out.BehindMS, n.BehindMS)
		out.Partitions += n.Partitions
		out.InSync += n.InSync
		out.Running += n.Running
		out.Tombstones += n.Tombstones
		n.Trim()
	}
	slices.SortFunc(out.Nodes, func(a, b NodeRepair) int { return cmp.Compare(a.Node, b.Node) })
	return out
}

// Trim keeps the worst MaxRepairRows rows of each kind and sorts them by partition.
func (n *NodeRepair) Trim() {
	n.Pairs, n.OmittedPairs = trim(n.Pairs, n.OmittedPairs, func(p *RepairPair) uint64 {
		worth := 2 * p.Keys
		if p.State == "running" || p.Dirty {
			worth++
		}
		return worth
	}, func(p *RepairPair) uint32 { return p.Partition })
	n.Purges, n.OmittedPurges = trim(n.Purges, n.OmittedPurges, func(p *RepairPurge) uint64 { return p.Tombstones }, func(p *RepairPurge) uint32 { return p.Partition })
}

func trim[T any](rows []T, omitted int, worth func(*T) uint64, partition func(*T) uint32) ([]T, int) {
	if rows == nil {
		rows = []T{}
	}
	if over := len(rows) - MaxRepairRows; over > 0 {
		slices.SortStableFunc(rows, func(a, b T) int { return cmp.Compare(worth(&b), worth(&a)) })
		rows, omitted = rows[:MaxRepairRows], omitted+over
	}
	slices.SortStableFunc(rows, func(a, b T) int { return cmp.Compare(partition(&a), partition(&b)) })
	return rows, omitted
}

func (c *call) repair() {
	out := sumRepair(c.a.b.Repair(c.ctx))
	out.PossibleLoss = PossibleLossOf(c.a.b.Ring())
	c.json(http.StatusOK, out)
}

// repairBody is the body of POST /v1/repair. An empty body means all partitions.
type repairBody struct {
	Partition *int `json:"partition"`
	// ForceFull requests a forced recovery instead, of Partitions or of all that need it. Without Apply it
	// only returns the plan.
	ForceFull  bool  `json:"force_full"`
	Partitions []int `json:"partitions"`
	Apply      bool  `json:"apply"`
}

// startRepair asks all owners for an immediate complete comparison, in addition to the periodic ones.
func (c *call) startRepair() {
	var body repairBody
	partition := -1
	f := c.decodeOptional(&body, maxControlBody)
	switch {
	case f == nil && body.ForceFull && body.Partition == nil:
		c.forceFull(body.Partitions, body.Apply)
		return
	case f == nil && (body.ForceFull || body.Apply || body.Partitions != nil):
		f = render.Refuse(protocol.InvalidArgument, `"partitions" and "apply" require force_full, and "partition" cannot be combined with it`)
	}
	if f == nil && body.Partition != nil {
		partition = *body.Partition
		f = c.checkPartition(partition)
	} else if f == nil {
		f = c.checkPartition(0)
	}
	if f != nil {
		c.fail(f)
		return
	}
	c.json(http.StatusAccepted, struct {
		Asked []NodeAsked `json:"asked"`
	}{c.a.b.StartRepair(c.ctx, partition)})
}

// NodeAsked is one node's response to POST /v1/repair.
type NodeAsked struct {
	Node     string `json:"node"`
	Answered bool   `json:"answered"`
	// Comparisons is how many it will lead or request.
	Comparisons int `json:"comparisons"`
}

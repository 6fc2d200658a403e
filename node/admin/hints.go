package admin

import (
	"cmp"
	"context"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// NodeHints describes the writes that one node keeps for stores which missed them. Nodes send it to each other.
type NodeHints struct {
	Node     string        `json:"node"`
	Answered bool          `json:"answered"` // if false, Targets is empty
	Targets  []TargetHints `json:"targets"`
}

// TargetHints are the hints and marks of one node for one store.
type TargetHints struct {
	SID         string `json:"sid"`
	Hints       uint64 `json:"hints"`
	Bytes       uint64 `json:"bytes"`
	OldestAgeMS int64  `json:"oldest_age_ms"` // 0 if there is no hint
	// Dirty lists the partitions with writes that were not kept as hints. It is a list and not a count because
	// several nodes may have marked the same one.
	Dirty []uint32 `json:"dirty,omitempty"`
}

// Hints groups the hints of all nodes by the store that they are for. It covers one partition, or all if that is nil.
func (r *Repair) Hints(ctx context.Context, partition *int) (*protocol.HintReport, error) {
	selected, err := r.selectPartition(partition)
	if err != nil {
		return nil, err
	}
	report := &protocol.HintReport{Targets: []protocol.HintTarget{}, Silent: []string{}}
	sums := map[string]*hintSum{} // by store id
	for _, holder := range r.peers.Hints(ctx, selected) {
		if !holder.Answered {
			report.Silent = append(report.Silent, holder.Node)
		}
		for _, hints := range holder.Targets {
			if sums[hints.SID] == nil {
				sums[hints.SID] = &hintSum{}
			}
			sums[hints.SID].add(holder.Node, &hints)
		}
	}
	ring := r.ring.Ring()
	for sid, sum := range sums {
		target := sum.target
		target.SID = sid
		target.Node = nodeOf(ring, sid)
		report.Targets = append(report.Targets, target)
		report.Pending += target.Hints
		report.Bytes += target.Bytes
		report.OldestAgeMS = max(report.OldestAgeMS, target.OldestAgeMS)
		report.DirtyPartitions += target.DirtyPartitions
	}
	slices.SortFunc(report.Targets, func(a, b protocol.HintTarget) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.SID, b.SID))
	})
	slices.Sort(report.Silent)
	return report, nil
}

// hintSum adds up what all nodes keep for one store.
type hintSum struct {
	target protocol.HintTarget
	dirty  []uint32
}

func (s *hintSum) add(holder string, hints *TargetHints) {
	s.dirty = Union(s.dirty, hints.Dirty)
	s.target.DirtyPartitions = len(s.dirty)
	s.target.Hints += hints.Hints
	s.target.Bytes += hints.Bytes
	s.target.OldestAgeMS = max(s.target.OldestAgeMS, hints.OldestAgeMS)
	s.target.Holders = append(s.target.Holders, holder)
}

// Union returns the sorted union of two lists of partitions. It may modify a.
func Union(a, b []uint32) []uint32 {
	a = append(a, b...)
	slices.Sort(a)
	return slices.Compact(a)
}

// nodeOf returns the name of a store's node, or "" if the store is not in the ring.
func nodeOf(ring *hashring.Ring, storeID string) string {
	sid, err := hashring.ParseSID(storeID)
	if err != nil || ring == nil {
		return ""
	}
	store, ok := ring.Store(sid)
	if !ok {
		return ""
	}
	return store.Node
}

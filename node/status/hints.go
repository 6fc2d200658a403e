package status

import (
	"context"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/node/step"
)

// Hints returns the hints that each node holds for one partition, or for admin.AllPartitions.
func (c *Collector) Hints(ctx context.Context, partition int) (nodes []admin.NodeHints) {
	own := func(context.Context) admin.NodeHints { return c.ownHints(partition) }
	for _, a := range askAll(ctx, c, methodHints, partitionRequest{partition}, own) {
		a.report.Node = a.node
		a.report.Answered = a.answered
		nodes = append(nodes, a.report)
	}
	return nodes
}

func (c *Collector) ownHints(partition int) admin.NodeHints {
	targets := hintsByTarget(c.Local.ShardStats(), partition, c.Local.ClusterMS())
	return admin.NodeHints{Node: c.Name, Answered: true, Targets: targets}
}

// hintsByTarget adds up the shards' hints for each store that is owed some, in one partition or in all.
func hintsByTarget(shards []*step.Stats, partition int, nowMS int64) (targets []admin.TargetHints) {
	index := map[hashring.SID]int{}
	for _, stats := range shards {
		for _, owed := range stats.Owed {
			if partition >= 0 && owed.Partition != uint32(partition) {
				continue
			}
			for _, line := range owed.Lines {
				if _, listed := index[line.Target]; !listed {
					index[line.Target] = len(targets)
					targets = append(targets, admin.TargetHints{SID: line.Target.String()})
				}
				addHintLine(&targets[index[line.Target]], owed.Partition, line, nowMS)
			}
		}
	}
	return targets
}

func addHintLine(target *admin.TargetHints, partition uint32, line antientropy.HintLine, nowMS int64) {
	target.Hints += line.Hints
	target.Bytes += line.Bytes
	if line.Dirty != 0 {
		target.Dirty = append(target.Dirty, partition)
	}
	if line.Hints > 0 {
		target.OldestAgeMS = max(target.OldestAgeMS, nowMS-line.OldestMS)
	}
}

// MarkedPartitions returns the partitions in which some store has missed writes that no hint covers.
func MarkedPartitions(shards []*step.Stats) (partitions []uint32) {
	for _, target := range hintsByTarget(shards, admin.AllPartitions, 0) {
		partitions = admin.Union(partitions, target.Dirty)
	}
	return partitions
}

package status

import (
	"context"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// ShardRepair is the state of one shard's exchanges and purge rounds.
type ShardRepair struct {
	Exchanges step.RepairStatus
	Purges    step.PurgeStatus
}

// Repair returns the state of each node's exchanges and purge rounds.
func (c *Collector) Repair(ctx context.Context) (nodes []protocol.NodeRepair) {
	for _, a := range askAll(ctx, c, methodRepair, struct{}{}, c.ownRepair) {
		a.report.Node = a.node
		a.report.Answered = a.answered && a.report.Answered
		nodes = append(nodes, a.report)
	}
	return nodes
}

func (c *Collector) ownRepair(ctx context.Context) protocol.NodeRepair {
	ring := c.Local.Ring()
	shards, answered := c.Local.RepairStatus(ctx)
	if !answered { // the other shards' figures would pass for the node's
		return protocol.NodeRepair{Node: c.Name}
	}
	out := protocol.NodeRepair{Node: c.Name, Answered: true}
	for i := range shards {
		addExchanges(&out, ring, &shards[i].Exchanges)
		addPurges(&out, ring, &shards[i].Purges)
	}
	admin.TrimRepair(&out)
	return out
}

// addExchanges adds a shard's rows, which are grouped by partition.
func addExchanges(out *protocol.NodeRepair, ring *hashring.Ring, shard *step.RepairStatus) {
	out.RateBytes += shard.Rate
	for rows := shard.Rows; len(rows) > 0; {
		end := 1
		for end < len(rows) && rows[end].Partition == rows[0].Partition {
			end++
		}
		addPartition(out, ring, rows[:end])
		rows = rows[end:]
	}
}

// addPartition adds the pairs of one partition. It is in sync if all of them are, and its debt is that of the
// worst one.
func addPartition(out *protocol.NodeRepair, ring *hashring.Ring, rows []step.RepairRow) {
	inSync := true
	var debt uint64
	for i := range rows {
		row := &rows[i]
		pair := pairOf(ring, row)
		out.BehindMS = max(out.BehindMS, pair.BehindMS)
		if row.State == step.RepairRunning {
			out.Running++
		}
		if !admin.IsQuiet(&pair) {
			inSync = false
			out.Pairs = append(out.Pairs, pair)
		}
		debt = max(debt, row.Keys)
	}
	out.Partitions++
	out.DebtKeys += debt
	if inSync {
		out.InSync++
	}
}

func pairOf(ring *hashring.Ring, row *step.RepairRow) protocol.RepairPair {
	return protocol.RepairPair{
		Partition: row.Partition,
		N:         row.N,
		Peer:      NodeName(ring, row.Peer),
		State:     string(row.State),
		Doing:     row.Doing,
		Building:  row.Building,
		Dirty:     row.Dirty,
		Never:     row.Never,
		Keys:      row.Keys,
		BehindMS:  row.Behind.Milliseconds(),
		Sent:      row.Sent,
		Received:  row.Received,
	}
}

func addPurges(out *protocol.NodeRepair, ring *hashring.Ring, shard *step.PurgeStatus) {
	out.Tombstones += shard.Tombstones
	out.Expiring += shard.Expiring
	for i := range shard.Rows {
		row := &shard.Rows[i]
		purge := protocol.RepairPurge{
			Partition:  row.Partition,
			Generation: row.Generation,
			Tombstones: row.Tombstones,
			Expiring:   row.Expiring,
			Phase:      row.Phase,
		}
		if row.Block.Why != antientropy.NotBlocked {
			purge.Blocked = row.Block.Why.String()
			purge.By = NodeName(ring, row.Block.Store)
			purge.Count = row.Block.Count
			purge.ForMS = row.For.Milliseconds()
		}
		out.Purges = append(out.Purges, purge)
	}
}

// StartRepair starts the exchanges of one partition, or of admin.AllPartitions, on all live nodes.
func (c *Collector) StartRepair(ctx context.Context, partition int) []protocol.NodeAsked {
	own := func(ctx context.Context) protocol.NodeAsked { return c.startOwnRepair(ctx, partition) }
	nodes := []protocol.NodeAsked{}
	for _, a := range askAll(ctx, c, methodStartRepair, partitionRequest{partition}, own) {
		a.report.Node = a.node
		a.report.Answered = a.answered
		nodes = append(nodes, a.report)
	}
	return nodes
}

func (c *Collector) startOwnRepair(ctx context.Context, partition int) protocol.NodeAsked {
	return protocol.NodeAsked{Comparisons: c.Local.CompareNow(ctx, partition)}
}

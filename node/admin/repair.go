package admin

import (
	"cmp"
	"context"
	"slices"

	"github.com/quoratedb/quorate/protocol"
)

// Repair shows how replicas converge, by hints and by comparisons, and starts comparisons.
type Repair struct {
	ring  *ringAccess
	peers Peers
}

// Report sums the state of repair at all nodes.
func (r *Repair) Report(ctx context.Context) *protocol.RepairReport {
	report := &protocol.RepairReport{Nodes: []protocol.NodeRepair{}}
	for _, node := range r.peers.Repair(ctx) {
		report.DebtKeys += node.DebtKeys
		report.BehindMS = max(report.BehindMS, node.BehindMS)
		report.Partitions += node.Partitions
		report.InSync += node.InSync
		report.Running += node.Running
		report.Tombstones += node.Tombstones
		TrimRepair(&node)
		report.Nodes = append(report.Nodes, node)
	}
	slices.SortFunc(report.Nodes, func(a, b protocol.NodeRepair) int { return cmp.Compare(a.Node, b.Node) })
	report.PossibleLoss = PossibleLossOf(r.ring.Ring())
	return report
}

// Start asks the owners of one partition, or of all if it is nil, for a complete comparison now, in addition to the
// periodic ones.
func (r *Repair) Start(ctx context.Context, partition *int) (*protocol.RepairStart, error) {
	if _, err := r.ring.created(); err != nil {
		return nil, err
	}
	selected, err := r.selectPartition(partition)
	if err != nil {
		return nil, err
	}
	return &protocol.RepairStart{Asked: r.peers.StartRepair(ctx, selected)}, nil
}

// selectPartition checks an optional partition number, and returns it as Peers takes it.
func (r *Repair) selectPartition(partition *int) (int, error) {
	if partition == nil {
		return AllPartitions, nil
	}
	ring, err := r.ring.created()
	if err != nil {
		return 0, err
	}
	return *partition, checkPartitions(ring, *partition)
}

// IsQuiet reports whether a pair has nothing worth showing.
func IsQuiet(pair *protocol.RepairPair) bool {
	idle := pair.State == "equal" || pair.State == "waiting"
	inDoubt := pair.Never || pair.Dirty || pair.Building
	return idle && !inDoubt && pair.Keys == 0
}

// maxRepairRows limits each kind of row for each node.
const maxRepairRows = 100

// TrimRepair keeps a node's worst rows of each kind, sorted by partition, and counts the rest as omitted.
func TrimRepair(node *protocol.NodeRepair) {
	node.OmittedPairs += max(0, len(node.Pairs)-maxRepairRows)
	node.Pairs = worstRows(node.Pairs, pairUrgency)
	slices.SortStableFunc(node.Pairs, func(a, b protocol.RepairPair) int { return cmp.Compare(a.Partition, b.Partition) })

	node.OmittedPurges += max(0, len(node.Purges)-maxRepairRows)
	node.Purges = worstRows(node.Purges, func(purge protocol.RepairPurge) uint64 { return purge.Tombstones })
	slices.SortStableFunc(node.Purges, func(a, b protocol.RepairPurge) int { return cmp.Compare(a.Partition, b.Partition) })
}

// pairUrgency ranks pairs by the keys that differ. Among equals, those with work under way or requested come first.
func pairUrgency(pair protocol.RepairPair) uint64 {
	urgency := 2 * pair.Keys
	if pair.State == "running" || pair.Dirty {
		urgency++
	}
	return urgency
}

// worstRows returns at most maxRepairRows rows, and never nil. It may reorder rows.
func worstRows[Row any](rows []Row, urgency func(Row) uint64) []Row {
	if rows == nil {
		return []Row{}
	}
	if len(rows) <= maxRepairRows {
		return rows
	}
	slices.SortStableFunc(rows, func(a, b Row) int { return cmp.Compare(urgency(b), urgency(a)) })
	return rows[:maxRepairRows]
}

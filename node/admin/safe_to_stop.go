package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// maxAffected limits the partitions that a verdict lists.
const maxAffected = 100

// SafeToStop reports whether the cluster stays fully available while the named nodes are stopped.
func (s *Status) SafeToStop(ctx context.Context, names []string) (*protocol.StopVerdict, error) {
	ring, err := s.ring.created()
	if err != nil {
		return nil, err
	}
	stores, err := findNodes(ring, names)
	if err != nil {
		return nil, err
	}
	verdict := &protocol.StopVerdict{RingVersion: ring.Version, Nodes: []string{}, Until: []string{}}
	var stopped []hashring.SID
	for _, store := range stores {
		stopped = append(stopped, store.SID)
		verdict.Nodes = append(verdict.Nodes, store.Node)
	}

	survey := s.surveyor.survey(ctx)
	affected := affectedPartitions(ring.StopCheck(survey.storesWhere(isServing), stopped))
	verdict.Suffer = len(affected)
	verdict.Partitions = affected[:min(len(affected), maxAffected)]
	doubtful := false
	if verdict.Suffer == 0 {
		withNodesInSync := ring.StopCheck(survey.storesWhere(isInSync), stopped)
		doubtful = !withNodesInSync.Safe()
	}
	verdict.Why = stopObjections(survey, verdict.Nodes, doubtful)
	verdict.Safe = verdict.Suffer == 0 && len(verdict.Why) == 0
	if verdict.Safe {
		return verdict, nil
	}
	for i := range survey.Nodes {
		node := &survey.Nodes[i]
		servesFully := isInSync(node) && node.State != protocol.NodeBuilding
		if !servesFully && !slices.Contains(verdict.Nodes, node.Name) {
			verdict.Until = append(verdict.Until, node.Name)
		}
	}
	return verdict, nil
}

// affectedPartitions lists the partitions without a quorum, in order.
func affectedPartitions(check hashring.StopCheck) []protocol.AffectedPartition {
	why := map[uint32]string{}
	for _, p := range check.Strong {
		why[p] = "too few of its members would be left for strong buckets"
	}
	for _, p := range check.Eventual {
		why[p] = "too few of its replicas would be left for a quorum"
	}
	for _, p := range check.Already {
		why[p] += ", which is already the case"
	}
	affected := []protocol.AffectedPartition{}
	for _, p := range slices.Sorted(maps.Keys(why)) {
		affected = append(affected, protocol.AffectedPartition{Partition: p, Why: why[p]})
	}
	return affected
}

// stopObjections returns the reasons not to stop the named nodes, apart from partitions that would lose their
// quorum. doubtful means that some quorum would depend on a node that is not known to be in sync.
func stopObjections(survey *Survey, stopped []string, doubtful bool) []string {
	objections := []string{}
	if doubtful {
		objections = append(objections, "some partitions would depend on a node that is still catching up, or does not answer")
	}
	if survey.raftStalls(stopped) {
		left, all := survey.votersLeft(stopped)
		objections = append(objections, fmt.Sprintf("%d of the Raft group's %d voters would be left, but it needs %d: "+
			"no primary could be replaced and no bucket created", left, all, hashring.Majority(all)))
	}
	return objections
}

package admin

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

// The pause between two overviews grows with their cost, so that a console uses at most 0.2 % of a core.
// docs/BENCHMARKS.md has the measurements.
const (
	refreshBase                   = time.Second
	refreshPerNode                = 250 * time.Millisecond
	refreshPerPartition           = time.Millisecond
	refreshPerPartitionWithLayout = 3 * time.Millisecond
)

// Overview returns all that the console shows, for one call to each node. It omits the layout if its tag is
// knownLayout.
func (s *Status) Overview(ctx context.Context, knownLayout string) *protocol.Overview {
	survey, ring := s.surveyWithHealth(ctx)
	overview := &protocol.Overview{
		Cluster:         survey.ClusterStatus,
		Activity:        map[string]*protocol.Activity{},
		LatencyBoundsUS: s.latencyBoundsUS,
	}
	maps.Copy(overview.Activity, survey.Activity)

	perPartition := refreshPerPartition
	if ring != nil && ring.HasRing() {
		if tag := layoutTag(ring, survey); tag != knownLayout {
			overview.Layout = s.layout(tag, ring, survey)
			perPartition = refreshPerPartitionWithLayout
		}
	}
	refresh := refreshBase
	refresh += time.Duration(len(survey.Nodes)) * refreshPerNode
	refresh += time.Duration(survey.Partitions.Total) * perPartition
	overview.RefreshMS = refresh.Milliseconds()
	return overview
}

// layoutTag identifies what a layout depends on, apart from the estimates of its operations.
func layoutTag(ring *hashring.Ring, survey *Survey) string {
	hash := fnv.New64a()
	fmt.Fprint(hash, ring.Cluster, ring.Version)
	for i := range survey.Nodes {
		node := &survey.Nodes[i]
		drainWaitsForHints := node.State == protocol.NodeDraining && node.Hints > 0
		fmt.Fprintln(hash, node.State, node.Alive, node.Voter, isInSync(node), drainWaitsForHints, survey.Lagging[node.SID])
	}
	return strconv.FormatUint(hash.Sum64(), 36)
}

func (s *Status) layout(tag string, ring *hashring.Ring, survey *Survey) *protocol.Layout {
	layout := &protocol.Layout{
		Tag:        tag,
		Stores:     map[string]*protocol.StoreLayout{},
		Operations: s.surveyor.forecast(ring.State, survey).operations(),
		Restores:   unfinishedRestores(ring),
	}
	stores := stopVerdicts(ring, survey)
	serves := survey.storesWhere(isServing)
	lags := survey.lags()
	for p := range uint32(len(ring.Partitions)) {
		addHealth(layout, ring, p, serves, lags)
		addOwners(stores, ring, p)
	}
	for sid, store := range stores {
		layout.Stores[sid.String()] = store
	}
	return layout
}

// stopVerdicts returns for each store what SafeToStop would say about it alone, in one or two walks over the ring.
func stopVerdicts(ring *hashring.Ring, survey *Survey) map[hashring.SID]*protocol.StoreLayout {
	suffer := ring.StopEach(survey.storesWhere(isServing))
	sufferInDoubt := suffer
	if slices.ContainsFunc(survey.Nodes, func(node protocol.NodeStatus) bool { return isServing(&node) && !isInSync(&node) }) {
		sufferInDoubt = ring.StopEach(survey.storesWhere(isInSync))
	}
	stores := map[hashring.SID]*protocol.StoreLayout{}
	for i := range ring.Stores {
		sid := ring.Stores[i].SID
		doubtful := suffer[sid] == 0 && sufferInDoubt[sid] > 0
		objections := stopObjections(survey, []string{ring.Stores[i].Node}, doubtful)
		stores[sid] = &protocol.StoreLayout{
			Safe:   suffer[sid] == 0 && len(objections) == 0,
			Suffer: suffer[sid],
			Why:    objections,
		}
	}
	return stores
}

// addHealth lists partition p in the layout if it is not healthy.
func addHealth(layout *protocol.Layout, ring *hashring.Ring, p uint32, serves func(hashring.SID) bool, lags Lags) {
	switch partitionStateOf(ring, p, serves, lags) {
	case partitionDegraded:
		layout.Degraded = append(layout.Degraded, p)
	case partitionBelowQuorum:
		layout.BelowQuorum = append(layout.BelowQuorum, p)
	case partitionLost:
		layout.Lost = append(layout.Lost, p)
	}
	partition := &ring.Partitions[p]
	if partition.Strong != nil && whyInactive(ring, p, serves, lags) != "" {
		layout.Inactive = append(layout.Inactive, p)
	}
}

// addOwners lists partition p at each store that has it, or is getting it.
func addOwners(stores map[hashring.SID]*protocol.StoreLayout, ring *hashring.Ring, p uint32) {
	partition := &ring.Partitions[p]
	for _, sid := range ring.Owners(p, hashring.MaxReplicas) {
		store := stores[sid]
		if store == nil {
			continue
		}
		movingHere := !slices.Contains(partition.Replicas, sid)
		if movingHere || slices.Contains(partition.Building, sid) {
			store.Building = append(store.Building, p)
		} else {
			store.Full = append(store.Full, p)
		}
	}
	if primary := stores[partition.Primary]; primary != nil {
		primary.Primary = append(primary.Primary, p)
	}
}

func unfinishedRestores(ring *hashring.Ring) []protocol.RestoreProgress {
	var restores []protocol.RestoreProgress
	for _, bucket := range ring.Buckets {
		if bucket.Restore.Left > 0 {
			restores = append(restores, protocol.RestoreProgress{Bucket: bucket.Name, Left: bucket.Restore.Left})
		}
	}
	slices.SortFunc(restores, func(a, b protocol.RestoreProgress) int { return cmp.Compare(a.Bucket, b.Bucket) })
	return restores
}

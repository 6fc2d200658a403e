package httpapi

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// overviewJSON is the response of /v1/overview: what the console shows, for one call to each node.
type overviewJSON struct {
	Cluster       ClusterStatus        `json:"cluster"`
	Activity      map[string]*Activity `json:"activity"` // by store id, of the nodes that reported it
	LatencyBounds []int64              `json:"latency_bounds_us"`
	Layout        *layoutJSON          `json:"layout,omitempty"` // absent without a ring, or if the caller has it
	RefreshMS     int64                `json:"refresh_ms"`
}

// layoutJSON is the part of an overview that takes a walk over all partitions, and seldom changes.
type layoutJSON struct {
	Tag    string                  `json:"tag"`
	Stores map[string]*storeLayout `json:"stores"` // by store id
	// The partitions that PartitionHealth and StrongHealth count.
	Degraded    []uint32 `json:"degraded,omitempty"`
	BelowQuorum []uint32 `json:"below_quorum,omitempty"`
	Lost        []uint32 `json:"lost,omitempty"`
	Inactive    []uint32 `json:"inactive,omitempty"`

	Operations []operationJSON `json:"operations"`
	Restores   []restoreJSON   `json:"restores,omitempty"` // unfinished ones
}

// storeLayout lists a store's partitions, and gives the verdict of safe-to-stop for it alone.
type storeLayout struct {
	Full     []uint32 `json:"full,omitempty"`
	Building []uint32 `json:"building,omitempty"` // being filled, or moving here
	Primary  []uint32 `json:"primary,omitempty"`
	Safe     bool     `json:"safe"`
	Suffer   int      `json:"suffer,omitempty"`
	Why      []string `json:"why,omitempty"`
}

type restoreJSON struct {
	Bucket string `json:"bucket"`
	Left   uint32 `json:"left"`
}

// The pause between two overviews grows with their cost, so that a console uses at most 0.2 % of a core.
// docs/BENCHMARKS.md has the measurements.
const (
	refreshBase         = time.Second
	refreshPerNode      = 250 * time.Millisecond
	refreshPerPartition = time.Millisecond // three times that after a layout
)

func (c *call) overview() {
	status, ring := c.clusterStatus()
	out := overviewJSON{Cluster: status, Activity: map[string]*Activity{}, LatencyBounds: latencyBounds[:]}
	for i := range status.Nodes {
		if n := &status.Nodes[i]; n.Activity != nil {
			out.Activity[n.SID] = n.Activity
		}
	}
	perPartition := refreshPerPartition
	if ring != nil && ring.HasRing() {
		known, _ := c.q.get(paramLayout)
		if tag := layoutTag(ring, status.Nodes); tag != known {
			out.Layout, perPartition = c.a.layout(tag, ring, status.Nodes), 3*refreshPerPartition
		}
	}
	refresh := refreshBase + time.Duration(len(status.Nodes))*refreshPerNode + time.Duration(status.Partitions.Total)*perPartition
	out.RefreshMS = refresh.Milliseconds()
	c.w.Header()[hdrCacheControl] = valNoStore
	c.json(http.StatusOK, out)
}

// layoutTag identifies what a layout depends on, apart from the estimates of its operations.
func layoutTag(r *hashring.Ring, nodes []NodeStatus) string {
	h := fnv.New64a()
	fmt.Fprint(h, r.Cluster, r.Version)
	for i := range nodes {
		n := &nodes[i]
		fmt.Fprintln(h, n.State, n.Alive, n.Voter, n.inSync(), n.State == NodeDraining && n.Hints > 0)
	}
	return strconv.FormatUint(h.Sum64(), 36)
}

func (a *apiHandler) layout(tag string, r *hashring.Ring, nodes []NodeStatus) *layoutJSON {
	l := &layoutJSON{Tag: tag, Stores: map[string]*storeLayout{}, Operations: a.operationsOf(r, nodes)}
	serves := Serving(nodes)
	stores, suffer := map[hashring.SID]*storeLayout{}, r.StopEach(serves)
	doubtful := suffer
	if slices.ContainsFunc(nodes, func(n NodeStatus) bool { return n.State.Serves() && !n.inSync() }) {
		doubtful = r.StopEach(storesWhere(nodes, (*NodeStatus).inSync))
	}
	for i := range r.Stores {
		st := &r.Stores[i]
		var verdict safeJSON
		verdict.doubt(suffer[st.SID] == 0 && doubtful[st.SID] > 0)
		verdict.voters(nodes, []string{st.Node})
		s := &storeLayout{Safe: suffer[st.SID] == 0 && verdict.Why == nil, Suffer: suffer[st.SID], Why: verdict.Why}
		stores[st.SID], l.Stores[st.SID.String()] = s, s
	}
	for p := range uint32(len(r.Partitions)) {
		l.addHealth(r, p, serves)
		part := &r.Partitions[p]
		for _, sid := range r.Owners(p, hashring.MaxReplicas) {
			s := stores[sid]
			if s == nil {
				continue
			}
			if slices.Contains(part.Building, sid) || !slices.Contains(part.Replicas, sid) {
				s.Building = append(s.Building, p)
			} else {
				s.Full = append(s.Full, p)
			}
		}
		if s := stores[part.Primary]; s != nil {
			s.Primary = append(s.Primary, p)
		}
	}
	for _, b := range r.Buckets {
		if b.Restore.Left > 0 {
			l.Restores = append(l.Restores, restoreJSON{b.Name, b.Restore.Left})
		}
	}
	slices.SortFunc(l.Restores, func(x, y restoreJSON) int { return cmp.Compare(x.Bucket, y.Bucket) })
	return l
}

func (l *layoutJSON) addHealth(r *hashring.Ring, p uint32, serves func(hashring.SID) bool) {
	switch healthOf(r, p, serves) {
	case partitionDegraded:
		l.Degraded = append(l.Degraded, p)
	case partitionBelowQuorum:
		l.BelowQuorum = append(l.BelowQuorum, p)
	case partitionLost:
		l.Lost = append(l.Lost, p)
	}
	if part := &r.Partitions[p]; part.Strong != nil && whyInactive(part, serves) != "" {
		l.Inactive = append(l.Inactive, p)
	}
}

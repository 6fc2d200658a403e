package sightings

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// ForeignKept is how long another cluster stays listed. Its refused members try again every few seconds.
	ForeignKept = 2 * time.Minute
	// foreignMax keeps forged cluster ids from exhausting memory.
	foreignMax = 64
)

// ForeignClusters records the other clusters recently encountered through gossip or on the peer port.
// Their nodes are refused, but the operator must be told: two clusters that contact each other were
// usually meant to be one. The zero value is ready, and safe for concurrent use.
type ForeignClusters struct {
	mu  sync.Mutex
	met map[hashring.ClusterID]meeting
}

type meeting struct {
	node string
	addr string
	last time.Time
}

// Meet records that a node of another cluster was encountered at addr.
func (f *ForeignClusters) Meet(cluster hashring.ClusterID, node, addr string) {
	now := time.Now()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.met == nil {
		f.met = map[hashring.ClusterID]meeting{}
	}
	if _, known := f.met[cluster]; known || len(f.met) < foreignMax {
		f.met[cluster] = meeting{node: node, addr: addr, last: now}
	}
}

// List returns the clusters encountered within ForeignKept, sorted by id.
func (f *ForeignClusters) List() (list []protocol.ForeignCluster) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for cluster, m := range f.met {
		if time.Since(m.last) > ForeignKept {
			delete(f.met, cluster)
			continue
		}
		list = append(list, protocol.ForeignCluster{Cluster: cluster.String(), Node: m.node, Address: m.addr})
	}
	slices.SortFunc(list, func(a, b protocol.ForeignCluster) int { return cmp.Compare(a.Cluster, b.Cluster) })
	return list
}

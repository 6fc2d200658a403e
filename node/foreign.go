package node

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/httpapi"
	"github.com/quoratedb/quorate/node/peer"
)

// foreignClusters records the other clusters recently encountered through gossip or on the peer port.
// Their nodes are refused, but the operator must be told: two clusters that contact each other were
// usually meant to be one.
type foreignClusters struct {
	mu  sync.Mutex
	met map[hashring.ClusterID]meeting
}

type meeting struct {
	node, at string
	last     time.Time
}

const (
	foreignMax  = 64              // keeps forged ids from exhausting memory
	foreignKept = 2 * time.Minute // refused members try again every few seconds
)

func (f *foreignClusters) meet(c hashring.ClusterID, node, at string) {
	now := time.Now()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.met == nil {
		f.met = map[hashring.ClusterID]meeting{}
	}
	if _, known := f.met[c]; known || len(f.met) < foreignMax {
		f.met[c] = meeting{node, at, now}
	}
}

// list returns the clusters sorted by id.
func (f *foreignClusters) list() (out []httpapi.ForeignCluster) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for c, m := range f.met {
		if time.Since(m.last) > foreignKept {
			delete(f.met, c)
			continue
		}
		out = append(out, httpapi.ForeignCluster{Cluster: c.String(), Node: m.node, Address: m.at})
	}
	slices.SortFunc(out, func(a, b httpapi.ForeignCluster) int { return cmp.Compare(a.Cluster, b.Cluster) })
	return out
}

// check returns a line for /readyz?verbose if another cluster was encountered. It never makes the node
// unready, because the node's own cluster is unaffected.
func (f *foreignClusters) check() []httpapi.Check {
	list := f.list()
	if len(list) == 0 {
		return nil
	}
	var names []string
	for _, c := range list {
		names = append(names, fmt.Sprintf("%s (node %s at %s)", c.Cluster, c.Node, c.Address))
	}
	return []httpapi.Check{{Name: "other clusters", OK: true, Detail: "this node refuses nodes of another cluster that contacted it or are listed in --join: " + strings.Join(names, ", ")}}
}

func (n *Node) metInGossip(m gossip.Meta, at string) { n.foreign.meet(m.Cluster, m.Node, at) }
func (n *Node) metAsPeer(h peer.Hello, at string)    { n.foreign.meet(h.Cluster, h.Node, at) }

// addForeign merges the clusters that one node has encountered into all.
func addForeign(all []httpapi.ForeignCluster, by string, met []httpapi.ForeignCluster) []httpapi.ForeignCluster {
	for _, c := range met {
		i := slices.IndexFunc(all, func(o httpapi.ForeignCluster) bool { return o.Cluster == c.Cluster })
		if i < 0 {
			i, all = len(all), append(all, c)
		}
		all[i].SeenBy = append(all[i].SeenBy, by)
	}
	return all
}

var foreignMetrics = []metric{
	gauge("foreign_clusters", "Other clusters whose nodes this node has refused in the last two minutes; should be 0.",
		func(s *snapshot) float64 { return float64(len(s.n.foreign.list())) }),
}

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

// foreigners remembers the other clusters whose nodes this one has met lately, by gossip
// or at a peer port. They are refused; a person must hear of it, for two clusters that
// know each other were mostly meant to be one.
type foreigners struct {
	mu  sync.Mutex
	met map[hashring.ClusterID]meeting
}

type meeting struct {
	node, at string
	last     time.Time
}

const (
	foreignersMax  = 64              // clusters, so that forged ids cannot fill the memory
	foreignersKept = 2 * time.Minute // refused members try again every few seconds
)

func (f *foreigners) meet(c hashring.ClusterID, node, at string) {
	now := time.Now()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.met == nil {
		f.met = map[hashring.ClusterID]meeting{}
	}
	if _, known := f.met[c]; known || len(f.met) < foreignersMax {
		f.met[c] = meeting{node, at, now}
	}
}

// list gives them in the order of their ids.
func (f *foreigners) list() (out []httpapi.ForeignCluster) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for c, m := range f.met {
		if time.Since(m.last) > foreignersKept {
			delete(f.met, c)
			continue
		}
		out = append(out, httpapi.ForeignCluster{Cluster: c.String(), Node: m.node, Address: m.at})
	}
	slices.SortFunc(out, func(a, b httpapi.ForeignCluster) int { return cmp.Compare(a.Cluster, b.Cluster) })
	return out
}

// check is a line of /readyz?verbose, which never makes a node unready: it serves its own
// cluster as well as before. Empty: none was met.
func (f *foreigners) check() []httpapi.Check {
	list := f.list()
	if len(list) == 0 {
		return nil
	}
	var names []string
	for _, c := range list {
		names = append(names, fmt.Sprintf("%s (node %s at %s)", c.Cluster, c.Node, c.Address))
	}
	return []httpapi.Check{{Name: "other clusters", OK: true, Detail: "this node was contacted by, or led by --join to, nodes of another cluster, and refuses them: " + strings.Join(names, ", ")}}
}

func (n *Node) metInGossip(m gossip.Meta, at string) { n.foreign.meet(m.Cluster, m.Node, at) }
func (n *Node) metAsPeer(h peer.Hello, at string)    { n.foreign.meet(h.Cluster, h.Node, at) }

// addForeign joins what the nodes of this cluster have met.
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

var foreignFigures = []figure{
	gauge("foreign_clusters", "Other clusters whose nodes this one has met in the last two minutes, and refuses; should be 0.",
		func(s *snapshot) float64 { return float64(len(s.n.foreign.list())) }),
}

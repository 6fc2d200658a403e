package node

import (
	"context"
	"runtime"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/buildinfo"
	"github.com/quoratedb/quorate/node/httpapi"
)

// healthMetrics describe the build, the disk, and the cluster as this node sees it.
var healthMetrics = []metric{
	{prometheus.NewDesc("quorate_build_info", "Always 1; the labels describe the binary.", nil,
		prometheus.Labels{"version": buildinfo.Version, "revision": buildinfo.Revision(), "goversion": runtime.Version()}),
		prometheus.GaugeValue, func(*snapshot) float64 { return 1 }},
	gauge("feature_level", "The ring's feature level. It rises once all nodes are upgraded.", func(s *snapshot) float64 {
		if s.ring == nil {
			return 0
		}
		return float64(s.ring.Feature)
	}),
	gauge("disk_free_bytes", "Free space in the data directory's file system, the spare file included.", func(s *snapshot) float64 { return float64(s.n.space.free.Load()) }),
	gauge("disk_reserve_bytes", "The free space below which this node refuses new values.", func(s *snapshot) float64 { return float64(s.n.cfg.DiskReserve) }),
	flagGauge("disk_full", "1 while this node refuses new values for lack of space.", func(n *Node) bool { return n.space.low.Load() }),
	gauge("members", "Stores in the ring that are not retired. Compare with quorate_peers_alive.", func(s *snapshot) float64 { return float64(len(storeNodes(s.ring))) }),
	gauge("members_down", "Stores in the ring that are not retired and that this node cannot reach, by gossip or on the peer port.", (*snapshot).membersDown),
	flagGauge("has_quorum", "1 while this node reaches a majority of the replicas of most partitions.", func(n *Node) bool { return backend{n}.NoQuorum() == "" }),
	gauge("partitions_behind", "Partitions in which this node has yet to catch up after a restart, a pause or a cut.", func(s *snapshot) float64 {
		return float64(backend{s.n}.Behind(context.Background()))
	}),
	partitionsIn("ok", func(h httpapi.PartitionHealth) int { return h.OK }),
	partitionsIn("degraded", func(h httpapi.PartitionHealth) int { return h.Degraded }),
	partitionsIn("below_quorum", func(h httpapi.PartitionHealth) int { return h.BelowQuorum }),
	partitionsIn("lost", func(h httpapi.PartitionHealth) int { return h.Lost }),
	gauge("memberlist_health_score", "0 while this node's gossip probes are answered in time; higher if it seems to be slow itself.", func(s *snapshot) float64 { return float64(s.n.gossip.HealthScore()) }),
}

func (s *snapshot) membersDown() (down float64) {
	if s.ring == nil {
		return 0
	}
	for i := range s.ring.Stores {
		if st := &s.ring.Stores[i]; st.State != hashring.StoreRetired && !s.n.answers(st.SID) {
			down++
		}
	}
	return down
}

// answers reports whether a store is alive and connected. /v1/cluster also probes each node, which a scrape must
// not wait for.
func (n *Node) answers(sid hashring.SID) bool { return backend{n}.Alive(sid) && n.reaches(sid) }

func partitionsIn(state string, count func(httpapi.PartitionHealth) int) metric {
	desc := prometheus.NewDesc("quorate_partitions", "Partitions by how many of their full replicas this node reaches: all (ok), a quorum (degraded), fewer (below_quorum) or none (lost).",
		nil, prometheus.Labels{"state": state})
	return metric{desc, prometheus.GaugeValue, func(s *snapshot) float64 { return float64(count(s.partitions)) }}
}

// raftMetrics describe this node's part in the Raft group. Only voters, and stores about to become voters,
// have a term and a log.
var raftMetrics = []metric{
	flagGauge("raft_has_leader", "1 if this node knows a Raft leader that is alive. Only a voter's answer is always current.", func(n *Node) bool {
		leader, _ := n.membership.Leader()
		return !leader.IsZero() && backend{n}.Alive(leader)
	}),
	gauge("raft_is_leader", "1 if this node is the Raft leader.", func(s *snapshot) float64 { return oneIf(s.raft.Leader) }),
	gauge("raft_is_voter", "1 if this node has a vote in the Raft group.", func(s *snapshot) float64 { return oneIf(s.raft.Voter) }),
	gauge("raft_term", "The current Raft term. It rises with each election.", func(s *snapshot) float64 { return float64(s.raft.Term) }),
	gauge("raft_last_index", "Index of the newest entry in this node's Raft log.", func(s *snapshot) float64 { return float64(s.raft.LastIndex) }),
	gauge("raft_commit_index", "Index of the newest Raft entry that this node knows to be committed.", func(s *snapshot) float64 { return float64(s.raft.CommitIndex) }),
	gauge("raft_applied_index", "Index of the newest Raft entry that this node has applied.", func(s *snapshot) float64 { return float64(s.raft.AppliedIndex) }),
}

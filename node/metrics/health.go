package metrics

import (
	"runtime"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/buildinfo"
	"github.com/quoratedb/quorate/protocol"
)

// healthMetrics describe the build, and the cluster as this node sees it.
var healthMetrics = []metric{
	series(prometheus.GaugeValue, "build_info",
		"Always 1; the labels describe the binary.",
		prometheus.Labels{"version": buildinfo.Version, "revision": buildinfo.Revision(), "goversion": runtime.Version()},
		func(*Snapshot) float64 { return 1 }),
	gauge("clock_ahead_seconds",
		"How far this machine's clock is certainly ahead of the median of the members' clocks; negative if it is behind.",
		func(s *Snapshot) float64 { return float64(s.WallMS-s.ClusterMS) / 1000 }),
	ofRing("ring_version",
		"Version of the ring state this node knows.",
		func(r *hashring.Ring) float64 { return float64(r.Version) }),
	flag("ready",
		"1 while /readyz answers 200: the node serves and its peers accept its store.",
		func(s *Snapshot) bool { return s.Ready }),
	gauge("peers_alive",
		"Members that gossip sees alive, this node included.",
		func(s *Snapshot) float64 { return float64(s.PeersAlive) }),
	ofRing("feature_level",
		"The ring's feature level. It rises when every node supports a higher one.",
		func(r *hashring.Ring) float64 { return float64(r.Feature) }),
	gauge("members",
		"Stores in the ring that are not retired. Compare with quorate_peers_alive.",
		func(s *Snapshot) float64 { return countMembers(s.Ring, func(hashring.SID) bool { return true }) }),
	ofRing("stores_left",
		"Stores that the cluster can still admit in its life. Each new node and each replaced disk takes one for good.",
		func(r *hashring.Ring) float64 { return float64(hashring.MaxStores - len(r.Stores)) }),
	gauge("members_down",
		"Stores in the ring that are not retired and that this node cannot reach, by gossip or on the peer port.",
		func(s *Snapshot) float64 {
			return countMembers(s.Ring, func(sid hashring.SID) bool { return !s.Answers(sid) })
		}),
	flag("has_quorum",
		"1 while this node reaches a majority of the replicas of most partitions.",
		func(s *Snapshot) bool { return s.HasQuorum }),
	gauge("partitions_behind",
		"Partitions in which this node has yet to catch up after a restart, a pause or a cut.",
		func(s *Snapshot) float64 { return float64(s.PartitionsBehind) }),
	partitionsIn("ok", func(h protocol.PartitionHealth) int { return h.OK }),
	partitionsIn("degraded", func(h protocol.PartitionHealth) int { return h.Degraded }),
	partitionsIn("below_quorum", func(h protocol.PartitionHealth) int { return h.BelowQuorum }),
	partitionsIn("lost", func(h protocol.PartitionHealth) int { return h.Lost }),
	gauge("foreign_clusters",
		"Other clusters whose nodes this node has refused in the last two minutes; should be 0.",
		func(s *Snapshot) float64 { return float64(s.ForeignClusters) }),
	gauge("memberlist_health_score",
		"0 while this node's gossip probes are answered in time; higher if it seems to be slow itself.",
		func(s *Snapshot) float64 { return float64(s.GossipHealth) }),
}

// countMembers counts the matching stores that are not retired. ring may be nil.
func countMembers(ring *hashring.Ring, matches func(hashring.SID) bool) (count float64) {
	if ring == nil {
		return 0
	}
	for i := range ring.Stores {
		if st := &ring.Stores[i]; st.State != hashring.StoreRetired && matches(st.SID) {
			count++
		}
	}
	return count
}

func partitionsIn(state string, count func(protocol.PartitionHealth) int) metric {
	return series(prometheus.GaugeValue, "partitions",
		"Partitions by how many of their full replicas this node reaches: "+
			"all (ok), a quorum (degraded), fewer (below_quorum) or none (lost).",
		prometheus.Labels{"state": state},
		func(s *Snapshot) float64 { return float64(count(s.partitions)) })
}

// raftMetrics describe this node's part in the Raft group. Only voters, and stores about to become voters,
// have a term and a log.
var raftMetrics = []metric{
	flag("raft_has_leader",
		"1 if this node knows a Raft leader that is alive. Only a voter's answer is always current.",
		func(s *Snapshot) bool { return s.HasRaftLeader }),
	flag("raft_is_leader",
		"1 if this node is the Raft leader.",
		func(s *Snapshot) bool { return s.Raft.Leader }),
	flag("raft_is_voter",
		"1 if this node has a vote in the Raft group.",
		func(s *Snapshot) bool { return s.Raft.Voter }),
	gauge("raft_term",
		"The current Raft term. It rises with each election.",
		func(s *Snapshot) float64 { return float64(s.Raft.Term) }),
	gauge("raft_last_index",
		"Index of the newest entry in this node's Raft log.",
		func(s *Snapshot) float64 { return float64(s.Raft.LastIndex) }),
	gauge("raft_commit_index",
		"Index of the newest Raft entry that this node knows to be committed.",
		func(s *Snapshot) float64 { return float64(s.Raft.CommitIndex) }),
	gauge("raft_applied_index",
		"Index of the newest Raft entry that this node has applied.",
		func(s *Snapshot) float64 { return float64(s.Raft.AppliedIndex) }),
}

package metrics

import (
	"slices"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/node/status"
	"github.com/quoratedb/quorate/node/step"
)

// strongMetrics describe this node's strong replicas, primaries and failover controller.
var strongMetrics = append([]metric{
	strongCounter("strong_epoch_changes_total",
		"Epoch changes in the strong partitions of this store.",
		func(s *step.StrongStats) float64 { return float64(s.EpochChanges) }),
	strongCounter("strong_confirmation_rounds_total",
		"Confirmation rounds completed by this node's primaries for leader reads.",
		func(s *step.StrongStats) float64 { return float64(s.Rounds) }),
	strongCounter("strong_commits_total",
		"Writes that primaries of this node have committed and answered.",
		func(s *step.StrongStats) float64 { return float64(s.Commits) }),
	strongCounter("strong_commit_seconds_total",
		"Total time from the arrival of committed writes to their replies.",
		func(s *step.StrongStats) float64 { return s.CommitTime.Seconds() }),
	strongCounter("strong_expired_total",
		"Keys that primaries of this node have expired.",
		func(s *step.StrongStats) float64 { return float64(s.Expired) }),
	strongCounter("strong_refused_eventual_total",
		"Eventual-mode messages refused because they named a strong bucket.",
		func(s *step.StrongStats) float64 { return float64(s.Refused) }),
	strongCounter("strong_no_room_total",
		"Messages from primaries refused in whole or in part for lack of space.",
		func(s *step.StrongStats) float64 { return float64(s.NoRoom) }),
	strongCounter("strong_broken_total",
		"Strong partitions and reads whose data could not be trusted.",
		func(s *step.StrongStats) float64 { return float64(s.Broken) }),
	strongCounter("strong_scrubs_total",
		"Strong partitions whose values were re-read and checksummed.",
		func(s *step.StrongStats) float64 { return float64(s.Scrubs) }),
	strongCounter("strong_sum_conflicts_total",
		"Times the checksum of a partition's values differed from the stored one or the primary's.",
		func(s *step.StrongStats) float64 { return float64(s.Conflicts) }),
	strongCounter("strong_rebuilds_total",
		"Partitions whose values were fetched again after a checksum mismatch.",
		func(s *step.StrongStats) float64 { return float64(s.Rebuilds) }),
	strongGauge("strong_diverged",
		"Partitions whose local values are wrong and being fetched again. They answer no requests.",
		func(s *step.StrongStats) float64 { return float64(s.Diverged) }),
	strongGauge("strong_partitions",
		"Partitions of strong buckets that this store holds.",
		func(s *step.StrongStats) float64 { return float64(s.Partitions) }),
	strongGauge("strong_primaries",
		"Partitions for which this store is the primary.",
		func(s *step.StrongStats) float64 { return float64(s.Led) }),
	strongGauge("strong_primaries_active",
		"Partitions for which this store is the active primary.",
		func(s *step.StrongStats) float64 { return float64(s.Active) }),
	strongGauge("strong_in_flight",
		"Strong requests in progress in this store's replicas.",
		func(s *step.StrongStats) float64 { return float64(s.InFlight) }),
	strongGauge("strong_waiting",
		"Strong requests waiting for a primary or another store.",
		func(s *step.StrongStats) float64 { return float64(s.Waiting) }),
	strongGauge("strong_snapshots",
		"Snapshots that this store is receiving from primaries.",
		func(s *step.StrongStats) float64 { return float64(s.Installing) }),
	strongGauge("strong_keys",
		"The part of quorate_keys that is in strong buckets.",
		func(s *step.StrongStats) float64 { return float64(s.Keys) }),
	strongGauge("strong_log_bytes",
		"Bytes of the logs of strong partitions in this store.",
		func(s *step.StrongStats) float64 { return float64(s.LogBytes) }),
	gauge("strong_partitions_inactive",
		"Partitions without an active primary and a majority that this node can reach.",
		func(s *Snapshot) float64 { return float64(inactiveCount(s)) }),
}, strongChangeMetrics()...)

func strongCounter(name, help string, read func(*step.StrongStats) float64) metric {
	return counter(name, help, func(s *Snapshot) float64 { return read(&s.Shards.Strong) })
}

func strongGauge(name, help string, read func(*step.StrongStats) float64) metric {
	return gauge(name, help, func(s *Snapshot) float64 { return read(&s.Shards.Strong) })
}

// inactiveCount does not go by the ring alone: without Raft, that names a dead primary for ever.
func inactiveCount(s *Snapshot) int {
	health := admin.StrongHealthOf(s.Ring, s.Answers, s.Lags, hashring.SID.Short)
	if health == nil {
		return 0
	}
	return health.Partitions - health.Active
}

// strongKinds are the configuration changes that the failover controller makes.
var strongKinds = [...]hashring.StrongKind{hashring.StrongPrimary, hashring.StrongJoint, hashring.StrongSettle,
	hashring.StrongAbort, hashring.StrongLearners, hashring.StrongActivate}

// StrongChanges counts, by kind, the changes that a node has committed as Raft leader. The zero value is ready, and
// safe for concurrent use.
type StrongChanges struct {
	counts [len(strongKinds)]atomic.Uint64
}

// Add counts committed changes.
func (c *StrongChanges) Add(changes []hashring.StrongChange) {
	for i := range changes {
		if k := slices.Index(strongKinds[:], changes[i].Kind); k >= 0 {
			c.counts[k].Add(1)
		}
	}
}

func strongChangeMetrics() (out []metric) {
	for k, kind := range strongKinds {
		out = append(out, series(prometheus.CounterValue, "strong_changes_total",
			"Strong configuration changes that this node has committed as Raft leader, by kind.",
			prometheus.Labels{"kind": string(kind)},
			func(s *Snapshot) float64 { return float64(s.StrongChanges.counts[k].Load()) }))
	}
	return out
}

var (
	lagEntries = prometheus.NewDesc("quorate_strong_follower_lag_entries",
		"Log entries that a follower has not acknowledged to the primaries of this node.",
		[]string{"node"}, nil)
	lagSnapshots = prometheus.NewDesc("quorate_strong_follower_snapshots",
		"Partitions led by this node in which a follower is too far behind to catch up from the history, or has wrong values.",
		[]string{"node"}, nil)
)

// collectLags emits the lag of each node that follows a primary on this one.
func collectLags(ch chan<- prometheus.Metric, r *hashring.Ring, lags map[hashring.SID]step.StrongLag) {
	byNode := map[string]step.StrongLag{}
	for sid, lag := range lags { // order-free: sums
		name := status.NodeName(r, sid)
		sum := byNode[name]
		sum.Add(lag)
		byNode[name] = sum
	}
	for name, lag := range byNode { // order-free: the registry sorts
		ch <- prometheus.MustNewConstMetric(lagEntries, prometheus.GaugeValue, float64(lag.Entries), name)
		ch <- prometheus.MustNewConstMetric(lagSnapshots, prometheus.GaugeValue, float64(lag.Snapshots), name)
	}
}

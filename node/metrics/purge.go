package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/step"
)

// purgeMetrics describe purge rounds. Their backlog is quorate_tombstones.
var purgeMetrics = append([]metric{
	purgeCounter("purge_rounds_begun_total",
		"Purge rounds begun by this node.",
		func(s *step.PurgeStats) uint64 { return s.Begun }),
	purgeCounter("purge_rounds_committed_total",
		"Purge rounds of this node that were committed to the ring state.",
		func(s *step.PurgeStats) uint64 { return s.Committed }),
	purgeCounter("purge_dropped_keys_total",
		"Deleted keys dropped in this store after a round.",
		func(s *step.PurgeStats) uint64 { return s.Dropped }),
	purgeCounter("purge_converted_keys_total",
		"Keys with expired values that became tombstones in this store after a round.",
		func(s *step.PurgeStats) uint64 { return s.Converted }),
	gauge("purge_rounds_running",
		"Purge rounds that this node is leading.",
		func(s *Snapshot) float64 { return float64(s.Shards.Purge.Running) }),
}, purgeReasons()...)

func purgeCounter(name, help string, read func(*step.PurgeStats) uint64) metric {
	return counter(name, help, func(s *Snapshot) float64 { return float64(read(&s.Shards.Purge)) })
}

// purgeReasons returns two metrics for each reason that aborts or blocks a round.
func purgeReasons() (out []metric) {
	for why := antientropy.NotBlocked + 1; why < antientropy.WhyCount; why++ {
		reason := prometheus.Labels{"reason": why.String()}
		aborted := series(prometheus.CounterValue, "purge_rounds_aborted_total",
			"Purge rounds of this node that ended without a commit, by reason.",
			reason,
			func(s *Snapshot) float64 { return float64(s.Shards.Purge.Aborted[why]) })
		blocked := series(prometheus.GaugeValue, "purge_blocked_partitions",
			"Partitions led by this node that have tombstones to purge but cannot start a round, by reason.",
			reason,
			func(s *Snapshot) float64 { return float64(s.Shards.Purge.Blocked[why]) })
		out = append(out, aborted, blocked)
	}
	return out
}

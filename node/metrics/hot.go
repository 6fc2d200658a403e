package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/node/step"
)

// hotMetrics describe hot keys without naming them. /v1/hotkeys has the names.
var hotMetrics = append([]metric{
	gauge("hot_keys",
		"Keys that are hot at this node.",
		func(s *Snapshot) float64 { return float64(s.Shards.Hot.Heated - s.Shards.Hot.Cooled) }),
	counter("hot_keys_heated_total",
		"Times a key became hot at this node.",
		func(s *Snapshot) float64 { return float64(s.Shards.Hot.Heated) }),
	counter("hot_keys_cooled_total",
		"Times a hot key became cold again, which ends its relief.",
		func(s *Snapshot) float64 { return float64(s.Shards.Hot.Cooled) }),
	gauge("hot_key_rate_max",
		"Reads or writes per second of this node's busiest key, at least.",
		func(s *Snapshot) float64 { return s.Shards.Hot.Busiest }),
	gauge("hot_partitions",
		"Strong partitions with a hot key whose primary is this node.",
		func(s *Snapshot) float64 { return float64(s.Shards.Hot.Partitions) }),
}, reliefMetrics()...)

func reliefMetrics() (out []metric) {
	for by := range step.ReliefCount {
		out = append(out, series(prometheus.CounterValue, "hot_key_relieved_total",
			"Requests handled by a mechanism that relieves hot keys.",
			prometheus.Labels{"by": by.String()},
			func(s *Snapshot) float64 { return float64(s.Shards.Hot.Relieved[by]) }))
	}
	return out
}

package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quoratedb/quorate/node/step"
)

// hotMetrics describe hot keys without naming them. /v1/hotkeys has the names.
var hotMetrics = append([]metric{
	gauge("hot_keys", "Keys that are hot at this node.", func(s *snapshot) float64 { return float64(s.core.Hot.Heated - s.core.Hot.Cooled) }),
	counter("hot_keys_heated_total", "Times a key became hot at this node.", func(s *snapshot) float64 { return float64(s.core.Hot.Heated) }),
	counter("hot_keys_cooled_total", "Times a hot key became cold again, which ends its relief.", func(s *snapshot) float64 { return float64(s.core.Hot.Cooled) }),
	gauge("hot_key_rate_max", "Reads or writes per second of this node's busiest key, at least.", func(s *snapshot) float64 { return s.core.Hot.Busiest }),
	gauge("hot_partitions", "Strong partitions with a hot key whose primary is this node.", func(s *snapshot) float64 { return float64(s.core.Hot.Partitions) }),
}, reliefMetrics()...)

func reliefMetrics() (out []metric) {
	for by := range step.ReliefCount {
		desc := prometheus.NewDesc("quorate_hot_key_relieved_total", "Requests handled by a mechanism that relieves hot keys.", nil, prometheus.Labels{"by": by.String()})
		out = append(out, metric{desc, prometheus.CounterValue, func(s *snapshot) float64 { return float64(s.core.Hot.Relieved[by]) }})
	}
	return out
}

// addHot adds a shard's figures to the total, but not its lists.
func addHot(t, s *step.HotStats) {
	t.Heated += s.Heated
	t.Cooled += s.Cooled
	t.Partitions += s.Partitions
	t.Busiest = max(t.Busiest, s.Busiest)
	for by, n := range s.Relieved {
		t.Relieved[by] += n
	}
}

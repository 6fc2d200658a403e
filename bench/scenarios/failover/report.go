package failover

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/bench/harness"
)

type report struct {
	*harness.Table
	Outages []outage `json:"outages,omitempty"`
}

// outage is one partition that lost its primary.
type outage struct {
	Kill      int     `json:"kill"`
	Node      string  `json:"node"`
	Partition int     `json:"partition"`
	Seconds   float64 `json:"seconds"` // from the kill to the first write that began after it and was acknowledged
}

// quantile returns the q-quantile (0 to 1) of the durations in seconds, or 0 if there are none.
func quantile(of []time.Duration, q float64) float64 {
	if len(of) == 0 {
		return 0
	}
	s := slices.Sorted(slices.Values(of))
	return s[min(len(s)-1, int(q*float64(len(s))))].Seconds()
}

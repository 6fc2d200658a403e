package bench

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/internal/workload"
)

// tally counts events by reason.
type tally struct {
	mu sync.Mutex
	by map[string]uint64
	n  atomic.Uint64
}

func (t *tally) add(reason string) {
	t.n.Add(1)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.by == nil {
		t.by = map[string]uint64{}
	}
	t.by[reason]++
}

func (t *tally) snapshot() map[string]uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := maps.Clone(t.by)
	if out == nil {
		out = map[string]uint64{}
	}
	return out
}

func newHist() *workload.Histogram { return workload.NewHistogram(time.Microsecond, time.Hour, 3) }

// Latency summarises a histogram, in microseconds.
type Latency struct {
	Count  int64   `json:"count"`
	MeanUS float64 `json:"mean_us"`
	P50US  int64   `json:"p50_us"`
	P90US  int64   `json:"p90_us"`
	P99US  int64   `json:"p99_us"`
	P999US int64   `json:"p999_us"`
	MaxUS  int64   `json:"max_us"`
}

func summary(h *workload.Histogram) Latency {
	s := h.Summary()
	return Latency{Count: s.Count, MeanUS: s.Mean, P50US: s.P50, P90US: s.P90, P99US: s.P99, P999US: s.P999, MaxUS: s.Max}
}

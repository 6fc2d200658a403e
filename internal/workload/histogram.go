package workload

import (
	"time"

	hdr "github.com/HdrHistogram/hdrhistogram-go"
)

// A Histogram records latencies. It is not safe for concurrent use: each worker keeps its own,
// and they are merged after the run.
type Histogram struct {
	h           *hdr.Histogram
	unit, limit time.Duration
}

// NewHistogram returns a histogram that counts in the given unit, to the given number of
// significant digits. Latencies are clamped to the range from unit to limit.
func NewHistogram(unit, limit time.Duration, digits int) *Histogram {
	return &Histogram{hdr.New(1, int64(limit/unit), digits), unit, limit}
}

// Record adds one latency.
func (h *Histogram) Record(d time.Duration) {
	_ = h.h.RecordValue(int64(min(max(d, h.unit), h.limit) / h.unit)) // always in range
}

// Merge adds the latencies in other, which must have the same unit and limit.
func (h *Histogram) Merge(other *Histogram) { h.h.Merge(other.h) }

// Summary describes a Histogram. Latencies are in the histogram's unit.
type Summary struct {
	Count                    int64
	Mean                     float64
	P50, P90, P99, P999, Max int64
}

// Summary returns the statistics of the latencies recorded so far.
func (h *Histogram) Summary() Summary {
	at := h.h.ValueAtQuantile
	return Summary{h.h.TotalCount(), h.h.Mean(), at(50), at(90), at(99), at(99.9), h.h.Max()}
}

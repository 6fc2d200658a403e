package bench

import (
	"fmt"
	"sync"
	"time"

	"github.com/quoratedb/quorate/internal/workload"
)

// recent holds the latencies of reads and writes since the last progress line.
type recent struct {
	mu sync.Mutex
	h  *workload.Histogram // nil if there are none
}

func (r *recent) record(took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.h == nil {
		r.h = workload.NewHistogram(time.Microsecond, time.Hour, 2)
	}
	r.h.Record(took)
}

// take describes the latencies, which were recorded within period, and forgets them.
func (r *recent) take(period time.Duration) string {
	r.mu.Lock()
	h := r.h
	r.h = nil
	r.mu.Unlock()
	if h == nil {
		return "0 ops/s"
	}
	s := h.Summary()
	return fmt.Sprintf("%.0f ops/s  p50 %v  p99 %v  max %v",
		float64(s.Count)/period.Seconds(), twoDigits(s.P50), twoDigits(s.P99), twoDigits(s.Max))
}

// twoDigits rounds microseconds to two significant digits.
func twoDigits(us int64) time.Duration {
	step := time.Microsecond
	for n := us; n >= 100; n /= 10 {
		step *= 10
	}
	return (time.Duration(us) * time.Microsecond).Round(step)
}

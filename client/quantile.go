package client

import (
	"math/bits"
	"sync/atomic"
	"time"
)

// quantile estimates the 95th latency percentile with a histogram of four steps per doubling, and
// overestimates by at most one step. Counts are halved periodically so that old samples fade. It is
// lock-free.
type quantile struct {
	counts [quantileSteps]atomic.Uint32
	n      atomic.Uint32 // samples added
	p95    atomic.Int64  // nanoseconds; 0 until there are enough samples
}

const (
	quantileSteps = 128 // 2^32 microseconds
	// quantileInterval is the number of samples between updates. It is small enough to follow a change
	// within a second under light load.
	quantileInterval = 64
	// quantileKeep is the total at which the counts are halved.
	quantileKeep = 4096
)

// step returns the histogram index of a latency.
func step(d time.Duration) int {
	us := uint64(max(d, 0)) / 1000
	if us < 4 {
		return int(us)
	}
	top := bits.Len64(us) - 1 // at least 2
	return min(4*(top-1)+int(us>>(top-2)&3), quantileSteps-1)
}

// upper returns the upper bound of a step.
func upper(step int) time.Duration {
	if step < 4 {
		return time.Duration(step+1) * time.Microsecond
	}
	top := step/4 + 1
	return time.Duration((uint64(step&3)+5)<<(top-2)) * time.Microsecond
}

func (q *quantile) add(d time.Duration) {
	q.counts[step(d)].Add(1)
	if q.n.Add(1)%quantileInterval == 0 {
		q.update()
	}
}

// update recomputes the percentile. Concurrent calls are harmless.
func (q *quantile) update() {
	total := uint32(0)
	for i := range q.counts {
		total += q.counts[i].Load()
	}
	beyond := total / 20
	for i := quantileSteps - 1; i >= 0; i-- {
		n := q.counts[i].Load()
		if n > beyond {
			q.p95.Store(int64(upper(i)))
			break
		}
		beyond -= n
	}
	if total < quantileKeep {
		return
	}
	for i := range q.counts {
		q.counts[i].Store(q.counts[i].Load() / 2)
	}
}

// get returns the percentile, or 0 if there are too few samples.
func (q *quantile) get() time.Duration { return time.Duration(q.p95.Load()) }

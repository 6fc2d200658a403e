// Package workload is the core of the load generator behind "quorate bench", the demo and the
// bench module. A Schedule decides when an operation is due, Keys chooses its key, and a Histogram
// records its latency. Callers perform the operations, so this package links no database driver.
package workload

import (
	"context"
	"sync/atomic"
	"time"
)

// A Schedule decides when operations are due.
//
// In a closed loop, an operation is due as soon as a worker asks for one. In an open loop,
// operation i is due at Start + i/Rate, whether or not earlier ones have finished. Measuring
// latency from the due time avoids coordinated omission: a stalled server is also charged for the
// requests that should have been sent during the stall.
//
// Workers that share a Schedule act as a pool, in which any free worker takes the next operation.
// A worker with its own Schedule acts as an independent client.
type Schedule struct {
	Start time.Time
	End   time.Time // zero means no end
	Rate  float64   // operations per second; 0 selects a closed loop

	issued atomic.Int64
}

func (s *Schedule) over(t time.Time) bool { return !s.End.IsZero() && !t.Before(s.End) }

// Unserved returns the number of operations that were due before End but that no worker took.
func (s *Schedule) Unserved() int64 {
	if s.End.IsZero() {
		return 0
	}
	return max(0, int64(s.End.Sub(s.Start).Seconds()*s.Rate)-s.issued.Load())
}

// A Ticker delivers the operations of a Schedule to one worker.
type Ticker struct {
	s     *Schedule
	timer *time.Timer // reused, because garbage collection would add to the measured latency
}

// Ticker returns a new Ticker for use by one goroutine.
func (s *Schedule) Ticker() Ticker { return Ticker{s, time.NewTimer(0)} }

// Next waits until the next operation is due and returns its due time, which may be in the past.
// ok is false if the schedule has ended or ctx is done.
func (t Ticker) Next(ctx context.Context) (due time.Time, ok bool) {
	s, now := t.s, time.Now()
	if ctx.Err() != nil || s.over(now) {
		return now, false
	}
	if s.Rate == 0 {
		return now, true
	}
	i := s.issued.Add(1) - 1
	due = s.Start.Add(time.Duration(float64(i) / s.Rate * float64(time.Second)))
	if s.over(due) || due.After(now) && wait(ctx, t.timer, due.Sub(now)) != nil {
		s.issued.Add(-1)
		return due, false
	}
	return due, true
}

// Sleep waits until d has passed or ctx is done, and returns ctx.Err().
func Sleep(ctx context.Context, d time.Duration) error { return wait(ctx, time.NewTimer(d), d) }

func wait(ctx context.Context, t *time.Timer, d time.Duration) error {
	t.Reset(d)
	select {
	case <-t.C:
	case <-ctx.Done():
	}
	return ctx.Err()
}

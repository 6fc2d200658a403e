package workload

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Each operation takes 30 ms, and the schedule lasts 100 ms.
func TestSchedule(t *testing.T) {
	for name, c := range map[string]struct {
		rate      float64
		workers   int
		latencies []int64 // ms
		unserved  int64
	}{
		"closed loop":          {0, 1, []int64{30, 30, 30, 30}, 0},
		"open loop":            {20, 1, []int64{30, 30}, 0},
		"open loop, too fast":  {100, 1, []int64{30, 50, 70, 90}, 6},
		"open loop, in a pool": {100, 4, slices.Repeat([]int64{30}, 10), 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &Schedule{Start: time.Now(), End: time.Now().Add(100 * time.Millisecond), Rate: c.rate}
			each := make([][]int64, c.workers)
			var wg sync.WaitGroup
			for i := range each {
				wg.Go(func() {
					ticker := s.Ticker()
					for due, ok := ticker.Next(t.Context()); ok; due, ok = ticker.Next(t.Context()) {
						time.Sleep(30 * time.Millisecond)
						each[i] = append(each[i], time.Since(due).Milliseconds())
					}
				})
			}
			wg.Wait()
			if got := slices.Concat(each...); !slices.Equal(got, c.latencies) || s.Unserved() != c.unserved {
				t.Errorf("%s: latencies %v, %d unserved", name, got, s.Unserved())
			}
		})
	}
}

func TestCancelInterruptsWaiting(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	s := &Schedule{Start: time.Now().Add(time.Hour), Rate: 1}
	if _, ok := s.Ticker().Next(ctx); ok || Sleep(ctx, time.Hour) == nil {
		t.Error("a cancelled wait succeeded")
	}
}

func TestZipfMatchesItsLaw(t *testing.T) {
	const draws = 1_000_000 // enough to notice if nothing were rejected
	for _, n := range []int{1, 2, 3, 1000} {
		keys := Zipf(n)
		rng := rand.New(rand.NewPCG(1, 2))
		count := make([]float64, n)
		for range draws {
			count[keys(rng)]++
		}
		sum := 0.0
		for i := range n {
			sum += math.Pow(float64(i+1), -Theta)
		}
		for i, got := range count {
			if want := draws * math.Pow(float64(i+1), -Theta) / sum; math.Abs(got-want) > 5*math.Sqrt(want) {
				t.Errorf("key %d of %d: drawn %.0f times, want about %.0f", i, n, got, want)
			}
		}
	}
}

func TestHistogramClampsAndMerges(t *testing.T) {
	a, b := NewHistogram(time.Millisecond, time.Second, 3), NewHistogram(time.Millisecond, time.Second, 3)
	for i := 2; i < 1000; i++ {
		a.Record(time.Duration(i) * time.Millisecond)
	}
	b.Record(0)
	b.Record(time.Hour)
	a.Merge(b)
	if got, want := a.Summary(), (Summary{1000, 500.5, 500, 900, 990, 999, 1000}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func BenchmarkOperation(b *testing.B) {
	ticker := new(Schedule).Ticker()
	keys := Zipf(100_000)
	h := NewHistogram(time.Nanosecond, time.Minute, 2)
	ctx, rng := b.Context(), rand.New(rand.NewPCG(1, 2))
	b.ReportAllocs()
	for b.Loop() {
		keys(rng)
		due, _ := ticker.Next(ctx)
		h.Record(time.Since(due))
	}
}

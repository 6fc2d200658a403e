package client

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"
)

// The estimate of the 95th percentile is at most a step too high, and follows a
// change.
func TestQuantile(t *testing.T) {
	var q quantile
	if q.get() != 0 {
		t.Error("nothing was seen")
	}
	r := rand.New(rand.NewPCG(1, 2))
	feed := func(mean time.Duration) (exact time.Duration) {
		var all []time.Duration
		for range 3 * quantileKeep {
			d := time.Duration(r.ExpFloat64() * float64(mean))
			all = append(all, d)
			q.add(d)
		}
		slices.Sort(all)
		return all[len(all)*95/100]
	}
	for _, mean := range []time.Duration{300 * time.Microsecond, 20 * time.Millisecond, time.Millisecond} {
		exact := feed(mean)
		if got := q.get(); float64(got) < 0.8*float64(exact) || float64(got) > 1.6*float64(exact) {
			t.Errorf("mean %v: p95 %v, exactly %v", mean, got, exact)
		}
	}
	for d := time.Duration(0); d < 20*time.Minute; d = d*21/20 + time.Microsecond {
		if u := upper(step(d)); u <= d || d >= 4*time.Microsecond && float64(u) > 1.26*float64(d)+1000 {
			t.Fatalf("%v is in a step up to %v", d, u)
		}
	}
	q.add(1 << 62)
	q.add(-1)
}

// Concurrent callers cannot overdraw a budget.
func TestBudget(t *testing.T) {
	b := newBudget(0.1, 5)
	var wg sync.WaitGroup
	var mu sync.Mutex
	taken := 0
	for range 8 {
		wg.Go(func() {
			for range 1000 {
				b.earn()
				if b.take() {
					mu.Lock()
					taken++
					mu.Unlock()
				}
			}
		})
	}
	wg.Wait()
	if taken < 795 || taken > 806 {
		t.Errorf("%d taken, 5 and a tenth of 8,000 are there", taken)
	}
	for range 1000 {
		b.earn()
	}
	if got := b.tokens.Load(); got > 6*oneToken {
		t.Errorf("%d thousandths, 5 tokens are the most", got)
	}
}

// A session forgets the keys that were used longest ago, not others.
func TestSessionIsBounded(t *testing.T) {
	s := (&Client{}).Session()
	for i := range SessionKeys + 10 {
		s.saw("b", fmt.Sprint(i), "x")
		s.token("b", "0")
	}
	if len(s.keys) != SessionKeys || s.used.Len() != SessionKeys || s.token("b", "0") == "" ||
		s.token("b", "1") != "" || s.token("b", fmt.Sprint(SessionKeys)) == "" {
		t.Errorf("the session holds %d keys, want %d, with only the least recently used one dropped", len(s.keys), SessionKeys)
	}
}

// Two of three are compared, never one with itself, and the cheaper one is taken.
func TestTheCheaperOfTwo(t *testing.T) {
	var h choice
	for i := range 3 {
		n := new(node)
		n.latency.Store(int64(i+1) * int64(time.Millisecond))
		h.add(n)
	}
	got := [3]int{}
	for range 3000 {
		n := h.best(0)
		got[slices.IndexFunc(h.list[:3], func(x *node) bool { return x == n })]++
	}
	if got[2] != 0 || got[0] < 1800 || got[1] < 800 || cmp.Compare(got[0], got[1]) <= 0 {
		t.Errorf("the nodes were picked %v times; want the cheapest most often and the dearest never", got)
	}
	h.list[0].inFlight.Store(9)
	if n := h.best(0); n == h.list[0] && h.list[0].cost(0) < h.list[1].cost(0) {
		t.Error("a busy node is not dearer")
	}
	for range 2 * pickMax {
		h.add(new(node))
	}
	if h.n != pickMax {
		t.Errorf("got %d nodes, want the limit of %d", h.n, pickMax)
	}
}

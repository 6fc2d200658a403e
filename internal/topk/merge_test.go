package topk

import (
	"math/rand/v2"
	"testing"
)

// A cluster in small: each node splits its keys among shards and sends the top of their concatenation.
// Every key, listed or not, has its exact weight within the merged bounds.
func TestMergedBoundsHoldAgainstExactCounts(t *testing.T) {
	for seed := range uint64(150) {
		r := rand.New(rand.NewPCG(seed, 2))
		k := 1 + r.IntN(16)
		exact := map[uint64]float64{}
		total := 0.0
		var nodes []Summary
		for range 1 + r.IntN(5) {
			shards := make([]Summary, 1+r.IntN(4))
			for i := range shards {
				s := New(k)
				keys := rand.NewZipf(r, 1.01+r.Float64(), 1, 80)
				shift := r.Uint64N(3)
				for range r.IntN(400) {
					key := (keys.Uint64()+shift)*uint64(len(shards)) + uint64(i)
					weight := float64(1 + r.IntN(1+int(seed%2)*100))
					s.Add(key, "", nil, weight)
					exact[key] += weight
					total += weight
				}
				shards[i] = s.Summary()
			}
			nodes = append(nodes, Concat(shards...).Top(1+r.IntN(3*k)))
		}
		split := r.IntN(len(nodes))
		for _, got := range []Summary{Merge(nodes...), Merge(Merge(nodes[:split]...), Merge(nodes[split:]...)).Top(k)} {
			if got.Total != total {
				t.Fatalf("seed %d: total %v, want %v", seed, got.Total, total)
			}
			for key := range uint64(400) {
				if it := got.Find(key); exact[key] < it.Least() || exact[key] > it.Count {
					t.Fatalf("seed %d: %+v has weight %v", seed, it, exact[key])
				}
			}
		}
	}
}

// Bounds of zero to infinity would pass the test above.
func TestMergedBoundsAreTight(t *testing.T) {
	a := Summary{Items: []Item{{Hash: 1, Count: 50, Error: 1}, {Hash: 2, Count: 9, Error: 8}, {Hash: 3, Count: 6}}, Floor: 5}
	b := Summary{Items: []Item{{Hash: 1, Count: 20, Error: 2}}, Floor: 3}
	for _, c := range []struct {
		name        string
		of          Summary
		hash        uint64
		least, most float64
	}{
		{"in both", Merge(a, b), 1, 67, 70},
		{"in one", Merge(a, b), 3, 6, 9},
		{"in neither", Merge(a, b), 4, 0, 8},
		{"in neither of two disjoint streams", Concat(a, Summary{Floor: 3}), 4, 0, 5},
		{"kept for its lower bound", a.Top(2), 3, 6, 6},
		{"dropped", a.Top(2), 2, 0, 9},
	} {
		if it := c.of.Find(c.hash); it.Least() != c.least || it.Count != c.most {
			t.Errorf("%s: %+v, want %v to %v", c.name, it, c.least, c.most)
		}
	}
}

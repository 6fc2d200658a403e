package topk

import (
	"math/rand/v2"
	"strconv"
	"testing"
)

// The three guarantees of the package, against exact counts. Weights are whole numbers and decay halves
// them, so the floating-point sums are exact.
func TestBoundsHoldAgainstExactCounts(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		k := 1 + r.IntN(40)
		s, exact := New(k), map[uint64]float64{}
		keys := rand.NewZipf(r, 1.01+r.Float64(), 1, uint64(1+r.IntN(500)))
		for range 1 + r.IntN(8) {
			shift := r.Uint64N(3) * 100 // the popular items change
			for range r.IntN(1500) {
				key, weight := (keys.Uint64()+shift)<<(seed%3*3), float64(1+r.IntN(1+int(seed%2)*1000))
				s.Add(key, "g", strconv.AppendUint(nil, key, 10), weight)
				exact[key] += weight
			}
			checkBounds(t, seed, k, s.Summary(), exact)
			s.Decay()
			for key := range exact {
				exact[key] /= 2
			}
			checkBounds(t, seed, k, s.Summary(), exact)
		}
	}
}

func checkBounds(t *testing.T, seed uint64, k int, got Summary, exact map[uint64]float64) {
	t.Helper()
	tracked, total := map[uint64]bool{}, 0.0
	for i, it := range got.Items {
		tracked[it.Hash] = true
		switch w := exact[it.Hash]; {
		case w > it.Count || w < it.Count-it.Error:
			t.Fatalf("seed %d: %+v has weight %v", seed, it, w)
		case it.Error*float64(k) > got.Total:
			t.Fatalf("seed %d: %+v has an error above %v / %d", seed, it, got.Total, k)
		case string(it.Name) != strconv.FormatUint(it.Hash, 10):
			t.Fatalf("seed %d: %+v has another item's name", seed, it)
		case i > 0 && it.Count > got.Items[i-1].Count:
			t.Fatalf("seed %d: item %d is out of order", seed, i)
		}
	}
	for key, w := range exact {
		total += w
		if !tracked[key] && w > got.Floor {
			t.Fatalf("seed %d: item %d of weight %v is missing, above the floor %v", seed, key, w, got.Floor)
		}
	}
	if total != got.Total || got.Floor*float64(k) > total {
		t.Fatalf("seed %d: total %v, want %v; floor %v, size %d", seed, got.Total, total, got.Floor, k)
	}
}

func TestCountsAreRatesAfterDecay(t *testing.T) {
	s := New(4)
	for range 20 {
		s.Add(1, "", nil, 1000)
		s.Decay()
	}
	if got := s.Summary().Items[0].Count; got < 999 || got > 1000 {
		t.Fatalf("1000 a second reads as %v", got)
	}
}

// The worst case: every item is new.
func BenchmarkAdd(b *testing.B) {
	s, name := New(32), []byte("user:1234567")
	for i := uint64(0); b.Loop(); i++ {
		s.Add(i, "default", name, 1)
	}
}

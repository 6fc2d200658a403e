package strongdriver

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/core/internal/kernel"
)

// The soonest of many wakes comes first, wherever it was moved.
func TestWakes(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 7))
	var h wakes
	parts := make([]*partition, 50)
	for i := range parts {
		parts[i] = &partition{id: uint32(i)}
	}
	for range 5000 {
		p := parts[rng.IntN(len(parts))]
		h.set(p, time.Duration(rng.IntN(40)))
		want := time.Duration(0)
		for _, p := range parts {
			want = kernel.Soonest(want, p.wake)
		}
		if h.next() != want {
			t.Fatalf("%v is next, want %v", h.next(), want)
		}
	}
}

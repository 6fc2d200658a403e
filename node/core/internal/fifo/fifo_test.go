package fifo

import (
	"math/rand/v2"
	"testing"
)

// A fifo gives back what was pushed, in order, and its array does not grow with what
// has passed through it.
func TestFifo(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 1))
		var q Queue[*int]
		var want []*int
		most := 0
		for i := range 3000 {
			if rng.IntN(2) == 0 {
				q.Push(&i)
				want = append(want, &i)
			} else if len(want) > 0 {
				if *q.First() != want[0] || *q.Last() != want[len(want)-1] || q.Pop() != want[0] {
					t.Fatal("another item came first")
				}
				want = want[1:]
			}
			most = max(most, len(want))
			if q.Len() != len(want) || len(q.items) > 4*most+4 {
				t.Fatalf("%d queued, %d wanted, an array of %d", q.Len(), len(want), len(q.items))
			}
			for _, x := range q.items[:q.head] {
				if x != nil {
					t.Fatal("what was taken is still held")
				}
			}
		}
	}
}

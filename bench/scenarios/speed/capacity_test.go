package speed

import (
	"math"
	"testing"
)

func TestTheSearchOutlastsAPause(t *testing.T) {
	unserved := math.Inf(1)
	for want, p99s := range map[float64][]float64{
		0:   {20, unserved, unserved},
		125: {1, 19, 20, unserved, unserved},
		244: {1, 50, unserved, 50, 5, unserved, unserved},
	} {
		best, err := highestRate(func(rate float64) (trial, error) {
			next := trial{rate: rate, p99: p99s[0]}
			p99s = p99s[1:]
			return next, nil
		})
		if err != nil || best.rate != want {
			t.Errorf("got %v a second and the error %v, want %v", best.rate, err, want)
		}
	}
}

package speed

import "testing"

func TestTheSearchOutlastsAPause(t *testing.T) {
	for want, p99s := range map[float64][]float64{
		0:   {20, 30, 40},
		125: {1, 19, 20, 30, 40},
		195: {1, 50, 50, 5, 20, 30, 40},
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

package figures

import (
	"testing"

	"github.com/quoratedb/quorate/bench/load"
)

func TestCapacity(t *testing.T) {
	for _, c := range []struct {
		why            string
		p99            []float64
		answered, want float64
	}{
		{"between two rungs", []float64{2, 4, 8, 10, 30, 90}, 1e6, 12500},
		{"the first crossing counts", []float64{10, 30, 8, 10, 30, 90}, 1e6, 3750},
		{"never below the target", []float64{21, 30, 40, 50, 60, 90}, 1e6, 0},
		{"never above it", []float64{1, 1, 1, 1, 1, 1}, 1e6, 20000},
		{"fast only by shedding", []float64{1, 1, 1, 1, 1, 1}, 8000, 7500},
	} {
		r := Runs{}
		for i, rate := range trialRates {
			r[trial(rate)] = load.Result{Good: min(rate, c.answered), P99: c.p99[i]}
		}
		if got := capacity(r); got != c.want {
			t.Errorf("%s: %v, want %v", c.why, got, c.want)
		}
	}
}

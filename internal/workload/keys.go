package workload

import (
	"math"
	"math/rand/v2"
)

// Theta is the skew of Zipf, as in YCSB. The first of 100,000 keys gets about 8 % of the requests.
const Theta = 0.99

// Keys chooses a key index. It has no mutable state, so workers may share it.
type Keys func(*rand.Rand) int

// Uniform chooses each index in [0, n) with equal probability.
func Uniform(n int) Keys { return func(r *rand.Rand) int { return r.IntN(n) } }

// Zipf chooses index i in [0, n) with probability proportional to (i+1)^-Theta. rand.Zipf cannot
// do this, because it needs an exponent above 1.
//
// It uses rejection-inversion (Hörmann and Derflinger, 1996), which is exact and needs no table.
// It draws x from the continuous density x^-Theta and rounds it to a rank k. The interval that
// rounds to k has slightly more area than k's weight, so the excess at its lower end is rejected.
func Zipf(n int) Keys {
	area := func(x float64) float64 { return math.Pow(x, 1-Theta) / (1 - Theta) }
	inverse := func(a float64) float64 { return math.Pow(a*(1-Theta), 1/(1-Theta)) }
	acceptFrom := func(k float64) float64 { return area(k+0.5) - math.Pow(k, -Theta) }
	low, high := acceptFrom(1), area(float64(n)+0.5)
	safe := 2 - inverse(acceptFrom(2)) // a shortcut: no rank rejects an x this close to it
	return func(r *rand.Rand) int {
		for {
			a := low + r.Float64()*(high-low)
			x := inverse(a)
			if k := math.Round(x); k-x <= safe || a >= acceptFrom(k) {
				return min(int(k), n) - 1
			}
		}
	}
}

// Hot chooses index 0 with probability share, and otherwise one more than rest's choice.
func Hot(share float64, rest Keys) Keys {
	return func(r *rand.Rand) int {
		if r.Float64() < share {
			return 0
		}
		return 1 + rest(r)
	}
}

package sim

import (
	"math/rand/v2"
	"time"
)

// Each subsystem has its own random stream, so that removing one fault changes the rest of the run as
// little as possible.
const (
	forDraw = iota + 1
	forFaults
	forNetwork
	forDisks
	forClients
	forCores
	forControl
	forBursts
	forCounters
	forLeases
	forTransfers
	forWatchers
	forDelays
	forSeeds
	forRoundTrip
	forZones
)

func stream(seed uint64, concern uint64) *rand.Rand {
	return rand.New(rand.NewPCG(seed, 0x9e3779b97f4a7c15*concern))
}

// between returns a uniformly random duration in [lo, hi).
func between(r *rand.Rand, lo, hi time.Duration) time.Duration {
	if hi <= lo {
		return lo
	}
	return lo + time.Duration(r.Int64N(int64(hi-lo)))
}

// around returns a uniformly random duration in [d/2, 3d/2).
func around(r *rand.Rand, d time.Duration) time.Duration {
	if d <= 0 {
		return 0
	}
	return d/2 + time.Duration(r.Int64N(int64(d)))
}

package figures

import (
	"fmt"
	"runtime"
)

// The target for five nodes. Machines too small to reach it report the rate per core.
const (
	targetRate = 20000 // operations per second
	targetP99  = 20    // ms
)

// trialRates are the rates to try, in increasing order.
var trialRates = []float64{2500, 5000, 7500, 10000, 15000, targetRate}

func trial(rate float64) Need { return Need{Five, fmt.Sprintf("mix:256:80:zipf@%.0f", rate)} }

// capacity returns the rate at which p99 first reaches its limit, interpolated between two trial rates. It
// returns 0 if the lowest rate fails and the highest rate if none does.
func capacity(r Runs) float64 {
	var held, heldP99 float64
	for _, rate := range trialRates {
		switch run := r[trial(rate)]; {
		case run.Good < rateReached*rate, run.P99 > targetP99 && held == 0:
			return held
		case run.P99 > targetP99:
			return held + (rate-held)*(targetP99-heldP99)/(run.P99-heldP99)
		default:
			held, heldP99 = rate, run.P99
		}
	}
	return held
}

// ofCapacity returns a figure derived from the capacity per core. It counts all cores, although the
// clients also use them.
func ofCapacity(id, what, unit string, value func(perCore float64) (float64, error)) Figure {
	f := Figure{
		ID:     id,
		What:   what,
		Unit:   unit,
		Better: Published,
		value:  func(r Runs) (float64, error) { return value(capacity(r) / float64(runtime.NumCPU())) },
	}
	for _, rate := range trialRates {
		f.Needs = append(f.Needs, trial(rate))
	}
	return f
}

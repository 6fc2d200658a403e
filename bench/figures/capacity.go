package figures

import (
	"fmt"
	"runtime"
)

// The target for five nodes. A machine too small for it publishes what a core achieves.
const (
	targetRate = 20000 // operations a second
	targetP99  = 20    // ms
)

// ladder is the rates that are tried, rising.
var ladder = []float64{2500, 5000, 7500, 10000, 15000, targetRate}

func rung(rate float64) Need { return Need{Five, fmt.Sprintf("mix:256:80:zipf@%.0f", rate)} }

// capacity is the rate at which p99 first reaches its target, interpolated between two
// rungs and never beyond them: 0 if the lowest fails, the highest if none does.
func capacity(r Runs) float64 {
	var held, heldP99 float64
	for _, rate := range ladder {
		switch run := r[rung(rate)]; {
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

// ofCapacity is a figure made from the capacity of one core. All cores of the machine
// count, although the clients use them too.
func ofCapacity(id, what, unit string, value func(perCore float64) (float64, error)) Figure {
	f := Figure{ID: id, What: what, Unit: unit, Better: Published,
		value: func(r Runs) (float64, error) { return value(capacity(r) / float64(runtime.NumCPU())) }}
	for _, rate := range ladder {
		f.Needs = append(f.Needs, rung(rate))
	}
	return f
}

package loop

import "time"

// maxQuickItems bounds the allowance for items. Otherwise a slow disk would count as quick whenever the node is busy.
const maxQuickItems = 64

// limits say how much work the runner keeps for itself.
type limits struct {
	part time.Duration // for the fibers, or for a stage; then it hands over the rest
	// A task's run is quick if it takes no longer than run, and item for each of its items.
	run, item time.Duration
}

func limitsFor(cores int) limits {
	if cores > 2 {
		return limits{part: 250 * time.Microsecond, run: 300 * time.Microsecond}
	}
	// Handing over pays only where cores are free. Here the time of a sync also includes the wait for a core after it.
	return limits{part: 4 * time.Millisecond, run: 750 * time.Microsecond, item: 10 * time.Microsecond}
}

// quick returns the longest run that others may wait for.
func (l limits) quick(items int) time.Duration {
	return l.run + time.Duration(min(items, maxQuickItems))*l.item
}

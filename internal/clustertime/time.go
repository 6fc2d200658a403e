package clustertime

import (
	"time"

	"github.com/quoratedb/quorate/internal/plant"
)

// Reading is one look at a machine's two clocks.
type Reading struct {
	Mono time.Duration // since any origin that is fixed for the process
	Wall time.Duration // since 1970
}

// Interval bounds a wall clock: at monotonic time m of this node, that clock shows at least m+Earliest and at
// most m+Latest since 1970. It stays valid as time passes, and when this node's wall clock is set.
type Interval struct {
	Earliest time.Duration
	Latest   time.Duration
}

// Enough is the fewest clocks that can outvote a wrong one.
const Enough = 3

// Of returns the interval that holds the median of this node's clock and those of its peers. It returns false
// if these are fewer than Enough.
func Of(own Reading, peers []Interval) (Interval, bool) {
	if 1+len(peers) < Enough {
		return Interval{}, false
	}
	earliest := []time.Duration{own.Wall - own.Mono}
	latest := []time.Duration{own.Wall - own.Mono}
	for _, p := range peers {
		earliest = append(earliest, p.Earliest)
		latest = append(latest, p.Latest)
	}
	// A median never falls when one of its inputs rises, so the medians of the ends bound that of the clocks.
	return Interval{Earliest: Median(earliest), Latest: Median(latest)}, true
}

// Time is the cluster time at one moment.
//
// A span that must not be cut short, such as a ttl, begins at LatestMS and is over once EarliestMS has reached
// its end. Delay then only makes it longer.
type Time struct {
	EarliestMS int64 // this Unix millisecond has certainly begun
	LatestMS   int64 // no later one has
	// Best is the time since 1970, for uses that have no safe end, such as the order of writes. It is the
	// node's own clock if that lies within the interval, and otherwise the nearest end. So it is exact while
	// the clocks are, however slow the network is.
	Best time.Duration
}

// BestMS returns Best in Unix milliseconds.
func (t Time) BestMS() int64 { return t.Best.Milliseconds() }

// At returns the cluster time at a reading of this node's clocks.
func (i Interval) At(own Reading) Time {
	earliest := own.Mono + i.Earliest
	latest := own.Mono + i.Latest
	best := min(max(own.Wall, earliest), latest)
	if plant.Is(plant.StampFromMiddle) {
		best = earliest + (latest-earliest)/2
	}
	return Time{EarliestMS: earliest.Milliseconds(), LatestMS: latest.Milliseconds(), Best: best}
}

// Alone returns the cluster time of a node that knows too few clocks to doubt its own. wall counts from 1970.
func Alone(wall time.Duration) Time {
	return Time{EarliestMS: wall.Milliseconds(), LatestMS: wall.Milliseconds(), Best: wall}
}

package failover

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// Equal numbers of primaries are not equal load if a few partitions have hot keys. Their primaries report
// strong.Hot every second, and spread judges these partitions by load and all others by number. The two
// cannot undo each other: moving a cold partition changes no load, and it is the cold ones that even out
// the numbers after a hot one has moved. Nothing needs to be undone when a partition cools.

const (
	// hotFor is how long a partition's load is remembered. It covers a handover, after which the new
	// primary must first measure the load.
	hotFor = 10 * time.Second
	// hotEvery is the time between two moves of hot partitions, in which the reported loads settle.
	hotEvery = 5 * time.Second
	// A partition moves if its primary has hotMargin times the load that the successor would have with it.
	// With any margin above 1 a move narrows the gap, so moves terminate and a store keeps its only hot
	// partition. The rest is room for noise: a move back needs the ratio of the loads to change by 70 %.
	hotMargin = 1.3
)

// hotRate returns the requests per second that a partition's primary serves for hot keys, or 0.
func (e *evaluation) hotRate(h *partitionHistory) float64 {
	if h == nil || e.now-h.hot.at >= hotFor {
		return 0
	}
	return h.rate
}

// unloads reports whether to move a hot partition to a store. It moves at most once in Options.Quiet.
func (e *evaluation) unloads(h *partitionHistory, from, to hashring.SID) bool {
	if e.now < e.hotAt || e.now < h.since+e.opts.Quiet {
		return false
	}
	if e.load == nil {
		e.load = map[hashring.SID]float64{}
		for p := range e.st.Partitions {
			e.load[e.st.Partitions[p].Primary] += e.hotRate(e.histories[uint32(p)])
		}
	}
	return e.load[from] >= hotMargin*(e.load[to]+e.hotRate(h))
}

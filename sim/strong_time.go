package sim

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/quorum/strong"
)

// clockSlack allows for a primary that extrapolates its peers' clocks from their last acks with its own
// clock, which may be 10% fast.
const clockSlack = time.Minute

// logTime checks a newly committed entry's timestamp: the log's time never goes back, and one wrong clock
// cannot advance it (S12, F43). The latter does not apply to a set of one store.
func (t *strongTruth) logTime(p uint32, sp *strongPart, e *strong.Entry) {
	before := int64(0)
	if n := len(sp.log); n > 0 {
		before = sp.log[n-1].TimeMS
	}
	if e.TimeMS < before {
		t.wrong(p, "S12", "%v is stamped %d ms earlier than the previous entry", e, before-e.TimeMS)
	}
	most := epochMS + t.w.now.Milliseconds() + t.w.secondFastest() + clockSlack.Milliseconds()
	if !sp.alone && e.TimeMS > max(before, most) {
		t.wrong(p, "S12", "%v is stamped %d ms ahead of all clocks but one", e, e.TimeMS-most)
	}
}

// secondFastest returns the second largest lead, in ms, that any node's clock has had.
func (w *World) secondFastest() int64 {
	var ahead []int64
	for _, n := range w.nodes {
		ahead = append(ahead, n.clock.aheadMS)
	}
	slices.Sort(ahead)
	return ahead[max(0, len(ahead)-2)]
}

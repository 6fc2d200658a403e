package eventual

import (
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/quorum"
)

// A value should come from a near owner, and only versions from far ones (Z2). An owner omits a value if it is told that the
// coordinator has that version (E17). A coordinator without a copy of its own therefore asks the near owner first, and the far
// ones when it has the reply. That adds a round trip within the zone.
//
// The alternative was to ask the far owners for their versions at once. One with a newer version would then have to be asked
// again, which costs a second long round trip whenever a write is under way.

const (
	// worthWaiting is the size of values from which a read waits even for zones that are as quick to reach as its own.
	worthWaiting = 1 << 10
	// A near owner gets this share of the far round trip to reply, or more if it usually needs more.
	nearShare = 8
	// longestNearWait leaves the far owners most of their time before they count as late.
	longestNearWait = kernel.LateAfter / 4
)

// nearFirst holds back a read's messages to far owners.
type nearFirst struct {
	awaited hashring.SID // the near owner; zero: none is asked, or the wait is over
	over    bool
	far     []hashring.SID
}

// waitsForNearCopy is told of each owner that is to be asked, and reports whether it has put off the message.
func (g *getOp) waitsForNearCopy(owner hashring.SID) bool {
	n, near := &g.nearFirst, &g.c.Near
	if near.AllNear() || n.over || g.known != nil || g.needsWholeObjects() || plant.Is(plant.FarOwnersSendValues) {
		return false
	}
	if near.IsNear(owner) {
		n.awaited = owner
		return false
	}
	pays := near.RoundTrip(owner) > 0 || g.c.Turns.ValueSize() >= worthWaiting
	if n.awaited.IsZero() || !pays {
		return false
	}
	if len(n.far) == 0 {
		wait := max(2*g.c.hedger.hedgeAfter([]hashring.SID{n.awaited}), near.RoundTrip(owner)/nearShare)
		g.c.SetTimer(g.c.Mono()+min(wait, longestNearWait), g.id, kernel.TimerOver)
	}
	if !slices.Contains(n.far, owner) {
		n.far = append(n.far, owner)
	}
	return true
}

// nearCopyEnded is told of each store that has replied or is down.
func (g *getOp) nearCopyEnded(store hashring.SID) {
	if !g.nearFirst.awaited.IsZero() && g.c.Near.IsNear(store) {
		g.askFarOwners()
	}
}

// askFarOwners ends the wait. If the read has its quorum by now, it asks nobody.
func (g *getOp) askFarOwners() {
	far := g.nearFirst.far
	g.nearFirst = nearFirst{over: true}
	if g.tally.Verdict() != quorum.Pending {
		return
	}
	for _, owner := range far {
		g.send(owner, false)
	}
}

package purge

import (
	"math"

	"github.com/quoratedb/quorate/node/step"
)

// Dropping a tombstone costs about as much as writing it did, and keeping it costs little. So beside busy clients, a burst
// of deletes is purged in many small rounds. One large round with a slow walk would not do: the owners' trees differ until
// it ends, and exchanges would read all leaves again and again.
//
// Timed lanes are not held back. A commit's time allows all that is due in them, whatever the survey has seen.

const (
	// backlogRounds makes a round take this part of the tombstones. Purging then keeps up with steady deletes, about an hour
	// behind them.
	backlogRounds = 64
	// leastSlices, of PurgeRows each, are what any round may drop.
	leastSlices = 16
	// spreadFactor slows the walk of such a round, so that it is no burst either.
	spreadFactor = 8
)

func (c *Purger) yields() bool { return c.Pacer.ClientsBusy() && !c.LowSpace() }

// roundSize returns how many entries of the actors' lanes a survey should cover.
func (c *Purger) roundSize(p *partition) uint64 {
	if !c.yields() {
		return math.MaxUint64
	}
	return max(uint64(leastSlices*c.Config().PurgeRows), p.Totals().Tombstones/backlogRounds)
}

// price returns what the pacer is paid for settling entries of one lane. The last third of the time for which exchanges
// wait is left for catching up.
func (w *walk) price(entries []step.PurgeEntry) int64 {
	price := int64(len(entries)) * step.RowCost
	hasTime := w.partition.PurgingUntil-w.c.Mono() > w.c.exchangesWait()/3
	if hasTime && w.c.yields() && !entries[0].Timed() {
		price *= spreadFactor
	}
	return price
}

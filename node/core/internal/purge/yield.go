package purge

import (
	"math"

	"github.com/quoratedb/quorate/node/step"
)

// Dropping a tombstone costs about as much as writing it did, and keeping it costs little. So beside busy clients, a burst
// of deletes is purged in many small rounds. One large round with a slow walk would not do: the owners' trees differ until
// it ends, and exchanges would read all leaves again and again.
//
// This is no promise. Timed lanes are not held back, because a commit's time allows all that is due in them. And one late
// tombstone in the survey of any owner lets all earlier ones of its actor go.

const (
	// backlogRounds makes a round take this part of the tombstones. Purging then keeps up with steady deletes, one to two hours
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
	return c.smallRound(p)
}

func (c *Purger) smallRound(p *partition) uint64 {
	return max(uint64(leastSlices*c.Config().PurgeRows), p.Totals().Tombstones/backlogRounds)
}

// price returns what the pacer is paid for settling entries. The last third of the time for which exchanges
// wait is left for catching up.
func (w *walk) price(entries []step.PurgeEntry) int64 {
	price := int64(len(entries)) * step.RowCost
	hasTime := w.partition.PurgingUntil-w.c.Mono() > w.c.exchangesWait()/3
	if hasTime && w.small && w.c.yields() {
		price *= spreadFactor
	}
	return price
}

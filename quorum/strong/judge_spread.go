package strong

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// A store that restarts loses its primaries, so after a rolling restart the last node leads nothing. To
// restore the balance, a primary reports Spare if an up-to-date member leads at least two partitions
// fewer. Once nothing has failed for Options.Quiet, the controller moves one batch per second. Each move
// narrows the gap between two stores, so spreading terminates.

// spreadGap is the smallest difference in partitions led that justifies a move. With a gap of one,
// primaries would move back and forth.
const spreadGap = 2

// spreadEvery is the minimum time between two batches. Each is one ring change.
const spreadEvery = time.Second

// SpreadBatch returns how many Spare reports are acted on at once. A handover pauses its partition, so a
// batch is limited to about a sixteenth of the keys.
func SpreadBatch(partitions int) int { return max(4, partitions/16) }

// spread returns the store that should take over a partition to balance the primaries, if any.
func (c *court) spread(d *docket, p uint32, part *hashring.Partition) (hashring.SID, bool) {
	o, cfg := &d.spare, part.Strong
	earliest := max(c.unrest+c.opts.Quiet, c.spreadAt)
	switch {
	case o.epoch != cfg.Epoch || o.by != part.Primary || !c.fresh(c.now, o.at) || !cfg.Activated || len(cfg.Sets) != 1:
		return hashring.SID{}, false
	case c.spreads >= SpreadBatch(len(c.st.Partitions)) || CheckMove(c.st, p, o.to) != nil || !c.spaced(c.now, d):
		return hashring.SID{}, false
	case c.now < earliest:
		c.wake(earliest)
		return hashring.SID{}, false
	}
	state, _ := c.state(o.to)
	_, stalls := c.stalled[o.to]
	if state != hashring.StoreUp || stalls || !c.alive(o.to) || c.leads(part.Primary) < c.leads(o.to)+spreadGap && !plant.Is(plant.JudgeSpreadsEven) {
		return hashring.SID{}, false
	}
	c.spreads++
	c.led[part.Primary]--
	c.led[o.to]++
	return o.to, true
}

// noteDisruption records a failure, or a change that spreading did not make.
func (j *Judge) restless(now time.Duration) { j.unrest = max(j.unrest, now) }

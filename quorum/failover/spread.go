package failover

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum/strong"
)

// A store that restarts loses its primaries, so after a rolling restart the last node leads nothing. To
// restore the balance, a primary reports strong.Spare if an up-to-date member leads at least two partitions
// fewer. Once nothing has failed for Options.Quiet, the controller moves one batch per second. Each move
// narrows the gap between two stores, so spreading terminates.
//
// With a home zone, a primary outside it offers its partition to a member inside it, whatever their loads. No primary leaves
// that zone for the sake of balance, so this terminates too (Z4).

// spreadGap is the smallest difference in partitions led that justifies a move. With a gap of one,
// primaries would move back and forth.
const spreadGap = 2

// spreadEvery is the minimum time between two batches. Each is one ring change.
const spreadEvery = time.Second

// spread returns the store that should take over a partition to balance the primaries, if any.
func (e *evaluation) spread(h *partitionHistory, p uint32, part *hashring.Partition) (hashring.SID, bool) {
	o, cfg := &h.spare, part.Strong
	comesHome := e.st.Homeward(part.Primary, o.to) == hashring.ComesHome && e.fresh(e.now, o.at)
	hot := e.hotRate(h) > 0 && !comesHome
	if hot {
		o = &h.hot
	}
	earliest := max(e.disruptedAt+e.opts.Quiet, e.spreadAt)
	switch {
	case o.epoch != cfg.Epoch || o.by != part.Primary || !e.fresh(e.now, o.at) || !cfg.Activated || len(cfg.Sets) != 1:
		return hashring.SID{}, false
	case e.spreads >= strong.SpreadBatch(len(e.st.Partitions)) || CheckMove(e.st, p, o.to) != nil || !e.spaced(e.now, h):
		return hashring.SID{}, false
	case e.now < earliest:
		e.wake(earliest)
		return hashring.SID{}, false
	}
	state, _ := e.state(o.to)
	_, stalls := e.stalled[o.to]
	if state != hashring.StoreUp || stalls || !e.alive(o.to) {
		return hashring.SID{}, false
	}
	worthwhile := e.leads(part.Primary) >= e.leads(o.to)+spreadGap || comesHome || plant.Is(plant.FailoverSpreadsEven)
	if hot {
		worthwhile = e.unloads(h, part.Primary, o.to)
	}
	if !worthwhile || e.st.Homeward(part.Primary, o.to) == hashring.LeavesHome {
		return hashring.SID{}, false
	}
	if hot {
		e.hotAt = e.now + hotEvery
	}
	e.spreads++
	e.led[part.Primary]--
	e.led[o.to]++
	return o.to, true
}

// noteDisruption records a failure, or a change that spreading did not make.
func (c *Controller) noteDisruption(now time.Duration) { c.disruptedAt = max(c.disruptedAt, now) }

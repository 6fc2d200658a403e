package converge

import (
	"cmp"
	"maps"
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// A mark records that a target missed writes for which no hint exists (E3). The holder notifies the
// target. The target then completes a new, thorough exchange with every other full owner and reports back,
// and the holder clears the mark.
//
//	holder                                  target
//	│ a miss: mark g, in the write's batch
//	│ more misses: g covers them
//	│ mark g ─────────────────────────────▶ │ exchanges begin
//	│ a miss: mark g', since the exchange   │
//	│ may be past its key                   │
//	│ ◀───────────────────────────── met g  │ all complete
//	│ g is out of date: the mark stays
//	│ mark g' ────────────────────────────▶ │ exchanges begin again
//
// A mark therefore costs one batch per notification: at most one a second, and none while the target is
// down. After a restart the holder assumes that the target was notified.
//
// A building target is not notified, since it is incomplete anyway. Its fill clears no marks, because the
// holder cannot tell whether a mark predates all of the fill's exchanges (E13). Once full, the target is
// notified as usual, and its exchanges find equal trees at the cost of one message each.

// maxCatchUps limits the marks that a target handles at a time. Holders repeat the rest.
const maxCatchUps = 4096

// sendMark notifies a mark's target.
func (c *handoff) sendMark(p uint32, l *antientropy.HintLine) {
	if role, ok := c.Ring().Role(p, l.Target); !c.repair.enabled || !ok || role != hashring.Filled || !c.Peers.Reachable(l.Target) {
		return
	}
	c.Hints.Index().Told(p, l.Target)
	c.Send(&step.Mark{Header: step.Header{To: l.Target, Partition: p}, Gen: l.Dirty})
}

// catchUp tracks the exchanges that this store, as a mark's target, must complete.
type catchUp struct {
	gen     uint64
	epoch   uint64 // the partition's epoch when they were requested
	asked   bool
	tickets []ticket
}

// onMark starts catching up. The missed writes are at another full owner, or in hints for one.
func (c *handoff) onMark(m *step.Mark) {
	key := pullKey{m.Partition, m.From}
	o := c.catchUps[key]
	_, known := c.Ring().Store(m.From)
	switch {
	case m.Gen == 0, !known, !c.Confirmed(), !c.repair.enabled, o != nil && o.gen == m.Gen, o == nil && len(c.catchUps) >= maxCatchUps:
		return // the holder repeats the notification
	}
	o = &catchUp{gen: m.Gen}
	c.catchUps[key] = o
	c.beginCatchUp(key, o)
	c.onMissed(m.Partition)
}

// beginCatchUp requests the exchanges, if they are possible now.
func (c *handoff) beginCatchUp(key pullKey, o *catchUp) {
	o.epoch = c.Ring().Partitions[key.partition].PlanEpoch()
	o.asked = false
	o.tickets = nil
	list := len(c.Ring().Partitions[key.partition].Replicas)
	full := c.Ring().Filled(key.partition, list)
	if list > 1 && len(full) < 2 {
		return // no other full owner to compare with
	}
	o.asked = true
	for _, peer := range full {
		if peer != c.Self() {
			o.tickets = append(o.tickets, c.repair.wantExchange(key.partition, peer)...)
		}
	}
}

// checkCatchUps tells the holders of marks whose exchanges are all complete.
func (c *handoff) checkCatchUps() {
	if len(c.catchUps) == 0 {
		return
	}
	for _, key := range slices.SortedFunc(maps.Keys(c.catchUps), pullKey.compare) {
		o := c.catchUps[key]
		role, owns := c.Ring().Role(key.partition, c.Self())
		switch {
		case !owns || role != hashring.Filled:
			delete(c.catchUps, key) // the holder will notify the new owner
		case !o.asked || o.epoch != c.Ring().Partitions[key.partition].PlanEpoch() || c.repair.lapsed(o.tickets):
			c.beginCatchUp(key, o)
		case c.repair.exchangesMet(c.repair.wantMissing(o.tickets)):
			delete(c.catchUps, key)
			c.Send(&step.MarkMet{Header: step.Header{To: key.holder, Partition: key.partition}, Gen: o.gen})
		}
	}
}

// onMarkMet clears the mark, unless it has been renewed.
func (c *handoff) onMarkMet(m *step.MarkMet) {
	c.Hints.ClearMark(c.Partition(m.Partition), m.From, m.Gen)
}

func (k pullKey) compare(o pullKey) int {
	return cmp.Or(cmp.Compare(k.partition, o.partition), slices.Compare(k.holder[:], o.holder[:]))
}

package purge

import (
	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/step"
)

// probe looks for one entry that a round could drop now, and starts the round if that is due. Values that expire later
// and tombstones that are kept for retries thus cause no rounds.
type probe struct {
	scan
	found *step.PurgePos
}

func (c *Purger) beginProbe(p *partition) {
	o := &probe{}
	o.scan = scan{c: c, partition: p, visitor: o, rows: 1, raises: true}
	p.probing = true
	o.begin()
}

func (o *probe) limit(lane step.PurgeLane) uint64 { return o.c.dueNow(lane) }

func (o *probe) visit(entries []step.PurgeEntry, next func()) {
	if len(entries) > 0 {
		o.stays(&entries[0])
		o.found = &entries[0].PurgePos
		o.stopped = true
	}
	next()
}

func (o *probe) finish(err error) {
	p := o.partition
	p.probing = false
	if err != nil {
		return // the next wave tries again
	}
	before := p.first
	p.first = o.found
	if p.first == nil {
		p.block = antientropy.Block{}
		return
	}
	// Where clients write deleted keys again at once, rounds find nothing to drop and yet are not stuck.
	overtaken := before != nil && before.Compare(*p.first) != 0
	if overtaken && p.idle > 0 && p.block.Why == antientropy.NotBlocked {
		p.done++
	}
	if p.due <= o.c.Mono() {
		o.c.tryRound(p)
	}
}

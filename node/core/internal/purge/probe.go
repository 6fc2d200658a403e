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
	o.scan = scan{c: c, partition: p, visitor: o, gather: 1, raises: true}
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
	c, p := o.c, o.partition
	p.probing = false
	p.probeFailed = err != nil
	if p.probeFailed {
		return // the next wave tries again
	}
	c.noteFirst(p, o.found)
	if p.first != nil && p.due <= c.Mono() {
		c.tryRound(p)
	}
	if p.stale {
		c.beginWalks() // otherwise the next probe may come first, again and again
	}
}

// noteFirst records the first entry that a round could drop now, or nil if there is none.
func (c *Purger) noteFirst(p *partition, first *step.PurgePos) {
	stays := p.first != nil && first != nil && p.first.Compare(*first) == 0
	p.first = first
	if first == nil {
		p.block = antientropy.Block{}
	}
	if stays || p.idle == 0 || p.block.Why != antientropy.NotBlocked {
		return
	}
	// The last round dropped nothing because a client wrote its key again. So it was not stuck, and needs no backoff.
	p.done++
	p.idle = 0
	p.due = min(p.due, p.last+c.Config().PurgeEvery)
}

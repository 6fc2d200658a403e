package core

import (
	"time"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum"
)

// isBehind reports whether this store is a member of strong partition p and may lack committed entries (E18).
func (c *strongDriver) isBehind(p uint32, now time.Duration) bool {
	sp := c.partitions[p]
	if sp == nil || !sp.seen.IsMember(c.cfg.Self) {
		return false
	}
	return sp.r == nil || !sp.r.Current(now)
}

// onScan replies with one slice of the live keys that this member has applied. Slices come from
// disk, so it first syncs deferred and staged writes. The listing then includes every write that this
// primary has acknowledged.
func (c *strongDriver) onScan(m *step.Message) {
	reply := &step.Message{Kind: step.MsgScanReply, To: m.From, ID: m.ID, Partition: m.Partition}
	sp := c.partitions[m.Partition]
	switch {
	case sp == nil || sp.r == nil || !c.ring.Partitions[m.Partition].Strong.Holds(c.cfg.Self):
		reply.Reason = quorum.ReasonNotOwner
	case c.out || !sp.r.Trusted():
		reply.Reason = quorum.ReasonSuspect
	case len(c.loads) >= MaxLoads:
		reply.Reason = quorum.ReasonOverloaded
	}
	if reply.Reason != quorum.ReasonNone {
		c.send(reply)
		return
	}
	generation := sp.r.Generation()
	if !sp.r.Current(c.now.Mono) {
		reply.Behind = true
		reply.Gen = sp.r.Applied()
	}
	sp.flush()
	c.whenDurable(c.lastSeq, func() {
		l := scanLoad(step.LoadStrongLive, m)
		l.Generation = generation
		c.load(l, func(l *step.Loaded) {
			switch {
			case l.Err != nil:
				reply.Reason = quorum.ReasonCorrupt
			case sp.r.Generation() != generation: // a snapshot replaced the data that was read
				reply.Reason = quorum.ReasonBuilding
			}
			if reply.Reason != quorum.ReasonNone {
				c.send(reply)
				return
			}
			if n := len(l.Rows); n > 0 {
				reply.Cursor = l.Rows[n-1].Key
			}
			reply.Rows, reply.More = l.Rows, l.More
			c.send(reply)
		})
	})
}

package strongdriver

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum"
)

// IsBehind reports whether this store is a member of strong partition p and may lack committed entries (E18).
func (c *Driver) IsBehind(p uint32, now time.Duration) bool {
	sp := c.partitions[p]
	if sp == nil || !sp.seen.IsMember(c.Self()) {
		return false
	}
	return sp.replica == nil || !sp.replica.Current(now)
}

// Lagging lists in order the partitions for which IsBehind holds.
func (c *Driver) Lagging(now time.Duration) []uint32 {
	return slices.DeleteFunc(slices.Clone(c.ids), func(p uint32) bool { return !c.IsBehind(p, now) })
}

// OnScan replies with one slice of the live keys that this member has applied. Slices come from
// disk, so it first syncs deferred and staged writes. The listing then includes every write that this
// primary has acknowledged.
func (c *Driver) OnScan(m *step.Scan) {
	reply := &step.ScanReply{Header: m.ReplyHeader()}
	sp := c.partitions[m.Partition]
	switch {
	case sp == nil || sp.replica == nil || !c.Ring().Partitions[m.Partition].Strong.Holds(c.Self()):
		reply.Reason = quorum.ReasonNotOwner
	case c.Excluded() || !sp.replica.Trusted():
		reply.Reason = quorum.ReasonSuspect
	case c.LoadsFull():
		reply.Reason = quorum.ReasonOverloaded
	}
	if reply.Reason != quorum.ReasonNone {
		c.Send(reply)
		return
	}
	generation := sp.replica.Generation()
	if !sp.replica.Current(c.Mono()) {
		reply.Behind = true
		reply.Applied = sp.replica.Applied()
	}
	sp.flush()
	c.WhenAllDurable(func() {
		query := step.LiveValuesQuery{Listing: kernel.ScanListing(m), Generation: generation}
		c.Load(kernel.ScanLoad(m, query), func(l *step.Loaded) {
			switch {
			case l.Err != nil:
				reply.Reason = quorum.ReasonCorrupt
			case sp.replica.Generation() != generation: // a snapshot replaced the data that was read
				reply.Reason = quorum.ReasonBuilding
			}
			if reply.Reason != quorum.ReasonNone {
				c.Send(reply)
				return
			}
			reply.Last = l.Last.Key
			reply.Rows = l.Rows
			reply.More = l.More
			c.Send(reply)
		})
	})
}

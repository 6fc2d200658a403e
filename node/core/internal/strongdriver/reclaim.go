package strongdriver

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/quorum/strong"
)

// The methods in this file let the shard delete the values of deleted buckets (D10).

// Leftovers returns the flag of a partition, or nil if that has no strong configuration.
func (c *Driver) Leftovers(p uint32) *kernel.Leftovers {
	if sp := c.partitions[p]; sp != nil {
		return &sp.leftovers
	}
	return nil
}

// Leads reports whether the local replica led the partition at the end of its last step.
func (c *Driver) Leads(p uint32) bool {
	sp := c.partitions[p]
	return sp != nil && sp.leads
}

// Flush stages the deferred values of a partition that has a local replica.
func (c *Driver) Flush(p uint32) { c.partitions[p].flush() }

// Generation returns the generation of the values of a partition that has a local replica.
func (c *Driver) Generation(p uint32) uint64 { return c.partitions[p].replica.Generation() }

// Delete submits a delete to a partition's local replica, and later calls done with whether it has committed.
func (c *Driver) Delete(p uint32, b hashring.BucketID, key []byte, deadline time.Duration, done func(ok bool)) {
	sp := c.partitions[p]
	c.beginStep(sp)
	sp.replica.Submit(&strong.Op{Kind: strong.OpDelete, Bucket: b, Key: key, Deadline: deadline, Waiter: deleteWaiter(done)})
}

type deleteWaiter func(ok bool)

func (done deleteWaiter) replied(r *strong.Reply) { done(r.Outcome == strong.OK) }

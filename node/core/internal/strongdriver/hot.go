package strongdriver

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
)

// A strong partition is hot if its primary serves a key at the hot rate, for the clients of all nodes
// together. The primary reports that load, and the failover controller keeps hot partitions apart
// (quorum/failover/hot.go). The test is by key, so that a high but even load moves nothing.

// countLed counts a request that this store must serve because it is the primary. Keys that share a tag count
// as one.
func (c *Driver) countLed(o *clientOp, bucket *hashring.Bucket) {
	if c.Config().Hot != step.HotOff && o.needsPrimary() && c.Ring().StrongPrimary(o.sp.id) == c.Self() {
		c.served.Add(bucket.Placement(o.req.Key), "", nil, 1)
	}
}

// hotTick reports the hot partitions once a second. Each report offers the next member as a successor.
func (c *Driver) hotTick() {
	if c.Ring() == nil || !c.Ring().HasStrong() {
		return
	}
	c.served.Decay()
	rates := map[uint32]float64{}
	for _, it := range c.served.Summary().Items {
		if p := c.Ring().PartitionOf(it.Hash); it.Least() >= c.Config().HotRate && c.Ring().StrongPrimary(p) == c.Self() {
			rates[p] += it.Least()
		}
	}
	c.Hot.ReportLed(len(rates))
	if c.Config().Hot != step.HotRelieve || !c.Confirmed() || c.Draining() {
		return
	}
	for _, p := range kernel.SortedKeys(rates) {
		if sp := c.partitions[p]; sp != nil && sp.replica != nil {
			members := c.Ring().StrongMembers(p)
			c.beginStep(sp)
			sp.replica.ReportHot(rates[p], members[int(c.Mono()/kernel.TickEvery)%len(members)])
		}
	}
}

package core

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// A strong partition is hot if its primary serves a key at the hot rate, for the clients of all nodes
// together. The primary reports that load, and the failover controller keeps hot partitions apart
// (quorum/failover/hot.go). The test is by key, so that a high but even load moves nothing.

// countLed counts a request that this store must serve because it is the primary. Keys that share a tag count
// as one.
func (c *strongDriver) countLed(o *strongOp, bucket *hashring.Bucket) {
	if c.cfg.Hot != step.HotOff && o.needsPrimary() && c.ring.StrongPrimary(o.sp.id) == c.cfg.Self {
		c.led.Add(bucket.Placement(o.req.Key), "", nil, 1)
	}
}

// hotTick reports the hot partitions once a second. Each report offers the next member as a successor.
func (c *strongDriver) hotTick() {
	if c.ring == nil || !c.ring.HasStrong() {
		return
	}
	c.led.Decay()
	rates := map[uint32]float64{}
	for _, it := range c.led.Summary().Items {
		if p := c.ring.PartitionOf(it.Hash); it.Least() >= c.cfg.HotRate && c.ring.StrongPrimary(p) == c.cfg.Self {
			rates[p] += it.Least()
		}
	}
	c.hot.stats.Partitions = len(rates)
	if c.cfg.Hot != step.HotRelieve || c.ring.Feature < hashring.FeatureHot || !c.confirmed || c.draining {
		return
	}
	for _, p := range sortedKeys(rates) {
		if sp := c.partitions[p]; sp != nil && sp.r != nil {
			members := c.ring.StrongMembers(p)
			c.beginStep(sp)
			sp.r.ReportHot(rates[p], members[int(c.now.Mono/tickEvery)%len(members)])
		}
	}
}

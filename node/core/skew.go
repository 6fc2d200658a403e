package core

import (
	"fmt"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// clocksChecked reports whether MaxSkew applies to b. Builds below FeatureBuilding do not understand the
// refusals.
func (c *requests) clocksChecked(b *hashring.Bucket) bool {
	return b.Conflict == hashring.LWW && c.ring.Feature >= hashring.FeatureBuilding && !plant.Is(plant.SkewTaken)
}

// skewed returns why a new write cannot be stamped here, or "". Its stamp must exceed those of the local
// object and the client's context. This store's earlier stamps are not checked: a clock that was set back
// resumes from its durable bound, and only the replicas can tell whether that is ahead.
func (c *requests) skewed(pl *plan, r *step.Request, local *version.Object) string {
	if !c.clocksChecked(pl.bucket) || r.Restore != nil && local.IsLive(c.now.Cluster.EarliestMS) {
		return "" // a restore that writes nothing needs no new stamp
	}
	ms := c.aheadMS(max(local.MaxHLC(), r.Context.HLC))
	if ms <= step.MaxSkew.Milliseconds() {
		return ""
	}
	c.stats.SkewRefused++
	return fmt.Sprintf("the write's timestamp would be %d ms ahead of the clocks of most nodes; a last-write-wins bucket allows %d ms", ms, step.MaxSkew.Milliseconds())
}

// checkSkew is the replica's skew check, in case the coordinator's clock is wrong. Only new writes carry a
// Timeout.
func (c *requests) checkSkew(m *step.Message, b *hashring.Bucket) quorum.Reason {
	if m.Timeout <= 0 || !c.clocksChecked(b) || c.aheadMS(m.Object.MaxHLC()) <= step.MaxSkew.Milliseconds() {
		return quorum.ReasonNone
	}
	c.stats.SkewRefused++
	return quorum.ReasonClockSkew
}

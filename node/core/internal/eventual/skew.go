package eventual

import (
	"fmt"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// clocksChecked reports whether MaxSkew applies to b.
func (c *Requests) clocksChecked(b *hashring.Bucket) bool {
	return b.Conflict == hashring.LWW && !plant.Is(plant.SkewTaken)
}

// skewed returns why a new write cannot be stamped here, or "". Its stamp must exceed those of the local
// object and the client's context. This store's earlier stamps are not checked: a clock that was set back
// resumes from its durable bound, and only the replicas can tell whether that is ahead.
func (c *Requests) skewed(pl *plan, r *step.Request, local *version.Object) string {
	if !c.clocksChecked(pl.bucket) || r.Restore != nil && local.IsLive(c.Now().Cluster.EarliestMS) {
		return "" // a restore that writes nothing needs no new stamp
	}
	ms := c.AheadMS(max(local.MaxHLC(), r.Context.HLC))
	if ms <= step.MaxSkew.Milliseconds() {
		return ""
	}
	c.Stats().SkewRefused++
	return fmt.Sprintf("the write's timestamp would be %d ms ahead of the clocks of most nodes; a last-write-wins bucket allows %d ms",
		ms, step.MaxSkew.Milliseconds())
}

// checkSkew is the replica's skew check, in case the coordinator's clock is wrong. Only new writes carry a
// Timeout.
func (c *Requests) checkSkew(m *step.Write, b *hashring.Bucket) quorum.Reason {
	if m.Timeout <= 0 || !c.clocksChecked(b) || c.AheadMS(m.Object.MaxHLC()) <= step.MaxSkew.Milliseconds() {
		return quorum.ReasonNone
	}
	c.Stats().SkewRefused++
	return quorum.ReasonClockSkew
}

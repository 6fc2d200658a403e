package sim

import (
	"slices"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// cacheable is what a process has read from one replica of a key, under one ring version, since it last
// answered a write of that key.
type cacheable struct {
	ring    uint64
	objects []*version.Object
}

// checkCache checks that a reply from the cache repeats such a read, for a request that allows it (H3). It
// must see all of a process's replies, in order. It uses no clock, so it cannot check that the age is true.
func (t *truth) checkCache(n *node, c *call, r *step.Reply) {
	kt, seen := c.key, n.cacheable[c.key]
	switch {
	case kt == nil || t.w.draw.Cache == 0 && r.Receipt.AgeMS == 0:
	case r.Outcome == protocol.Applied || r.Outcome == protocol.Unknown:
		delete(n.cacheable, kt)
	case r.Receipt.AgeMS == 0:
		if c.req.Op != protocol.OpGet || r.Receipt.Need != 1 || r.Context.IsZero() {
			return
		}
		if seen == nil || seen.ring != r.RingVersion {
			seen = &cacheable{ring: r.RingVersion}
			n.cacheable[kt] = seen
		}
		seen.objects = append(seen.objects, r.Object)
	case c.req.HasAfter || r.Receipt.Need != 1 || c.req.R > 1 || int64(r.Receipt.AgeMS) > t.w.draw.Cache.Milliseconds():
		t.w.violate(t.wrong(kt, "reads", "H3", "%s answered %s from its cache, which is not allowed: %v",
			n.name, formatRequest(c), r.Receipt).by(c.op))
	case seen == nil || seen.ring != r.RingVersion || !slices.Contains(seen.objects, r.Object):
		t.w.violate(t.wrong(kt, "reads", "H3", "%s answered %v from its cache, but has not read that since the last write or ring change",
			n.name, r.Object).by(c.op))
	}
}

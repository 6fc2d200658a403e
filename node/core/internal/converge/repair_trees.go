package converge

import (
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// ownTrees updates the trees of the partitions that may have changed since old. It reports whether this store has or had
// a tree in one of them.
func (c *repairer) ownTrees(old *hashring.Ring) (changed bool) {
	keptBuckets := c.Ring().KeptBuckets(old)
	sameOwned := true
	for id := c.Config().Shard; id < len(c.Ring().Partitions); id += c.Config().Shards {
		if keptBuckets && c.Ring().Kept(uint32(id), old) {
			continue
		}
		p := c.Partition(uint32(id))
		had := len(p.Trees()) > 0
		c.keepTrees(p)
		has := len(p.Trees()) > 0
		changed = changed || had || has
		sameOwned = sameOwned && had == has
	}
	if !sameOwned {
		c.owned = slices.DeleteFunc(c.Partitions(), func(p *kernel.Partition) bool { return len(p.Trees()) == 0 })
	}
	return changed
}

// keepTrees gives p a tree for every n at which this store is a full or building owner.
func (c *repairer) keepTrees(p *kernel.Partition) {
	var widths []int
	for _, n := range c.Ring().Widths(p.ID()) {
		if role, owns := c.OwnRole(p.ID(), n); owns && role != hashring.Out {
			widths = append(widths, n)
		}
	}
	p.KeepTrees(widths)
}

// retryTrees tries again to read the trees that could not be read.
func (c *repairer) retryTrees() {
	for _, p := range c.owned {
		if unreadTrees(p) > 0 {
			c.keepTrees(p)
		}
	}
}

func unreadTrees(p *kernel.Partition) (n int) {
	for _, t := range p.Trees() {
		if t.Tree == nil {
			n++
		}
	}
	return n
}

// verified reports whether this store has read all values of p in the current stage, and repaired every damaged
// record that has another owner. It asks for that scrub if necessary.
func (c *repairer) verified(p *kernel.Partition) bool {
	if p.Scrub.ValuesReadIn != c.Ring().Partitions[p.ID()].PlanEpoch() {
		p.Scrub.Values = true
		return false
	}
	for _, name := range c.Quarantine.All() {
		bucket, exists := c.Ring().BucketByID(name.Bucket)
		if exists && name.Partition == p.ID() && len(c.Ring().Filled(p.ID(), c.Ring().Counted(bucket, p.ID()))) > 1 {
			return false
		}
	}
	return true
}

// leafRows converts the rows of one tree for antientropy and estimates the bytes read. It omits misplaced
// rows, which the scrub will find.
func (c *repairer) leafRows(p uint32, n int, rows []step.Row) (out []antientropy.Row, size int64) {
	out = make([]antientropy.Row, 0, len(rows))
	var last antientropy.Pos
	for i := range rows {
		bucket, ok := c.Ring().BucketByID(rows[i].Bucket)
		size += int64(kernel.LeafRowBytes + len(rows[i].Key))
		if !ok || c.Ring().Width(bucket, p) != n {
			continue
		}
		r := antientropy.Row{Bucket: bucket.ID, Key: rows[i].Key, Hash: protocol.Hash(bucket.Name, rows[i].Key), Version: rows[i].Version}
		if at := r.Pos(); at.Compare(last) > 0 && c.Ring().PartitionOf(r.Hash) == p {
			out = append(out, r)
			last = at
		} else {
			c.Stats().Repair.Mismatched++
		}
	}
	return out, size
}

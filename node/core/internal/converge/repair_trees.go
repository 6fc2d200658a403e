package converge

import (
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// ownTrees gives each partition a tree for every n at which this store is a full or building owner. It
// rebuilds trees that lost a bucket or gained one with rows, and reports whether an owned partition
// changed since old.
func (c *repairer) ownTrees(old *hashring.Ring) (changed bool) {
	buckets := c.changedBuckets(old)
	kept, owned := c.Ring().KeptBuckets(old), true
	for id := c.Config().Shard; id < len(c.Ring().Partitions); id += c.Config().Shards {
		if kept && c.Ring().Kept(uint32(id), old) {
			continue
		}
		p := c.Partition(uint32(id))
		var trees []kernel.Tree
		stale := c.staleWidths(p.ID(), old, buckets)
		for _, n := range c.Ring().Widths(p.ID()) {
			role, owns := c.OwnRole(p.ID(), n)
			if !owns || role == hashring.Out {
				continue
			}
			i := slices.IndexFunc(p.Trees(), func(t kernel.Tree) bool { return t.N == n })
			if i >= 0 && !slices.Contains(stale, n) {
				trees = append(trees, p.Trees()[i])
			} else {
				trees = append(trees, c.newTree(p, n))
			}
		}
		changed = changed || len(p.Trees())+len(trees) > 0
		owned = owned && (len(p.Trees()) > 0) == (len(trees) > 0)
		p.SetTrees(trees)
	}
	if !owned {
		c.owned = nil
		for id := c.Config().Shard; id < len(c.Ring().Partitions); id += c.Config().Shards {
			if p := c.Partition(uint32(id)); len(p.Trees()) > 0 {
				c.owned = append(c.owned, p)
			}
		}
	}
	c.scanNext()
	return changed
}

func (c *repairer) newTree(p *kernel.Partition, n int) kernel.Tree {
	if p.Counters().Keys == 0 && p.Counters().Tombstones == 0 {
		return kernel.Tree{N: n, Tree: antientropy.EmptyTree()}
	}
	return kernel.Tree{N: n, Tree: antientropy.NewTree(), From: c.LastSeq()}
}

// changedBuckets lists the buckets of the older ring that are deleted now, or may have another width.
func (c *repairer) changedBuckets(old *hashring.Ring) (changed []hashring.Bucket) {
	if old == nil {
		return nil
	}
	for _, was := range old.Buckets { // order-free: a set
		if is, ok := c.Ring().BucketByID(was.ID); !ok || is.N != was.N || was.ID == old.Resizing || was.ID == c.Ring().Resizing {
			changed = append(changed, was)
		}
	}
	return changed
}

// staleWidths returns the n of each tree of p that lost or gained one of the changed buckets.
func (c *repairer) staleWidths(p uint32, old *hashring.Ring, changed []hashring.Bucket) (ns []int) {
	for i := range changed {
		was, is := old.Width(&changed[i], p), 0
		if b, ok := c.Ring().BucketByID(changed[i].ID); ok {
			is = c.Ring().Width(b, p)
		}
		if was != is && (is == 0 || !plant.Is(plant.ResizeKeepsTrees)) {
			ns = append(ns, was, is)
		}
	}
	return ns
}

// scan walks the leaf rows of one tree, to build or to check it.
type scan struct {
	partition *kernel.Partition
	n         int
	tree      *antientropy.Tree
	check     bool
}

// scanNext starts building the next tree, unless a scan is running. Trees are built one at a time, because
// only a complete tree is useful.
func (c *repairer) scanNext() {
	if c.scan != nil {
		return
	}
	for _, p := range c.owned {
		for i := range p.Trees() {
			if t := &p.Trees()[i]; !t.Tree.Known() {
				s := &scan{partition: p, n: t.N, tree: t.Tree}
				c.scan = s
				c.WhenDurable(t.From, func() {
					if !c.scanOver(s) {
						c.scanSlice()
					}
				})
				return
			}
		}
	}
}

// checkTree verifies a complete tree against its leaf rows (D5).
func (c *repairer) checkTree(p *kernel.Partition, n int) {
	t := p.TreeOf(n)
	t.Check()
	c.Stats().Repair.TreeChecks++
	s := &scan{partition: p, n: n, tree: t, check: true}
	c.scan = s
	c.WhenAllDurable(func() { // the check does not track writes staged before it
		if !c.scanOver(s) {
			c.scanSlice()
		}
	})
}

// scanSlice asks for the next slice of the walk.
func (c *repairer) scanSlice() {
	s := c.scan
	class := antientropy.ClassExchange
	if s.check {
		class = antientropy.ClassScrub
	}
	c.Pacer.Pay(class, antientropy.ScanBytes, func() {
		if c.scanOver(s) {
			return
		}
		after, ok := s.tree.Next(c.Durable())
		if !ok {
			c.WhenAllDurable(func() {
				if !c.scanOver(s) {
					c.scanSlice()
				}
			})
			return
		}
		c.Load(step.Load{
			Partition: s.partition.ID(),
			MaxRows:   antientropy.ScanRows,
			MaxBytes:  antientropy.ScanBytes,
			Query:     step.LeafRowsQuery{After: after, Upto: antientropy.End},
		}, func(l *step.Loaded) { c.scanned(s, class, l) })
	})
}

// scanOver reports whether s has ended, and ends it if its tree is no longer in use.
func (c *repairer) scanOver(s *scan) bool {
	if c.scan != s {
		return true
	}
	if s.partition.TreeOf(s.n) == s.tree {
		return false
	}
	c.scan = nil
	c.scanNext()
	return true
}

func (c *repairer) scanned(s *scan, class antientropy.Class, l *step.Loaded) {
	if c.scanOver(s) {
		return
	}
	if l.Err != nil {
		c.Stats().Repair.ReadErrors++
		s.tree.Failed()
		c.scan = nil // the next tick resumes it
		return
	}
	rows, size := c.leafRows(s.partition.ID(), s.n, l.Rows)
	c.Pacer.Charge(class, size-antientropy.ScanBytes)
	drift, done := s.tree.Absorb(rows, l.Last, l.More)
	if !done {
		c.scanSlice()
		return
	}
	c.scan = nil
	if len(drift) > 0 {
		c.Stats().Repair.Drift += uint64(len(drift))
		c.renewTree(s.partition, s.n)
	}
	c.due = true
	c.scanNext()
	c.scrubNext()
}

// renewTree discards a tree that failed its check, so that it is rebuilt.
func (c *repairer) renewTree(p *kernel.Partition, n int) {
	trees := slices.Clone(p.Trees())
	for i := range trees {
		if trees[i].N == n {
			trees[i] = kernel.Tree{N: n, Tree: antientropy.NewTree(), From: c.LastSeq()}
		}
	}
	p.SetTrees(trees)
	for _, l := range slices.Clone(c.leads) {
		c.leadChanged(l)
	}
}

// leafRows converts the rows of one tree for antientropy and estimates the bytes read. It omits misplaced
// rows, which the scrub will find.
func (c *repairer) leafRows(p uint32, n int, rows []step.Row) (out []antientropy.Row, size int64) {
	out = make([]antientropy.Row, 0, len(rows))
	var last antientropy.Pos
	for i := range rows {
		bucket, ok := c.Ring().BucketByID(rows[i].Bucket)
		size += int64(kernel.LeafRowBytes + len(rows[i].Key))
		if !ok {
			c.Partition(p).NoteRow(rows[i].Bucket)
		}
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

package core

import (
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// ownTrees gives each partition a tree for every n at which this store is a full or building owner. It
// rebuilds trees that lost a bucket or gained one with rows, and reports whether an owned partition
// changed since old.
func (c *repairer) ownTrees(old *hashring.Ring) (changed bool) {
	buckets := c.changedBuckets(old)
	kept, owned := c.ring.KeptBuckets(old), true
	for id := c.cfg.Shard; id < len(c.ring.Partitions); id += c.cfg.Shards {
		if kept && c.ring.Kept(uint32(id), old) {
			continue
		}
		p := c.part(uint32(id))
		var trees []partTree
		stale := c.staleWidths(p.id, old, buckets)
		for _, n := range c.ring.Widths(p.id) {
			role, owns := c.ownRole(p.id, n)
			if !owns || role == hashring.Out {
				continue
			}
			i := slices.IndexFunc(p.trees, func(t partTree) bool { return t.n == n })
			if i >= 0 && !slices.Contains(stale, n) {
				trees = append(trees, p.trees[i])
			} else {
				trees = append(trees, c.newTree(p, n))
			}
		}
		changed = changed || len(p.trees)+len(trees) > 0
		owned = owned && (len(p.trees) > 0) == (len(trees) > 0)
		p.trees = trees
	}
	if !owned {
		c.own = nil
		for id := c.cfg.Shard; id < len(c.ring.Partitions); id += c.cfg.Shards {
			if p := c.part(uint32(id)); len(p.trees) > 0 {
				c.own = append(c.own, p)
			}
		}
	}
	c.scanNext()
	return changed
}

func (c *repairer) newTree(p *part, n int) partTree {
	if p.counters.Keys == 0 && p.counters.Tombstones == 0 {
		return partTree{n: n, tree: antientropy.EmptyTree()}
	}
	return partTree{n: n, tree: antientropy.NewTree(), from: c.lastSeq}
}

// changedBuckets lists the buckets of the older ring that are deleted now, or may have another width.
func (c *repairer) changedBuckets(old *hashring.Ring) (changed []hashring.Bucket) {
	if old == nil {
		return nil
	}
	for _, was := range old.Buckets { // order-free: a set
		if is, ok := c.ring.BucketByID(was.ID); !ok || is.N != was.N || was.ID == old.Resizing || was.ID == c.ring.Resizing {
			changed = append(changed, was)
		}
	}
	return changed
}

// staleWidths returns the n of each tree of p that lost or gained one of the changed buckets.
func (c *repairer) staleWidths(p uint32, old *hashring.Ring, changed []hashring.Bucket) (ns []int) {
	for i := range changed {
		was, is := old.Width(&changed[i], p), 0
		if b, ok := c.ring.BucketByID(changed[i].ID); ok {
			is = c.ring.Width(b, p)
		}
		if was != is && (is == 0 || !plant.Is(plant.ResizeKeepsTrees)) {
			ns = append(ns, was, is)
		}
	}
	return ns
}

// scan walks the leaf rows of one tree, to build or to check it.
type scan struct {
	part  *part
	n     int
	tree  *antientropy.Tree
	check bool
}

// scanNext starts building the next tree, unless a scan is running. Trees are built one at a time, because
// only a complete tree is useful.
func (c *repairer) scanNext() {
	if c.scan != nil {
		return
	}
	for _, p := range c.own {
		for i := range p.trees {
			if t := &p.trees[i]; !t.tree.Known() {
				s := &scan{part: p, n: t.n, tree: t.tree}
				c.scan = s
				c.whenDurable(t.from, func() {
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
func (c *repairer) checkTree(p *part, n int) {
	t := p.treeOf(n)
	t.Check()
	c.stats.Repair.TreeChecks++
	s := &scan{part: p, n: n, tree: t, check: true}
	c.scan = s
	c.whenDurable(c.lastSeq, func() { // the check does not track writes staged before it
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
	c.pay(class, antientropy.ScanBytes, func() {
		if c.scanOver(s) {
			return
		}
		after, ok := s.tree.Next(c.durable)
		if !ok {
			c.whenDurable(c.lastSeq, func() {
				if !c.scanOver(s) {
					c.scanSlice()
				}
			})
			return
		}
		c.load(step.Load{Kind: step.LoadLeafRows, Partition: s.part.id, LeafAfter: after, LeafUpto: antientropy.End,
			MaxRows: antientropy.ScanRows, MaxBytes: antientropy.ScanBytes}, func(l *step.Loaded) { c.scanned(s, class, l) })
	})
}

// scanOver reports whether s has ended, and ends it if its tree is no longer in use.
func (c *repairer) scanOver(s *scan) bool {
	if c.scan != s {
		return true
	}
	if s.part.treeOf(s.n) == s.tree {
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
		c.stats.Repair.ReadErrors++
		s.tree.Failed()
		c.scan = nil // the next tick resumes it
		return
	}
	rows, size := c.leafRows(s.part.id, s.n, l.Rows)
	c.pace.charge(class, size-antientropy.ScanBytes)
	drift, done := s.tree.Absorb(rows, l.Last, l.More)
	if !done {
		c.scanSlice()
		return
	}
	c.scan = nil
	if len(drift) > 0 {
		c.stats.Repair.Drift += uint64(len(drift))
		c.renewTree(s.part, s.n)
	}
	c.due = true
	c.scanNext()
	c.scrubNext()
}

// renewTree discards a tree that failed its check, so that it is rebuilt.
func (c *repairer) renewTree(p *part, n int) {
	for i := range p.trees {
		if p.trees[i].n == n {
			p.trees[i] = partTree{n: n, tree: antientropy.NewTree(), from: c.lastSeq}
		}
	}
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
		bucket, ok := c.ring.BucketByID(rows[i].Bucket)
		size += int64(leafRowBytes + len(rows[i].Key))
		if !ok {
			c.noteRow(c.part(p), rows[i].Bucket)
		}
		if !ok || c.ring.Width(bucket, p) != n {
			continue
		}
		r := antientropy.Row{Bucket: bucket.ID, Key: rows[i].Key, Hash: protocol.Hash(bucket.Name, rows[i].Key), Version: rows[i].Version}
		if at := r.Pos(); at.Compare(last) > 0 && c.ring.PartitionOf(r.Hash) == p {
			out, last = append(out, r), at
		} else {
			c.stats.Repair.Mismatched++
		}
	}
	return out, size
}

// leafRowBytes is the size of a leaf row without its key.
const leafRowBytes = 23

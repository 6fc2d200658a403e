package kernel

import (
	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
)

// The store keeps a step.Tally for each bucket of a partition. A shard holds only their summaries, and one hash tree for
// all buckets with the same n, so its memory hardly grows with the number of buckets. It reads a tally when the
// bucket joins or leaves a tree.

// heldBucket is a bucket that has records in a partition.
type heldBucket struct {
	step.BucketSummary
	n    int               // the number of its owners
	tree *antientropy.Tree // the one with that N; nil: there is none
}

// Tree is the hash tree over a partition's records in buckets with N owners. It includes staged writes (D5).
type Tree struct {
	*antientropy.Tree // nil: a tally could not be read
	N                 int
}

// Observer follows the changes of a partition's records while they are being added up anew.
type Observer interface {
	// OnChange reports that a key now has this record (Version 0: none), and what that has added to its tally.
	OnChange(key []byte, now step.ScrubbedRecord, added step.TallyWrite)
	// OnGuess reports a change of a tally that does not follow from the record that it replaced.
	OnGuess()
}

// Observe replaces the partition's Observer, which may be nil.
func (p *Partition) Observe(o Observer) { p.observer = o }

func (p *Partition) loadBuckets() {
	p.buckets = map[hashring.BucketID]*heldBucket{}
	for _, summary := range p.k.engine.Buckets(p.id) {
		p.buckets[summary.Bucket] = &heldBucket{BucketSummary: summary}
		p.totals = p.totals.Plus(summary.Totals)
	}
}

// Totals counts the partition's records, staged writes and those of deleted buckets included.
func (p *Partition) Totals() step.Totals { return p.totals }

// Bucket returns the summary of a bucket's records, staged writes included.
func (p *Partition) Bucket(b hashring.BucketID) step.BucketSummary {
	if held := p.buckets[b]; held != nil {
		return held.BucketSummary
	}
	return step.BucketSummary{Bucket: b}
}

// Buckets returns the buckets that have records, in order. Some may have been deleted.
func (p *Partition) Buckets() []hashring.BucketID { return SortedKeys(p.buckets) }

// Tally reads a bucket's tally, staged writes included. That is one row of up to 50 KB.
func (p *Partition) Tally(b hashring.BucketID) (step.Tally, error) {
	tally, seq, err := p.k.engine.Tally(p.id, b)
	if err != nil {
		p.k.stats.Repair.ReadErrors++
		return step.Tally{}, err
	}
	for batch := range p.k.batches.after(seq) {
		for i := range batch.Tallies {
			if w := &batch.Tallies[i]; w.Partition == p.id && w.Bucket == b {
				tally.Apply(w)
			}
		}
	}
	return tally, nil
}

// LeavesOf returns the leaves in which a bucket has records, in order.
func (p *Partition) LeavesOf(b hashring.BucketID) ([]uint16, error) {
	tally, err := p.Tally(b)
	return SortedKeys(tally.Leaves), err
}

// Correct adds a difference to a bucket's tally and tree that no write accounts for. It is for the scrub, and for the
// totals after Records.StageRepaired, which cannot know what it replaces.
func (p *Partition) Correct(w step.TallyWrite) {
	p.stageTally(&w)
	p.noteGuess(w.Bucket)
}

// ClearBucket empties the tally of a bucket that is in no tree, once its records have been dropped by Records.StageGone.
func (p *Partition) ClearBucket(b hashring.BucketID) {
	if p.buckets[b] != nil {
		p.Correct(step.TallyWrite{Bucket: b, Clear: true})
	}
}

// noteGuess tells the observer of a guess. Deleted buckets do not concern it.
func (p *Partition) noteGuess(b hashring.BucketID) {
	if p.observer != nil && !p.k.ring.Deleted(b) {
		p.observer.OnGuess()
	}
}

// stageTally adds w to the batch, and applies it to the summary and the tree of its bucket.
func (p *Partition) stageTally(w *step.TallyWrite) {
	w.Partition = p.id
	batch := p.k.openBatch()
	batch.Tallies = append(batch.Tallies, *w)

	held := p.hold(w.Bucket)
	before := held.Totals
	held.Apply(w)
	if held.Negative() && !p.k.ring.Deleted(w.Bucket) {
		assert.Fail("D5", "bucket %d has the totals %+v in partition %d, and cannot lose more", w.Bucket, before, p.id)
	}
	p.totals = p.totals.Minus(before).Plus(held.Totals)
	if held.Empty() {
		delete(p.buckets, w.Bucket)
		p.lastHeld = nil
	}
	if held.tree != nil {
		p.k.backlog.Add(held.tree, w.Leaf, w.Digest)
	}
}

// hold returns a bucket's summary, and creates it if necessary.
func (p *Partition) hold(b hashring.BucketID) *heldBucket {
	if p.lastHeld != nil && p.lastHeld.Bucket == b {
		return p.lastHeld
	}
	if p.buckets[b] == nil {
		p.buckets[b] = &heldBucket{BucketSummary: step.BucketSummary{Bucket: b}}
		p.findTree(p.buckets[b])
	}
	p.lastHeld = p.buckets[b]
	return p.lastHeld
}

// findTree puts a bucket's later writes into the tree that the ring has for it.
func (p *Partition) findTree(held *heldBucket) {
	held.n = p.widthOf(held.Bucket)
	held.tree = p.TreeOf(held.n)
}

// widthOf returns the N of the tree that the ring puts a bucket into, or 0 if the ring lacks the bucket.
func (p *Partition) widthOf(b hashring.BucketID) int {
	bucket, ok := p.k.ring.BucketByID(b)
	if !ok {
		return 0
	}
	return p.k.ring.Width(bucket, p.id)
}

// Trees returns the partition's hash trees. The slice is read only.
func (p *Partition) Trees() []Tree { return p.trees }

// TreeOf returns the tree for buckets with n owners, or nil.
func (p *Partition) TreeOf(n int) *antientropy.Tree {
	for i := range p.trees {
		if p.trees[i].N == n {
			return p.trees[i].Tree
		}
	}
	return nil
}

// KeepTrees gives the partition one tree for each of the widths, with the buckets that the ring puts there. A tree that
// gains or loses records is replaced by a new one, so that its exchanges can tell. It reads the tallies of the buckets
// that move and no others.
func (p *Partition) KeepTrees(widths []int) {
	var trees []Tree
	for _, n := range widths {
		trees = append(trees, Tree{N: n, Tree: p.updatedTree(n)})
	}
	p.trees = trees
	for _, held := range p.buckets { // order-free: each by itself
		p.findTree(held)
	}
}

// updatedTree returns the tree with N = n under the current ring, or nil if a tally cannot be read.
func (p *Partition) updatedTree(n int) *antientropy.Tree {
	old := p.TreeOf(n)
	tree := old
	if old == nil {
		tree = p.k.backlog.EmptyTree()
	}
	for _, b := range p.Buckets() {
		width := p.widthOf(b)
		wasIn, isIn := old != nil && p.buckets[b].n == n, width == n
		if wasIn == isIn || old != nil && width != 0 && plant.Is(plant.ResizeKeepsTrees) {
			continue
		}
		tally, err := p.Tally(b)
		if err != nil {
			return nil
		}
		if tree == old {
			tree = old.Clone()
		}
		for leaf, digest := range tally.Leaves { // order-free: sums
			if wasIn {
				digest = antientropy.Digest{}.Minus(digest)
			}
			tree.Add(leaf, digest)
		}
	}
	return tree
}

// CheckTrees compares the trees with the tallies of all existing buckets, as the caller has added them up. It corrects
// the trees, and returns the number of leaves that differed.
func (p *Partition) CheckTrees(tallies map[hashring.BucketID]*step.Tally) (drifted int) {
	for _, tree := range p.trees {
		if tree.Tree == nil {
			continue
		}
		right := p.k.backlog.EmptyTree()
		for b, tally := range tallies { // order-free: sums
			if p.widthOf(b) != tree.N {
				continue
			}
			for leaf, digest := range tally.Leaves { // order-free: sums
				right.Add(leaf, digest)
			}
		}
		drifted += len(antientropy.Diff(tree.Tree, right))
		*tree.Tree = *right
		p.k.stats.Repair.TreeChecks++
	}
	return drifted
}

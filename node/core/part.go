package core

import (
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

// part is a shard's in-memory state for one partition.
type part struct {
	id          uint32
	counters    step.Counters // includes staged writes; Hints is updated when the batch closes
	written     step.Counters // as last put into a batch
	dirty       bool
	staged      uint64  // records staged since the process started
	hintsDirty  bool    // the hint lines changed in this step
	actors      []actor // they mint this store's dots in the partition
	wasFallback bool    // minted as a fallback since the actors were drawn (E1b)
	trees       []partTree

	scrubbedIn uint64 // epoch in which the last complete scrub began

	purge *hashring.Purge // the purge state that clock was computed from
	clock version.Vector

	leftovers leftovers
}

// actor is an identity under which a store mints dots in a partition (E1). A write's reply carries the
// client's context plus the new dot, and that version vector must not cover anything the client has not
// seen. The write therefore needs an actor whose dots in the object the client has all seen. Most keys
// only use the first actor; exactActors limits the rest.
type actor struct {
	name   version.Actor
	minted uint64 // counter of the newest dot, over all keys of the partition
}

// part returns a partition's state, loading its counters on first use.
func (k *kernel) part(id uint32) *part {
	p := k.parts[id]
	if p == nil {
		p = &part{id: id}
		counters, err := k.eng.Counters(id)
		assert.That(err == nil, "D4", "counters of partition %d: %v", id, err)
		p.counters, p.written = counters, counters
		for _, l := range counters.Hints {
			if l.Hints > 0 && l.OldestMS == 0 { // written by an older build
				l.OldestMS = k.now.Cluster.BestMS()
			}
			k.hintIndex.Restore(id, l)
		}
		k.parts[id] = p
	}
	return p
}

// forgetActors makes later writes use new actors. Every start does the same, since a crash may lose dots
// that other stores have seen (E1). So does a fallback that hands off what it minted (E1b).
func (p *part) forgetActors() { p.actors, p.wasFallback = p.actors[:0], false }

func (p *part) countRecord(o *version.Object, sign int64) { p.counters.Adjust(o, sign) }

// partTree is the hash tree over a partition's records in buckets with n owners. It includes staged writes
// (D5).
type partTree struct {
	n    int
	tree *antientropy.Tree
	// from is the newest batch when the tree was created. The tree missed the writes up to then, so they
	// must be durable before the leaf rows are read.
	from uint64
}

// treePut updates the tree for a record staged in batch seq, and returns the record's version.
func (k *kernel) treePut(p *part, b hashring.BucketID, hash uint64, old, now *version.Object, seq uint64) uint64 {
	v := now.Hash()
	if t := k.treeFor(p, b); t != nil && !(plant.Is(plant.TreeForgets) && now != nil && onlyTombstones(now)) {
		t.Put(b, hash, old.Hash(), v, seq)
	}
	return v
}

func (k *kernel) treeFor(p *part, b hashring.BucketID) *antientropy.Tree {
	if len(p.trees) == 0 {
		return nil
	}
	bucket, ok := k.ring.BucketByID(b)
	if !ok {
		return nil
	}
	return p.treeOf(k.ring.Width(bucket, p.id))
}

// treeOf returns the tree for buckets with n owners, or nil.
func (p *part) treeOf(n int) *antientropy.Tree {
	for i := range p.trees {
		if p.trees[i].n == n {
			return p.trees[i].tree
		}
	}
	return nil
}

// leftovers tracks whether a partition may hold rows of deleted buckets (reclaim.go).
type leftovers struct {
	maybe bool // cleared when a walk starts, so that later rows trigger another
	retry time.Duration
}

func (l *leftovers) due(now time.Duration) bool { return l.maybe && now >= l.retry }

// noteRow flags p if b is deleted. It is called for scanned rows, and for staged rows because a request
// may outlive its bucket.
func (k *kernel) noteRow(p *part, b hashring.BucketID) {
	if k.ring.Deleted(b) {
		p.leftovers.maybe = true
	}
}

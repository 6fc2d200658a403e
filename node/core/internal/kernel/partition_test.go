package kernel

import (
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

// treeRig is a partition with a tree, and two versions of a key to put there.
type treeRig struct {
	p        *Partition
	old, now *version.Object
}

func newTreeRig() *treeRig {
	k := newBare(step.Config{})
	k.ring = hashring.NewRing(&hashring.State{
		Replicas:   1,
		Buckets:    map[string]hashring.Bucket{"b": {ID: 3, Name: "b", Mode: hashring.Eventual, N: 1}},
		Stores:     []hashring.Store{{SID: hashring.SID{1}, State: hashring.StoreUp}},
		Partitions: []hashring.Partition{{Replicas: []hashring.SID{{1}}}},
	})
	r := &treeRig{p: &Partition{k: k.Kernel, buckets: map[hashring.BucketID]*heldBucket{}}}
	r.p.KeepTrees([]int{1})
	r.old = version.Write(nil, nil, version.Sibling{Dot: version.Dot{Actor: 7, Counter: 1}, Value: []byte("value")})
	r.now = version.Write(r.old, r.old.Context, version.Sibling{Dot: version.Dot{Actor: 8, Counter: 3}, Value: []byte("other")})
	r.p.count(&step.RecordWrite{Bucket: 3, Object: r.old, Version: r.old.Hash()}, 12345, nil)
	return r
}

// overwrite does to tally and tree what Records.Stage does.
func (r *treeRig) overwrite() {
	batch := r.p.k.openBatch()
	batch.Tallies = batch.Tallies[:0]
	r.p.count(&step.RecordWrite{Bucket: 3, Object: r.now, Version: r.now.Hash()}, 12345, r.old)
	r.old, r.now = r.now, r.old
}

// The tree is on the path of every write: it allocates nothing there.
func TestTreePutAllocations(t *testing.T) {
	r := newTreeRig()
	if got := testing.AllocsPerRun(100, r.overwrite); got != 0 {
		t.Errorf("got %v allocations, want none", got)
	}
	if keys := r.p.TreeOf(1).Root().Keys; keys != 1 {
		t.Errorf("the tree has %d keys, want 1", keys)
	}
}

func BenchmarkTreePut(b *testing.B) {
	r := newTreeRig()
	b.ReportAllocs()
	for b.Loop() {
		r.overwrite()
	}
}

package core

import (
	"maps"
	"slices"
	"testing"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

func (d *disk) Buckets(p uint32) (out []step.BucketSummary) {
	for k, tally := range d.tallies {
		if summary := tally.Summary(k.bucket); k.partition == p && !summary.Empty() {
			out = append(out, summary)
		}
	}
	return out
}

func (d *disk) Tally(p uint32, b hashring.BucketID) (step.Tally, uint64, error) {
	d.tallyReads[b]++
	tally := d.tally(p, b)
	return step.Tally{Totals: tally.Totals, Leaves: maps.Clone(tally.Leaves)}, d.seq, d.tallyErr
}

func (d *disk) tally(p uint32, b hashring.BucketID) *step.Tally {
	k := rowKey{partition: p, bucket: b}
	if d.tallies[k] == nil {
		d.tallies[k] = &step.Tally{}
	}
	return d.tallies[k]
}

func (d *disk) applyTallies(b *step.Batch) {
	for i := range b.Tallies {
		w := &b.Tallies[i]
		d.tally(w.Partition, w.Bucket).Apply(w)
	}
	d.seq = max(d.seq, b.Seq)
}

// retally changes a tally as the replacement of a key's record does.
func (d *disk) retally(p uint32, b *hashring.Bucket, key []byte, old, now *version.Object) {
	hash := protocol.Hash(b.Name, key)
	d.tally(p, b.ID).Apply(&step.TallyWrite{
		Leaf:   step.LeafOf(hash),
		Digest: antientropy.DigestOf(b.ID, hash, now.Hash()).Minus(antientropy.DigestOf(b.ID, hash, old.Hash())),
		Totals: step.TotalsOf(key, now).Minus(step.TotalsOf(key, old)),
	})
}

// recount makes a node's counters and tallies those of the rows that a test has put on its disk.
func (w *world) recount(n *wnode) {
	n.disk.counters = n.disk.count()
	clear(n.disk.tallies)
	for k, o := range n.disk.records {
		if b, exists := w.ring.BucketByID(k.bucket); exists {
			n.disk.retally(k.partition, b, []byte(k.key), nil, o)
		}
	}
}

// totals adds up the saved totals of a partition.
func (d *disk) totals(p uint32) (sum step.Totals) {
	for _, summary := range d.Buckets(p) {
		sum = sum.Plus(summary.Totals)
	}
	return sum
}

// checkTotals compares the saved totals with the records.
func (d *disk) checkTotals(t testing.TB, name string) {
	t.Helper()
	want := map[rowKey]step.Totals{}
	for k, o := range d.records {
		one := step.Totals{Tombstones: 1, Bytes: uint64(o.Size())}
		if !kernel.OnlyTombstones(o) {
			one = step.Totals{Keys: 1, Bytes: one.Bytes, LiveBytes: step.TotalsOf([]byte(k.key), o).LiveBytes}
		}
		if slices.ContainsFunc(o.Siblings, func(s version.Sibling) bool { return !s.Tombstone && s.ExpiryMS != 0 }) {
			one.Expiring = 1
		}
		at := rowKey{partition: k.partition, bucket: k.bucket}
		want[at] = want[at].Plus(one)
	}
	got := map[rowKey]step.Totals{}
	for at, tally := range d.tallies {
		if tally.Totals != (step.Totals{}) {
			got[at] = tally.Totals
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("%s: the saved totals are %+v, the records add up to %+v", name, got, want)
	}
}

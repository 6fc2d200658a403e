package step

import (
	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/version"
)

// Totals counts records of eventual buckets. The numbers wrap around, so Totals can also be the difference of two.
type Totals struct {
	Keys       uint64 // records with a live value
	Tombstones uint64 // records that are only tombstones
	Expiring   uint64 // records with a live value that has an expiry (E8)
	Bytes      uint64 // approximate size of all records, with their versions
	LiveBytes  uint64 // size of the live values and their keys, as clients wrote them
}

// TotalsOf counts one record, which may be nil or a summary.
func TotalsOf(key []byte, o *version.Object) (t Totals) {
	if o == nil {
		return t
	}
	t.Bytes = uint64(o.Size())
	for i := range o.Siblings {
		s := &o.Siblings[i]
		if s.Tombstone {
			continue
		}
		t.Keys = 1
		t.LiveBytes += uint64(len(s.Value)) + uint64(s.Omitted)
		if s.ExpiryMS != 0 {
			t.Expiring = 1
		}
	}
	if t.Keys == 0 {
		t.Tombstones = 1
	} else {
		t.LiveBytes += uint64(len(key))
	}
	return t
}

// Plus returns the totals of the records of both.
func (t Totals) Plus(o Totals) Totals {
	return Totals{t.Keys + o.Keys, t.Tombstones + o.Tombstones, t.Expiring + o.Expiring, t.Bytes + o.Bytes, t.LiveBytes + o.LiveBytes}
}

// Minus returns the difference that leads from o to t.
func (t Totals) Minus(o Totals) Totals {
	return Totals{t.Keys - o.Keys, t.Tombstones - o.Tombstones, t.Expiring - o.Expiring, t.Bytes - o.Bytes, t.LiveBytes - o.LiveBytes}
}

// Negative reports whether any of the numbers is below zero.
func (t Totals) Negative() bool {
	return int64(t.Keys|t.Tombstones|t.Expiring|t.Bytes|t.LiveBytes) < 0
}

// Tally is what a store knows of one eventual bucket in one partition without reading its rows (D5). It is durable
// with the rows: each batch says what it adds to it. A partition's hash trees are sums of its tallies.
type Tally struct {
	Totals
	Leaves map[uint16]antientropy.Digest // by leaf; no digest is zero
}

// TallyWrite adds a difference to a Tally.
type TallyWrite struct {
	Partition uint32
	Leaf      uint16
	Clear     bool // the tally becomes empty instead
	Bucket    hashring.BucketID
	Digest    antientropy.Digest // added to the leaf
	Totals    Totals
}

// Apply changes the tally as w says.
func (t *Tally) Apply(w *TallyWrite) {
	if w.Clear {
		*t = Tally{}
		return
	}
	t.Totals = t.Plus(w.Totals)
	digest := t.Leaves[w.Leaf].Plus(w.Digest)
	if digest == (antientropy.Digest{}) {
		delete(t.Leaves, w.Leaf)
		return
	}
	if t.Leaves == nil {
		t.Leaves = map[uint16]antientropy.Digest{}
	}
	t.Leaves[w.Leaf] = digest
}

// Summary returns the tally of bucket b without its leaves.
func (t *Tally) Summary(b hashring.BucketID) BucketSummary {
	s := BucketSummary{Bucket: b, Totals: t.Totals}
	for _, digest := range t.Leaves { // order-free: a sum
		s.Root = s.Root.Plus(digest)
	}
	return s
}

// BucketSummary is the part of a Tally that stays in memory.
type BucketSummary struct {
	Bucket hashring.BucketID
	// Root is the sum of the leaves. Replicas with the same records have the same, and any write changes it.
	Root antientropy.Digest
	Totals
}

// Apply changes the summary as w changes its tally.
func (s *BucketSummary) Apply(w *TallyWrite) {
	if w.Clear {
		*s = BucketSummary{Bucket: s.Bucket}
		return
	}
	s.Root = s.Root.Plus(w.Digest)
	s.Totals = s.Plus(w.Totals)
}

// Empty reports whether the bucket has no records in the partition.
func (s *BucketSummary) Empty() bool { return *s == BucketSummary{Bucket: s.Bucket} }

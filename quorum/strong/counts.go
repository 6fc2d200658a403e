package strong

import (
	"cmp"
	"slices"

	"github.com/quoratedb/quorate/hashring"
)

// Count describes the live values of one bucket in a partition. Like Hard.Sum it may be off after damage, even below
// zero, until the next scrub.
type Count struct {
	Bucket hashring.BucketID
	Sum    uint64 // of SumOf; every write changes it
	Keys   int64
	Bytes  int64 // of the keys and their data
}

// Counts holds a Count for each bucket that has live values, in the order of the buckets. Its methods change it in place.
type Counts []Count

// Of returns the Count of bucket b.
func (c Counts) Of(b hashring.BucketID) Count {
	if i, found := c.find(b); found {
		return c[i]
	}
	return Count{Bucket: b}
}

// Keys returns the number of live values in all buckets.
func (c Counts) Keys() (keys uint64) {
	for i := range c {
		keys += uint64(max(c[i].Keys, 0))
	}
	return keys
}

// Bytes returns the size of the live values and their keys in all buckets.
func (c Counts) Bytes() (bytes uint64) {
	for i := range c {
		bytes += uint64(max(c[i].Bytes, 0))
	}
	return bytes
}

// Add counts a key's value, if that is live.
func (c *Counts) Add(b hashring.BucketID, key []byte, v *Value) { c.add(countOf(b, key, v)) }

// Remove undoes Add.
func (c *Counts) Remove(b hashring.BucketID, key []byte, v *Value) {
	old := countOf(b, key, v)
	c.add(Count{Bucket: b, Sum: -old.Sum, Keys: -old.Keys, Bytes: -old.Bytes})
}

// clone returns a copy, which is nil if there are no counts.
func (c Counts) clone() Counts { return append(Counts(nil), c...) }

func (c Counts) find(b hashring.BucketID) (i int, found bool) {
	return slices.BinarySearchFunc(c, b, func(count Count, b hashring.BucketID) int { return cmp.Compare(count.Bucket, b) })
}

// add adds a difference to the Count of its bucket.
func (c *Counts) add(d Count) {
	none := Count{Bucket: d.Bucket}
	if d == none {
		return
	}
	i, found := c.find(d.Bucket)
	if !found {
		*c = slices.Insert(*c, i, none)
	}
	count := &(*c)[i]
	count.Sum += d.Sum
	count.Keys += d.Keys
	count.Bytes += d.Bytes
	if *count == none {
		*c = slices.Delete(*c, i, i+1)
	}
}

// countOf returns what one key adds to its bucket's Count.
func countOf(b hashring.BucketID, key []byte, v *Value) Count {
	if !v.Live() {
		return Count{Bucket: b}
	}
	return Count{Bucket: b, Sum: SumOf(b, key, v), Keys: 1, Bytes: int64(len(key)) + int64(v.DataSize())}
}

// difference returns what the change adds to the Count of its bucket, b.
func (c Change) difference(b hashring.BucketID) Count {
	d := countOf(b, c.Key, c.Value)
	if c.Old != 0 {
		d.Sum -= c.Old
		d.Keys--
		d.Bytes -= int64(len(c.Key)) + int64(c.OldSize)
	}
	return d
}

// Counts returns the counts of the applied values. They are read only, and valid until the next step.
func (r *Replica) Counts() Counts { return r.hard.Buckets }

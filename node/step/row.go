package step

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// Row is one key of a slice.
type Row struct {
	Bucket hashring.BucketID
	Key    []byte
	Object *version.Object
	Target hashring.SID // hints
	Gen    uint64       // hints: changes with every rewrite of the hint; slices: the fingerprint
	Cursor []byte       // hints: where the next pull starts; opaque

	Version uint64 // leaf rows: the record's Object.Hash() when it was written
	Leaf    uint16 // leaf rows
	Damaged bool   // objects, hints: the record exists but is damaged (D4)

	Strong *strong.Value // rows of strong buckets: instead of Object
}

// Size returns the approximate size of the row's value.
func (r *Row) Size() int { return BytesOf(r.Object, r.Strong) }

// BytesOf returns the size of an object and of a strong value together. Either may be nil.
func BytesOf(o *version.Object, s *strong.Value) int {
	n := o.Size()
	if s != nil {
		n += len(s.Data)
	}
	return n
}

package step

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// Row is one key of a slice, with what is known about it. Rows pass from a Loaded into messages as they are, so all
// slices share this type. The Query or Message that yields a row says which fields it fills; the rest are zero.
type Row struct {
	Bucket hashring.BucketID
	Key    []byte
	Object *version.Object
	Target hashring.SID // hints
	// Gen changes with every rewrite of a hint. In a backup's slice it is the fingerprint, and in a strong bucket's
	// changes the log index.
	Gen    uint64
	Cursor []byte // hints: where the next pull starts; opaque

	Version uint64 // leaf rows: the record's Object.Hash() when it was written
	Leaf    uint16 // leaf rows
	Damaged bool   // objects, hints, scrubs: the record is damaged (D4)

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

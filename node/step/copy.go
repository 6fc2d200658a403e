package step

import (
	"bytes"
	"cmp"
	"encoding/binary"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/bulk"
)

// Copy is a message of the bulk transfer with which a fill begins, in either direction (E19). Its rows have Bucket, Key
// and Object, and ascend by CompareRows. Its positions are those of AppendPosition.
type Copy struct {
	Header
	Body *bulk.Message[[]Row]
}

// Kind returns MsgCopy.
func (*Copy) Kind() Kind { return MsgCopy }

// RangeQuery reads records in the order of CompareRows, past the row cache. Rows have Bucket, Key and Object. A damaged
// record is a Damaged row and does not end the slice.
type RangeQuery struct {
	Buckets  []hashring.BucketID // only these, ascending
	From     []byte              // a position, inclusive; empty: from the start
	Before   []byte              // a position, exclusive; empty: to the end
	KeysOnly bool                // rows have only Bucket and Key, and no record is checked
}

func (RangeQuery) isQuery() {}

// Selects reports whether the query reads the record at a position. It does not consider Buckets.
func (q RangeQuery) Selects(position []byte) bool {
	return bytes.Compare(position, q.From) >= 0 && (len(q.Before) == 0 || bytes.Compare(position, q.Before) < 0)
}

// CompareRows orders the records of a partition by bucket and key, as the store does.
func CompareRows(a, b Row) int {
	if a.Bucket != b.Bucket {
		return cmp.Compare(a.Bucket, b.Bucket)
	}
	return bytes.Compare(a.Key, b.Key)
}

// AppendPosition appends the position of a record in its partition: the bucket id, big-endian, and the key. Positions
// are ordered as bytes.
func AppendPosition(dst []byte, b hashring.BucketID, key []byte) []byte {
	return append(binary.BigEndian.AppendUint64(dst, uint64(b)), key...)
}

// PositionAfter returns the first position after that of a record.
func PositionAfter(b hashring.BucketID, key []byte) []byte {
	return append(AppendPosition(nil, b, key), 0)
}

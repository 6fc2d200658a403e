package query

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/store/internal/logdb"
	"github.com/quoratedb/quorate/quorum/version"
)

// Loads for repair: leaf rows, and objects by key.

// leapRows is how many unwanted rows are skipped before seeking to the next leaf. A seek costs about as much.
const leapRows = 16

// loadLeafRows walks the leaf rows of Leaves, or of all leaves, in one pass.
func (s *Source) loadLeafRows(l *step.Load, q step.LeafRowsQuery) step.Loaded {
	out := step.Loaded{Token: l.Token}
	r := leafRange(l.Partition, q)
	it := s.DB.NewIterator(&r)
	defer it.Release()
	left := q.Leaves
	skipped := 0
	size := 0
	for ok := it.Next(); ok; {
		k, version, err := leafRow(it)
		if err != nil {
			out.Err = err
			return out
		}
		for len(left) > 0 && left[0] < k.Leaf {
			left, skipped = left[1:], 0
		}
		if q.Leaves != nil && len(left) == 0 {
			break
		}
		if q.Leaves != nil && left[0] > k.Leaf {
			skipped++
			if skipped > leapRows {
				ok, skipped = it.Seek(layout.AppendLeafKey(nil, l.Partition, left[0], 0, nil)), 0
			} else {
				ok = it.Next()
			}
			continue
		}
		if len(out.Rows) >= l.MaxRows || len(out.Rows) > 0 && size >= l.MaxBytes {
			out.More = true
			return out
		}
		row := step.Row{Bucket: k.Bucket, Key: bytes.Clone(k.Key), Version: version, Leaf: k.Leaf}
		size += layout.HeadSize + 2 + 8 + 8 + len(row.Key)
		out.Rows = append(out.Rows, row)
		out.Last = antientropy.Pos{Leaf: k.Leaf, Bucket: k.Bucket, Key: row.Key}
		ok = it.Next()
	}
	out.Err = layout.ReadError(it.Error())
	return out
}

func leafRow(it *logdb.Iterator) (layout.Key, uint64, error) {
	row, err := layout.RowAt(it, true)
	if err != nil {
		return layout.Key{}, 0, err
	}
	k, err := layout.DecodeKey(it.Key())
	if err != nil || len(row) != 8 || k.Leaf >= step.Leaves {
		return k, 0, fmt.Errorf("%w: a leaf row of %d and %d bytes", step.ErrCorrupt, len(it.Key()), len(row))
	}
	return k, binary.BigEndian.Uint64(row), nil
}

// leafRange starts behind After or at the first of Leaves, whichever is later, and ends at Upto.
func leafRange(p uint32, q step.LeafRowsQuery) util.Range {
	head := layout.AppendHead(nil, p, layout.KindLeaf)
	r := util.Range{Start: head, Limit: layout.Upper(head)}
	if a := q.After; a.Compare(antientropy.Pos{}) > 0 {
		r.Start = append(layout.AppendLeafKey(nil, p, a.Leaf, a.Bucket, a.Key), 0)
	}
	if len(q.Leaves) > 0 {
		if first := layout.AppendLeafKey(nil, p, q.Leaves[0], 0, nil); bytes.Compare(first, r.Start) > 0 {
			r.Start = first
		}
	}
	if u := q.Upto; u.Compare(antientropy.Pos{}) > 0 && u.Leaf < step.Leaves {
		r.Limit = append(layout.AppendLeafKey(nil, p, u.Leaf, u.Bucket, u.Key), 0)
	}
	return r
}

// loadObjects reads the records of the given keys. A damaged record does not fail the others.
func (s *Source) loadObjects(l *step.Load, q step.ObjectsQuery) step.Loaded {
	out := step.Loaded{Token: l.Token}
	size := 0
	keep := q.Brief // a shard is about to merge these keys
	for i := range q.Keys {
		if len(out.Rows) >= l.MaxRows || len(out.Rows) > 0 && size >= l.MaxBytes {
			out.More = true
			break
		}
		row := step.Row{Bucket: q.Keys[i].Bucket, Key: q.Keys[i].Key}
		o, err := s.Record(l.Partition, row.Bucket, row.Key, q.Summaries, keep)
		switch {
		case errors.Is(err, step.ErrCorrupt):
			row.Damaged = true
		case err != nil:
			out.Err = err
			return out
		default:
			row.Object = trimmed(o, q.Brief)
		}
		size += len(row.Key) + row.Object.Size()
		out.Rows = append(out.Rows, row)
	}
	return out
}

func trimmed(o *version.Object, brief bool) *version.Object {
	if o == nil {
		return nil
	}
	return trim(o, brief)
}

// recordRange returns a partition's records after a position.
func recordRange(p uint32, after antientropy.Pos) util.Range {
	head := layout.AppendHead(nil, p, layout.KindRecord)
	r := util.Range{Start: head, Limit: layout.Upper(head)}
	if after.Bucket != 0 || len(after.Key) > 0 {
		r.Start = append(layout.AppendRecordKey(nil, p, after.Bucket, after.Key), 0)
	}
	return r
}

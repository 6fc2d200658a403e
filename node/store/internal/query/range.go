package query

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/store/internal/logdb"
	"github.com/quoratedb/quorate/node/wire"
)

// loadRange reads records in the order in which they are stored. It seeks past the buckets that are not wanted.
func (s *Source) loadRange(l *step.Load, q step.RangeQuery) step.Loaded {
	head := layout.AppendHead(nil, l.Partition, layout.KindRecord)
	bounds := util.Range{Start: slices.Concat(head, q.From), Limit: layout.Upper(head)}
	if len(q.Before) > 0 {
		bounds.Limit = slices.Concat(head, q.Before)
	}
	it := s.DB.NewIterator(&bounds)
	defer it.Release()

	out := step.Loaded{Token: l.Token}
	size := 0
	for ok := it.Next(); ok; {
		k, err := layout.DecodeKey(it.Key())
		if err != nil {
			out.Err = fmt.Errorf("%w: %w", step.ErrCorrupt, err)
			return out
		}
		if next, wanted := slices.BinarySearch(q.Buckets, k.Bucket); !wanted {
			ok = next < len(q.Buckets) && it.Seek(layout.AppendRecordKey(nil, l.Partition, q.Buckets[next], nil))
			continue
		}
		if len(out.Rows) >= l.MaxRows || size >= l.MaxBytes {
			out.More = true
			return out
		}
		row, err := rangeRow(it, &k, q.KeysOnly)
		if err != nil {
			out.Err = err
			return out
		}
		if out.Rows == nil && !q.KeysOnly {
			out.Rows = make([]step.Row, 0, min(l.MaxRows, 1+l.MaxBytes/(len(row.Key)+row.Object.Size()+1)))
		}
		size += len(row.Key) + row.Object.Size()
		out.Rows = append(out.Rows, row)
		ok = it.Next()
	}
	out.Err = layout.ReadError(it.Error())
	return out
}

func rangeRow(it *logdb.Iterator, k *layout.Key, keyOnly bool) (row step.Row, err error) {
	row = step.Row{Bucket: k.Bucket, Key: bytes.Clone(k.Key)}
	if keyOnly {
		return row, nil
	}
	row.Object, err = layout.DecodeAt(it, false, wire.DecodeRecord)
	if errors.Is(err, step.ErrCorrupt) {
		row.Damaged = true
		return row, nil
	}
	return row, err
}

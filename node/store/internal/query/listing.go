package query

import (
	"bytes"
	"slices"

	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/store/internal/logdb"
	"github.com/quoratedb/quorate/node/wire"
)

func (s *Source) loadRecords(l *step.Load, q step.RecordsQuery) step.Loaded {
	head := layout.AppendRecordKey(nil, l.Partition, q.Bucket, nil)
	return s.list(l, q.Listing, head, func(it *logdb.Iterator) (row step.Row, listed bool, err error) {
		filters := q.LiveAtMS != 0
		brief := q.Brief || filters // the value of a dead key is not read
		o, err := layout.DecodeAt(it, brief, wire.DecodeSummary)
		if err != nil || filters && !o.IsLive(q.LiveAtMS) {
			return row, false, err
		}
		if brief && !q.Brief {
			o, err = layout.DecodeAt(it, false, wire.DecodeSummary)
		}
		return step.Row{Object: trimmed(o, q.Brief)}, true, err
	})
}

func (s *Source) loadStrongLive(l *step.Load, q step.LiveValuesQuery) step.Loaded {
	head := layout.AppendValueKey(nil, l.Partition, q.Generation, q.Bucket, nil)
	return s.list(l, q.Listing, head, func(it *logdb.Iterator) (row step.Row, listed bool, err error) {
		v, err := layout.DecodeAt(it, q.Brief, wire.DecodeStrongValue)
		if err != nil || !v.Live() {
			return row, false, err
		}
		if q.Brief {
			v.Data = nil
		}
		return step.Row{Strong: v}, true, nil
	})
}

// readValue decodes the value that the iterator is at. listed is false for a dead key that is left out.
type readValue func(it *logdb.Iterator) (row step.Row, listed bool, err error)

// list reads a slice of the rows that q selects. Their keys are head followed by a client's key.
func (s *Source) list(l *step.Load, q step.Listing, head []byte, read readValue) step.Loaded {
	it := s.DB.NewListing(listingRange(q, head), q.Reverse)
	defer it.Release()
	out := step.Loaded{Token: l.Token}
	size := 0
	dead := 0
	for it.Next() {
		foundEnough := len(out.Rows) >= l.MaxRows || size >= l.MaxBytes
		passedEnough := q.MaxDead > 0 && dead >= q.MaxDead
		if foundEnough || passedEnough {
			out.More = true
			break
		}
		row, listed, err := read(it)
		if err != nil {
			out.Err = err
			return out
		}
		key := it.Key()[len(head):]
		out.Last.Key = append(out.Last.Key[:0], key...)
		if !listed {
			dead++
			continue
		}
		row.Bucket = q.Bucket
		row.Key = bytes.Clone(key)
		size += len(key) + row.Size()
		out.Rows = append(out.Rows, row)
	}
	out.Err = layout.ReadError(it.Error())
	return out
}

func listingRange(l step.Listing, head []byte) util.Range {
	r := util.Range{Start: slices.Concat(head, l.Prefix)}
	r.Limit = layout.Upper(r.Start)
	if at := slices.Concat(head, l.Start); bytes.Compare(at, r.Start) > 0 {
		r.Start = at
	}
	if at := slices.Concat(head, l.After, []byte{0}); l.After != nil && bytes.Compare(at, r.Start) > 0 {
		r.Start = at
	}
	if at := slices.Concat(head, l.End); len(l.End) > 0 && bytes.Compare(at, r.Limit) < 0 {
		r.Limit = at
	}
	return r
}

// Package query runs the long reads of the shards (step.Load) on a store's database, one bounded slice at a time.
package query

import (
	"errors"
	"fmt"

	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/history"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/store/internal/logdb"
	"github.com/quoratedb/quorate/quorum/version"
)

// DefaultRows is the default for Load.MaxRows.
const DefaultRows = 1000

// Source is the database that queries read, with the row cache in front of it. It is safe for concurrent use.
type Source struct {
	DB      *logdb.DB
	History *history.History
	Log     *LogScrub
	// Record reads one record through the cache, or its summary; nil if there is none. With keep, the result stays in
	// the cache, also an absence.
	Record func(p uint32, b hashring.BucketID, key []byte, summary, keep bool) (*version.Object, error)
}

// Load reads one slice, as store.Store.Load describes.
func (s *Source) Load(l step.Load) step.Loaded {
	if l.MaxRows <= 0 {
		l.MaxRows = DefaultRows
	}
	if l.MaxBytes <= 0 {
		l.MaxBytes = step.LoadSliceBytes
	}
	switch q := l.Query.(type) {
	case step.RecordsQuery:
		return s.loadRecords(&l, q)
	case step.LiveValuesQuery:
		return s.loadStrongLive(&l, q)
	case step.RangeQuery:
		return s.loadRange(&l, q)
	case step.ChangesQuery:
		return s.History.Changes(&l, q)
	case step.EntriesQuery:
		return s.History.Entries(&l, q)
	case step.ValuesQuery:
		return s.loadStrongValues(&l, q)
	case step.HintsQuery:
		return s.loadHints(&l, q)
	case step.LeafRowsQuery:
		return s.loadLeafRows(&l, q)
	case step.ObjectsQuery:
		return s.loadObjects(&l, q)
	case step.PurgeIndexQuery:
		return s.loadPurgeIndex(&l, q)
	case step.ScrubRecordsQuery:
		return s.loadScrubRecords(&l, q)
	case step.ScrubLeavesQuery:
		return s.loadScrubLeaves(&l, q)
	case step.ScrubLogQuery:
		return s.Log.load(&l)
	case step.StrongPartQuery:
		return s.loadStrong(&l, q)
	}
	return step.Loaded{Token: l.Token, Err: fmt.Errorf("unknown query %T", l.Query)}
}

func (s *Source) loadHints(l *step.Load, q step.HintsQuery) step.Loaded {
	r := hintRange(l.Partition, q)
	it := s.DB.NewIterator(&r)
	defer it.Release()
	return walk(it, l, func() (step.Row, error) { return hintRow(it) })
}

// walk reads rows up to the load's limits. row decodes the one that the iterator is at.
func walk(it *logdb.Iterator, l *step.Load, row func() (step.Row, error)) step.Loaded {
	out := step.Loaded{Token: l.Token}
	size := 0
	for it.Next() {
		if len(out.Rows) >= l.MaxRows || len(out.Rows) > 0 && size >= l.MaxBytes {
			out.More = true
			break
		}
		r, err := row()
		if err != nil {
			out.Err = err
			return out
		}
		size += len(r.Key) + r.Object.Size()
		out.Rows = append(out.Rows, r)
	}
	out.Err = layout.ReadError(it.Error())
	return out
}

// hintRange returns the target's hints after the cursor, which is the suffix of the last row's key.
func hintRange(p uint32, q step.HintsQuery) util.Range {
	prefix := append(layout.AppendHead(nil, p, layout.KindHint), q.Target[:]...)
	start := prefix
	if len(q.After) > 0 {
		start = append(append(append([]byte(nil), prefix...), q.After...), 0)
	}
	return util.Range{Start: start, Limit: layout.Upper(prefix)}
}

func hintRow(it *logdb.Iterator) (step.Row, error) {
	k, err := layout.DecodeKey(it.Key())
	if err != nil {
		return step.Row{}, fmt.Errorf("%w: %w", step.ErrCorrupt, err)
	}
	cursor := layout.AppendBucketKey(nil, k.Bucket, k.Key)
	row, err := layout.RowAt(it, false)
	if err != nil && !errors.Is(err, step.ErrCorrupt) {
		return step.Row{}, err
	}
	o, gen, err := layout.DecodeHint(row)
	if err != nil { // a damaged hint must not block the following ones
		return step.Row{Bucket: k.Bucket, Key: cursor[8:], Target: k.Target, Cursor: cursor, Damaged: true}, nil
	}
	return step.Row{Bucket: k.Bucket, Key: cursor[8:], Object: o, Target: k.Target, Gen: gen, Cursor: cursor}, nil
}

// trim drops the values of a freshly decoded object.
func trim(o *version.Object, brief bool) *version.Object {
	if brief {
		for i := range o.Siblings {
			o.Siblings[i].Value, o.Siblings[i].Omitted = nil, 0
		}
	}
	return o
}

package store

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/logdb"
	"github.com/quoratedb/quorate/node/wire"
	"github.com/quoratedb/quorate/quorum/version"
)

// loadRows is the default for Load.MaxRows.
const loadRows = 1000

// Load reads one slice of durable rows: at most MaxRows and about MaxBytes, but at least one row. Each
// slice seeks again, so no iterator pins old tables between slices. At a corrupt row it returns the
// preceding rows and step.ErrCorrupt. A corrupt hint is returned as a Damaged row instead.
func (s *Store) Load(l step.Load) step.Loaded {
	if !s.inUse.enter() {
		return step.Loaded{Token: l.Token, Err: ErrClosed}
	}
	defer s.inUse.leave()
	out := s.load(l)
	s.checkDamage(out.Err)
	return out
}

func (s *Store) load(l step.Load) step.Loaded {
	if l.MaxRows <= 0 {
		l.MaxRows = loadRows
	}
	if l.MaxBytes <= 0 {
		l.MaxBytes = step.LoadSliceBytes
	}
	switch q := l.Query.(type) {
	case step.RecordsQuery:
		return s.loadRecords(&l, q)
	case step.LiveValuesQuery:
		return s.loadStrongLive(&l, q)
	case step.HintsQuery:
		return s.loadHints(&l, q)
	case step.LeafRowsQuery:
		return s.loadLeafRows(&l, q)
	case step.ObjectsQuery:
		return s.loadObjects(&l, q)
	case step.PurgeableQuery:
		return s.loadPurgeable(&l, q)
	case step.ScrubRecordsQuery:
		return s.loadScrubRecords(&l, q)
	case step.ScrubLeavesQuery:
		return s.loadScrubLeaves(&l, q)
	case step.StrongPartQuery:
		return s.loadStrong(&l, q)
	}
	return step.Loaded{Token: l.Token, Err: fmt.Errorf("unknown query %T", l.Query)}
}

func (s *Store) loadRecords(l *step.Load, q step.RecordsQuery) step.Loaded {
	it := s.keysOf(q.Listing, appendRecordKey(nil, l.Partition, q.Bucket, nil))
	defer it.Release()
	return walk(it, l, func() (step.Row, error) { return recordRow(it, q.Brief) })
}

func (s *Store) loadHints(l *step.Load, q step.HintsQuery) step.Loaded {
	r := hintRange(l.Partition, q)
	it := s.db.NewIterator(&r)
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
	out.Err = readError(it.Error())
	return out
}

// keysOf iterates over the rows that l selects, in its direction. Their keys are head followed by a client's key.
func (s *Store) keysOf(l step.Listing, head []byte) *logdb.Iterator {
	r := util.Range{Start: slices.Concat(head, l.Prefix)}
	r.Limit = upper(r.Start)
	if at := slices.Concat(head, l.Start); bytes.Compare(at, r.Start) > 0 {
		r.Start = at
	}
	if at := slices.Concat(head, l.After, []byte{0}); l.After != nil && bytes.Compare(at, r.Start) > 0 {
		r.Start = at
	}
	if at := slices.Concat(head, l.End); len(l.End) > 0 && bytes.Compare(at, r.Limit) < 0 {
		r.Limit = at
	}
	if l.Reverse {
		return s.db.NewReverseIterator(&r)
	}
	return s.db.NewIterator(&r)
}

// hintRange returns the target's hints after the cursor, which is the suffix of the last row's key.
func hintRange(p uint32, q step.HintsQuery) util.Range {
	prefix := append(appendHead(nil, p, KindHint), q.Target[:]...)
	start := prefix
	if len(q.After) > 0 {
		start = append(append(append([]byte(nil), prefix...), q.After...), 0)
	}
	return util.Range{Start: start, Limit: upper(prefix)}
}

func recordRow(it *logdb.Iterator, brief bool) (step.Row, error) {
	k, err := DecodeKey(it.Key())
	if err != nil {
		return step.Row{}, fmt.Errorf("%w: %w", step.ErrCorrupt, err)
	}
	o, err := decodeAt(it, brief, wire.DecodeSummary)
	if err != nil {
		return step.Row{}, err
	}
	return step.Row{Bucket: k.Bucket, Key: bytes.Clone(k.Key), Object: trim(o, brief)}, nil
}

func hintRow(it *logdb.Iterator) (step.Row, error) {
	k, err := DecodeKey(it.Key())
	if err != nil {
		return step.Row{}, fmt.Errorf("%w: %w", step.ErrCorrupt, err)
	}
	cursor := appendBucketKey(nil, k.Bucket, k.Key)
	row, err := rowAt(it, false)
	if err != nil && !errors.Is(err, step.ErrCorrupt) {
		return step.Row{}, err
	}
	o, gen, err := decodeHint(row)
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

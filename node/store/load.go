package store

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/internal/logdb"
	"github.com/quoratedb/quorate/node/core"
	"github.com/quoratedb/quorate/node/wire"
	"github.com/quoratedb/quorate/quorum/version"
)

// loadRows is the default for Load.MaxRows.
const loadRows = 1000

// Load reads one slice of durable rows: at most MaxRows and about MaxBytes, but at least one row. Each
// slice seeks again, so no iterator pins old tables between slices. At a corrupt row it returns the
// preceding rows and core.ErrCorrupt. A corrupt hint is returned as a Damaged row instead.
func (s *Store) Load(l core.Load) core.Loaded {
	if !s.inUse.enter() {
		return core.Loaded{Token: l.Token, Err: ErrClosed}
	}
	defer s.inUse.leave()
	out := s.load(l)
	s.checkDamage(out.Err)
	return out
}

func (s *Store) load(l core.Load) core.Loaded {
	if l.MaxRows <= 0 {
		l.MaxRows = loadRows
	}
	if l.MaxBytes <= 0 {
		l.MaxBytes = core.LoadSliceBytes
	}
	switch l.Kind {
	case core.LoadLeafRows:
		return s.loadLeafRows(&l)
	case core.LoadObjects:
		return s.loadObjects(&l)
	case core.LoadPurgeable:
		return s.loadPurgeable(&l)
	case core.LoadScrubRecords, core.LoadScrubLeaves:
		return s.loadScrub(&l)
	case core.LoadStrong:
		return s.loadStrong(&l)
	case core.LoadStrongLive:
		return s.loadStrongLive(&l)
	}
	var it *logdb.Iterator
	var row func(it *logdb.Iterator, brief bool) (core.Row, error)
	switch l.Kind {
	case core.LoadRecords:
		it, row = s.keysOf(&l, appendRecordKey(nil, l.Partition, l.Bucket, nil)), recordRow
	case core.LoadHints:
		r := hintRange(&l)
		it, row = s.db.NewIterator(&r), hintRow
	default:
		return core.Loaded{Token: l.Token, Err: fmt.Errorf("unknown kind of load %d", l.Kind)}
	}
	defer it.Release()
	out := walk(it, &l, row)
	out.Token = l.Token
	return out
}

func walk(it *logdb.Iterator, l *core.Load, row func(it *logdb.Iterator, brief bool) (core.Row, error)) (out core.Loaded) {
	size := 0
	for it.Next() {
		if len(out.Rows) >= l.MaxRows || len(out.Rows) > 0 && size >= l.MaxBytes {
			out.More = true
			break
		}
		r, err := row(it, l.Brief)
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
func (s *Store) keysOf(l *core.Load, head []byte) *logdb.Iterator {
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
func hintRange(l *core.Load) util.Range {
	prefix := append(appendHead(nil, l.Partition, KindHint), l.Target[:]...)
	start := prefix
	if len(l.After) > 0 {
		start = append(append(append([]byte(nil), prefix...), l.After...), 0)
	}
	return util.Range{Start: start, Limit: upper(prefix)}
}

func recordRow(it *logdb.Iterator, brief bool) (core.Row, error) {
	k, err := DecodeKey(it.Key())
	if err != nil {
		return core.Row{}, fmt.Errorf("%w: %w", core.ErrCorrupt, err)
	}
	o, err := decodeAt(it, brief, wire.DecodeSummary)
	if err != nil {
		return core.Row{}, err
	}
	return core.Row{Bucket: k.Bucket, Key: bytes.Clone(k.Key), Object: trim(o, brief)}, nil
}

func hintRow(it *logdb.Iterator, brief bool) (core.Row, error) {
	k, err := DecodeKey(it.Key())
	if err != nil {
		return core.Row{}, fmt.Errorf("%w: %w", core.ErrCorrupt, err)
	}
	cursor := appendBucketKey(nil, k.Bucket, k.Key)
	row, err := rowAt(it, brief)
	if err != nil && !errors.Is(err, core.ErrCorrupt) {
		return core.Row{}, err
	}
	o, gen, err := decodeHint(row)
	if err != nil { // a damaged hint must not block the following ones
		return core.Row{Bucket: k.Bucket, Key: cursor[8:], Target: k.Target, Cursor: cursor, Damaged: true}, nil
	}
	return core.Row{Bucket: k.Bucket, Key: cursor[8:], Object: trim(o, brief), Target: k.Target, Gen: gen, Cursor: cursor}, nil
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

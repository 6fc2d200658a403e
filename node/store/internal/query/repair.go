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

const (
	// leapRows is how many unwanted rows are skipped before seeking to the next leaf. A seek costs about
	// as much.
	leapRows = 16
	// maxLeaps limits the seeks in one search for the leaf rows of a bucket to a few milliseconds.
	maxLeaps = 256
)

// loadLeafRows walks the leaf rows that the query selects, in one pass.
func (s *Source) loadLeafRows(l *step.Load, q step.LeafRowsQuery) step.Loaded {
	out := step.Loaded{Token: l.Token}
	r := leafRange(l.Partition, q)
	rows := leafWalk{it: s.DB.NewIterator(&r), partition: l.Partition, q: q}
	defer rows.it.Release()
	size := 0
	for rows.next() {
		if len(out.Rows) >= l.MaxRows || len(out.Rows) > 0 && size >= l.MaxBytes {
			out.More = true
			return out
		}
		k := &rows.key
		out.Last = antientropy.Pos{Leaf: k.Leaf, Bucket: k.Bucket, Key: bytes.Clone(k.Key)}
		if !rows.selected {
			out.More = true
			return out
		}
		if out.Rows == nil && q.Leaves == nil { // the slice will probably be full
			out.Rows = make([]step.Row, 0, min(l.MaxRows, l.MaxBytes/leafRowBytes+1))
		}
		out.Rows = append(out.Rows, step.Row{Bucket: k.Bucket, Key: out.Last.Key, Version: rows.version, Leaf: k.Leaf})
		size += leafRowBytes + len(k.Key)
	}
	out.Err = rows.err
	return out
}

// leafRowBytes is the size of a leaf row without the client's key.
const leafRowBytes = layout.HeadSize + 2 + 8 + 8

// leafWalk visits the leaf rows of some leaves, or of one bucket in them, and leaps over the others.
type leafWalk struct {
	it        *logdb.Iterator
	partition uint32
	q         step.LeafRowsQuery // its Leaves shrink as the walk passes them
	leaps     int

	key      layout.Key
	version  uint64
	selected bool // false: the walk has stopped at this row only because it has searched enough
	err      error
}

// next moves to the next row. If it returns false, check err.
func (w *leafWalk) next() bool {
	skipped := 0
	for ok := w.it.Next(); ok; {
		w.key, w.version, w.err = leafRow(w.it)
		if w.err != nil {
			return false
		}
		leaf, more := w.nextLeaf()
		if !more {
			return false
		}
		w.selected = leaf == w.key.Leaf && (w.q.Bucket == 0 || w.q.Bucket == w.key.Bucket)
		if w.selected || w.q.Bucket != 0 && w.leaps >= maxLeaps {
			return true
		}
		skipped++
		if skipped <= leapRows {
			ok = w.it.Next()
			continue
		}
		ok = w.it.Seek(layout.AppendLeafKey(nil, w.partition, leaf, w.q.Bucket, nil))
		skipped = 0
		w.leaps++
	}
	w.err = layout.ReadError(w.it.Error())
	return false
}

// nextLeaf returns the first leaf that may have selected rows at or after the current one.
func (w *leafWalk) nextLeaf() (leaf uint16, exists bool) {
	leaf = w.key.Leaf
	if w.q.Bucket != 0 && w.key.Bucket > w.q.Bucket {
		leaf++
	}
	if w.q.Leaves == nil {
		return leaf, leaf < step.Leaves
	}
	for len(w.q.Leaves) > 0 && w.q.Leaves[0] < leaf {
		w.q.Leaves = w.q.Leaves[1:]
	}
	if len(w.q.Leaves) == 0 {
		return 0, false
	}
	return w.q.Leaves[0], true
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

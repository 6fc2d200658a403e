package sim

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

// load reads one slice of durable rows, as node/store does.
func (e *engine) load(l *step.Load) step.Loaded {
	r := &e.parts[l.Partition]
	switch q := l.Query.(type) {
	case step.RecordsQuery:
		return r.loadRecords(l, q)
	case step.LiveValuesQuery:
		return r.loadStrongLive(l, q)
	case step.RangeQuery:
		return r.loadRange(l, q)
	case step.ChangesQuery:
		return e.history.Changes(l, q)
	case step.EntriesQuery:
		return e.history.Entries(l, q)
	case step.ValuesQuery:
		return r.loadStrongValues(l, q)
	case step.HintsQuery:
		return r.loadHints(l, q)
	case step.LeafRowsQuery:
		return r.loadLeafRows(l, q)
	case step.ObjectsQuery:
		return r.loadObjects(l, q)
	case step.PurgeIndexQuery:
		return r.index.load(l, q)
	case step.ScrubRecordsQuery:
		return r.loadScrubRecords(l, q)
	case step.ScrubLeavesQuery:
		return r.loadScrubLeaves(l, q)
	case step.ScrubLogQuery: // this engine keeps all values beside their keys
		return step.Loaded{Token: l.Token}
	case step.StrongPartQuery:
		return r.loadStrong(l, q)
	}
	panic(fmt.Sprintf("unknown query %T", l.Query))
}

func (r *rows) loadRecords(l *step.Load, q step.RecordsQuery) step.Loaded {
	var found []step.Row
	for k, o := range r.records { // order-free: sorted below
		if k.bucket != q.Bucket || !q.Selects(k.key) {
			continue
		}
		if r.corrupt[k] {
			return step.Loaded{Token: l.Token, Err: step.ErrCorrupt}
		}
		found = append(found, step.Row{Bucket: k.bucket, Key: []byte(k.key), Object: o})
	}
	dead := func(row *step.Row) bool { return q.LiveAtMS != 0 && !row.Object.IsLive(q.LiveAtMS) }
	return cutListing(l, q.Listing, found, dead)
}

// maxDead takes the place of any Listing.MaxDead. It is small so that some slices are empty.
const maxDead = 2

// cutListing returns the first slice of the rows that q selects, without the dead ones.
func cutListing(l *step.Load, q step.Listing, found []step.Row, dead func(*step.Row) bool) step.Loaded {
	slices.SortFunc(found, q.Compare)
	out := step.Loaded{Token: l.Token}
	size := 0
	for i := range found {
		passedEnough := q.MaxDead > 0 && i-len(out.Rows) == maxDead
		if passedEnough || isFull(l, len(out.Rows), size) {
			out.More = true
			break
		}
		row := &found[i]
		out.Last.Key = row.Key
		if !dead(row) {
			size += len(row.Key) + row.Size()
			out.Rows = append(out.Rows, *row)
		}
	}
	return out
}

func (r *rows) loadRange(l *step.Load, q step.RangeQuery) step.Loaded {
	out := step.Loaded{Token: l.Token}
	size := 0
	var position []byte
	for _, k := range r.keys() {
		position = step.AppendPosition(position[:0], k.bucket, []byte(k.key))
		if !q.Selects(position) || !slices.Contains(q.Buckets, k.bucket) {
			continue
		}
		if isFull(l, len(out.Rows), size) {
			out.More = true
			break
		}
		row := step.Row{Bucket: k.bucket, Key: []byte(k.key), Damaged: r.corrupt[k] && !q.KeysOnly}
		if !q.KeysOnly && !row.Damaged {
			row.Object = r.records[k]
		}
		size += len(row.Key) + row.Object.Size()
		out.Rows = append(out.Rows, row)
	}
	return out
}

// loadHints reads a slice of hints. A cursor is the bucket id followed by the key.
func (r *rows) loadHints(l *step.Load, q step.HintsQuery) step.Loaded {
	var found []step.Row
	for k, h := range r.hints { // order-free: sorted below
		if k.target != q.Target {
			continue
		}
		cursor := append(binary.BigEndian.AppendUint64(nil, uint64(k.bucket)), k.key...)
		if bytes.Compare(cursor, q.After) > 0 {
			found = append(found, step.Row{
				Bucket: k.bucket,
				Key:    cursor[8:],
				Object: h.object,
				Target: k.target,
				Gen:    h.gen,
				Cursor: cursor,
			})
		}
	}
	slices.SortFunc(found, func(a, b step.Row) int { return bytes.Compare(a.Cursor, b.Cursor) })
	return cutSlice(l, found)
}

// isFull reports whether a result of so many rows and bytes has reached the load's limits. One row always fits.
func isFull(l *step.Load, rows, size int) bool {
	enoughRows := l.MaxRows > 0 && rows >= l.MaxRows
	enoughBytes := l.MaxBytes > 0 && size >= l.MaxBytes
	return rows > 0 && (enoughRows || enoughBytes)
}

// cutSlice applies the load's row and byte limits.
func cutSlice(l *step.Load, found []step.Row) step.Loaded {
	n, size := 0, 0
	for n < min(len(found), l.MaxRows) && (n == 0 || size < l.MaxBytes) {
		size += len(found[n].Key) + found[n].Object.Size()
		n++
	}
	return step.Loaded{Token: l.Token, Rows: found[:n], More: n < len(found)}
}

func (r *rows) loadLeafRows(l *step.Load, q step.LeafRowsQuery) step.Loaded {
	var places []antientropy.Pos
	for k, leaf := range r.leaves { // order-free: sorted below
		if q.Bucket != 0 && k.bucket != q.Bucket {
			continue
		}
		_, listed := slices.BinarySearch(q.Leaves, leaf.leaf)
		wanted := listed || q.Leaves == nil
		if !wanted || leaf.leaf < q.After.Leaf {
			continue
		}
		at := antientropy.Pos{Leaf: leaf.leaf, Bucket: k.bucket, Key: []byte(k.key)}
		if at.Compare(q.After) <= 0 || q.Upto.Compare(antientropy.Pos{}) != 0 && at.Compare(q.Upto) > 0 {
			continue
		}
		places = append(places, at)
	}
	slices.SortFunc(places, antientropy.Pos.Compare)
	out := step.Loaded{Token: l.Token}
	size := 0
	ofScrubOrDrop := q.Upto.Compare(antientropy.Pos{}) == 0 && (q.Leaves == nil || q.Bucket != 0)
	for _, at := range places {
		if isFull(l, len(out.Rows), size) || ofScrubOrDrop && len(out.Rows) >= scrubWalkRows {
			out.More = true
			break
		}
		size += leafRowBytes + len(at.Key)
		out.Rows = append(out.Rows, step.Row{
			Bucket:  at.Bucket,
			Key:     at.Key,
			Leaf:    at.Leaf,
			Version: r.leaves[recordKey{at.Bucket, string(at.Key)}].version,
		})
		out.Last = at
	}
	return out
}

// leafRowBytes is the approximate size of a leaf row without its key.
const leafRowBytes = 23

func (r *rows) loadObjects(l *step.Load, q step.ObjectsQuery) step.Loaded {
	out := step.Loaded{Token: l.Token}
	size := 0
	for i := range q.Keys {
		if isFull(l, len(out.Rows), size) {
			out.More = true
			break
		}
		row := step.Row{Bucket: q.Keys[i].Bucket, Key: q.Keys[i].Key}
		if k := (recordKey{row.Bucket, string(row.Key)}); r.corrupt[k] {
			row.Damaged = true
		} else if q.Brief {
			row.Object = brief(r.records[k])
		} else {
			row.Object = r.records[k]
		}
		size += len(row.Key) + row.Object.Size()
		out.Rows = append(out.Rows, row)
	}
	return out
}

func brief(o *version.Object) *version.Object {
	if o == nil {
		return nil
	}
	out := &version.Object{Context: o.Context, Siblings: slices.Clone(o.Siblings)}
	for i := range out.Siblings {
		out.Siblings[i].Value = nil
	}
	return out
}

// keys returns the sorted keys of the records.
func (r *rows) keys() []recordKey {
	if r.sorted == nil {
		r.sorted = make([]recordKey, 0, len(r.records))
		for k := range r.records { // order-free: sorted below
			r.sorted = append(r.sorted, k)
		}
		slices.SortFunc(r.sorted, recordKey.compare)
	}
	return r.sorted
}

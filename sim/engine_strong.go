package sim

import (
	"bytes"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
)

// strongRows are the durable rows of one strong partition (PROTOCOLS.md, 3).
type strongRows struct {
	hard    strong.Hard
	entries map[uint64]*strong.Entry
	gens    map[uint64]*strongState
	damaged map[uint64]bool // entries that fail their checksums, by index
	torn    bool            // the hard state fails its checksum
}

// strongState is one generation of applied state.
type strongState struct {
	values   map[recordKey]*strong.Value
	done     map[strong.RequestID]*strong.Completion
	rotten   map[recordKey]bool // values that fail their checksums
	expiries map[expiryRow]bool
}

// expiryRow is a row of strong.PartExpiries.
type expiryRow struct {
	recordKey
	atMS int64
}

func newStrongRows() *strongRows {
	return &strongRows{entries: map[uint64]*strong.Entry{}, gens: map[uint64]*strongState{}}
}

func (r *strongRows) gen(g uint64) *strongState {
	if r.gens[g] == nil {
		r.gens[g] = &strongState{
			map[recordKey]*strong.Value{},
			map[strong.RequestID]*strong.Completion{},
			map[recordKey]bool{},
			map[expiryRow]bool{},
		}
	}
	return r.gens[g]
}

// rotten counts the values that fail their checksums.
func (r *strongRows) rotten() int {
	if r.gens[r.hard.Generation] == nil {
		return 0
	}
	return len(r.gens[r.hard.Generation].rotten)
}

// values returns the values of the current generation.
func (r *strongRows) values() map[recordKey]*strong.Value {
	if r == nil || r.gens[r.hard.Generation] == nil {
		return nil
	}
	return r.gens[r.hard.Generation].values
}

func (r *strongRows) apply(w *strong.Write) {
	if w.OldExpiryMS != 0 {
		delete(r.gen(w.Generation).expiries, expiryRow{recordKey{w.Row.Bucket, string(w.Row.Key)}, w.OldExpiryMS})
	}
	if atMS := w.Row.Value.Expiry(); atMS != 0 {
		r.gen(w.Generation).expiries[expiryRow{recordKey{w.Row.Bucket, string(w.Row.Key)}, atMS}] = true
	}
	switch w.Kind {
	case strong.PutHard:
		r.hard, r.torn = w.Hard, false
	case strong.PutEntry:
		r.entries[w.Entry.Index] = w.Entry
		delete(r.damaged, w.Entry.Index)
	case strong.CutTail:
		r.drop(func(i uint64) bool { return i >= w.Index })
	case strong.CutHead:
		r.drop(func(i uint64) bool { return i <= w.Index })
	case strong.PutValue:
		r.gen(w.Generation).values[recordKey{w.Row.Bucket, string(w.Row.Key)}] = w.Row.Value
		delete(r.gen(w.Generation).rotten, recordKey{w.Row.Bucket, string(w.Row.Key)})
	case strong.DropValue:
		delete(r.gen(w.Generation).values, recordKey{w.Row.Bucket, string(w.Row.Key)})
		delete(r.gen(w.Generation).rotten, recordKey{w.Row.Bucket, string(w.Row.Key)})
	case strong.PutCompletion:
		r.gen(w.Generation).done[w.Row.Done.ID] = w.Row.Done
	case strong.Expire:
		// order-free: entries are independent
		maps.DeleteFunc(r.gen(w.Generation).done, func(id strong.RequestID, _ *strong.Completion) bool { return id.StampMS < w.StampMS })
	case strong.DropGeneration:
		delete(r.gens, w.Generation)
	}
}

func (r *strongRows) drop(gone func(i uint64) bool) {
	maps.DeleteFunc(r.entries, func(i uint64, _ *strong.Entry) bool { return gone(i) }) // order-free: entries are independent
	maps.DeleteFunc(r.damaged, func(i uint64, _ bool) bool { return gone(i) })          // order-free: entries are independent
}

func (r *strongRows) clone() *strongRows {
	if r == nil {
		return nil
	}
	out := &strongRows{
		hard:    r.hard,
		entries: maps.Clone(r.entries),
		gens:    map[uint64]*strongState{},
		damaged: maps.Clone(r.damaged),
		torn:    r.torn,
	}
	for g, s := range r.gens { // order-free: they are copied
		out.gens[g] = &strongState{maps.Clone(s.values), maps.Clone(s.done), maps.Clone(s.rotten), maps.Clone(s.expiries)}
	}
	return out
}

// errDamaged reports a corrupt hard state or log entry.
var errDamaged = errors.New("the row fails its checksum")

// StrongSaved and the other Strong methods implement step.StrongEngine. StrongSaved runs at startup and
// drops the generations that are not in use.
func (e *engine) StrongSaved(p uint32) (strong.Saved, error) {
	r := e.parts[p].strong
	if r == nil {
		return strong.Saved{}, nil
	}
	maps.DeleteFunc(r.gens, func(g uint64, _ *strongState) bool { return !r.hard.Keeps(g) }) // order-free: entries are independent
	if r.torn || e.logsDamaged() {
		return strong.Saved{}, errDamaged
	}
	out := strong.Saved{Hard: r.hard}
	for i := r.hard.Base.Index + 1; r.entries[i] != nil; i++ {
		at := r.entries[i]
		out.Log = append(out.Log, strong.HeaderOf(at))
	}
	return out, nil
}

// logsDamaged reports whether any log entry is corrupt. All partitions share packs, so an unreadable pack
// at startup affects them all.
func (e *engine) logsDamaged() bool {
	return slices.ContainsFunc(e.parts, func(p rows) bool { return p.strong != nil && len(p.strong.damaged) > 0 })
}

func (e *engine) StrongEntry(p uint32, index uint64) (*strong.Entry, error) {
	r := e.parts[p].strong
	switch {
	case r == nil:
		return nil, nil
	case r.damaged[index]:
		return nil, errDamaged
	}
	return r.entries[index], nil
}

func (e *engine) StrongValue(p uint32, generation uint64, b hashring.BucketID, key []byte) (*strong.Value, error) {
	if r := e.parts[p].strong; r != nil && r.gens[generation] != nil {
		if r.gens[generation].rotten[recordKey{b, string(key)}] {
			return nil, step.ErrCorrupt
		}
		return r.gens[generation].values[recordKey{b, string(key)}], nil
	}
	return nil, nil
}

func (e *engine) StrongCompletion(p uint32, generation uint64, id strong.RequestID) (*strong.Completion, error) {
	if r := e.parts[p].strong; r != nil && r.gens[generation] != nil {
		return r.gens[generation].done[id], nil
	}
	return nil, nil
}

// placedRow is a row with the key that orders it in a store.
type placedRow struct {
	at  []byte
	row strong.Row
}

// firstRows keeps the first rows after a position. Sorting all rows for each slice would make a snapshot quadratic.
type firstRows struct {
	after []byte
	limit int // 0 for all
	rows  []placedRow
}

// offer considers a row. It copies at, of which the last keyBytes are the row's key.
func (f *firstRows) offer(at []byte, keyBytes int, row strong.Row) {
	full := f.limit > 0 && len(f.rows) == f.limit
	if bytes.Compare(at, f.after) <= 0 || full && bytes.Compare(at, f.rows[f.limit-1].at) > 0 {
		return
	}
	if full {
		f.rows = f.rows[:f.limit-1]
	}
	at = bytes.Clone(at)
	if keyBytes > 0 {
		row.Key = at[len(at)-keyBytes:]
	}
	i, _ := slices.BinarySearchFunc(f.rows, at, func(r placedRow, at []byte) int { return bytes.Compare(r.at, at) })
	f.rows = slices.Insert(f.rows, i, placedRow{at, row})
}

// firstOf returns the first rows that a query selects, or with a limit of 0 all of them.
func (s *strongState) firstOf(q step.StrongPartQuery, limit int) []placedRow {
	first := firstRows{after: q.After, limit: limit}
	var at []byte
	switch q.Part {
	case strong.PartValues:
		for k, v := range s.values { // order-free: first sorts them
			at = binary.BigEndian.AppendUint64(at[:0], uint64(k.bucket))
			at = append(at, k.key...)
			first.offer(at, len(k.key), strong.Row{Bucket: k.bucket, Value: v})
		}
	case strong.PartExpiries:
		for k := range s.expiries { // order-free: first sorts them
			at = binary.BigEndian.AppendUint64(at[:0], uint64(k.atMS))
			at = binary.BigEndian.AppendUint64(at, uint64(k.bucket))
			at = append(at, k.key...)
			first.offer(at, len(k.key), strong.Row{Bucket: k.bucket, Value: &strong.Value{ExpiryMS: k.atMS}})
		}
	default:
		for id, c := range s.done { // order-free: first sorts them
			at = binary.BigEndian.AppendUint64(at[:0], uint64(id.StampMS))
			at = append(at, id.Nonce[:]...)
			first.offer(at, 0, strong.Row{Done: c})
		}
	}
	return first.rows
}

// loadStrong reads a slice of a snapshot: values by bucket and key, completions by timestamp, or keys by expiry.
func (r *rows) loadStrong(l *step.Load, q step.StrongPartQuery) step.Loaded {
	out := step.Loaded{Token: l.Token}
	if r.strong == nil || r.strong.gens[q.Generation] == nil {
		return out
	}
	s := r.strong.gens[q.Generation]
	limit := l.MaxRows
	if limit > 0 {
		limit++ // to learn whether there are more
	}
	size := 0
	for _, next := range s.firstOf(q, limit) {
		if isFull(l, len(out.Strong.Rows), size) {
			out.More = true
			break
		}
		if q.Part == strong.PartValues {
			size += len(next.row.Value.Data)
			if s.rotten[recordKey{next.row.Bucket, string(next.row.Key)}] {
				return step.Loaded{Token: l.Token, Err: step.ErrCorrupt}
			}
		}
		size += len(next.at)
		out.Strong.Rows = append(out.Strong.Rows, next.row)
		out.Strong.Next = next.at
	}
	return out
}

// loadStrongValues reads the values of given keys.
func (r *rows) loadStrongValues(l *step.Load, q step.ValuesQuery) step.Loaded {
	out := step.Loaded{Token: l.Token}
	size := 0
	for _, key := range q.Keys {
		if isFull(l, len(out.Rows), size) {
			out.More = true
			break
		}
		row := step.Row{Bucket: q.Bucket, Key: key}
		if r.strong != nil && r.strong.gens[q.Generation] != nil {
			generation := r.strong.gens[q.Generation]
			at := recordKey{bucket: q.Bucket, key: string(key)}
			if generation.rotten[at] {
				return step.Loaded{Token: l.Token, Err: step.ErrCorrupt}
			}
			row.Strong = generation.values[at]
		}
		size += len(key) + row.Size()
		out.Rows = append(out.Rows, row)
	}
	return out
}

// loadStrongLive lists the live values of a bucket.
func (r *rows) loadStrongLive(l *step.Load, q step.LiveValuesQuery) step.Loaded {
	out := step.Loaded{Token: l.Token}
	if r.strong == nil || r.strong.gens[q.Generation] == nil {
		return out
	}
	var found []step.Row
	for k, v := range r.strong.gens[q.Generation].values { // order-free: sorted below
		if r.strong.gens[q.Generation].rotten[k] {
			return step.Loaded{Token: l.Token, Err: step.ErrCorrupt}
		}
		if k.bucket != q.Bucket || !q.Selects(k.key) {
			continue
		}
		if q.Brief {
			short := *v
			short.Data = nil
			v = &short
		}
		found = append(found, step.Row{Bucket: k.bucket, Key: []byte(k.key), Strong: v})
	}
	return cutListing(l, q.Listing, found, func(row *step.Row) bool { return !row.Strong.Live() })
}

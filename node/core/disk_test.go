package core

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"testing"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/memhistory"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

// disk is an engine in memory that holds just what was synced.
type disk struct {
	largeReads  int // of records that have a summary
	entriesRead int // of the purge index

	records  map[rowKey]*version.Object
	leaves   map[rowKey]leafRow
	index    map[entryKey]version.Vector
	hints    map[rowKey]storedHint
	counters map[uint32]step.Counters
	tallies  map[rowKey]*step.Tally // by partition and bucket
	seq      uint64                 // the last batch of this process
	// tallyReads counts the reads of each bucket's tallies, which fail with tallyErr.
	tallyReads map[hashring.BucketID]int
	tallyErr   error
	loadErr    map[uint32]error // by partition
	bound      version.HLC
	corrupt    map[rowKey]bool // rows that cannot be trusted
	strong     map[uint32]*strongDisk
	history    memhistory.History
	// warm, if a test sets it, holds the records that a load has read. cold counts the synchronous reads
	// of all other records.
	warm map[rowKey]bool
	cold int
	log  diskLog
}

// entryKey names an entry of the purge index.
type entryKey struct {
	rowKey
	slot step.PurgeSlot
}

type storedHint struct {
	object *version.Object
	gen    uint64
}

func newDisk() *disk {
	return &disk{
		records:    map[rowKey]*version.Object{},
		leaves:     map[rowKey]leafRow{},
		index:      map[entryKey]version.Vector{},
		hints:      map[rowKey]storedHint{},
		counters:   map[uint32]step.Counters{},
		tallies:    map[rowKey]*step.Tally{},
		tallyReads: map[hashring.BucketID]int{},
		corrupt:    map[rowKey]bool{},
		strong:     map[uint32]*strongDisk{},
	}
}

// largeRecord is the size from which the disk has summaries.
const largeRecord = 384

func (d *disk) Summary(p uint32, b hashring.BucketID, key []byte) (*version.Object, error) {
	o, err := d.read(p, b, key)
	if o.Size() >= largeRecord {
		o = o.Summary()
	}
	return o, err
}

func (d *disk) Record(p uint32, b hashring.BucketID, key []byte) (*version.Object, error) {
	o, err := d.read(p, b, key)
	if o.Size() >= largeRecord {
		d.largeReads++
	}
	return o, err
}

func (d *disk) read(p uint32, b hashring.BucketID, key []byte) (*version.Object, error) {
	k := rowKey{partition: p, bucket: b, key: string(key)}
	if d.warm != nil && !d.warm[k] {
		d.cold++
	}
	if d.corrupt[k] {
		return nil, step.ErrCorrupt
	}
	return d.records[k], nil
}

func (d *disk) Hint(p uint32, b hashring.BucketID, key []byte, target hashring.SID) (*version.Object, uint64, error) {
	k := rowKey{p, b, target, string(key)}
	if d.corrupt[k] {
		return nil, 0, step.ErrCorrupt
	}
	return d.hints[k].object, d.hints[k].gen, nil
}

func (d *disk) Counters(p uint32) (step.Counters, error) { return d.counters[p], nil }

func (d *disk) HistoryEnd() step.HistoryPosition { return d.history.End() }

func (d *disk) apply(batches []*step.Batch) {
	for _, b := range batches {
		d.history.Apply(b)
		for _, e := range b.Stale {
			delete(d.index, entryKey{rowKey{partition: e.Partition, bucket: e.Bucket, key: string(e.Key)}, e.Slot()})
		}
		for _, r := range b.Records {
			k := rowKey{partition: r.Partition, bucket: r.Bucket, key: string(r.Key)}
			delete(d.index, entryKey{k, r.OldSlot})
			if slot := step.PurgeSlotOf(r.Object); !slot.IsZero() {
				d.index[entryKey{k, slot}] = r.Object.Context
			}
			delete(d.corrupt, k)
			if r.Object != nil {
				d.records[k], d.leaves[k] = r.Object, leafRow{r.Leaf, r.LeafVersion()}
				continue
			}
			delete(d.records, k)
			if d.leaves[k].leaf == r.Leaf { // the leaf is part of the row's key
				delete(d.leaves, k)
			}
		}
		for _, h := range b.Hints {
			k := rowKey{h.Partition, h.Bucket, h.Target, string(h.Key)}
			delete(d.corrupt, k)
			d.hints[k] = (storedHint{h.Object, h.Gen})
			if h.Object == nil {
				delete(d.hints, k)
			}
		}
		d.applyTallies(b)
		for _, c := range b.Counters {
			d.counters[c.Partition] = c.Counters
		}
		for i := range b.Strong {
			d.strongPart(b.Strong[i].Partition).apply(&b.Strong[i].Write)
		}
		d.bound = max(d.bound, b.HLCBound)
	}
}

// load walks a slice. A hint's cursor is its bucket, then its key.
func (d *disk) load(l step.Load) step.Loaded {
	if err := d.loadErr[l.Partition]; err != nil {
		return step.Loaded{Token: l.Token, Err: err}
	}
	switch q := l.Query.(type) {
	case step.RecordsQuery:
		return d.loadRecords(l, q)
	case step.LiveValuesQuery:
		return d.loadStrongLive(l, q)
	case step.ChangesQuery:
		return d.history.Changes(&l, q)
	case step.EntriesQuery:
		return d.history.Entries(&l, q)
	case step.ValuesQuery:
		return d.loadStrongValues(l, q)
	case step.HintsQuery:
		return d.loadHints(l, q)
	case step.LeafRowsQuery:
		return d.loadLeafRows(l, q)
	case step.ObjectsQuery:
		return d.loadObjects(l, q)
	case step.RangeQuery:
		return d.loadRange(l, q)
	case step.PurgeIndexQuery:
		return d.loadPurgeIndex(l, q)
	case step.ScrubRecordsQuery:
		return d.loadScrubRecords(l, q)
	case step.ScrubLeavesQuery:
		return d.loadScrubLeaves(l, q)
	case step.ScrubLogQuery:
		return d.loadScrubLog(l)
	case step.StrongPartQuery:
		return d.loadStrong(l, q)
	}
	panic("unknown query")
}

func (d *disk) loadRecords(l step.Load, q step.RecordsQuery) step.Loaded {
	var rows []step.Row
	for k, o := range d.records {
		if k.partition != l.Partition || k.bucket != q.Bucket || !q.Selects(k.key) {
			continue
		}
		if d.corrupt[k] {
			return step.Loaded{Token: l.Token, Err: step.ErrCorrupt}
		}
		rows = append(rows, step.Row{Bucket: k.bucket, Key: []byte(k.key), Object: o})
	}
	dead := func(row *step.Row) bool { return q.LiveAtMS != 0 && !row.Object.IsLive(q.LiveAtMS) }
	return firstListed(l, q.Listing, rows, dead)
}

// firstListed returns the first slice of the rows that q selects, without the dead ones.
func firstListed(l step.Load, q step.Listing, rows []step.Row, dead func(*step.Row) bool) step.Loaded {
	slices.SortFunc(rows, q.Compare)
	out := step.Loaded{Token: l.Token}
	size := 0
	for i := range rows {
		passedEnough := q.MaxDead > 0 && i-len(out.Rows) == q.MaxDead
		if passedEnough || len(out.Rows) == l.MaxRows || size > 0 && size >= l.MaxBytes {
			out.More = true
			break
		}
		out.Last.Key = rows[i].Key
		if !dead(&rows[i]) {
			size += rows[i].Size()
			out.Rows = append(out.Rows, rows[i])
		}
	}
	return out
}

func (d *disk) loadRange(l step.Load, q step.RangeQuery) step.Loaded {
	var rows []step.Row
	for k, o := range d.records {
		selected := slices.Contains(q.Buckets, k.bucket) && q.Selects(step.AppendPosition(nil, k.bucket, []byte(k.key)))
		if k.partition != l.Partition || !selected {
			continue
		}
		row := step.Row{Bucket: k.bucket, Key: []byte(k.key), Damaged: d.corrupt[k] && !q.KeysOnly}
		if !q.KeysOnly && !row.Damaged {
			row.Object = o
		}
		rows = append(rows, row)
	}
	slices.SortFunc(rows, step.CompareRows)
	return firstSlice(l, rows)
}

func (d *disk) loadHints(l step.Load, q step.HintsQuery) step.Loaded {
	var rows []step.Row
	for k, h := range d.hints {
		cursor := append(binary.BigEndian.AppendUint64(nil, uint64(k.bucket)), k.key...)
		if k.partition == l.Partition && k.target == q.Target && bytes.Compare(cursor, q.After) > 0 {
			r := step.Row{Bucket: k.bucket, Key: []byte(k.key), Object: h.object, Target: k.target, Gen: h.gen, Cursor: cursor}
			if d.corrupt[k] {
				r.Object = nil
				r.Gen = 0
				r.Damaged = true
			}
			rows = append(rows, r)
		}
	}
	slices.SortFunc(rows, func(a, b step.Row) int { return bytes.Compare(a.Cursor, b.Cursor) })
	return firstSlice(l, rows)
}

// firstSlice returns as many of the rows as the load's limits allow.
func firstSlice(l step.Load, rows []step.Row) step.Loaded {
	n := 0
	for size := 0; n < len(rows) && n < l.MaxRows && (n == 0 || size < l.MaxBytes); n++ {
		size += rows[n].Object.Size()
	}
	return step.Loaded{Token: l.Token, Rows: rows[:n], More: n < len(rows)}
}

func (d *disk) loadPurgeIndex(l step.Load, q step.PurgeIndexQuery) step.Loaded {
	var entries []step.PurgeEntry
	for k, context := range d.index {
		at := k.slot.Pos(k.bucket, []byte(k.key))
		if k.partition == l.Partition && q.Selects(at) {
			entries = append(entries, step.PurgeEntry{PurgePos: at, Context: context})
		}
	}
	slices.SortFunc(entries, func(a, b step.PurgeEntry) int { return a.Compare(b.PurgePos) })
	entries = entries[:min(len(entries), l.MaxRows)]
	d.entriesRead += len(entries)
	return step.Loaded{Token: l.Token, Purge: entries, More: len(entries) == l.MaxRows}
}

// count computes the expected counters.
func (d *disk) count() map[uint32]step.Counters {
	out := map[uint32]step.Counters{}
	for k, h := range d.hints {
		c := out[k.partition]
		i := slices.IndexFunc(c.Hints, func(h antientropy.HintLine) bool { return h.Target == k.target })
		if i < 0 {
			c.Hints = append(c.Hints, antientropy.HintLine{Target: k.target})
			i = len(c.Hints) - 1
		}
		c.Hints[i].Hints++
		c.Hints[i].Bytes += uint64(h.object.Size())
		out[k.partition] = c
	}
	return out
}

// checkCounters compares the saved counters with a recount.
func (d *disk) checkCounters(t testing.TB, name string) {
	t.Helper()
	d.checkTotals(t, name)
	want := d.count()
	for p, got := range d.counters {
		w := want[p]
		slices.SortFunc(w.Hints, func(a, b antientropy.HintLine) int { return bytes.Compare(a.Target[:], b.Target[:]) })
		var gotHints []antientropy.HintLine // counts and bytes; the age is a bound, a mark is nothing that is there
		for _, l := range got.Hints {
			if l.Hints > 0 {
				if d.oldest(p, l.Target) < l.OldestMS {
					t.Errorf("%s: partition %d: the oldest hint for %s is from %d, it counts from %d",
						name, p, l.Target.Short(), d.oldest(p, l.Target), l.OldestMS)
				}
				gotHints = append(gotHints, antientropy.HintLine{Target: l.Target, Hints: l.Hints, Bytes: l.Bytes})
			}
		}
		if !slices.Equal(gotHints, w.Hints) {
			t.Errorf("%s: partition %d counts %+v, there are %+v", name, p, got, w)
		}
		delete(want, p)
	}
	for p := range want {
		t.Errorf("%s: partition %d has no counters", name, p)
	}
}

// oldest returns the time of the oldest hint for a target.
func (d *disk) oldest(p uint32, target hashring.SID) int64 {
	least := int64(math.MaxInt64)
	for k, h := range d.hints {
		if k.partition == p && k.target == target {
			least = min(least, version.HLC(h.gen).MS())
		}
	}
	return least
}

// rowKey names a record (target zero) or a hint.
type rowKey struct {
	partition uint32
	bucket    hashring.BucketID
	target    hashring.SID
	key       string
}

package kernel

import (
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// rangeRowsEach bounds the range read of FindAbsent, in keys for each key that is asked for. Where the store has far more
// keys than the batch, point lookups are cheaper.
const rangeRowsEach = 4

// absence is a search of FindAbsent in progress.
type absence struct {
	rows   []step.Row
	absent []bool
}

// strike records that a key may have a record.
func (a *absence) strike(b hashring.BucketID, key []byte) {
	if i, found := a.find(b, key); found {
		a.absent[i] = false
	}
}

func (a *absence) find(b hashring.BucketID, key []byte) (int, bool) {
	return slices.BinarySearchFunc(a.rows, step.Row{Bucket: b, Key: key}, step.CompareRows)
}

// FindAbsent tells which keys of a batch have no record, with one range read in place of a lookup for each. rows must
// ascend strictly by step.CompareRows. absent is valid during the call of then. If it is false for a key, the key may
// have a record, which is cached for the lookup that will follow.
//
// The range read sees what was staged before the search began, and every key that is staged later is struck off.
func (r *Records) FindAbsent(p uint32, rows []step.Row, then func(absent []bool)) {
	if len(rows) == 0 {
		then(nil)
		return
	}
	k, partition := r.k, r.k.Partition(p)
	a := &absence{rows: rows, absent: slices.Repeat([]bool{true}, len(rows))}
	partition.searches = append(partition.searches, a)
	k.WhenAllDurable(func() {
		k.Load(a.load(p), func(l *step.Loaded) {
			a.strikeLoaded(l)
			r.Warm(p, a.present(), func() {
				partition.searches = slices.DeleteFunc(partition.searches, func(other *absence) bool { return other == a })
				a.strikeDamaged(p, &k.Quarantine)
				then(a.absent)
			})
		})
	})
}

func (a *absence) load(p uint32) step.Load {
	first, last := &a.rows[0], &a.rows[len(a.rows)-1]
	q := step.RangeQuery{KeysOnly: true}
	q.From = step.AppendPosition(nil, first.Bucket, first.Key)
	q.Before = step.PositionAfter(last.Bucket, last.Key)
	for i := range a.rows {
		if i == 0 || a.rows[i].Bucket != a.rows[i-1].Bucket {
			q.Buckets = append(q.Buckets, a.rows[i].Bucket)
		}
	}
	return step.Load{Partition: p, MaxRows: rangeRowsEach * len(a.rows), MaxBytes: maxWarmed, Query: q}
}

// strikeLoaded strikes off the keys that the range read has found, and those that it has not reached.
func (a *absence) strikeLoaded(l *step.Loaded) {
	for i := range l.Rows {
		a.strike(l.Rows[i].Bucket, l.Rows[i].Key)
	}
	switch {
	case l.Err != nil:
		clear(a.absent)
	case l.More:
		last := &l.Rows[len(l.Rows)-1]
		reached, _ := a.find(last.Bucket, last.Key)
		clear(a.absent[reached:])
	}
}

// strikeDamaged strikes off the quarantined keys: a record that is lost must not pass for one that never was (D4).
func (a *absence) strikeDamaged(p uint32, q *Quarantine) {
	for _, d := range q.All() {
		if d.Partition == p {
			a.strike(d.Bucket, []byte(d.Key))
		}
	}
}

func (a *absence) present() (rows []step.Row) {
	for i, absent := range a.absent {
		if !absent {
			rows = append(rows, a.rows[i])
		}
	}
	return rows
}

package reclaim

import (
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
)

// eventualWalk deletes a partition's records of deleted buckets, and then their hints (D10). They are in no hash tree, so
// replicas need not coordinate.
//
// It walks leaf rows, because a key's leaf depends on the bucket's name, which is no longer known. The bucket's tally
// says which leaves to visit.
type eventualWalk struct {
	*walk
	partition *kernel.Partition

	bucket step.BucketSummary // the one that is being dropped, as it was when that began
	leaves []uint16           // where it had records then
}

// ofDeletedBuckets returns the rows that the walk is looking for, in the same array.
func (w *eventualWalk) ofDeletedBuckets(rows []step.Row) []step.Row {
	return slices.DeleteFunc(rows, func(r step.Row) bool { return !w.c.Ring().Deleted(r.Bucket) })
}

// nextBucket begins with the first deleted bucket that has records, or goes on to the hints.
func (w *eventualWalk) nextBucket() {
	b, found := w.c.firstDeleted(w.partition)
	if !found {
		w.beginHints()
		return
	}
	leaves, err := w.partition.LeavesOf(b)
	if err != nil {
		w.fail()
		return
	}
	w.bucket = w.partition.Bucket(b)
	w.leaves = append([]uint16{}, leaves...) // not nil, which would mean all
	w.drop(antientropy.Pos{})
}

// drop deletes the bucket's records after a position, a slice at a time.
func (w *eventualWalk) drop(after antientropy.Pos) {
	query := step.LeafRowsQuery{Bucket: w.bucket.Bucket, Leaves: w.leaves, After: after}
	w.c.WhenAllDurable(func() { w.read(step.Load{MaxRows: SliceRows, Query: query}, w.dropSlice) })
}

func (w *eventualWalk) dropSlice(l *step.Loaded) {
	b := w.bucket.Bucket
	if !w.c.Ring().Deleted(b) { // a recovery of the ring has brought it back, and its tally claims too much
		w.partition.Scrub.Soon = true
		w.nextBucket()
		return
	}
	for i := range l.Rows {
		w.c.Records.StageGone(w.partition, &l.Rows[i])
		w.dropped()
	}
	if l.More {
		w.drop(l.Last)
		return
	}
	// A request may outlive its bucket. If one has written behind the walk, the bucket is walked again.
	if w.partition.Bucket(b) == w.bucket {
		w.partition.ClearBucket(b)
	}
	w.c.WhenAllDurable(w.nextBucket)
}

func (w *eventualWalk) beginHints() { w.hints(w.c.Hints.Index().Lines(w.id), nil, 1) }

// hints drops the hints of deleted buckets, starting at the cursor in the first line.
func (w *eventualWalk) hints(lines []antientropy.HintLine, after []byte, rows int) {
	if len(lines) == 0 {
		w.end()
		return
	}
	load := step.Load{MaxRows: rows, Query: step.HintsQuery{Target: lines[0].Target, After: after}}
	w.read(load, func(l *step.Loaded) {
		next := func() { w.hints(lines[1:], nil, 1) }
		if l.More {
			last := &l.Rows[len(l.Rows)-1]
			after, rows := w.onward(last.Bucket, last.Cursor)
			next = func() { w.hints(lines, after, rows) }
		}
		for _, r := range w.c.Hints.KeepIntact(w.partition, w.ofDeletedBuckets(l.Rows)) {
			w.c.Hints.Drop(w.partition, &r, false)
			w.dropped()
		}
		w.c.WhenAllDurable(next)
	})
}

package reclaim

import (
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
)

// eventualWalk counts a partition's records of deleted buckets, deletes them, and then deletes their
// hints (D10). They are in no hash tree, so replicas need not coordinate.
//
// It walks leaf rows, because a key's leaf depends on the bucket's name, which is no longer known.
type eventualWalk struct {
	walk
	partition *kernel.Partition
	// uncounted is set if the counters omit some of these records. Nothing is then subtracted, since a counter must
	// never go below zero, and the partition is counted anew.
	uncounted bool
	damaged   bool // a record was unreadable, so the counters still include it
}

// ofDeletedBuckets returns the rows that the walk is looking for, in the same array.
func (w *eventualWalk) ofDeletedBuckets(rows []step.Row) []step.Row {
	return slices.DeleteFunc(rows, func(r step.Row) bool { return !w.c.Ring().Deleted(r.Bucket) })
}

// leaves reads a slice of leaf rows, and keeps those of deleted buckets.
func (w *eventualWalk) leaves(after antientropy.Pos, then func(*step.Loaded)) {
	load := step.Load{MaxRows: SliceRows, Query: step.LeafRowsQuery{After: after, Upto: antientropy.End}}
	w.read(load, func(l *step.Loaded) {
		l.Rows = w.ofDeletedBuckets(l.Rows)
		then(l)
	})
}

// count counts the records to delete, to learn whether the partition's counters include them.
func (w *eventualWalk) count(after antientropy.Pos, found uint64) {
	w.leaves(after, func(l *step.Loaded) {
		found += uint64(len(l.Rows))
		switch {
		case l.More:
			w.count(l.Last, found)
		case found == 0:
			w.beginHints()
		case !treesKnown(w.partition):
			w.fail()
		default:
			counters := w.partition.Counters()
			w.uncounted = counters.Keys+counters.Tombstones < treeKeys(w.partition)+found
			w.leaves(antientropy.Pos{}, w.drop)
		}
	})
}

// drop deletes the records of a slice of leaf rows. The counters need their sizes, so it first loads them
// in the background, a bounded number of bytes at a time.
func (w *eventualWalk) drop(slice *step.Loaded) {
	switch {
	case len(slice.Rows) > 0:
		load := step.Load{MaxRows: len(slice.Rows), Query: step.ObjectsQuery{Keys: slice.Rows, Brief: true, Summaries: true}}
		w.read(load, func(l *step.Loaded) {
			for i := range l.Rows {
				w.dropRecord(&slice.Rows[i])
			}
			slice.Rows = slice.Rows[len(l.Rows):]
			w.c.WhenAllDurable(func() { w.drop(slice) })
		})
	case slice.More:
		w.leaves(slice.Last, w.drop)
	default:
		if w.uncounted || w.damaged {
			w.c.counters.Recount(w.partition)
		}
		w.beginHints()
	}
}

func (w *eventualWalk) dropRecord(r *step.Row) {
	if !w.uncounted {
		old, _, err := w.c.Records.Summary(w.id, r.Bucket, r.Key)
		w.damaged = w.damaged || err != nil
		w.partition.Count(old, -1)
	}
	w.c.Records.StageGone(w.partition, r.Bucket, r.Key, r.Leaf)
	w.charge(step.RowCost)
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
			w.charge(step.RowCost)
		}
		w.c.WhenAllDurable(next)
	})
}

// treesKnown reports whether none of the partition's trees is still being built.
func treesKnown(p *kernel.Partition) bool {
	return !slices.ContainsFunc(p.Trees(), func(t kernel.Tree) bool { return !t.Known() })
}

// treeKeys counts the records in the partition's trees.
func treeKeys(p *kernel.Partition) (n uint64) {
	for _, t := range p.Trees() {
		n += uint64(t.Root().Keys)
	}
	return n
}

package core

import (
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/step"
)

// eventualReclaim counts a partition's records of deleted buckets, deletes them, and then deletes their
// hints (D10). They are in no hash tree, so replicas need not coordinate.
//
// It walks leaf rows, because a key's leaf depends on the bucket's name, which is no longer known.
type eventualReclaim struct {
	reclaimWalk
	part *part
	// uncounted is set if the counters omit some of these records, in which case nothing is subtracted.
	// Older builds kept such records when they left a partition, but zeroed the counters.
	uncounted bool
	damaged   bool // a record was unreadable, so the counters still include it
}

// leaves reads a slice of leaf rows, and keeps those of deleted buckets.
func (w *eventualReclaim) leaves(after antientropy.Pos, then func(*step.Loaded)) {
	w.read(step.Load{Kind: step.LoadLeafRows, LeafAfter: after, LeafUpto: antientropy.End, MaxRows: reclaimRows}, func(l *step.Loaded) {
		l.Rows = slices.DeleteFunc(l.Rows, func(r step.Row) bool { return !w.c.ring.Deleted(r.Bucket) })
		then(l)
	})
}

func (w *eventualReclaim) count(after antientropy.Pos, found uint64) {
	w.leaves(after, func(l *step.Loaded) {
		switch found += uint64(len(l.Rows)); {
		case l.More:
			w.count(l.Last, found)
		case found == 0:
			w.hints(w.c.hintIndex.Lines(w.partition), nil, 1)
		case !w.part.treesKnown():
			w.fail()
		default:
			w.uncounted = w.part.counters.Keys+w.part.counters.Tombstones < w.part.treeKeys()+found
			w.records(antientropy.Pos{})
		}
	})
}

func (w *eventualReclaim) records(after antientropy.Pos) { w.leaves(after, w.drop) }

// drop deletes the records of a slice of leaf rows. The counters need their sizes, so it first loads them
// in the background, a bounded number of bytes at a time.
func (w *eventualReclaim) drop(slice *step.Loaded) {
	switch c := w.c; {
	case len(slice.Rows) > 0:
		w.read(step.Load{Kind: step.LoadObjects, Keys: slice.Rows, MaxRows: len(slice.Rows), Brief: true, Summaries: true}, func(l *step.Loaded) {
			for i := range l.Rows {
				w.dropRecord(&slice.Rows[i])
			}
			slice.Rows = slice.Rows[len(l.Rows):]
			c.whenDurable(c.lastSeq, func() { w.drop(slice) })
		})
	case slice.More:
		w.records(slice.Last)
	default:
		if w.uncounted || w.damaged {
			c.repair.recount(w.part)
		}
		w.hints(c.hintIndex.Lines(w.partition), nil, 1)
	}
}

func (w *eventualReclaim) dropRecord(r *step.Row) {
	if !w.uncounted {
		old, _, err := w.c.summary(w.partition, r.Bucket, r.Key)
		w.damaged = w.damaged || err != nil
		w.part.countRecord(old, -1)
		w.c.touch(w.part)
	}
	w.c.stageGone(w.part, r.Bucket, r.Key, r.Leaf)
	w.charge(step.RowCost)
}

// hints drops the hints of deleted buckets, starting at the cursor in the first line.
func (w *eventualReclaim) hints(lines []antientropy.HintLine, after []byte, rows int) {
	if len(lines) == 0 {
		w.end()
		return
	}
	c := w.c
	w.read(step.Load{Kind: step.LoadHints, Target: lines[0].Target, After: after, MaxRows: rows}, func(l *step.Loaded) {
		if l.More {
			last := &l.Rows[len(l.Rows)-1]
			after, rows = w.onward(last.Bucket, last.Cursor)
		} else {
			lines, after, rows = lines[1:], nil, 1
		}
		gone := slices.DeleteFunc(l.Rows, func(r step.Row) bool { return !c.ring.Deleted(r.Bucket) })
		for _, r := range c.handoff.intactHints(w.part, gone) {
			c.handoff.dropHint(w.part, &r, false)
			w.charge(step.RowCost)
		}
		c.whenDurable(c.lastSeq, func() { w.hints(lines, after, rows) })
	})
}

func (p *part) treesKnown() bool {
	return !slices.ContainsFunc(p.trees, func(t partTree) bool { return !t.tree.Known() })
}

// treeKeys counts the records in the partition's trees.
func (p *part) treeKeys() (n uint64) {
	for _, t := range p.trees {
		n += uint64(t.tree.Root().Keys)
	}
	return n
}

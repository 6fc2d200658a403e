package reclaim

import (
	"time"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
)

// deleteTimeout bounds how long a primary without a majority holds up other partitions.
const deleteTimeout = 2 * time.Second

// strongWalk makes a primary delete the values of deleted buckets as a client would (D10). If each
// member dropped them independently, their sums would differ for a while (D5). Ordinary log entries also
// reach members that are down.
type strongWalk struct {
	*walk
	slice   *step.Loaded
	waiting int // unanswered deletes in this slice
	failed  bool
}

func (w *strongWalk) values(after []byte, rows int) {
	c := w.c
	generation := c.primaries.Generation(w.id)
	load := step.Load{
		MaxRows: rows,
		Query:   step.StrongPartQuery{Part: strong.PartValues, Generation: generation, After: after},
	}
	w.read(load, func(l *step.Loaded) {
		if c.primaries.Generation(w.id) != generation || c.OverlayFull() {
			w.fail()
			return
		}
		w.slice = l
		for _, row := range l.Strong.Rows {
			w.charge(int64(row.Value.Size()) + step.RowCost)
			if row.Value.Live() && c.Ring().Deleted(row.Bucket) {
				w.waiting++
				c.primaries.Delete(w.id, row.Bucket, row.Key, c.Mono()+deleteTimeout, w.deleted)
			}
		}
		w.next()
	})
}

func (w *strongWalk) deleted(ok bool) {
	w.waiting--
	w.failed = w.failed || !ok
	if ok {
		w.c.drops[w.id]++
	}
	w.next()
}

func (w *strongWalk) next() {
	switch {
	case w.waiting > 0:
	case w.failed:
		w.fail()
	case w.slice.More:
		last := &w.slice.Strong.Rows[len(w.slice.Strong.Rows)-1]
		w.values(w.onward(last.Bucket, w.slice.Strong.Next))
	default:
		w.end()
	}
}

package core

import (
	"time"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
)

// reclaimTimeout bounds how long a primary without a majority holds up other partitions.
const reclaimTimeout = 2 * time.Second

// strongReclaim makes a primary delete the values of deleted buckets as a client would (D10). If each
// member dropped them independently, their sums would differ for a while (D5). Ordinary log entries also
// reach members that are down or run older builds.
type strongReclaim struct {
	reclaimWalk
	sp      *strongPart
	slice   *step.Loaded
	waiting int // unanswered deletes in this slice
	failed  bool
}

func (w *strongReclaim) values(after []byte, rows int) {
	c, r := w.c, w.sp.r
	generation := r.Generation()
	w.read(step.Load{Kind: step.LoadStrong, Part: strong.PartValues, Generation: generation, After: after, MaxRows: rows}, func(l *step.Loaded) {
		if r.Generation() != generation || c.overlay.bytes > MaxOverlay {
			w.fail()
			return
		}
		w.slice = l
		for _, row := range l.Strong {
			w.charge(int64(row.Value.Size()) + step.RowCost)
			if row.Value.Live() && c.ring.Deleted(row.Bucket) {
				w.waiting++
				c.strong.beginStep(w.sp)
				r.Submit(&strong.Op{Kind: strong.OpDelete, Bucket: row.Bucket, Key: row.Key, Deadline: c.now.Mono + reclaimTimeout, Waiter: w})
			}
		}
		w.next()
	})
}

func (w *strongReclaim) replied(r *strong.Reply) {
	w.waiting--
	w.failed = w.failed || r.Outcome != strong.OK
	w.next()
}

func (w *strongReclaim) next() {
	switch l := w.slice; {
	case w.waiting > 0:
	case w.failed:
		w.fail()
	case l.More:
		w.values(w.onward(l.Strong[len(l.Strong)-1].Bucket, l.Next))
	default:
		w.end()
	}
}

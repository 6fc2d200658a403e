package strongdriver

import (
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Restore writes rows of one partition as the primary (R3), and calls done once. Each row is an entry. They are appended
// in one step, so they share their messages and syncs.
func (c *Driver) Restore(m *step.RestoreRows, rows []step.Row, done func(step.RestoreReply)) {
	sp := c.partitions[m.Partition]
	b, exists := c.Ring().BucketByID(m.Bucket)
	unfit := func(r step.Row) bool { return len(r.Object.Siblings) != 1 || !r.Object.Counter().Sum().Fits() }
	code, why := c.CheckRoom(true)
	switch {
	case !exists || !b.Restore.Runs(m.Batch.Incarnation): // before it knows of the restore, its versions could repeat old ones (R5)
		done(step.RestoreReply{Reason: quorum.ReasonStaleEpoch})
	case sp == nil || sp.replica == nil || !sp.replica.Leads():
		done(step.RestoreReply{Reason: quorum.ReasonNotOwner})
	case slices.ContainsFunc(rows, unfit):
		const detail = "a key of a strong bucket holds one value, which, as a counter, fits 64 bits"
		done(step.RestoreReply{Code: protocol.InvalidArgument, Detail: detail})
	case code != protocol.OK:
		done(step.RestoreReply{Code: code, Detail: why})
	default:
		c.beginStep(sp)
		waiter := &restoreWaiter{open: len(rows), done: done}
		for i := range rows {
			op := restoring(b, &rows[i])
			op.Deadline = c.Mono() + m.Timeout
			op.Waiter = waiter
			sp.replica.Submit(&op)
		}
	}
}

// restoring returns the write that restores a row.
func restoring(b *hashring.Bucket, row *step.Row) strong.Op {
	s := &row.Object.Siblings[0]
	op := strong.Op{
		Kind:        strong.OpPut,
		Bucket:      b.ID,
		Incarnation: b.Incarnation,
		Key:         row.Key,
		If:          strong.Condition{IfNoneMatch: true},
		IfNew:       !b.Restore.Merge,
		TTL:         step.Forever,
		ExpiryMS:    s.ExpiryMS,
	}
	if s.Counter != nil {
		op.Kind = strong.OpIncrement
		op.Delta = s.Counter.Sum().Low
		op.Stripes = s.Counter.Stripes
		return op
	}
	op.Data = s.Value
	op.ContentType = s.ContentType
	op.Sum = s.Sum
	return op
}

// restoreWaiter collects the replies to the writes of one Restore.
type restoreWaiter struct {
	open   int
	result step.RestoreReply
	done   func(step.RestoreReply)
}

func (w *restoreWaiter) replied(r *strong.Reply) {
	keyExists := r.Code == strong.PreconditionFailed
	if r.Code != strong.Done && !keyExists {
		w.result = step.RestoreReply{Code: verdicts[r.Code].code, Detail: verdicts[r.Code].detail}
	}
	w.open--
	if w.open == 0 {
		w.done(w.result)
	}
}

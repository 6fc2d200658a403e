package restore

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
)

// batchOp is a client's call, at the shard that has received it.
type batchOp struct {
	k        *kernel.Kernel
	id       uint64
	origin   kernel.Origin
	bucket   hashring.BucketID
	batch    *step.RestoreBatch
	deadline time.Duration
	shares   map[uint32]*share // those that are not answered yet, by partition
	restored int               // no row before this one is known to be left
}

// share is the rows of a batch that lie in one partition.
type share struct {
	rows    []step.Row
	indexes []int // of rows in the batch
	asked   hashring.SID
	untried []hashring.SID
}

// Begin starts a client's OpRestore, whose batch must have at least one row.
func (c *Restores) Begin(to kernel.Origin, r *step.Request, b *hashring.Bucket) {
	o := &batchOp{
		k:        c.k,
		origin:   to,
		bucket:   b.ID,
		batch:    r.Batch,
		deadline: c.k.DeadlineOf(r),
		shares:   map[uint32]*share{},
	}
	o.divide(b)
	o.id = c.k.Ops.Add(o)
	c.k.SetTimer(o.deadline, o.id, kernel.TimerDeadline)
	for _, p := range kernel.SortedKeys(o.shares) {
		o.askNext(p)
	}
}

// divide makes shares of the batch's rows, up to the first that finds its share full.
func (o *batchOp) divide(b *hashring.Bucket) {
	ring := o.k.Ring()
	for i, row := range o.batch.Rows {
		p := ring.PartitionOf(b.Placement(row.Key))
		s := o.shares[p]
		if s == nil {
			s = &share{untried: writers(ring, b, p)}
			o.shares[p] = s
		}
		if len(s.rows) == protocol.MaxListLimit {
			return
		}
		s.rows = append(s.rows, row)
		s.indexes = append(s.indexes, i)
		o.restored++
	}
}

// writers returns the stores that may write a partition's rows. Every node has the same order, so a repeated batch
// usually finds the store that has minted it.
func writers(ring *hashring.Ring, b *hashring.Bucket, p uint32) []hashring.SID {
	if b.Mode == hashring.Strong {
		return []hashring.SID{ring.StrongPrimary(p)}
	}
	return slices.Clone(ring.Filled(p, ring.Counted(b, p)))
}

// askNext sends a partition's share to the next store, or else fails the call.
func (o *batchOp) askNext(p uint32) {
	if !o.k.Ops.Has(o.id) {
		return
	}
	s := o.shares[p]
	i := o.k.Peers.Pick(s.untried)
	if i < 0 {
		o.fail(p, protocol.QuorumUnavailable, "no replica of the partition takes restored records now")
		return
	}
	s.asked = s.untried[i]
	s.untried = slices.Delete(s.untried, i, i+1)
	o.k.Send(&step.RestoreRows{
		Header:  step.Header{To: s.asked, ID: o.id, Partition: p},
		Bucket:  o.bucket,
		Batch:   step.RestoreBatch{Incarnation: o.batch.Incarnation, Rows: s.rows},
		Timeout: o.k.TimeLeft(o.deadline),
	})
}

func (o *batchOp) OnMessage(message step.Message) {
	m, ok := message.(*step.RestoreReply)
	if !ok {
		return
	}
	s := o.shares[m.Partition]
	switch {
	case s == nil || s.asked != m.From:
	case m.Reason != quorum.ReasonNone:
		o.askNext(m.Partition)
	case m.Code != protocol.OK:
		o.fail(m.Partition, m.Code, m.Detail)
	default:
		if m.Restored < len(s.rows) {
			o.restored = min(o.restored, s.indexes[m.Restored])
		}
		delete(o.shares, m.Partition)
		if len(o.shares) == 0 {
			o.finish(&step.Reply{Restored: o.restored})
		}
	}
}

func (o *batchOp) OnDown(store hashring.SID) {
	for _, p := range kernel.SortedKeys(o.shares) {
		if o.shares[p].asked == store {
			o.askNext(p)
		}
	}
}

func (o *batchOp) OnTimer(kernel.TimerKind) {
	open := kernel.SortedKeys(o.shares)
	for _, p := range open {
		if silent := o.shares[p].asked; silent != o.k.Self() {
			o.k.Peers.Suspect(silent) // so that a retry prefers another
		}
	}
	o.fail(open[0], protocol.WriteQuorumTimeout, "not enough replicas had synced the records by the deadline")
}

func (o *batchOp) Activity() string { return "calls of restores" }

func (o *batchOp) OnDurable() {}

// fail answers with the failure of one partition. Rows of any partition may have been written.
func (o *batchOp) fail(p uint32, code protocol.Code, detail string) {
	o.finish(&step.Reply{Code: code, Detail: detail, Partition: p, RetryAfter: kernel.RetryAfter})
}

func (o *batchOp) finish(r *step.Reply) {
	o.k.Ops.Remove(o.id)
	o.k.Answer(o.origin, r)
}

package eventual

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// rowsOp is the write of many restored records at their coordinator. It counts acks as a strict putOp does, but once
// for all records. An owner that misses them gets a mark and no hints: a restore would fill any budget of hints.
type rowsOp struct {
	c         *Requests
	id        uint64
	partition uint32
	tally     *quorum.Put
	done      func(step.RestoreReply) // nil once it was called
}

// writeRows mints and stages the rows that this store lacks, and replicates all of them: one that it has may be from an
// earlier attempt that has not reached its quorum.
func (c *Requests) writeRows(m *step.RestoreRows, b *hashring.Bucket, rows []step.Row, absent []bool, done func(step.RestoreReply)) {
	pl := c.planPartition(b, m.Partition)
	policy, err := c.writePolicy(&pl, new(restoring(m, b, &rows[0])))
	if err != nil {
		done(step.RestoreReply{Code: protocol.QuorumUnavailable, Detail: err.Error()})
		return
	}
	if code, why := c.CheckRoom(true); code != protocol.OK {
		done(step.RestoreReply{Code: code, Detail: why})
		return
	}
	tally := quorum.NewPut(policy, pl.owners, pl.roles, nil, c.Peers.NotGone)
	if tally.Verdict() == quorum.Lost {
		done(step.RestoreReply{Code: protocol.QuorumUnavailable, Detail: "too few replicas can be reached"})
		return
	}
	locals, err := c.localObjects(&pl, rows, absent)
	if err != nil {
		done(step.RestoreReply{Reason: quorum.ReasonCorrupt})
		return
	}
	records := make([]step.Row, len(rows))
	for i, local := range locals {
		key := rows[i].Key
		records[i] = step.Row{Key: key, Object: local}
		if local == nil {
			records[i].Object, _, _ = c.mintRestored(&pl, new(restoring(m, b, &rows[i])), nil)
			c.Records.Stage(c.Partition(pl.partition), b.ID, key, protocol.Hash(b.Name, key), nil, records[i].Object)
		}
	}

	o := &rowsOp{c: c, partition: pl.partition, tally: tally, done: done}
	o.id = c.Ops.Add(o)
	c.SetTimer(c.Mono()+m.Timeout, o.id, kernel.TimerDeadline)
	for _, ask := range tally.Take() {
		if ask.To != c.Self() {
			header := step.Header{To: ask.To, ID: o.id, Partition: pl.partition}
			c.SendAfter(c.StampBound(), &step.WriteRows{Header: header, Bucket: b.ID, Rows: records}) // as in putOp.ask
		}
	}
	o.markMissed(false)
	c.WhenAllDurable(o.OnDurable)
}

// localObjects returns this store's record of each row, or nil where it has none.
func (c *Requests) localObjects(pl *plan, rows []step.Row, absent []bool) ([]*version.Object, error) {
	locals := make([]*version.Object, len(rows))
	for i := range rows {
		if absent[i] {
			continue
		}
		local, _, err := c.Records.Get(pl.partition, pl.bucket.ID, rows[i].Key)
		if err != nil {
			return nil, err
		}
		locals[i] = local
	}
	return locals, nil
}

func (o *rowsOp) Activity() string { return "batches of restores" }

func (o *rowsOp) OnDurable() {
	o.tally.Ack(o.c.Self(), hashring.SID{})
	o.settle()
}

func (o *rowsOp) OnMessage(message step.Message) {
	m, ok := message.(*step.WriteAck)
	if !ok {
		return
	}
	if m.Reason == quorum.ReasonNone {
		o.tally.Ack(m.From, hashring.SID{})
	} else {
		o.tally.Fail(m.From, hashring.SID{}, m.Reason)
	}
	o.settle()
}

func (o *rowsOp) OnDown(store hashring.SID) {
	o.tally.Fail(store, hashring.SID{}, quorum.ReasonUnreachable)
	o.settle()
}

func (o *rowsOp) OnTimer(kernel.TimerKind) {
	o.markMissed(true)
	o.answer(step.RestoreReply{Code: protocol.WriteQuorumTimeout, Detail: "not enough replicas had synced the records by the deadline"})
	o.c.Ops.Remove(o.id)
}

// settle answers once there is a verdict, and ends the op when no ack is outstanding.
func (o *rowsOp) settle() {
	o.markMissed(false)
	switch o.tally.Verdict() {
	case quorum.Won:
		o.answer(step.RestoreReply{})
	case quorum.Lost:
		o.answer(step.RestoreReply{Code: protocol.ReplicaFailure, Detail: tooFewTook})
	}
	if o.tally.Done() {
		o.c.Ops.Remove(o.id)
	}
}

func (o *rowsOp) answer(reply step.RestoreReply) {
	if done := o.done; done != nil {
		o.done = nil
		done(reply)
	}
}

// markMissed marks the owners that have failed (E3), and if the op is over, those that have not answered.
func (o *rowsOp) markMissed(over bool) {
	for _, owner := range o.tally.Unhinted(over) {
		if owner != o.c.Self() {
			o.c.Hints.MarkMissed(o.c.Partition(o.partition), owner)
		}
	}
}

// OnWriteRows merges a coordinator's records, and acks once all are synced.
func (c *Requests) OnWriteRows(m *step.WriteRows) {
	c.findAbsent(m.Partition, m.Bucket, m.Rows, func([]bool) {
		seq, why := c.takeRows(m)
		c.ack(&m.Header, hashring.SID{}, seq, why)
	})
}

func (c *Requests) takeRows(m *step.WriteRows) (last uint64, why quorum.Reason) {
	b, why := c.admit(&m.Header, m.Bucket, false)
	if why != quorum.ReasonNone {
		return 0, why
	}
	write := step.Write{Header: m.Header, Bucket: m.Bucket, Timeout: 1} // a timeout flags a new write (E9)
	for _, row := range m.Rows {
		write.Key = row.Key
		write.Hash = protocol.Hash(b.Name, row.Key)
		write.Object = row.Object
		seq, why := c.takeWrite(&write)
		if why != quorum.ReasonNone {
			return 0, why
		}
		last = max(last, seq)
	}
	return last, quorum.ReasonNone
}

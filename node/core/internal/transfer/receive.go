package transfer

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/bulk"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
)

// incoming is a stream that this store receives.
type incoming struct {
	c         *Copier
	partition uint32
	from      hashring.SID
	epoch     uint64
	receiver  *bulk.Receiver[[]step.Row]
	merging   bool // a batch waits for the pacer or for its range read
	over      bool
}

// MergedAt returns when a copy to this store has last advanced, or 0.
func (c *Copier) MergedAt() time.Duration { return c.mergedAt }

// onOffer handles a message from the source of a copy.
func (c *Copier) onOffer(m *step.Copy) {
	in := c.incomingOf(m)
	if in == nil && m.Body.Kind == bulk.Open {
		if c.LowSpace() {
			return // a refusal would say that the source's turn will come, and its fill would not count as stalled
		}
		in = c.admit(m)
	}
	if in == nil {
		c.send(m.From, m.Partition, bulk.Refusal(m.Body))
		return
	}
	in.receiver.Receive(c.Mono(), m.Body)
	in.drive()
}

func (c *Copier) incomingOf(m *step.Copy) *incoming {
	for _, in := range c.incoming {
		if in.partition == m.Partition && in.from == m.From && in.receiver.Stream() == m.Body.Stream {
			return in
		}
	}
	return nil
}

// admit begins to receive a stream, or returns nil. While two stores both take themselves for the source, the first keeps
// its stream.
func (c *Copier) admit(m *step.Copy) *incoming {
	p := m.Partition
	role, owns := c.Ring().Role(p, m.From)
	fromFullOwner := owns && role == hashring.Filled && c.inStage(p, m.Epoch)
	if !fromFullOwner || !c.Ring().AwaitsCopy(p, c.Self()) || !c.Confirmed() {
		return nil
	}
	c.endIncoming(func(in *incoming) bool { return in.partition == p && in.from == m.From })
	taken := slices.ContainsFunc(c.incoming, func(in *incoming) bool { return in.partition == p })
	if taken || !c.Transfers.Receiving.Take() {
		return nil
	}
	in := &incoming{
		c:         c,
		partition: p,
		from:      m.From,
		epoch:     m.Epoch,
		receiver:  bulk.NewReceiver(c.stream, m.Body, []byte(c.Partition(p).CopiedTo()), c.Mono()),
	}
	c.incoming = append(c.incoming, in)
	return in
}

// endIncoming ends the streams for which ends is true. Their senders are refused when they next probe.
func (c *Copier) endIncoming(ends func(*incoming) bool) {
	c.incoming = slices.DeleteFunc(c.incoming, func(in *incoming) bool {
		if ends(in) {
			in.over = true
			c.Transfers.Receiving.Release()
		}
		return in.over
	})
}

func (in *incoming) end() {
	in.c.endIncoming(func(other *incoming) bool { return other == in })
}

// drive acknowledges what has happened, and begins to merge the next batch.
func (in *incoming) drive() {
	if ack := in.receiver.Poll(); ack != nil {
		in.c.send(in.from, in.partition, ack)
	}
	if in.receiver.Done() {
		in.end()
		return
	}
	if in.merging {
		return
	}
	if batch, ok := in.receiver.Next(); ok {
		in.merging = true
		in.prepare(batch)
	}
}

// prepare waits for the pacer, and finds out which keys of the batch are new here.
func (in *incoming) prepare(batch bulk.Batch[[]step.Row]) {
	c, size := in.c, kernel.SizeOf(batch.Rows)
	c.Stats().Repair.InBytes += uint64(size)
	c.Pacer.Pay(antientropy.ClassRefill, size+int64(len(batch.Rows))*step.WriteCost, func() {
		if in.over {
			return
		}
		c.Records.FindAbsent(in.partition, batch.Rows, func(absent []bool) {
			if !in.over {
				in.merge(batch, absent)
			}
		})
	})
}

// merge stages a batch and its position. If the store cannot take it, the stream ends, and a later one sends it again.
func (in *incoming) merge(batch bulk.Batch[[]step.Row], absent []bool) {
	c := in.c
	for i := range batch.Rows {
		c.ReserveRecords(len(batch.Rows) - i)
		why := in.mergeRow(&batch.Rows[i], absent[i])
		if why != quorum.ReasonNone && why != quorum.ReasonCorrupt { // a damaged record has its own repair
			in.end()
			return
		}
	}
	c.Partition(in.partition).SetCopiedTo(string(batch.Next))
	c.mergedAt = c.Mono()
	in.merging = false
	c.WhenAllDurable(func() {
		if !in.over {
			in.receiver.Stored()
			in.drive()
		}
	})
}

func (in *incoming) mergeRow(r *step.Row, absent bool) quorum.Reason {
	c, p := in.c, in.partition
	bucket, known := c.Ring().BucketByID(r.Bucket)
	if !known || !c.Ring().AwaitsCopyOf(bucket, p, c.Self()) {
		return quorum.ReasonNone // the bucket is deleted, or so new that the exchange has little to bring
	}
	hash := protocol.Hash(bucket.Name, r.Key)
	if c.Ring().PartitionOf(hash) != p {
		return quorum.ReasonNotOwner
	}
	c.Stats().Repair.Merged++
	if absent {
		return c.Records.AddUnguarded(p, bucket, r.Key, hash, r.Object)
	}
	c.Pacer.Charge(antientropy.ClassRefill, step.LookupCost)
	_, why := c.Records.MergeUnguarded(p, bucket, r.Key, hash, r.Object)
	return why
}

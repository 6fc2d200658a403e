package transfer

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/bulk"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
)

// offerAgainAfter is the pause after a stream has failed. Mostly the receiver has refused it because its slots are taken.
const offerAgainAfter = 200 * time.Millisecond

// failure is the early end of a stream.
type failure struct {
	at         time.Duration
	turnedAway bool // the receiver has refused to begin it
}

// outgoing is a copy that a fill has asked for. It may take several streams.
type outgoing struct {
	c         *Copier
	partition uint32
	to        hashring.SID
	epoch     uint64
	sender    *bulk.Sender[[]step.Row] // nil: it waits for a slot, or is done
	done      bool
	setbacks  int // streams that have failed since a batch last got through, unless they were turned away

	admitted bool  // the receiver has answered the stream's open
	unsynced []int // the rows of each batch that the receiver has yet to sync
}

// Copied reports whether a store has been sent the records of p that it is to own. The first call asks for the copy, and
// the caller repeats it until the copy is done or it calls Cancel. A partition has one copy at a time.
func (c *Copier) Copied(p uint32, to hashring.SID) bool {
	o := c.outgoingOf(p)
	if o == nil {
		o = &outgoing{c: c, partition: p, to: to, epoch: c.Ring().Partitions[p].PlanEpoch(), done: c.fitsOneBatch(p)}
		c.outgoing = append(c.outgoing, o)
	}
	c.startWaiting()
	return o.done
}

// fitsOneBatch reports whether p is so small that a stream would only add round trips to the fill's exchange.
func (c *Copier) fitsOneBatch(p uint32) bool {
	totals := c.Partition(p).Totals()
	return totals.Keys+totals.Tombstones <= uint64(c.stream.BatchRows) && totals.Bytes <= uint64(c.stream.BatchBytes)
}

// Copying reports whether a stream of p is running.
func (c *Copier) Copying(p uint32) bool {
	o := c.outgoingOf(p)
	return o != nil && o.sender != nil
}

// Sent returns how many records of p the store that is being filled has synced, in all streams from here.
func (c *Copier) Sent(p uint32) uint64 { return c.sent[p] }

// TurnedAway reports whether the copy of p waits because a store has just refused to begin one.
func (c *Copier) TurnedAway(p uint32, to hashring.SID) bool {
	if o := c.outgoingOf(p); o != nil && o.admitted {
		return false
	}
	last := c.failures[to]
	return last.turnedAway && c.Mono() < last.at+c.stream.Patience
}

// Cancel forgets the copy of p, if there is one. The receiver keeps its position.
func (c *Copier) Cancel(p uint32) {
	if o := c.outgoingOf(p); o != nil {
		o.stop()
		c.outgoing = slices.DeleteFunc(c.outgoing, func(other *outgoing) bool { return other == o })
	}
}

func (c *Copier) outgoingOf(p uint32) *outgoing {
	for _, o := range c.outgoing {
		if o.partition == p {
			return o
		}
	}
	return nil
}

// startWaiting gives the free slots to the oldest copies, so that one that was interrupted goes on first. But one that
// keeps failing must not hold up the others.
func (c *Copier) startWaiting() {
	bySetbacks := func(a, b *outgoing) int { return cmp.Compare(max(a.setbacks, 1), max(b.setbacks, 1)) }
	for _, o := range slices.SortedStableFunc(slices.Values(c.outgoing), bySetbacks) {
		last, failed := c.failures[o.to]
		if o.done || o.sender != nil || failed && c.Mono() < last.at+offerAgainAfter {
			continue
		}
		if !c.Transfers.Sending.Take() {
			return
		}
		o.sender = bulk.NewSender(c.stream, c.Ops.NewID(), c.Mono())
		o.drive()
	}
}

func (c *Copier) onAnswer(m *step.Copy) {
	o := c.outgoingOf(m.Partition)
	if o == nil || o.sender == nil || o.to != m.From {
		return
	}
	stored := o.sender.Stored()
	o.sender.Receive(c.Mono(), m.Body)
	for range o.sender.Stored() - stored {
		c.sent[o.partition] += uint64(o.unsynced[0])
		o.unsynced = o.unsynced[1:]
		o.setbacks = 0
	}
	o.drive()
	c.startWaiting()
}

// drive sends what is due, and reads the next batch if the window has room.
func (o *outgoing) drive() {
	messages, _ := o.sender.Poll(o.c.Mono()) // Tick polls often enough
	for _, m := range messages {
		o.c.Stats().Repair.OutBytes += uint64(m.Batch.Bytes)
		o.c.send(o.to, o.partition, m)
	}
	switch {
	case o.sender.Done():
		o.done = true
		o.stop()
	case o.sender.Err() != nil:
		o.fail()
	default:
		if from, ok := o.sender.NextRead(); ok {
			o.admitted = true
			o.read(from)
		}
	}
}

// read loads a batch when the pacer allows it. Its size is known only afterwards, and delays the next grant.
func (o *outgoing) read(from []byte) {
	c, sender := o.c, o.sender
	c.Pacer.Pay(antientropy.ClassRefill, step.LookupCost, func() {
		if o.sender != sender {
			return
		}
		c.Load(step.Load{
			Partition: o.partition,
			MaxRows:   c.stream.BatchRows,
			MaxBytes:  c.stream.BatchBytes,
			Query:     step.RangeQuery{Buckets: o.buckets(), From: from},
		}, func(l *step.Loaded) {
			c.Pacer.Charge(antientropy.ClassRefill, kernel.SizeOf(l.Rows)+int64(len(l.Rows))*step.ScanCost)
			if o.sender == sender {
				o.loaded(from, l)
			}
		})
	})
}

// buckets returns, in ascending order, the eventual buckets that this store holds and the other is being filled with.
func (o *outgoing) buckets() (ids []hashring.BucketID) {
	ring := o.c.Ring()
	for _, b := range ring.Buckets { // order-free: sorted below
		holds := ring.Owns(o.partition, ring.N(&b, o.partition), o.c.Self())
		if b.Mode == hashring.Eventual && holds && ring.AwaitsCopyOf(&b, o.partition, o.to) {
			ids = append(ids, b.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// loaded adds a batch to the stream. Damaged records are left out, and the fill's exchange waits for their repair.
func (o *outgoing) loaded(from []byte, l *step.Loaded) {
	if l.Err != nil {
		o.fail()
		return
	}
	batch := bulk.Batch[[]step.Row]{Next: from, Last: !l.More}
	if n := len(l.Rows); n > 0 {
		batch.Next = step.PositionAfter(l.Rows[n-1].Bucket, l.Rows[n-1].Key)
	}
	batch.Rows = slices.DeleteFunc(l.Rows, func(r step.Row) bool {
		if r.Damaged {
			o.c.Quarantine.Add(o.partition, r.Bucket, r.Key)
		}
		return r.Damaged || o.c.Quarantine.Has(o.partition, r.Bucket, r.Key)
	})
	batch.Bytes = int(kernel.SizeOf(batch.Rows))
	o.c.Stats().Repair.ReadBytes += uint64(batch.Bytes)
	o.unsynced = append(o.unsynced, len(batch.Rows))
	o.sender.Add(o.c.Mono(), batch)
	o.drive()
}

// fail ends the stream. The next one goes on where the receiver stands.
func (o *outgoing) fail() {
	turnedAway := errors.Is(o.sender.Err(), bulk.ErrRefused) && !o.admitted
	if !turnedAway {
		o.setbacks++
	}
	o.c.failures[o.to] = failure{at: o.c.Mono(), turnedAway: turnedAway}
	o.stop()
}

func (o *outgoing) stop() {
	if o.sender != nil {
		o.sender = nil
		o.admitted = false
		o.unsynced = nil
		o.c.Transfers.Sending.Release()
	}
}

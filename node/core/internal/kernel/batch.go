package kernel

import (
	"iter"
	"slices"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/fifo"
	"github.com/quoratedb/quorate/node/core/internal/overlay"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
)

// batches tracks a shard's batches from the step that opens one until it is durable.
type batches struct {
	open    *step.Batch  // this step's; nil: nothing is staged yet
	touched []*Partition // their counters go into open
	last    uint64       // the newest batch, possibly still open
	durable uint64       // the newest synced batch

	closed      fifo.Queue[*step.Batch] // those that are not durable
	sizes       fifo.Queue[waiter[int]] // the bytes of each batch that is not durable
	stagedBytes int                     // their sum

	ops       fifo.Queue[waiter[uint64]]
	callbacks fifo.Queue[waiter[func()]]

	spare []*step.Batch // durable and emptied, for reuse
}

// maxSpareBatches is more than the steps of a shard between two syncs of a quick disk.
const maxSpareBatches = 8

// waiter is something that waits until the batches up to seq are durable.
type waiter[T any] struct {
	seq  uint64
	what T
}

// pushInOrder keeps q sorted by seq. A waiter may name an older batch than the ones before it.
func pushInOrder[T any](q *fifo.Queue[waiter[T]], w waiter[T]) {
	q.Push(w)
	all := q.Items()
	for i := len(all) - 1; i > 0 && all[i-1].seq > w.seq; i-- {
		all[i], all[i-1] = all[i-1], all[i]
	}
}

// LastSeq returns the newest batch, which may still be open. Once it is durable, so is everything staged until now.
func (k *Kernel) LastSeq() uint64 { return k.batches.last }

// NextSeq returns the batch into which the next staged row will go.
func (k *Kernel) NextSeq() uint64 {
	if k.batches.open != nil {
		return k.batches.last
	}
	return k.batches.last + 1
}

// Durable returns the newest batch that is synced.
func (k *Kernel) Durable() uint64 { return k.batches.durable }

// OverlayFull reports whether writes must be refused until the disk has caught up. Where memory is short, clients are
// refused earlier (CheckRoom): if every node filled up with its own writes, none of them would reach a quorum.
func (k *Kernel) OverlayFull() bool {
	return k.batches.stagedBytes > min(2*k.cfg.StagedBytes, MaxOverlay)
}

// AwaitSync calls the op's OnDurable when batch seq is durable, which may be immediately.
func (k *Kernel) AwaitSync(seq, id uint64) {
	if seq <= k.batches.durable {
		k.Ops.Get(id).OnDurable()
		return
	}
	pushInOrder(&k.batches.ops, waiter[uint64]{seq, id})
}

// WhenDurable calls do when batch seq is durable, which may be immediately.
func (k *Kernel) WhenDurable(seq uint64, do func()) {
	if seq <= k.batches.durable {
		do()
		return
	}
	pushInOrder(&k.batches.callbacks, waiter[func()]{seq, do})
}

// WhenAllDurable calls do when everything staged until now is durable. A Load that begins then sees all of it.
func (k *Kernel) WhenAllDurable(do func()) { k.WhenDurable(k.batches.last, do) }

// StageStrong adds an effect on strong partition p to this step's batch, and returns the batch's seq. size is the
// memory that the effect takes until it is durable, in bytes.
func (k *Kernel) StageStrong(p uint32, w *strong.Write, size int) uint64 {
	batch := k.openBatch()
	batch.Strong = append(batch.Strong, step.StrongWrite{Partition: p, Write: *w})
	k.batches.count(size)
	return batch.Seq
}

// openBatch returns this step's batch, and creates it if necessary.
func (k *Kernel) openBatch() *step.Batch {
	b := &k.batches
	if b.open == nil {
		b.last++
		b.open = b.emptyBatch()
		b.open.Seq = b.last
		b.open.TimeMS = k.now.Cluster.BestMS()
	}
	return b.open
}

// emptyBatch returns a spare batch, or else a new one.
func (b *batches) emptyBatch() *step.Batch {
	n := len(b.spare)
	if n == 0 {
		return &step.Batch{}
	}
	batch := b.spare[n-1]
	b.spare[n-1] = nil
	b.spare = b.spare[:n-1]
	return batch
}

// recycle keeps the arrays of a durable batch for a later one. They are a seventh of what a small write allocates.
func (b *batches) recycle(batch *step.Batch) {
	large := max(cap(batch.Records), cap(batch.Tallies), cap(batch.Strong)) > overlay.MaxSpare
	if large || len(b.spare) == maxSpareBatches {
		return
	}
	clear(batch.Records)
	clear(batch.Strong)
	*batch = step.Batch{Records: batch.Records[:0], Tallies: batch.Tallies[:0], Strong: batch.Strong[:0]}
	b.spare = append(b.spare, batch)
}

// after iterates over the batches that follow seq and are not known to be durable, the open one included.
func (b *batches) after(seq uint64) iter.Seq[*step.Batch] {
	return func(yield func(*step.Batch) bool) {
		for _, batch := range b.closed.Items() {
			if batch.Seq > seq && !yield(batch) {
				return
			}
		}
		if b.open != nil {
			yield(b.open)
		}
	}
}

// ReserveRecords makes room for n further records in this step's batch, if it has one.
func (k *Kernel) ReserveRecords(n int) {
	if batch := k.batches.open; batch != nil {
		batch.Records = slices.Grow(batch.Records, n)
		batch.Tallies = slices.Grow(batch.Tallies, n)
	}
}

// count adds bytes to the size of the open batch.
func (b *batches) count(bytes int) {
	if b.sizes.Len() == 0 || b.sizes.Last().seq != b.last {
		b.sizes.Push(waiter[int]{seq: b.last})
	}
	b.sizes.Last().what += bytes
	b.stagedBytes += bytes
	b.open.Bytes += bytes
}

// closeBatch completes this step's batch with the changed counters, and puts it into the Ready.
func (k *Kernel) closeBatch() {
	b := &k.batches
	if b.open == nil {
		return
	}
	for _, p := range b.touched {
		p.saveCounters(b.open)
	}
	b.touched = b.touched[:0]
	b.closed.Push(b.open)
	k.ready.Batch = b.open
	b.open = nil
}

// MarkDurable records that the batches up to seq are synced. ResumeCallbacks and ResumeOps must follow.
func (c Control) MarkDurable(seq uint64) {
	b := &c.k.batches
	for b.closed.Len() > 0 && (*b.closed.First()).Seq <= seq {
		b.recycle(b.closed.Pop())
	}
	if plant.Is(plant.SyncCountsAhead) {
		seq = min(seq+1, b.last)
	}
	b.durable = max(b.durable, seq)
	c.k.Records.staged.Settle(b.durable)
	c.k.Hints.staged.Settle(b.durable)
	for b.sizes.Len() > 0 && b.sizes.First().seq <= b.durable {
		b.stagedBytes -= b.sizes.Pop().what
	}
}

// ResumeCallbacks calls the functions that WhenDurable has kept for batches that are durable now.
func (c Control) ResumeCallbacks() {
	b := &c.k.batches
	for b.callbacks.Len() > 0 && b.callbacks.First().seq <= b.durable {
		do := b.callbacks.Pop().what
		do()
	}
}

// ResumeOps calls the ops that AwaitSync has kept for batches that are durable now.
func (c Control) ResumeOps() {
	b := &c.k.batches
	for b.ops.Len() > 0 && b.ops.First().seq <= b.durable {
		id := b.ops.Pop().what
		if o := c.k.Ops.Get(id); o != nil {
			o.OnDurable()
		}
	}
}

package converge

import (
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/progress"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// A store that has left a partition drops its records slice by slice, then records that in the ring (V10).
// Until then it cannot own the partition again, because it could bring back values purged in the meantime
// (V9). A store that has no place for one bucket does the same for that bucket (V15).
//
// Hints stay, because they belong to other stores.
const (
	LeaveRows            = 256              // records per slice
	leaveRetry           = 5 * time.Second  // retry delay after a failed read
	leaveProposalTimeout = 15 * time.Second // timeout for a proposal
)

// leaver drops the records that this store no longer owns.
type leaver struct {
	*kernel.Kernel
	repair *repairer

	todo []uint32 // partitions that this store has left
	walk *leaveWalk
}

// leaveWalk drops one partition.
type leaveWalk struct {
	c         *leaver
	id        uint64
	partition *kernel.Partition
	bucket    hashring.BucketID // the bucket to drop; 0: all
	leaves    []uint16          // where that bucket has records; nil: anywhere
	after     antientropy.Pos
	more      bool
	dropped   uint64        // records
	token     uint64        // identifies the final proposal; 0: none yet
	wake      time.Duration // when to try again
}

// onRing finds the partitions to drop under the new ring.
func (c *leaver) onRing() {
	c.todo = c.todo[:0]
	for p := c.Config().Shard; p < len(c.Ring().Partitions); p += c.Config().Shards {
		if _, ok := c.toDrop(uint32(p)); ok {
			c.todo = append(c.todo, uint32(p))
		}
	}
	if w := c.walk; w != nil {
		if bucket, ok := c.toDrop(w.partition.ID()); !ok || bucket != w.bucket {
			w.end()
		}
	}
	c.startNext()
}

// jobs lists the partitions that are still to be dropped.
func (c *leaver) jobs() (jobs []progress.Job) {
	if w := c.walk; w != nil {
		jobs = append(jobs, progress.Job{Task: progress.Drop, Partition: int(w.partition.ID()), Done: w.dropped})
	}
	for _, p := range c.todo {
		if c.walk == nil || c.walk.partition.ID() != p {
			jobs = append(jobs, progress.Job{Task: progress.Drop, Partition: int(p), Queued: true})
		}
	}
	return jobs
}

// toDrop reports whether this store must drop records of p, and of which bucket (0: all).
func (c *leaver) toDrop(p uint32) (bucket hashring.BucketID, ok bool) {
	if c.MustClear(p) {
		return c.Ring().Resizing, true
	}
	partition := &c.Ring().Partitions[p]
	if m := partition.Moving; plant.Is(plant.LeaverDropsEarly) && m != nil && m.Joint && m.From == c.Self() {
		return 0, true
	}
	return 0, kernel.Contains(partition.Left, c.Self())
}

// startNext starts dropping the next partition.
func (c *leaver) startNext() {
	if c.walk != nil || len(c.todo) == 0 || !c.Confirmed() {
		return
	}
	w := &leaveWalk{c: c, partition: c.Partition(c.todo[0])}
	w.bucket, _ = c.toDrop(w.partition.ID())
	c.todo = c.todo[1:]
	c.walk = w
	w.id = c.Ops.Add(w)
	w.findLeaves()
	c.WhenAllDurable(func() { w.read() }) // loads see only durable rows
}

func (w *leaveWalk) read() {
	cost := int64(min(w.partition.Totals().Keys+w.partition.Totals().Tombstones, LeaveRows)) * step.RowCost
	w.c.Pacer.Pay(antientropy.ClassExchange, cost, func() {
		switch {
		case w.c.walk != w:
		case w.c.LoadsFull():
			w.retryIn(leaveRetry)
		default:
			w.c.Load(step.Load{
				Partition: w.partition.ID(),
				MaxRows:   LeaveRows,
				MaxBytes:  step.LoadSliceBytes,
				Query:     step.LeafRowsQuery{After: w.after, Upto: antientropy.End, Bucket: w.bucket, Leaves: w.leaves},
			}, w.loaded)
		}
	})
}

// findLeaves finds the leaves in which the walk's bucket has records, so that it passes over the other buckets. Without
// them it searches all leaves, which only takes longer.
func (w *leaveWalk) findLeaves() {
	if w.bucket == 0 {
		return
	}
	leaves, err := w.partition.LeavesOf(w.bucket)
	if err == nil {
		w.leaves = append([]uint16{}, leaves...) // not nil, which would mean all
	}
}

func (w *leaveWalk) loaded(l *step.Loaded) {
	switch {
	case w.c.walk != w:
		return
	case l.Err != nil:
		w.retryIn(leaveRetry)
		return
	}
	w.dropped += uint64(len(l.Rows))
	w.after = l.Last
	w.more = l.More
	if w.bucket == 0 {
		w.dropAll(l.Rows)
		return
	}
	rows := l.Rows
	if plant.Is(plant.ResizeKeepsRecords) {
		rows = nil
	}
	w.c.Records.WarmSummaries(w.partition.ID(), rows, func() {
		if w.c.walk == w {
			w.dropBucket(rows)
		}
	})
}

// dropBucket reads each record it drops, to keep the bucket's totals correct.
func (w *leaveWalk) dropBucket(rows []step.Row) {
	bucket, _ := w.c.Ring().BucketByID(w.bucket) // deleting the bucket ends the walk
	for i := range rows {
		key, hash := rows[i].Key, protocol.Hash(bucket.Name, rows[i].Key)
		old, _, err := w.c.Records.Summary(w.partition.ID(), w.bucket, key)
		if err == nil {
			w.c.Records.Stage(w.partition, w.bucket, key, hash, old, nil)
		} else {
			w.c.Records.StageGone(w.partition, &rows[i])
			w.partition.Scrub.Soon = true // the totals still include it
		}
	}
	w.c.AwaitSync(w.c.LastSeq(), w.id)
}

// dropAll clears the totals at the end, so it need not read the records.
func (w *leaveWalk) dropAll(rows []step.Row) {
	for i := range rows {
		if w.knows(rows[i].Bucket) {
			w.c.Records.StageGone(w.partition, &rows[i])
		}
	}
	for _, b := range w.partition.Buckets() {
		if !w.more && w.knows(b) {
			w.partition.ClearBucket(b)
		}
	}
	w.c.AwaitSync(w.c.LastSeq(), w.id)
}

// knows reports whether the ring has or had the bucket. One that it does not know yet keeps its rows (D10).
func (w *leaveWalk) knows(b hashring.BucketID) bool {
	_, exists := w.c.Ring().BucketByID(b)
	return exists || w.c.Ring().Deleted(b)
}

// OnDurable continues with the next slice, or proposes completion.
func (w *leaveWalk) OnDurable() {
	if w.c.walk != w || w.token != 0 {
		return
	}
	if w.more {
		w.read()
		return
	}
	w.propose()
}

func (w *leaveWalk) propose() {
	w.token = w.c.Ops.NewID()
	w.retryIn(leaveProposalTimeout)
	kind := hashring.PlaceDropped
	if w.bucket != 0 {
		kind = hashring.PlaceCleared
	}
	w.c.Propose(step.Proposal{Token: w.token, Place: &hashring.PlaceChange{
		Partition: w.partition.ID(),
		Epoch:     w.c.Ring().Partitions[w.partition.ID()].PlanEpoch(),
		Kind:      kind,
		From:      w.c.Self(),
	}})
}

// onDecided handles a proposal's result and reports whether it belonged to the walk.
func (c *leaver) onDecided(d *step.Decided) bool {
	w := c.walk
	if w == nil || w.token != d.Token {
		return false
	}
	if !d.Applied { // usually the ring has changed; if applied, the new ring ends the walk
		w.retryIn(fillEvery)
	}
	return true
}

func (w *leaveWalk) end() {
	w.c.Ops.Remove(w.id)
	if w.c.walk == w {
		w.c.walk = nil
	}
}

func (w *leaveWalk) retryIn(in time.Duration) {
	w.wake = w.c.Mono() + in
	w.c.SetTimer(w.wake, w.id, kernel.TimerDeadline)
}

func (w *leaveWalk) OnTimer(_ kernel.TimerKind) {
	switch {
	case w.c.walk != w, w.c.Mono() < w.wake: // a later timer is pending
	case w.token == 0:
		w.read()
	default:
		w.propose()
	}
}

func (w *leaveWalk) OnMessage(step.Message) {}
func (w *leaveWalk) OnDown(hashring.SID)    {}

func (w *leaveWalk) Activity() string { return "walks of partitions that were left" }

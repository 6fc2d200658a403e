package core

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// A store that has left a partition drops its records slice by slice, then records that in the ring (V10).
// Until then it cannot own the partition again, because it could bring back values purged in the meantime
// (V9). A store that has no place for one bucket does the same for that bucket (V15).
//
// Hints stay, because they belong to other stores.
const (
	leaveRows            = 256              // records per slice
	leaveRetry           = 5 * time.Second  // retry delay after a failed read
	leaveProposalTimeout = 15 * time.Second // timeout for a proposal
)

// leaver drops the records that this store no longer owns.
type leaver struct {
	*kernel
	repair *repairer

	todo []uint32 // partitions that this store has left
	walk *leaveWalk
}

// leaveWalk drops one partition.
type leaveWalk struct {
	c      *leaver
	id     uint64
	part   *part
	bucket hashring.BucketID // the bucket to drop; 0: all
	after  antientropy.Pos
	more   bool
	token  uint64        // identifies the final proposal; 0: none yet
	wake   time.Duration // when to try again

	miscounted bool // an unreadable record was dropped, so the counters still include it
}

// onRing finds the partitions to drop under the new ring.
func (c *leaver) onRing() {
	c.todo = c.todo[:0]
	for p := c.cfg.Shard; p < len(c.ring.Partitions); p += c.cfg.Shards {
		if _, ok := c.toDrop(uint32(p)); ok {
			c.todo = append(c.todo, uint32(p))
		}
	}
	if w := c.walk; w != nil {
		if bucket, ok := c.toDrop(w.part.id); !ok || bucket != w.bucket {
			w.end()
		}
	}
	c.startNext()
}

// toDrop reports whether this store must drop records of p, and of which bucket (0: all).
func (c *leaver) toDrop(p uint32) (bucket hashring.BucketID, ok bool) {
	if c.clears(p) {
		return c.ring.Resizing, true
	}
	part := &c.ring.Partitions[p]
	return 0, isIn(part.Left, c.cfg.Self) || plant.Is(plant.LeaverDropsEarly) && part.Moving != nil && part.Moving.Joint && part.Moving.From == c.cfg.Self
}

// startNext starts dropping the next partition.
func (c *leaver) startNext() {
	if c.walk != nil || len(c.todo) == 0 || !c.confirmed {
		return
	}
	w := &leaveWalk{c: c, part: c.part(c.todo[0])}
	w.bucket, _ = c.toDrop(w.part.id)
	c.todo = c.todo[1:]
	c.walk, w.id = w, c.addOp(w)
	c.whenDurable(c.lastSeq, func() { w.read() }) // loads see only durable rows
}

func (w *leaveWalk) read() {
	cost := int64(min(w.part.counters.Keys+w.part.counters.Tombstones, leaveRows)) * step.RowCost
	w.c.pay(antientropy.ClassExchange, cost, func() {
		switch {
		case w.c.walk != w:
		case len(w.c.loads) >= MaxLoads:
			w.retryIn(leaveRetry)
		default:
			w.c.load(step.Load{Kind: step.LoadLeafRows, Partition: w.part.id, LeafAfter: w.after, LeafUpto: antientropy.End, MaxRows: leaveRows, MaxBytes: step.LoadSliceBytes},
				func(l *step.Loaded) { w.loaded(l) })
		}
	})
}

func (w *leaveWalk) loaded(l *step.Loaded) {
	switch {
	case w.c.walk != w:
		return
	case l.Err != nil:
		w.retryIn(leaveRetry)
		return
	}
	w.after, w.more = l.Last, l.More
	if w.bucket == 0 {
		w.dropAll(l.Rows)
		return
	}
	rows := slices.DeleteFunc(l.Rows, func(r step.Row) bool { return r.Bucket != w.bucket || plant.Is(plant.ResizeKeepsRecords) })
	w.c.warmSummaries(w.part.id, rows, func() {
		if w.c.walk == w {
			w.dropBucket(rows)
		}
	})
}

// dropBucket reads each record it drops, to keep the counters correct for the other buckets.
func (w *leaveWalk) dropBucket(rows []step.Row) {
	bucket, _ := w.c.ring.BucketByID(w.bucket) // deleting the bucket ends the walk
	for i := range rows {
		key, hash := rows[i].Key, protocol.Hash(bucket.Name, rows[i].Key)
		old, _, err := w.c.summary(w.part.id, w.bucket, key)
		w.miscounted = w.miscounted || err != nil
		w.c.stageRecord(w.part, w.bucket, key, hash, old, nil)
	}
	if w.miscounted && !w.more {
		w.c.repair.recount(w.part)
	}
	w.c.awaitSync(w.c.lastSeq, w.id)
}

// dropAll zeroes the counters at the end, so it need not read the records.
func (w *leaveWalk) dropAll(rows []step.Row) {
	seq := w.c.lastSeq
	for i := range rows {
		r := &rows[i]
		if _, ok := w.c.ring.BucketByID(r.Bucket); ok || w.c.ring.Deleted(r.Bucket) {
			seq = w.c.stageGone(w.part, r.Bucket, r.Key, r.Leaf)
		}
	}
	if n := &w.part.counters; !w.more && n.Keys+n.Tombstones+n.Bytes+n.Expiring > 0 {
		n.Keys, n.Tombstones, n.Bytes, n.Expiring = 0, 0, 0, 0
		seq = w.c.openBatch().Seq
		w.c.touch(w.part)
	}
	w.c.awaitSync(seq, w.id)
}

// onDurable continues with the next slice, or proposes completion.
func (w *leaveWalk) onDurable() {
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
	w.token = w.c.nextID()
	w.retryIn(leaveProposalTimeout)
	kind := hashring.PlaceDropped
	if w.bucket != 0 {
		kind = hashring.PlaceCleared
	}
	w.c.ready.Proposals = append(w.c.ready.Proposals, step.Proposal{Token: w.token, Place: &hashring.PlaceChange{Partition: w.part.id,
		Epoch: w.c.ring.Partitions[w.part.id].PlanEpoch(), Kind: kind, From: w.c.cfg.Self}})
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
	delete(w.c.ops, w.id)
	if w.c.walk == w {
		w.c.walk = nil
	}
}

func (w *leaveWalk) retryIn(in time.Duration) {
	w.wake = w.c.now.Mono + in
	w.c.timers.add(w.wake, w.id, timerDeadline)
}

func (w *leaveWalk) onTimer(_ timerKind) {
	switch {
	case w.c.walk != w, w.c.now.Mono < w.wake: // a later timer is pending
	case w.token == 0:
		w.read()
	default:
		w.propose()
	}
}

func (w *leaveWalk) onMessage(*step.Message) {}
func (w *leaveWalk) onDown(hashring.SID)     {}

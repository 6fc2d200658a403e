package core

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// A store that has left a partition drops its records slice by slice, then records that in the ring (V10).
// Until then it cannot own the partition again, because it could bring back values purged in the meantime
// (V9). A store that has no place for one bucket does the same for that bucket (V15).
//
// Hints stay, because they belong to other stores.
const (
	leaveRows  = 256              // records per slice
	leaveAgain = 5 * time.Second  // retry delay after a failed read
	leaveLost  = 15 * time.Second // timeout for a proposal
)

// leaving drops the records that this store no longer owns.
type leaving struct {
	todo []uint32 // partitions that this store has left
	walk *leaveWalk
}

// leaveWalk drops one partition.
type leaveWalk struct {
	id     uint64
	part   *part
	bucket hashring.BucketID // the bucket to drop; 0: all
	after  antientropy.Pos
	more   bool
	token  uint64        // identifies the final proposal; 0: none yet
	wake   time.Duration // when to try again

	miscounted bool // an unreadable record was dropped, so the counters still include it
}

// leaveRing finds the partitions to drop under the new ring.
func (c *Core) leaveRing() {
	l := &c.leave
	l.todo = l.todo[:0]
	for p := c.cfg.Shard; p < len(c.ring.Partitions); p += c.cfg.Shards {
		if _, ok := c.toDrop(uint32(p)); ok {
			l.todo = append(l.todo, uint32(p))
		}
	}
	if w := l.walk; w != nil {
		if bucket, ok := c.toDrop(w.part.id); !ok || bucket != w.bucket {
			w.end(c)
		}
	}
	c.leaveNext()
}

// clears reports whether this store must drop its records of the bucket being resized.
func (c *Core) clears(p uint32) bool {
	part := &c.ring.Partitions[p]
	return part.Resize.Stage == hashring.ResizeClear && part.ResizeStore() == c.cfg.Self
}

// toDrop reports whether this store must drop records of p, and of which bucket (0: all).
func (c *Core) toDrop(p uint32) (bucket hashring.BucketID, ok bool) {
	if c.clears(p) {
		return c.ring.Resizing, true
	}
	part := &c.ring.Partitions[p]
	return 0, isIn(part.Left, c.cfg.Self) || plant.Is(plant.LeaverDropsEarly) && part.Moving != nil && part.Moving.Joint && part.Moving.From == c.cfg.Self
}

// leaveNext starts dropping the next partition.
func (c *Core) leaveNext() {
	l := &c.leave
	if l.walk != nil || len(l.todo) == 0 || !c.confirmed {
		return
	}
	w := &leaveWalk{part: c.part(l.todo[0])}
	w.bucket, _ = c.toDrop(w.part.id)
	l.todo = l.todo[1:]
	l.walk, w.id = w, c.addOp(w)
	c.whenDurable(c.lastSeq, func() { w.read(c) }) // loads see only durable rows
}

func (w *leaveWalk) read(c *Core) {
	cost := int64(min(w.part.counters.Keys+w.part.counters.Tombstones, leaveRows)) * RowCost
	c.pay(antientropy.ClassExchange, cost, func() {
		switch {
		case c.leave.walk != w:
		case len(c.loads) >= MaxLoads:
			w.again(c, leaveAgain)
		default:
			c.load(Load{Kind: LoadLeafRows, Partition: w.part.id, LeafAfter: w.after, LeafUpto: antientropy.End, MaxRows: leaveRows, MaxBytes: LoadSliceBytes},
				func(l *Loaded) { w.loaded(c, l) })
		}
	})
}

func (w *leaveWalk) loaded(c *Core, l *Loaded) {
	switch {
	case c.leave.walk != w:
		return
	case l.Err != nil:
		w.again(c, leaveAgain)
		return
	}
	w.after, w.more = l.Last, l.More
	if w.bucket == 0 {
		w.dropAll(c, l.Rows)
		return
	}
	rows := slices.DeleteFunc(l.Rows, func(r Row) bool { return r.Bucket != w.bucket || plant.Is(plant.ResizeKeepsRecords) })
	c.warmSummaries(w.part.id, rows, func() {
		if c.leave.walk == w {
			w.dropBucket(c, rows)
		}
	})
}

// dropBucket reads each record it drops, to keep the counters correct for the other buckets.
func (w *leaveWalk) dropBucket(c *Core, rows []Row) {
	bucket, _ := c.ring.BucketByID(w.bucket) // deleting the bucket ends the walk
	for i := range rows {
		key, hash := rows[i].Key, hashring.Hash(bucket.Name, rows[i].Key)
		old, _, err := c.summary(w.part.id, w.bucket, key)
		w.miscounted = w.miscounted || err != nil
		c.stageRecord(w.part, w.bucket, key, hash, old, nil)
	}
	if w.miscounted && !w.more {
		c.recount(w.part)
	}
	c.awaitSync(c.lastSeq, w.id)
}

// dropAll zeroes the counters at the end, so it need not read the records.
func (w *leaveWalk) dropAll(c *Core, rows []Row) {
	seq := c.lastSeq
	for i := range rows {
		r := &rows[i]
		if _, ok := c.ring.BucketByID(r.Bucket); ok || c.ring.Deleted(r.Bucket) {
			seq = c.stageGone(w.part, r.Bucket, r.Key, r.Leaf)
		}
	}
	if n := &w.part.counters; !w.more && n.Keys+n.Tombstones+n.Bytes+n.Expiring > 0 {
		n.Keys, n.Tombstones, n.Bytes, n.Expiring = 0, 0, 0, 0
		seq = c.open().Seq
		c.touch(w.part)
	}
	c.awaitSync(seq, w.id)
}

// onDurable continues with the next slice, or proposes completion.
func (w *leaveWalk) onDurable(c *Core) {
	if c.leave.walk != w || w.token != 0 {
		return
	}
	if w.more {
		w.read(c)
		return
	}
	w.propose(c)
}

func (w *leaveWalk) propose(c *Core) {
	c.lastOp++
	w.token = uint64(c.cfg.Shard)<<56 | c.lastOp
	w.again(c, leaveLost)
	kind := hashring.PlaceDropped
	if w.bucket != 0 {
		kind = hashring.PlaceCleared
	}
	c.ready.Proposals = append(c.ready.Proposals, Proposal{Token: w.token, Place: &hashring.PlaceChange{Partition: w.part.id,
		Epoch: c.ring.Partitions[w.part.id].PlanEpoch(), Kind: kind, From: c.cfg.Self}})
}

// left handles a proposal's result and reports whether it belonged to the walk.
func (c *Core) left(d *Decided) bool {
	w := c.leave.walk
	if w == nil || w.token != d.Token {
		return false
	}
	if !d.Applied { // usually the ring has changed; if applied, the new ring ends the walk
		w.again(c, fillEvery)
	}
	return true
}

func (w *leaveWalk) end(c *Core) {
	delete(c.ops, w.id)
	if c.leave.walk == w {
		c.leave.walk = nil
	}
}

func (w *leaveWalk) again(c *Core, in time.Duration) {
	w.wake = c.now.Mono + in
	c.timers.add(w.wake, w.id, timerDeadline)
}

func (w *leaveWalk) onTimer(c *Core, _ timerKind) {
	switch {
	case c.leave.walk != w, c.now.Mono < w.wake: // a later timer is pending
	case w.token == 0:
		w.read(c)
	default:
		w.propose(c)
	}
}

func (w *leaveWalk) onMessage(*Core, *Message)  {}
func (w *leaveWalk) onDown(*Core, hashring.SID) {}

package core

import (
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// A store that has left a partition drops what it held of it, slice by slice, and then has
// the ring say so (V10). Until then it gets no place there again: a value that was purged
// while it had no part would come back with it (V9).
//
// The hints that it keeps for owners stay: they are not its own data.
const (
	leaveRows  = 256              // records a slice
	leaveAgain = 5 * time.Second  // after a slice that could not be read
	leaveLost  = 15 * time.Second // a proposal that nothing is heard of
)

// leaving is what a shard has to drop.
type leaving struct {
	todo []uint32 // partitions that this store has left
	walk *leaveWalk
}

// leaveWalk drops one partition.
type leaveWalk struct {
	id    uint64
	part  *part
	after antientropy.Pos
	more  bool
	token uint64        // of the proposal, once all is gone; 0: none
	wake  time.Duration // when to try again
}

// leaveRing looks what a newer ring has this store leave.
func (c *Core) leaveRing() {
	l := &c.leave
	l.todo = l.todo[:0]
	for p := c.cfg.Shard; p < len(c.ring.Partitions); p += c.cfg.Shards {
		if c.leaves(uint32(p)) {
			l.todo = append(l.todo, uint32(p))
		}
	}
	if l.walk != nil && !c.leaves(l.walk.part.id) {
		l.walk.end(c)
	}
	c.leaveNext()
}

func (c *Core) leaves(p uint32) bool {
	part := &c.ring.Partitions[p]
	return isIn(part.Left, c.cfg.Self) || plant.Is(plant.LeaverDropsEarly) && part.Moving != nil && part.Moving.Joint && part.Moving.From == c.cfg.Self
}

// leaveNext begins with the next partition.
func (c *Core) leaveNext() {
	l := &c.leave
	if l.walk != nil || len(l.todo) == 0 || !c.confirmed {
		return
	}
	w := &leaveWalk{part: c.part(l.todo[0])}
	l.todo = l.todo[1:]
	l.walk, w.id = w, c.addOp(w)
	c.whenDurable(c.lastSeq, func() { w.read(c) }) // what is staged is in the rows then
}

func (w *leaveWalk) read(c *Core) {
	cost := int64(min(w.part.counters.Keys+w.part.counters.Tombstones, leaveRows)) * rowCost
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
	seq := c.lastSeq
	for i := range l.Rows {
		r := &l.Rows[i]
		if bucket, ok := c.ring.BucketByID(r.Bucket); ok { // what is left of deleted buckets is nobody's
			seq = c.stageGone(w.part, r.Bucket, r.Key, hashring.Hash(bucket.Name, r.Key))
		}
	}
	w.after, w.more = l.Last, l.More
	if n := &w.part.counters; !w.more && n.Keys+n.Tombstones+n.Bytes+n.Expiring > 0 {
		n.Keys, n.Tombstones, n.Bytes, n.Expiring = 0, 0, 0, 0
		seq = c.open().Seq
		c.touch(w.part)
	}
	c.awaitSync(seq, w.id)
}

// onDurable: the slice is gone; the next one, or the end.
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
	c.ready.Proposals = append(c.ready.Proposals, Proposal{Token: w.token, Place: &hashring.PlaceChange{Partition: w.part.id,
		Epoch: c.ring.Partitions[w.part.id].PlanEpoch(), Kind: hashring.PlaceDropped, From: c.cfg.Self}})
}

// left tells what became of a proposal; false: it was none of these.
func (c *Core) left(d *Decided) bool {
	w := c.leave.walk
	if w == nil || w.token != d.Token {
		return false
	}
	if !d.Applied { // mostly because the ring has gone on; else it will say so, which ends the walk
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
	case c.leave.walk != w, c.now.Mono < w.wake: // a later one is set
	case w.token == 0:
		w.read(c)
	default:
		w.propose(c)
	}
}

func (w *leaveWalk) onMessage(*Core, *Message)  {}
func (w *leaveWalk) onDown(*Core, hashring.SID) {}

package core

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// A read holds what has come from this store and others until it is answered, and a listing
// with values holds rows of every partition. How large a value is shows only once it is
// there, so reads are counted, and weighed by the values that were read lately. While they
// hold as much as they may, the next ones wait for their turn, within their deadlines.
// A read that takes long, since a replica is silent, is not waited for.

const (
	// maxReading bounds the bytes that the reads of a store hold, all shards together. What
	// another node has to send waits in an outbox of the same size, and what does not fit
	// there is dropped.
	maxReading = 16 << 20
	// turnFor is how long a read keeps others waiting, at least; at most twice that.
	turnFor = lateAfter
)

type turns struct {
	most    int    // bytes of this shard
	size    int    // of a value: the average of those read lately
	span    int64  // the time now, in units of turnFor
	running [2]int // keys whose reads began in this span, and in the one before
	leaving int    // keys answered in this step: their values are still here
	waiting fifo[*turn]
}

// place is what a read takes of its shard's turns.
type place struct {
	keys int
	span int64
}

func newTurns(shards int) turns { return turns{most: maxReading / max(1, shards)} }

// begin starts a step: what the one before has answered has left, and reads that began
// long ago are not counted any more.
func (t *turns) begin(now time.Duration) {
	t.leaving = 0
	span := int64(now / turnFor)
	for s := max(t.span+1, span-1); s <= span; s++ {
		t.running[s%2] = 0
	}
	t.span = span
}

// saw takes the size of a value into account.
func (t *turns) saw(n int) { t.size += (n - t.size) / 8 }

func (t *turns) keys() int { return t.running[0] + t.running[1] + t.leaving }

// take counts n keys in if they may be read now. A listing leaves others half of the room.
func (t *turns) take(n int) (p place, ok bool) {
	n = min(n, max(1, t.most/2/max(1, t.size)))
	if held := t.keys(); held > 0 && (held+n)*t.size > t.most {
		return p, false
	}
	t.running[t.span%2] += n
	return place{n, t.span}, true
}

func (t *turns) leave(p place) {
	if p.span >= t.span-1 {
		t.running[p.span%2] -= p.keys
		t.leaving += p.keys
	}
}

// slices is how many partitions a listing with values may ask at a time, for so many rows each.
func (t *turns) slices(rows int) int {
	return max(1, t.most/max(1, t.size, min(rows*t.size, LoadSliceBytes)))
}

// deadline is when the next turn may come if nothing else happens; 0: nobody waits.
func (t *turns) deadline(now time.Duration) time.Duration {
	switch {
	case t.waiting.len() == 0:
		return 0
	case t.leaving > 0:
		return max(1, now) // at once
	}
	return time.Duration(t.span+1) * turnFor
}

// turn is a read that waits.
type turn struct {
	id       uint64
	origin   origin
	req      *Request
	keys     int
	deadline time.Duration
}

// keysOf is how many values a client's request may hold at a time; 0: it reads none.
func (c *Core) keysOf(r *Request) int {
	switch {
	case r.Op == OpGet, r.Op == OpDelete && !r.HasContext:
		return 1
	case r.Op == OpList && r.List.Values:
		return len(c.ring.Partitions)
	}
	return 0
}

// takeTurn counts a client's read in; false: it waits, and is begun later.
func (c *Core) takeTurn(to *origin, r *Request) bool {
	n := c.keysOf(r)
	if n == 0 {
		return true
	}
	if c.turns.waiting.len() == 0 {
		if p, ok := c.turns.take(n); ok {
			to.place = p
			return true
		}
	}
	t := &turn{origin: *to, req: r, keys: n, deadline: c.deadlineOf(r)}
	t.id = c.addOp(t)
	c.timers.add(t.deadline, t.id, timerDeadline)
	c.turns.waiting.push(t)
	c.stats.ReadsWaited++
	return false
}

// nextTurns begins the reads whose turn it is.
func (c *Core) nextTurns() {
	for q := &c.turns.waiting; q.len() > 0; q.pop() {
		t := *q.first()
		if c.ops[t.id] == nil {
			continue // its deadline has passed
		}
		p, ok := c.turns.take(t.keys)
		if !ok {
			return
		}
		delete(c.ops, t.id)
		t.origin.place = p
		c.anew(t.origin, t.req, t.deadline)
	}
}

// endTurn is called for every answer to a client here.
func (c *Core) endTurn(to *origin, r *Reply) {
	if to.place.keys == 0 {
		return
	}
	c.turns.leave(to.place)
	switch {
	case r.Code != OK && r.Code != KeyNotFound: // that says nothing of the value
	case r.List != nil: // its rows were seen as they came
	case r.Strong != nil:
		c.turns.saw(bytesOf(nil, r.Strong.Value))
	default:
		c.turns.saw(r.Object.Size())
	}
}

func (t *turn) onTimer(c *Core, _ timerKind) {
	delete(c.ops, t.id)
	c.refuse(t.origin, t.req, 0, Overloaded, "this node is reading as many large values as it may")
}

func (t *turn) onMessage(*Core, *Message)  {}
func (t *turn) onDurable(*Core)            {}
func (t *turn) onDown(*Core, hashring.SID) {}

// size is about what the row's value takes.
func (r *Row) size() int { return bytesOf(r.Object, r.Strong) }

func bytesOf(o *version.Object, s *strong.Value) int {
	n := o.Size()
	if s != nil {
		n += len(s.Data)
	}
	return n
}

package core

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Reads take turns, to bound their memory. A read holds its replies until it is answered, and a listing
// with values holds rows of every partition. Sizes are not known in advance, so each read is charged the
// average size of recent values. When the budget is used up, further reads wait, within their deadlines. A
// read that is stuck on a silent replica stops counting.

const (
	// maxReading limits the bytes held by reads, over all shards of a store. It matches a peer's outbox,
	// which drops replies that do not fit.
	maxReading = 16 << 20
	// A read counts against the budget for one to two times turnFor.
	turnFor = lateAfter
)

type turns struct {
	budget  int    // this shard's budget in bytes
	size    int    // moving average of value sizes
	span    int64  // the current time, in units of turnFor
	running [2]int // keys whose reads began in this span, and in the one before
	leaving int    // keys answered in this step, whose values are still in memory
	waiting fifo[*turn]
}

// reservation is one read's share of the budget.
type reservation struct {
	keys int
	span int64
}

func newTurns(shards int) turns { return turns{budget: maxReading / max(1, shards)} }

// begin starts a step. It releases the reads answered in the previous step and those that are too old.
func (t *turns) begin(now time.Duration) {
	t.leaving = 0
	span := int64(now / turnFor)
	for s := max(t.span+1, span-1); s <= span; s++ {
		t.running[s%2] = 0
	}
	t.span = span
}

// observe updates the average with a value of n bytes.
func (t *turns) observe(n int) { t.size += (n - t.size) / 8 }

func (t *turns) keys() int { return t.running[0] + t.running[1] + t.leaving }

// take reserves budget for n keys, if available. A listing reserves at most half of the budget.
func (t *turns) take(n int) (p reservation, ok bool) {
	n = min(n, max(1, t.budget/2/max(1, t.size)))
	if held := t.keys(); held > 0 && (held+n)*t.size > t.budget {
		return p, false
	}
	t.running[t.span%2] += n
	return reservation{n, t.span}, true
}

func (t *turns) release(p reservation) {
	if p.span >= t.span-1 {
		t.running[p.span%2] -= p.keys
		t.leaving += p.keys
	}
}

// slices returns how many partitions a listing with values may ask at a time, given the rows per slice.
func (t *turns) slices(rows int) int {
	return max(1, t.budget/max(1, t.size, min(rows*t.size, step.LoadSliceBytes)))
}

// deadline returns when a waiting read may next be admitted, or 0 if none is waiting.
func (t *turns) deadline(now time.Duration) time.Duration {
	switch {
	case t.waiting.len() == 0:
		return 0
	case t.leaving > 0:
		return max(1, now) // at once
	}
	return time.Duration(t.span+1) * turnFor
}

// turn is a read that waits for budget.
type turn struct {
	k        *kernel
	id       uint64
	origin   origin
	req      *step.Request
	keys     int
	deadline time.Duration
}

// keysOf returns how many values a request may hold at a time.
func (k *kernel) keysOf(r *step.Request) int {
	switch {
	case r.Op == protocol.OpGet, r.Op == protocol.OpDelete && !r.HasContext:
		return 1
	case r.Op == protocol.OpList && r.List.Values:
		return len(k.ring.Partitions)
	case r.Op == protocol.OpAtomic && readsValues(r):
		return len(r.Steps) // as in the average, a step without a value counts
	}
	return 0
}

// takeTurn reports whether a client's request can start now, and queues it otherwise.
func (k *kernel) takeTurn(to *origin, r *step.Request) bool {
	n := k.keysOf(r)
	if n == 0 {
		return true
	}
	if k.turns.waiting.len() == 0 {
		if p, ok := k.turns.take(n); ok {
			to.reserved = p
			return true
		}
	}
	t := &turn{k: k, origin: *to, req: r, keys: n, deadline: k.deadlineOf(r)}
	t.id = k.addOp(t)
	k.timers.add(t.deadline, t.id, timerDeadline)
	k.turns.waiting.push(t)
	k.stats.ReadsWaited++
	return false
}

// endTurn releases a request's budget. It is called for every reply to a local client.
func (k *kernel) endTurn(to *origin, r *step.Reply) {
	if to.reserved.keys == 0 {
		return
	}
	k.turns.release(to.reserved)
	switch {
	case !r.Answered(): // errors reveal no size
	case r.List != nil: // its rows were counted on arrival
	case r.Strong != nil && r.Strong.Values != nil:
		total := 0
		for _, v := range r.Strong.Values {
			total += step.BytesOf(nil, v)
		}
		for range r.Strong.Values { // one by one, the last steps would hide a large value in the first
			k.turns.observe(total / len(r.Strong.Values))
		}
	case r.Strong != nil:
		k.turns.observe(step.BytesOf(nil, r.Strong.Value))
	default:
		k.turns.observe(r.Object.Size())
	}
}

const noTurn = "this node has reached its limit on concurrent reads of large values"

func (t *turn) onTimer(_ timerKind) {
	delete(t.k.ops, t.id)
	t.k.refuse(t.origin, t.req, 0, protocol.Overloaded, noTurn)
}

func (t *turn) onMessage(*step.Message) {}
func (t *turn) onDurable()              {}
func (t *turn) onDown(hashring.SID)     {}

// readsValues reports whether any step of a batch returns a value.
func readsValues(r *step.Request) bool {
	return slices.ContainsFunc(r.Steps, func(step step.Request) bool { return step.Op == protocol.OpGet })
}

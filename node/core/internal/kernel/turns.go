package kernel

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/fifo"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const (
	// MaxReading limits the bytes held by reads, over all shards of a store. It matches a peer's outbox,
	// which drops replies that do not fit.
	MaxReading = 16 << 20
	// A read counts against the budget for one to two times TurnFor.
	TurnFor = LateAfter
)

// Turns makes reads take turns, to bound their memory. A read holds its replies until it is answered, and a listing
// with values holds rows of every partition. Sizes are not known in advance, so each read is charged the
// average size of recent values. When the budget is used up, further reads wait, within their deadlines. A
// read that is stuck on a silent replica stops counting.
type Turns struct {
	k       *Kernel
	budget  int    // this shard's budget in bytes
	size    int    // moving average of value sizes
	span    int64  // the current time, in units of TurnFor
	running [2]int // keys whose reads began in this span, and in the one before
	leaving int    // keys answered in this step, whose values are still in memory
	waiting fifo.Queue[*turn]
}

// reservation is one read's share of the budget.
type reservation struct {
	keys int
	span int64
}

// begin starts a step. It releases the reads answered in the previous step and those that are too old.
func (t *Turns) begin(now time.Duration) {
	t.leaving = 0
	span := int64(now / TurnFor)
	for s := max(t.span+1, span-1); s <= span; s++ {
		t.running[s%2] = 0
	}
	t.span = span
}

// Observe updates the average with a value of n bytes.
func (t *Turns) Observe(n int) { t.size += (n - t.size) / 8 }

// ValueSize returns the average size of recent values, in bytes.
func (t *Turns) ValueSize() int { return t.size }

// Held returns how many values count against the budget now.
func (t *Turns) Held() int { return t.running[0] + t.running[1] + t.leaving }

// Slices returns how many partitions a listing with values may ask at a time, given the rows per slice.
func (t *Turns) Slices(rows int) int {
	sliceBytes := max(1, t.size, min(rows*t.size, step.LoadSliceBytes))
	return max(1, t.budget/sliceBytes)
}

// Take reports whether a client's request can start now. Otherwise it queues the request, which then starts
// through Control.StartWaitingReads or is refused at its deadline.
func (t *Turns) Take(to *Origin, r *step.Request) bool {
	keys := t.keysOf(r)
	if keys == 0 {
		return true
	}
	if t.waiting.Len() == 0 && t.reserve(to, keys) {
		return true
	}
	k := t.k
	w := &turn{k: k, origin: *to, req: r, keys: keys, deadline: k.DeadlineOf(r)}
	w.id = k.Ops.Add(w)
	k.SetTimer(w.deadline, w.id, TimerDeadline)
	t.waiting.Push(w)
	k.stats.ReadsWaited++
	return false
}

// StartWaitingReads passes the queued reads that fit the budget to start, each with the time that it has left.
func (c Control) StartWaitingReads(start func(Origin, *step.Request)) {
	for queue := &c.k.Turns.waiting; queue.Len() > 0; queue.Pop() {
		w := *queue.First()
		if !c.k.Ops.Has(w.id) {
			continue // its deadline has passed
		}
		if !c.k.Turns.reserve(&w.origin, w.keys) {
			return
		}
		c.k.Ops.Remove(w.id)
		r := *w.req
		r.Timeout = c.k.TimeLeft(w.deadline)
		start(w.origin, &r)
	}
}

// keysOf returns how many values a request may hold at a time.
func (t *Turns) keysOf(r *step.Request) int {
	switch {
	case r.Op == protocol.OpGet, r.Op == protocol.OpDelete && !r.HasContext:
		return 1
	case r.Op == protocol.OpList && r.List.Values:
		return len(t.k.ring.Partitions)
	case r.Op == protocol.OpAtomic && slices.ContainsFunc(r.Steps, func(s step.Request) bool { return s.Op == protocol.OpGet }):
		return len(r.Steps) // as in the average, a step without a value counts
	}
	return 0
}

// reserve takes budget for some keys, and reports whether it was available. A listing takes at most half of it.
func (t *Turns) reserve(to *Origin, keys int) bool {
	keys = min(keys, max(1, t.budget/2/max(1, t.size)))
	held := t.Held()
	if held > 0 && (held+keys)*t.size > t.budget {
		return false
	}
	t.running[t.span%2] += keys
	to.reserved = reservation{keys: keys, span: t.span}
	return true
}

// end releases a request's budget, and learns the sizes in its reply. It is called for every reply to a local client.
func (t *Turns) end(to *Origin, r *step.Reply) {
	reserved := to.reserved
	if reserved.keys == 0 {
		return
	}
	if reserved.span >= t.span-1 {
		t.running[reserved.span%2] -= reserved.keys
		t.leaving += reserved.keys
	}
	switch {
	case !r.Answered(): // errors reveal no size
	case r.List != nil: // its rows were counted on arrival
	case r.Strong != nil && r.Strong.Values != nil:
		total := 0
		for _, v := range r.Strong.Values {
			total += step.BytesOf(nil, v)
		}
		for range r.Strong.Values { // one by one, the last steps would hide a large value in the first
			t.Observe(total / len(r.Strong.Values))
		}
	case r.Strong != nil:
		t.Observe(step.BytesOf(nil, r.Strong.Value))
	default:
		t.Observe(r.Object.Size())
	}
}

// deadline returns when a waiting read may next be admitted, or 0 if none is waiting.
func (t *Turns) deadline(now time.Duration) time.Duration {
	switch {
	case t.waiting.Len() == 0:
		return 0
	case t.leaving > 0:
		return max(1, now) // at once
	}
	return time.Duration(t.span+1) * TurnFor
}

// turn is a read that waits for budget.
type turn struct {
	k        *Kernel
	id       uint64
	origin   Origin
	req      *step.Request
	keys     int
	deadline time.Duration
}

func (w *turn) OnTimer(TimerKind) {
	w.k.Ops.Remove(w.id)
	w.k.Refuse(w.origin, w.req, 0, protocol.Overloaded, DetailNoTurn)
}

func (w *turn) OnMessage(step.Message) {}
func (w *turn) OnDurable()             {}
func (w *turn) OnDown(hashring.SID)    {}
func (w *turn) Activity() string       { return "queued reads" }

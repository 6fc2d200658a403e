package kernel

import (
	"time"

	"github.com/quoratedb/quorate/node/core/internal/fifo"
)

// TimerKind says which of an op's timers fired.
type TimerKind uint8

const (
	TimerTick     TimerKind = iota // the shard's routine work; has no op
	TimerDeadline                  // the client's deadline, or the op's own timeout
	TimerLate                      // a store is overdue: ask another
	TimerHedge                     // a read reply is unusually slow: ask a spare store
	TimerOver                      // a copy of a forward is too old to be minted
	TimerFill                      // advance the fills; has no op
	TimerExchange                  // the id is that of an exchange led here, which is no op
	timerPace                      // the pacer can grant more; has no op
	TimerRetry                     // resend what may have been lost
	TimerAbandon                   // stop waiting for acks; as a TimerDeadline it would push all earlier deadlines into the heap
	timerKinds
)

// SetTimer has the op's OnTimer called in the first step at or after the given time. A timer cannot be cancelled; it
// is dropped if its op has ended.
func (k *Kernel) SetTimer(at time.Duration, id uint64, kind TimerKind) {
	k.timers.add(timer{at: at, id: id, kind: kind})
}

// FireTimers runs the timers that are due. Those that belong to no op go to shard.
func (c Control) FireTimers(shard func(kind TimerKind, id uint64)) {
	for {
		t, ok := c.k.timers.popDue(c.k.now.Mono)
		switch {
		case !ok:
			return
		case t.kind == timerPace:
			c.k.Pacer.asked = true
		case !t.belongsToOp():
			shard(t.kind, t.id)
		default:
			if o := c.k.Ops.Get(t.id); o != nil {
				o.OnTimer(t.kind)
			}
		}
	}
}

// dropSpentTimers removes the earliest timers while they belong to finished ops. Otherwise each request
// would wake the shard two or three more times.
func (k *Kernel) dropSpentTimers() {
	for {
		t := k.timers.first()
		if t == nil || !t.belongsToOp() || k.Ops.Has(t.id) {
			return
		}
		k.timers.popDue(t.at)
	}
}

type timer struct {
	at   time.Duration
	id   uint64 // 0: the timer belongs to the shard
	kind TimerKind
}

func (t *timer) belongsToOp() bool { return t.id != 0 && t.kind != TimerExchange }

func (t *timer) before(o *timer) bool {
	if t.at != o.at {
		return t.at < o.at
	}
	if t.id != o.id {
		return t.id < o.id
	}
	return t.kind < o.kind
}

// timers fire in order of time, id and kind, regardless of insertion order. Timers of one kind mostly have
// the same delay and so arrive sorted. Those go into a queue per kind, and the rest into a heap.
type timers struct {
	lanes [timerKinds]fifo.Queue[timer]
	heap  []timer
	lane  int // 1-based index of the lane with the earliest timer; 0: it is in the heap, or there is none
}

func (t *timers) add(x timer) {
	earliest := t.precedesAll(&x)
	lane := &t.lanes[x.kind]
	if lane.Len() == 0 || lane.Last().before(&x) {
		lane.Push(x)
		if earliest {
			t.lane = int(x.kind) + 1
		}
		return
	}
	t.pushHeap(x)
	if earliest {
		t.lane = 0
	}
}

// first returns the earliest timer, or nil.
func (t *timers) first() *timer {
	switch {
	case t.lane > 0:
		return t.lanes[t.lane-1].First()
	case len(t.heap) > 0:
		return &t.heap[0]
	}
	return nil
}

// next returns the time of the earliest timer, or 0.
func (t *timers) next() time.Duration {
	if x := t.first(); x != nil {
		return x.at
	}
	return 0
}

// popDue removes and returns the earliest timer if it is due.
func (t *timers) popDue(now time.Duration) (x timer, ok bool) {
	first := t.first()
	switch {
	case first == nil || first.at > now:
		return x, false
	case t.lane > 0:
		x = t.lanes[t.lane-1].Pop()
	default:
		x = t.popHeap()
	}
	t.lane = 0
	for i := range t.lanes {
		lane := &t.lanes[i]
		if lane.Len() > 0 && t.precedesAll(lane.First()) {
			t.lane = i + 1
		}
	}
	return x, true
}

func (t *timers) precedesAll(x *timer) bool {
	first := t.first()
	return first == nil || x.before(first)
}

// The heap is written out because container/heap would allocate for each timer.

func (t *timers) pushHeap(x timer) {
	t.heap = append(t.heap, x)
	for i := len(t.heap) - 1; i > 0; {
		parent := (i - 1) / 2
		if !t.heap[i].before(&t.heap[parent]) {
			break
		}
		t.heap[i], t.heap[parent] = t.heap[parent], t.heap[i]
		i = parent
	}
}

func (t *timers) popHeap() timer {
	top := t.heap[0]
	n := len(t.heap) - 1
	t.heap[0] = t.heap[n]
	t.heap = t.heap[:n]
	for i := 0; ; {
		least := i
		for child := 2*i + 1; child <= 2*i+2 && child < n; child++ {
			if t.heap[child].before(&t.heap[least]) {
				least = child
			}
		}
		if least == i {
			return top
		}
		t.heap[i], t.heap[least] = t.heap[least], t.heap[i]
		i = least
	}
}

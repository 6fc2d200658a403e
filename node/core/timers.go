package core

import (
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"time"
)

// timerKind says which of an op's timers fired.
type timerKind uint8

const (
	timerDeadline timerKind = iota + 1 // the client's deadline, or the op's own timeout
	timerLate                          // a store is overdue: ask another
	timerHedge                         // a read reply is unusually slow: ask a spare store
	timerOver                          // a copy of a forward is too old to be minted
	timerFill                          // advance the fills; has no op
	timerExchange                      // op is the id of an exchange led here
	timerPace                          // the pacer can grant more; has no op
	timerRetry                         // resend what may have been lost
	timerKinds
)

type timer struct {
	at   time.Duration
	op   uint64 // 0: the timer belongs to the shard
	kind timerKind
}

func (t *timer) before(o *timer) bool {
	if t.at != o.at {
		return t.at < o.at
	}
	if t.op != o.op {
		return t.op < o.op
	}
	return t.kind < o.kind
}

// timers fire in order of time, op and kind, regardless of insertion order. Timers of one kind mostly have
// the same delay and so arrive sorted. Those go into a queue per kind, and the rest into a heap.
type timers struct {
	lanes [timerKinds]fifo[timer]
	heap  []timer
	lane  int // 1-based index of the lane with the earliest timer; 0: it is in the heap, or there is none
}

func (t *timers) add(at time.Duration, op uint64, kind timerKind) {
	x := timer{at, op, kind}
	if lane := &t.lanes[kind]; lane.len() == 0 || lane.last().before(&x) {
		if t.precedesAll(&x) {
			t.lane = int(kind) + 1
		}
		lane.push(x)
		return
	}
	if t.precedesAll(&x) {
		t.lane = 0
	}
	t.heap = append(t.heap, x)
	for i := len(t.heap) - 1; i > 0; {
		up := (i - 1) / 2
		if !t.heap[i].before(&t.heap[up]) {
			break
		}
		t.heap[i], t.heap[up] = t.heap[up], t.heap[i]
		i = up
	}
}

// first returns the earliest timer, or nil.
func (t *timers) first() *timer {
	switch {
	case t.lane > 0:
		return t.lanes[t.lane-1].first()
	case len(t.heap) > 0:
		return &t.heap[0]
	}
	return nil
}

func (t *timers) next() time.Duration {
	if x := t.first(); x != nil {
		return x.at
	}
	return 0
}

// due removes and returns the earliest timer if it is due.
func (t *timers) due(now time.Duration) (x timer, ok bool) {
	switch first := t.first(); {
	case first == nil || first.at > now:
		return x, false
	case t.lane > 0:
		x = t.lanes[t.lane-1].pop()
	default:
		x = t.popHeap()
	}
	t.lane = 0
	for i := range t.lanes {
		if l := &t.lanes[i]; l.len() > 0 && t.precedesAll(l.first()) {
			t.lane = i + 1
		}
	}
	return x, true
}

func (t *timers) precedesAll(x *timer) bool {
	first := t.first()
	return first == nil || x.before(first)
}

func (t *timers) popHeap() timer {
	h := t.heap
	top, n := h[0], len(h)-1
	h[0], h = h[n], h[:n]
	for i := 0; ; {
		least := i
		for down := 2*i + 1; down <= 2*i+2 && down < n; down++ {
			if h[down].before(&h[least]) {
				least = down
			}
		}
		if least == i {
			break
		}
		h[i], h[least] = h[least], h[i]
		i = least
	}
	t.heap = h
	return top
}

// deadlineOf returns the time at which the client stops waiting.
func (k *kernel) deadlineOf(r *step.Request) time.Duration {
	t := r.Timeout
	if t <= 0 {
		t = k.defaultDeadlineOf(r)
	}
	return k.now.Mono + min(t, protocol.MaxDeadline)
}

// soonest returns the earlier of two times, where 0 means never.
func soonest(a, b time.Duration) time.Duration {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

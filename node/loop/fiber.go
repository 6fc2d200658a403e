package loop

import (
	"context"
	"iter"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/quoratedb/quorate/internal/socket"
)

// The states of a fiber.
const (
	running int32 = iota
	woken         // it is in line to run, or will be as soon as it parks
	parked
)

// Fiber serves one connection as a coroutine of the loop. Its code reads like a goroutine's, but holds up the loop until it
// parks. So it must step aside before it blocks in any other way, or works for long.
//
// Only Wake and SetParking may be called by other code than the fiber's own.
type Fiber struct {
	socket.Adopted
	loop  *Loop
	state atomic.Int32
	own   chan struct{} // holds a token when the goroutine in Run is to resume it
	aside bool          // only that goroutine may

	hasParked bool // since TakeTurns
	next      func() (struct{}, bool)
	yield     func(struct{}) bool
}

// Adopt gives a connection's socket to the loop, and returns the fiber that is to serve it. No Read or Write may be in
// progress. It returns nil if there is no loop or it cannot take the socket; a goroutine must then serve it.
func (l *Loop) Adopt(c net.Conn) *Fiber {
	if l == nil {
		return nil
	}
	f := l.newFiber()
	adopted, err := l.poller.Adopt(c, f)
	if err != nil {
		return nil
	}
	f.Adopted = adopted
	return f
}

func (l *Loop) newFiber() *Fiber { return &Fiber{loop: l, own: make(chan struct{}, 1)} }

// Run runs serve as the fiber, and returns when that does. A panic that serve does not recover ends the process.
func (f *Fiber) Run(serve func()) {
	f.next, _ = iter.Pull(func(yield func(struct{}) bool) {
		f.yield = yield
		serve()
		f.aside = true // so that StepAside does nothing from now on
	})
	f.resume()
	for range f.own {
		f.resume()
	}
}

// resume runs the fiber until it parks or ends.
func (f *Fiber) resume() {
	f.state.Store(running)
	_, alive := f.next()
	switch {
	case !alive:
		close(f.own)
	case !f.state.CompareAndSwap(running, parked):
		f.dispatch()
	}
}

// Park implements socket.Coroutine.
func (f *Fiber) Park() {
	f.hasParked = true
	f.yield(struct{}{})
}

// TakeTurns lets others run, unless the fiber has parked since its last call. It belongs between requests, since one read
// may bring hundreds that are refused without a wait.
func (f *Fiber) TakeTurns() {
	if !f.hasParked {
		f.Wake()
		f.Park()
	}
	f.hasParked = false
}

// Wake implements socket.Coroutine. It never blocks.
func (f *Fiber) Wake() {
	if f.state.Swap(woken) == parked {
		f.dispatch()
	}
}

// dispatch wakes the goroutine that should resume the fiber.
func (f *Fiber) dispatch() {
	if !f.aside && f.loop.fibers.push(f) {
		f.loop.wake()
	} else {
		raise(f.own)
	}
}

// StepAside moves the fiber to its own goroutine, where it may block, until Rejoin. f may be nil.
func (f *Fiber) StepAside() {
	if f != nil && !f.aside {
		f.aside = true
		f.Wake()
		f.Park()
	}
}

// Rejoin lets the loop resume the fiber from its next Park on. f may be nil.
func (f *Fiber) Rejoin() {
	if f != nil {
		f.aside = false
	}
}

type fiberContext struct {
	context.Context
	fiber *Fiber
}

// Context returns a context by which code that the fiber calls can find it. Its end wakes the fiber, and must come.
// Before the fiber passes it to another goroutine, or waits under a context that is derived from it, it must step aside.
func (f *Fiber) Context(parent context.Context) context.Context {
	context.AfterFunc(parent, f.Wake)
	return &fiberContext{parent, f}
}

// FiberOf returns the fiber that has made ctx, or nil if the caller may block.
func FiberOf(ctx context.Context) *Fiber {
	if c, ok := ctx.(*fiberContext); ok && !c.fiber.aside {
		return c.fiber
	}
	return nil
}

// StepAside must precede a wait or long work in code that a fiber may call.
func StepAside(ctx context.Context) { FiberOf(ctx).StepAside() }

// line holds the fibers that wait for the loop. They leave it one by one, so that a stalled turn holds up only one.
type line struct {
	mu     sync.Mutex
	fibers []*Fiber
	first  int
	closed bool
}

// push returns false if the loop has stopped.
func (q *line) push(f *Fiber) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.closed {
		q.fibers = append(q.fibers, f)
	}
	return !q.closed
}

// pop returns nil if the line is empty.
func (q *line) pop() *Fiber {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.fibers) == 0 {
		return nil
	}
	f := q.fibers[q.first]
	q.first++
	if 2*q.first >= len(q.fibers) {
		q.fibers = slices.Delete(q.fibers, 0, q.first)
		q.first = 0
	}
	return f
}

func (q *line) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.fibers) - q.first
}

// close leaves all fibers to their own goroutines.
func (q *line) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.handOver()
}

// handOver leaves the fibers that are in line now to their own goroutines.
func (q *line) handOver() {
	for range q.len() {
		if f := q.pop(); f != nil {
			raise(f.own)
		}
	}
}

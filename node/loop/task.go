package loop

import (
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const noAlarm = math.MaxInt64

// Task is work that runs on the loop or on its own goroutine, but never on both at once.
type Task struct {
	loop *Loop
	work func() (items int)
	own  chan struct{} // holds a token when the task's own goroutine is to run it

	due    atomic.Bool  // it has been woken since its last run began
	inLine atomic.Bool  // the runner is to run it or hand it over
	alarm  atomic.Int64 // when it becomes due by itself, by Loop.now
	slow   atomic.Bool
	heavy  atomic.Bool // its next run will be long

	running sync.Mutex // guards rating
	rating  rating
}

// Add adds a task. work does all that is waiting, and returns how many items that was.
func (l *Loop) Add(stage Stage, work func() (items int)) *Task {
	t := &Task{loop: l, work: work, own: make(chan struct{}, 1)}
	t.alarm.Store(noAlarm)
	l.tasks[stage] = append(l.tasks[stage], t)
	return t
}

// Wake has the task run soon. It never blocks.
func (t *Task) Wake() {
	if !t.due.Swap(true) {
		t.dispatch()
	}
}

// WakeAfter has the task run after d, in place of the time that it has asked for before. Only its work may call it.
// It sets no timer, since nearly every run moves the time.
func (t *Task) WakeAfter(d time.Duration) {
	at := int64(t.loop.now() + d)
	if at < t.alarm.Swap(at) {
		t.loop.wake()
	}
}

// ExpectHeavy leaves the next run to the task's own goroutine.
func (t *Task) ExpectHeavy() { t.heavy.Store(true) }

// until returns when the task needs the runner.
func (t *Task) until(now time.Duration) time.Duration {
	if t.inLine.Load() {
		return 0
	}
	return time.Duration(t.alarm.Load()) - now
}

// claim reports whether the task needs the runner now, which must then run it or hand it over.
func (t *Task) claim(now time.Duration) bool {
	if at := t.alarm.Load(); at <= int64(now) && t.alarm.CompareAndSwap(at, noAlarm) {
		t.Wake()
	}
	return t.inLine.Swap(false)
}

// runOwn is the task's own goroutine. It returns when stop is closed.
func (t *Task) runOwn(stop <-chan struct{}) {
	for {
		select {
		case <-t.own:
		case <-stop:
			return
		}
		runtime.Gosched() // the goroutines that have events add them
		if t.due.Load() {
			t.try()
			t.loop.flush()
		}
	}
}

func (t *Task) prefersOwn() bool { return t.slow.Load() || t.heavy.Load() }

// dispatch wakes the goroutine that should run the task.
func (t *Task) dispatch() {
	if t.prefersOwn() {
		raise(t.own)
		return
	}
	t.inLine.Store(true)
	t.loop.wake()
}

// try runs the task unless another goroutine does. That one then finds it due, and dispatches it again.
func (t *Task) try() (items int) {
	if !t.running.TryLock() {
		return 0
	}
	t.due.Store(false)
	t.heavy.Store(false)
	began := t.loop.now()
	items = t.work()
	if items > 0 {
		t.rating.add(began, t.loop.now(), t.loop.limits.quick(items))
		t.slow.Store(t.rating.slow)
	}
	t.running.Unlock()
	if t.due.Load() {
		t.dispatch()
	}
	return items
}

package loop

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// quickRun is the longest run that the other tasks may wait for: about a sync of a fast disk, with the work around it.
	quickRun = 750 * time.Microsecond
	// A long run raises a task's score by one, and a quick one lowers it by quickWeight. Long runs count for little, because
	// a busy processor interrupts many runs that would have been quick.
	quickWeight = 8
	// slowScore is the score at which a task counts as slow. At zero it is quick again.
	slowScore = 32
)

// Task is work that runs on the loop or on its own goroutine, but never on both at once.
type Task struct {
	loop  *Loop
	work  func() (items int)
	own   chan struct{} // holds a token when the task's own goroutine is to run it
	timer *time.Timer

	due   atomic.Bool
	slow  atomic.Bool
	heavy atomic.Bool // its next run will be long

	running sync.Mutex // guards the rest
	score   int
	alarm   time.Duration // when timer fires, by Loop.now
}

// Add adds a task. work does all that is waiting, and returns how many items that was.
func (l *Loop) Add(stage Stage, work func() (items int)) *Task {
	t := &Task{loop: l, work: work, own: make(chan struct{}, 1), timer: time.NewTimer(time.Hour)}
	t.timer.Stop()
	l.tasks[stage] = append(l.tasks[stage], t)
	return t
}

// Wake has the task run soon. It never blocks.
func (t *Task) Wake() {
	if !t.due.Swap(true) && !t.loop.hasGuest.Load() { // a guest finds it due when it leaves
		t.dispatch()
	}
}

// WakeWithin has the task run after d, or earlier, in which case it must ask again. Only its work may call it, once a run.
// Most deadlines are never reached, and leaving the timer as it is costs less than moving it back after each run.
func (t *Task) WakeWithin(d time.Duration) {
	now := t.loop.now()
	if t.alarm <= now || now+d < t.alarm {
		t.alarm = now + d
		t.timer.Reset(d)
	}
}

// ExpectHeavy leaves the next run to the task's own goroutine.
func (t *Task) ExpectHeavy() { t.heavy.Store(true) }

// Run is the task's own goroutine. It returns when stop is closed.
func (t *Task) Run(stop <-chan struct{}) {
	for {
		select {
		case <-t.own:
			runtime.Gosched() // as in a turn
		case <-t.timer.C:
			t.due.Store(true)
		case <-stop:
			return
		}
		if t.due.Load() {
			t.try()
			t.loop.flush()
		}
	}
}

func (t *Task) prefersOwn() bool { return t.slow.Load() || t.heavy.Load() }

// dispatch wakes the goroutine that should run the task.
func (t *Task) dispatch() {
	if t.prefersOwn() || t.loop.stalled() {
		raise(t.own)
	} else {
		raise(t.loop.signal)
	}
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
		t.rate(t.loop.now() - began)
	}
	t.running.Unlock()
	if t.due.Load() {
		t.dispatch()
	}
	return items
}

// rate scores a run.
func (t *Task) rate(took time.Duration) {
	if took > quickRun {
		t.score = min(t.score+1, slowScore)
	} else {
		t.score = max(t.score-quickWeight, 0)
	}
	if t.score == 0 || t.score == slowScore {
		t.slow.Store(t.score == slowScore)
	}
}

package loop

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// stageTime is how long the loop runs the tasks of a stage before it hands over the rest.
	stageTime = time.Millisecond
	// watchEvery is the watchdog's period. A turn that lasts for a whole period counts as stalled.
	watchEvery = 5 * time.Millisecond
	// crowd is the number of waiting clients from which more events are likely to be on their way. With fewer, gathering
	// them would only delay a lone request.
	crowd = 4
	// A turn gathers events for at most gatherRounds, and no longer once it has gatherItems.
	gatherRounds = 4
	gatherItems  = 128
)

// Stage is a task's place in a turn.
type Stage int

// The stages, in their order.
const (
	Step Stage = iota
	Commit
	stages
)

// Loop runs tasks. All must be added before any is run or woken.
type Loop struct {
	tasks  [stages][]*Task
	flush  func()
	signal chan struct{} // holds a token while a task may be due
	began  time.Time

	waiting  atomic.Int32 // clients
	open     sync.RWMutex // locked except during Run; guests hold it for reading
	hasGuest atomic.Bool  // a goroutine is between Enter and Leave

	progress  atomic.Uint64 // grows before and after each turn, and so is odd during one
	stalledAt atomic.Uint64 // the progress at which the watchdog last found the loop stalled
	watched   chan struct{} // holds a token if a turn has begun since the watchdog last looked
}

// New returns a loop without tasks. flush sends what tasks have queued. It is called concurrently, and must not block.
func New(flush func()) *Loop {
	l := &Loop{flush: flush, signal: make(chan struct{}, 1), watched: make(chan struct{}, 1), began: time.Now()}
	l.open.Lock()
	return l
}

// Run makes turns until stop is closed, and then waits for its guests. Watch must run beside it.
func (l *Loop) Run(stop <-chan struct{}) {
	l.open.Unlock()
	l.turnUntil(stop)
	l.open.Lock()
}

func (l *Loop) turnUntil(stop <-chan struct{}) {
	for {
		select {
		case <-l.signal:
		case <-stop:
			return
		}
		l.progress.Add(1)
		raise(l.watched)
		if l.crowded() {
			l.crowdedTurn()
		} else {
			l.quietTurn()
		}
		l.progress.Add(1)
	}
}

// quietTurn sends everything as early as it can.
func (l *Loop) quietTurn() {
	l.runStage(Step)
	l.flush()
	l.runStage(Commit)
	l.flush()
}

// crowdedTurn makes few system calls, each for many requests.
func (l *Loop) crowdedTurn() {
	gathered := 0
	for range gatherRounds {
		runtime.Gosched() // the connections that have input add their events
		items := l.runStage(Step)
		gathered += items
		if items == 0 || gathered >= gatherItems {
			break
		}
	}
	l.flush()
	if l.runStage(Commit) > 0 {
		raise(l.signal) // the acks share the next turn's writes
	}
}

// runStage runs or hands over the due tasks of a stage. It returns the items that the loop has worked on.
func (l *Loop) runStage(stage Stage) (items int) {
	end := l.now() + stageTime
	for _, t := range l.tasks[stage] {
		switch {
		case !t.due.Load():
		case t.prefersOwn(), l.now() > end:
			raise(t.own)
		default:
			items += t.try()
		}
	}
	return items
}

// Watch is the watchdog. It frees the other tasks from a stalled turn, until stop is closed. It sleeps while the loop does.
func (l *Loop) Watch(stop <-chan struct{}) {
	for {
		select {
		case <-l.watched:
		case <-stop:
			return
		}
		before := l.progress.Load()
		time.Sleep(watchEvery)
		if inTurn(before) && l.progress.Load() == before {
			l.stalledAt.Store(before)
			l.handOverAll()
		}
	}
}

func (l *Loop) handOverAll() {
	for _, stage := range l.tasks {
		for _, t := range stage {
			raise(t.own)
		}
	}
	l.flush() // for the tasks that ran earlier in the stalled stage
}

func inTurn(progress uint64) bool { return progress%2 == 1 }

func (l *Loop) stalled() bool {
	progress := l.progress.Load()
	return inTurn(progress) && l.stalledAt.Load() == progress
}

// now reads only the monotonic clock.
func (l *Loop) now() time.Duration { return time.Since(l.began) }

// raise leaves a token in a channel with room for one.
func raise(signal chan<- struct{}) {
	select {
	case signal <- struct{}{}:
	default:
	}
}

// AddWaiting counts the clients that begin or cease to wait for a task.
func (l *Loop) AddWaiting(n int) { l.waiting.Add(int32(n)) }

func (l *Loop) crowded() bool { return l.waiting.Load() >= crowd }

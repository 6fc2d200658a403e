package loop

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/internal/socket"
)

const (
	// stallAfter is how long a turn may last before the watchdog replaces its runner.
	stallAfter = 10 * time.Millisecond
	// yieldEvery and a long turn together are less than the 10 ms after which Go preempts a goroutine. That costs a signal,
	// and sets Go's monitor thread polling at its highest rate.
	yieldEvery = 4 * time.Millisecond
	// longestWait stands for no limit.
	longestWait = time.Hour
)

// Stage is a task's place in a turn.
type Stage int

// The stages, in their order.
const (
	Step Stage = iota
	Commit
	stages
)

// Loop runs fibers and tasks. All tasks must be added before Run.
type Loop struct {
	poller socket.Poller
	flush  func()
	tasks  [stages][]*Task
	fibers line
	limits limits
	began  time.Time

	waiting  atomic.Int32 // clients
	idle     atomic.Bool  // the runner waits in the poller, or is about to
	stopping atomic.Bool

	progress  atomic.Uint64 // grows before and after each turn, and so is odd during one
	turnBegan atomic.Int64  // by now
	watchdog  *time.Timer   // each turn puts it off, so that it costs a busy loop no goroutine switch
	stalls    atomic.Uint64
}

// New returns a loop without tasks. flush sends what tasks have queued. It is called concurrently, and must not block.
func New(poller socket.Poller, flush func()) *Loop {
	return &Loop{
		poller:   poller,
		flush:    flush,
		limits:   limitsFor(runtime.GOMAXPROCS(0)),
		began:    time.Now(),
		watchdog: time.NewTimer(longestWait),
	}
}

// Run makes turns until stop is closed. It returns when no task runs any more.
func (l *Loop) Run(stop <-chan struct{}) {
	var all sync.WaitGroup
	for _, stage := range l.tasks {
		for _, t := range stage {
			all.Go(func() { t.runOwn(stop) })
		}
	}
	all.Go(l.makeTurns)
	for l.awaitStall(stop) {
		l.stalls.Add(1)
		l.fibers.handOver() // they may all be about to wait for the same thing
		all.Go(l.makeTurns)
	}
	l.stop()
	all.Wait()
}

// stop ends the runner after its turn. The fibers go on without it.
func (l *Loop) stop() {
	l.stopping.Store(true)
	l.wake()
	l.fibers.close()
}

// awaitStall is the watchdog. It returns true when it has dismissed a runner, and false when stop is closed.
func (l *Loop) awaitStall(stop <-chan struct{}) bool {
	for {
		select {
		case <-l.watchdog.C:
		case <-stop:
			return false
		}
		turn := l.progress.Load()
		overdue := l.now()-time.Duration(l.turnBegan.Load()) >= stallAfter // the timer may be an earlier turn's
		if turn%2 == 1 && overdue && l.endTurn(turn) {
			return true
		}
	}
}

// Stalls returns how often the watchdog has replaced the runner.
func (l *Loop) Stalls() uint64 { return l.stalls.Load() }

// beginTurn puts a turn under watch, and returns its number.
func (l *Loop) beginTurn() uint64 {
	l.turnBegan.Store(int64(l.now()))
	turn := l.progress.Add(1)
	l.watchdog.Reset(stallAfter)
	return turn
}

// endTurn reports whether the caller is the first to end a turn: its runner, or the watchdog.
func (l *Loop) endTurn(turn uint64) bool { return l.progress.CompareAndSwap(turn, turn+1) }

// makeTurns is the runner. One that has been dismissed finishes its turn beside its successor.
func (l *Loop) makeTurns() {
	yieldedAt := l.now()
	for !l.stopping.Load() {
		turn := l.beginTurn()
		l.turn()
		busy := l.untilWork() <= 0
		if !l.endTurn(turn) {
			return
		}
		if l.now()-yieldedAt > yieldEvery {
			runtime.Gosched()
			yieldedAt = l.now()
		}
		if busy {
			l.poller.Poll()
		} else if l.awaitWork() {
			yieldedAt = l.now()
		}
	}
}

// awaitWork polls the sockets, and waits if there is nothing to do. It reports whether other goroutines have had the processor.
func (l *Loop) awaitWork() (yielded bool) {
	l.idle.Store(true) // before looking for work: who adds some checks this next
	wait := l.untilWork()
	if wait <= 0 {
		l.idle.Store(false)
		l.poller.Poll()
		return false
	}
	defer l.idle.Store(false)
	return l.poller.Wait(wait)
}

// untilWork returns how long the runner may wait.
func (l *Loop) untilWork() time.Duration {
	if l.fibers.len() > 0 || l.stopping.Load() {
		return 0
	}
	now := l.now()
	wait := longestWait
	for _, stage := range l.tasks {
		for _, t := range stage {
			wait = min(wait, t.until(now))
		}
	}
	return wait
}

// wake makes the runner look for work.
func (l *Loop) wake() {
	if l.idle.Load() {
		l.poller.Interrupt()
	}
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

package loop

import (
	"fmt"
	"runtime/debug"
)

// Waking another goroutine makes Go wake another thread, which takes longer than the step of a lone request. So on a quiet
// node, the goroutine that has an event runs the step itself, as the loop's guest. It never commits: a hanging sync would
// stop its connection. A read of the disk that hangs in the step does stop it, as it stops that shard.

// Enter makes the caller the guest, if the loop is idle and few clients wait. If it returns true, the caller must add its
// events without blocking, and call Leave.
func (l *Loop) Enter() bool {
	if l.crowded() || inTurn(l.progress.Load()) || !l.open.TryRLock() {
		return false
	}
	if l.hasGuest.Swap(true) {
		l.open.RUnlock()
		return false
	}
	return true
}

// Leave runs one due shard on the guest's goroutine. It dispatches the other due tasks first, since no watchdog follows a guest.
func (l *Loop) Leave() {
	defer l.open.RUnlock()
	l.hasGuest.Store(false)
	var mine *Task
	for stage, tasks := range l.tasks {
		for _, t := range tasks {
			switch {
			case !t.due.Load():
			case mine == nil && Stage(stage) == Step && !t.prefersOwn():
				mine = t
			default:
				t.dispatch()
			}
		}
	}
	if mine != nil {
		defer crashOnPanic()
		mine.try()
		l.flush()
	}
}

// crashOnPanic ends the process if a step has panicked. The guest's port would recover, and leave the shard stuck for good.
func crashOnPanic() {
	if failure := recover(); failure != nil {
		go panic(fmt.Sprintf("%v\n\n%s", failure, debug.Stack())) // unreachable: unless a step has broken an invariant
		select {}
	}
}

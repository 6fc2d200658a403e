package membership

import (
	"context"
	"time"
)

// signal wakes one loop. Raising it several times before the loop looks is the same as raising it once.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// wait returns after d, or as soon as s is raised. It returns false if ctx is done.
func (s signal) wait(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-s:
	case <-timer.C:
	}
	return true
}

// sleep waits for d. It returns false if ctx is done.
func sleep(ctx context.Context, d time.Duration) bool {
	var never signal
	return never.wait(ctx, d)
}

// wakeups holds a signal for each loop that should look again when the ring or the view has changed.
type wakeups struct {
	join    signal
	confirm signal
	fetch   signal
}

func newWakeups() *wakeups {
	return &wakeups{join: newSignal(), confirm: newSignal(), fetch: newSignal()}
}

func (w *wakeups) all() {
	w.join.raise()
	w.confirm.raise()
	w.fetch.raise()
}

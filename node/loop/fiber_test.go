package loop

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quoratedb/quorate/internal/socket"
)

// parkedFiber returns a fiber that calls work when it is woken, and then ends. The test waits for that.
func parkedFiber(t *testing.T, l *Loop, work func(*Fiber)) *Fiber {
	f := l.newFiber()
	var running sync.WaitGroup
	running.Go(func() {
		f.Run(func() {
			f.Park()
			work(f)
		})
	})
	t.Cleanup(running.Wait)
	synctest.Wait()
	return f
}

func TestAFiberHoldsUpTheLoopUnlessItStepsAside(t *testing.T) {
	const work = time.Millisecond
	for name, c := range map[string]struct {
		before func(*Fiber)
		delay  time.Duration
	}{
		"on the loop": {func(*Fiber) {}, work},
		"aside":       {(*Fiber).StepAside, 0},
		"back again": {func(f *Fiber) {
			f.StepAside()
			f.Rejoin()
			f.Wake()
			f.Park()
		}, work},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := New(socket.NoPoller(), func() {})
			other := addJob(l, Step, 0)
			start(t, l)
			parkedFiber(t, l, func(f *Fiber) {
				c.before(f)
				time.Sleep(work)
			}).Wake()
			synctest.Wait()
			if got := finish(other); got != c.delay {
				t.Errorf("%s: a task waits %v, want %v", name, got, c.delay)
			}
		})
	}
}

// lastOf wakes fibers that take the given times, and returns when the last in line has begun.
func lastOf(t *testing.T, l *Loop, takes ...time.Duration) time.Duration {
	for _, d := range takes {
		parkedFiber(t, l, func(*Fiber) { time.Sleep(d) }).Wake()
	}
	reached := make(chan time.Time, 1)
	parkedFiber(t, l, func(*Fiber) { reached <- time.Now() }).Wake()
	began := time.Now()
	start(t, l)
	return (<-reached).Sub(began)
}

func TestFibersThatBlockStallOthersBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(socket.NoPoller(), func() {})
		if got := lastOf(t, l, slices.Repeat([]time.Duration{time.Hour}, 100)...); got > 10*time.Millisecond {
			t.Errorf("the fiber behind them waits %v", got)
		}
	})
}

func TestManyBusyFibersRunSideBySide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(socket.NoPoller(), func() {})
		l.limits = limitsFor(32)
		const each = 20 * time.Microsecond
		if got := lastOf(t, l, slices.Repeat([]time.Duration{each}, 100)...); got > l.limits.part+each {
			t.Errorf("the fiber behind 100 of %v waits %v", each, got)
		}
	})
}

func TestAFiberWithMuchInputSharesCommitsAndTakesTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const reads = 1000
		l := New(socket.NoPoller(), func() {})
		commits := 0
		commit := l.Add(Commit, func() int {
			commits++
			return 1
		})
		start(t, l)
		parkedFiber(t, l, func(f *Fiber) {
			for range reads {
				commit.Wake()
				f.TakeTurns()
			}
		}).Wake()
		synctest.Wait()
		if each := reads / commits; each < gatherRounds || each > 3*gatherRounds {
			t.Errorf("%d reads share a commit", each)
		}
	})
}

// The following tests fail by a deadlock of their bubble.

func TestTheEndOfItsContextWakesAFiber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(socket.NoPoller(), func() {})
		start(t, l)
		parent, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		f := l.newFiber()
		ctx := f.Context(parent)
		f.Run(func() {
			for ctx.Err() == nil {
				FiberOf(ctx).Park()
			}
		})
	})
}

func TestFibersOutliveTheLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(socket.NoPoller(), func() {})
		early, late := parkedFiber(t, l, func(*Fiber) {}), parkedFiber(t, l, func(*Fiber) {})
		early.Wake()
		stop := make(chan struct{})
		close(stop)
		l.Run(stop)
		late.Wake()
	})
}

func TestAFiberMissesNoWake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(socket.NoPoller(), func() {})
		start(t, l)
		f := l.newFiber()
		f.Run(func() {
			for i := range 20_000 {
				var answered atomic.Bool
				go func() {
					answered.Store(true)
					f.Wake()
				}()
				if i%7 == 0 {
					f.StepAside()
					f.Rejoin()
				}
				for !answered.Load() {
					f.Park()
				}
			}
		})
	})
}

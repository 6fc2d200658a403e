package loop

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quoratedb/quorate/internal/socket"
)

// start runs a loop, its watchdog and its tasks until the test ends.
func start(t *testing.T, l *Loop) {
	stop := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() { l.Run(stop) })
	t.Cleanup(func() {
		close(stop)
		running.Wait()
	})
}

// job is a task that takes a given time on a bubble's clock.
type job struct {
	*Task
	takes atomic.Int64
	done  chan struct{}
}

func addJob(l *Loop, stage Stage, takes time.Duration) *job {
	j := &job{done: make(chan struct{}, 1)}
	j.takes.Store(int64(takes))
	j.Task = l.Add(stage, func() int {
		time.Sleep(time.Duration(j.takes.Load()))
		raise(j.done)
		return 1
	})
	return j
}

// finish wakes jobs, and returns how long it takes until all have run.
func finish(jobs ...*job) time.Duration {
	began := time.Now()
	for _, j := range jobs {
		j.Wake()
	}
	for _, j := range jobs {
		<-j.done
	}
	synctest.Wait()
	return time.Since(began)
}

// delayBeside returns how long a job waits while another runs.
func delayBeside(j, other *job) time.Duration {
	other.Wake()
	synctest.Wait()
	defer func() {
		<-other.done
		synctest.Wait()
	}()
	return finish(j)
}

func TestAFlushPrecedesAndFollowsTheCommit(t *testing.T) {
	checkOrderOfATurn(t, 0)
	checkOrderOfATurn(t, crowd)
}

func checkOrderOfATurn(t *testing.T, waiting int) {
	synctest.Test(t, func(t *testing.T) {
		var order []string
		l := New(socket.NoPoller(), func() { order = append(order, "flush") })
		l.AddWaiting(waiting)
		commit := l.Add(Commit, func() int {
			order = append(order, "commit")
			return 1
		})
		for _, name := range []string{"first", "second"} {
			l.Add(Step, func() int {
				order = append(order, name)
				commit.Wake()
				return 1
			}).Wake()
		}
		start(t, l)
		synctest.Wait()
		if got, want := slices.Compact(order), []string{"first", "second", "flush", "commit", "flush"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestAHangingTaskStallsOthersOnceAndBriefly(t *testing.T) {
	for _, stage := range []Stage{Step, Commit} {
		synctest.Test(t, func(t *testing.T) {
			l := New(socket.NoPoller(), func() {})
			hanging, other := addJob(l, stage, time.Hour), addJob(l, Step, 0)
			start(t, l)
			finish(other)
			hanging.Wake()
			synctest.Wait()
			if first, second := finish(other), finish(other); first > 10*time.Millisecond || second > 0 {
				t.Errorf("the other task waited %v and then %v, want at most 10ms and then nothing", first, second)
			}
			if got := l.Stalls(); got != 1 {
				t.Errorf("%d stalls are counted", got)
			}
		})
	}
}

func TestASlowDiskLeavesTheLoopUntilItIsQuickAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(socket.NoPoller(), func() {})
		commit, read := addJob(l, Commit, 0), addJob(l, Step, 0)
		start(t, l)
		const quick, slow = 200 * time.Microsecond, time.Millisecond
		for _, c := range []struct{ sync, delay time.Duration }{{quick, quick}, {slow, 0}, {quick, quick}} {
			commit.takes.Store(int64(c.sync))
			for range slowScore {
				finish(commit)
			}
			if got := delayBeside(read, commit); got != c.delay {
				t.Errorf("beside syncs of %v a read waits %v, want %v", c.sync, got, c.delay)
			}
		}
	})
}

func TestWhichDisksCountAsSlow(t *testing.T) {
	const us, ms = time.Microsecond, time.Millisecond
	quick := func(n int) []time.Duration { return slices.Repeat([]time.Duration{200 * us}, n) }
	for name, c := range map[string]struct {
		cores, writes int
		syncs         []time.Duration // over and over
		slow          bool
	}{
		"quick, on a machine that pauses":    {2, 1, append(quick(440), 12*ms), false},
		"with a hiccup in every eighth sync": {2, 1, append(quick(7), 7*ms), true},
		"after a hang":                       {2, 1, append(quick(440), time.Hour), true},
		"a little later":                     {2, 1, append([]time.Duration{time.Hour}, quick(1000)...), false},
		"only now and then quick":            {2, 1, []time.Duration{15 * ms, 15 * ms, 200 * us}, true},
		"slow and busy":                      {2, 1000, []time.Duration{2 * ms}, true},
		"busy, without a core to spare":      {2, 50, []time.Duration{ms}, false},
		"busy, while other cores would wait": {16, 50, []time.Duration{ms}, true},
	} {
		var r rating
		var now time.Duration
		for _, took := range slices.Repeat(c.syncs, slowScore) {
			r.add(now, now+took, limitsFor(c.cores).quick(c.writes))
			now += took
		}
		if r.slow != c.slow {
			t.Errorf("%s: slow is %v", name, r.slow)
		}
	}
}

// A flush may log, and the log may be on a disk that hangs.
func TestAnyFlushMayHang(t *testing.T) {
	for hanging := range int32(4) {
		synctest.Test(t, func(t *testing.T) {
			var flushes atomic.Int32
			l := New(socket.NoPoller(), func() {
				if flushes.Add(1) == hanging+1 {
					time.Sleep(time.Hour)
				}
			})
			other := addJob(l, Step, 0)
			start(t, l)
			synctest.Wait()
			if got := finish(other) + finish(other); got > 10*time.Millisecond {
				t.Errorf("while flush %d hangs, a task waits %v", hanging, got)
			}
		})
	}
}

func TestAHeavyRunDelaysNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(socket.NoPoller(), func() {})
		heavy, other := addJob(l, Step, time.Millisecond), addJob(l, Step, 0)
		start(t, l)
		heavy.ExpectHeavy()
		if got := delayBeside(other, heavy); got != 0 {
			t.Errorf("the other task waits %v", got)
		}
	})
}

func TestManyBusyShardsRunSideBySide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(socket.NoPoller(), func() {})
		l.limits = limitsFor(32)
		const each = 200 * time.Microsecond
		var shards []*job
		for range 32 {
			shards = append(shards, addJob(l, Step, each))
		}
		start(t, l)
		if got := finish(shards...); got > 2*(l.limits.part+2*each) { // the first turn may begin before all are due
			t.Errorf("32 steps of %v take %v", each, got)
		}
	})
}

func TestDeadlinesAreMet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(socket.NoPoller(), func() {})
		var deadline time.Time
		var task *Task
		met := make(chan time.Time)
		task = l.Add(Step, func() int {
			if left := time.Until(deadline); left > 0 {
				task.WakeAfter(left)
			} else {
				met <- time.Now()
			}
			return 0
		})
		start(t, l)
		for _, changes := range [][]time.Duration{{time.Second}, {time.Minute, time.Second}, {time.Second, time.Minute}} {
			for _, d := range changes {
				deadline = time.Now().Add(d)
				task.Wake()
				synctest.Wait()
			}
			if at := <-met; !at.Equal(deadline) {
				t.Errorf("after the deadlines %v the task runs %v late", changes, at.Sub(deadline))
			}
		}
	})
}

// A lost wake-up would deadlock the bubble, and two runs at once would race.
func TestEveryWakeIsFollowedByARun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const callers, calls = 3, 5000
		l := New(socket.NoPoller(), func() {})
		waiting := make(chan chan struct{}, callers)
		served := 0
		task := l.Add(Step, func() int {
			for range len(waiting) {
				served++
				close(<-waiting)
			}
			time.Sleep(time.Duration(served%3) * stallAfter)
			return 1
		})
		start(t, l)
		var calling sync.WaitGroup
		for range callers {
			calling.Go(func() {
				for i := range calls {
					done := make(chan struct{})
					waiting <- done
					if i%7 == 0 {
						task.ExpectHeavy()
					}
					task.Wake()
					<-done
				}
			})
		}
		calling.Wait()
	})
}

package intake

import (
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// clock is a fake clock.
type clock struct{ t time.Time }

func (c *clock) now() time.Time          { return c.t }
func (c *clock) forward(d time.Duration) { c.t = c.t.Add(d) }

// client is an account and whether it was evicted.
type client struct {
	*Account
	gone bool
}

func open(b *Budget) *client {
	c := &client{}
	c.Account = b.Open(func() { c.gone = true })
	return c
}

func (c *client) grow(t *testing.T, n int) {
	t.Helper()
	if err := c.Grow(n); err != nil {
		t.Fatalf("Grow(%d) was refused: %v; budget: %+v", n, err, c.b.Stats())
	}
	c.Moved(n)
}

// When half-received bodies fill the budget, the stalled one is evicted and the others finish.
func TestSlowestGivesWay(t *testing.T) {
	now := &clock{time.Unix(1000, 0)}
	b := New(1000<<10, now.now)
	silent := open(b)
	slow := open(b)
	steady := open(b)
	for _, c := range []*client{silent, slow, steady} {
		c.grow(t, 300<<10)
	}
	for range 20 {
		now.forward(halfLife)
		slow.Moved(1 << 10) // in a quarter of a second
		steady.Moved(100 << 10)
	}
	fresh := open(b)
	fresh.grow(t, 200<<10)
	if !silent.gone || slow.gone || steady.gone {
		t.Fatalf("gave way: silent %v, slow %v, steady %v", silent.gone, slow.gone, steady.gone)
	}
	steady.grow(t, 300<<10)
	if !slow.gone || steady.gone || fresh.gone {
		t.Fatalf("gave way: slow %v, steady %v, fresh %v", slow.gone, steady.gone, fresh.gone)
	}
	if !steady.Complete() || slow.Complete() {
		t.Error("only who has not given way is complete")
	}
	for _, c := range []*client{silent, slow, steady, fresh} {
		c.Close()
		c.Close()
	}
	if got := b.Stats(); got != (Stats{Limit: 1000 << 10, GaveWay: 2}) {
		t.Errorf("got %+v, want an empty budget after two evictions", got)
	}
}

// A new account evicts neither fast nor complete accounts, and none if that would not free enough.
func TestNobodyGivesWayInVain(t *testing.T) {
	now := &clock{time.Unix(1000, 0)}
	b := New(100<<10, now.now)
	busy := open(b)
	silent := open(b)
	complete := open(b)
	complete.grow(t, 40<<10)
	complete.Complete()
	silent.grow(t, 10<<10)
	busy.grow(t, 50<<10)
	now.forward(time.Minute)
	busy.Moved(1 << 20)

	large := open(b)
	if err := large.Grow(11 << 10); !errors.Is(err, ErrFull) {
		t.Errorf("more than those that stand still hold: %v", err)
	}
	if err := large.Grow(1); !errors.Is(err, ErrFull) {
		t.Errorf("after its end: %v", err)
	}
	if silent.gone || busy.gone || complete.gone {
		t.Errorf("gave way in vain: silent %v, busy %v, complete %v", silent.gone, busy.gone, complete.gone)
	}
	open(b).grow(t, 10<<10)
	if !silent.gone || busy.gone || complete.gone {
		t.Errorf("gave way: silent %v, busy %v, complete %v", silent.gone, busy.gone, complete.gone)
	}
	if got := b.Stats(); got.Used != 100<<10 || got.Refused != 2 {
		t.Errorf("got %+v, want 100 KiB used and two refusals", got)
	}
}

// While the node works on a response, its account cannot be evicted and its speed does not decay.
func TestAnswersGiveWayWhileTheyAreTaken(t *testing.T) {
	now := &clock{time.Unix(1000, 0)}
	b := New(100<<10, now.now)
	answer := open(b)
	answer.Complete()
	answer.grow(t, 60<<10)
	now.forward(time.Minute)
	if open(b).TryGrow(50<<10) || answer.gone {
		t.Fatal("it gave way while the node worked on it")
	}
	answer.Await()
	if open(b).TryGrow(50<<10) || answer.gone {
		t.Fatal("it gave way before its client had time to take it")
	}
	now.forward(time.Minute)
	if !open(b).TryGrow(50<<10) || !answer.gone {
		t.Fatal("it did not give way though nobody takes it")
	}
	answer.Await()
	answer.Close()
	if got := b.Stats(); got.Used != 50<<10 {
		t.Errorf("got %+v, want 50 KiB used", got)
	}
}

// Memory is charged as data arrives, not when it is announced.
func TestExtendFollowsWhatCame(t *testing.T) {
	b := New(1<<20, nil)
	a := b.Open(func() {})
	defer a.Close()
	var buf []byte
	var err error
	for len(buf) < 1<<20 {
		buf, err = a.Extend(buf, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		if used := b.Stats().Used; used != int64(cap(buf)) || cap(buf) > max(minCapacity, growth*len(buf)) {
			t.Fatalf("%d bytes have come, room for %d, %d charged", len(buf), cap(buf), used)
		}
		for i := len(buf); i < cap(buf); i++ {
			buf = append(buf, byte(i%251))
		}
	}
	for i := range buf {
		if buf[i] != byte(i%251) {
			t.Fatalf("byte %d is %d", i, buf[i])
		}
	}
	a.Shrink(1 << 19)
	if used := b.Stats().Used; used != 1<<19 {
		t.Errorf("%d bytes after half has been taken", used)
	}
}

// Under concurrency the limit holds, no closed account is evicted, some finish, and nothing leaks.
func TestManyAtATime(t *testing.T) {
	const limit, message = 64 << 10, 16 << 10
	b := New(limit, nil)
	var finished atomic.Int64
	var all sync.WaitGroup
	for range 16 {
		all.Go(func() {
			for range 200 {
				var over atomic.Bool
				a := b.Open(func() {
					if over.Load() {
						t.Error("told to give way after its end")
					}
				})
				size := 0
				for size < message && a.Grow(message/8) == nil {
					size += message / 8
					a.Moved(rand.IntN(message))
					if used := b.Stats().Used; used > limit {
						t.Errorf("%d bytes of %d", used, limit)
					}
				}
				if size == message && a.Complete() {
					over.Store(true)
					finished.Add(1)
				}
				a.Close()
				over.Store(true)
			}
		})
	}
	all.Wait()
	if got := b.Stats(); got.Used != 0 || len(b.open) != 0 || finished.Load() == 0 {
		t.Errorf("%+v, %d open, %d finished", got, len(b.open), finished.Load())
	}
}

func BenchmarkAccount(b *testing.B) {
	budget := New(1<<30, nil)
	b.ReportAllocs()
	for b.Loop() {
		a := budget.Open(func() {})
		_ = a.Grow(4 << 10)
		a.Moved(4 << 10)
		a.Complete()
		a.Close()
	}
}

package kernel

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// Timers come in the order of time, op, kind, in whatever order they were added and
// taken in between.
func TestTimersComeInOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var ts timers
		var want []timer
		now, op := time.Duration(0), uint64(0)
		for range rapid.IntRange(1, 300).Draw(t, "steps") {
			if rapid.IntRange(0, 3).Draw(t, "what") > 0 {
				op++
				wait := time.Duration(rapid.SampledFrom([]int{2, 2, 2, 5, 1, 60}).Draw(t, "wait"))
				x := timer{now + wait, op - uint64(rapid.IntRange(0, min(2, int(op))).Draw(t, "back")),
					TimerKind(rapid.IntRange(0, int(timerKinds)-1).Draw(t, "kind"))}
				ts.add(x)
				want = append(want, x)
				continue
			}
			now++
			slices.SortFunc(want, func(a, b timer) int {
				return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.id, b.id), cmp.Compare(a.kind, b.kind))
			})
			for {
				if first := ts.next(); len(want) > 0 && first != want[0].at || len(want) == 0 && first != 0 {
					t.Fatalf("the next is said to be at %v of %v", first, want)
				}
				got, ok := ts.popDue(now)
				if due := len(want) > 0 && want[0].at <= now; due != ok || ok && got != want[0] {
					t.Fatalf("at %v got the timer %v (due: %v), want the first of %v", now, got, ok, want)
				}
				if !ok {
					break
				}
				want = want[1:]
			}
		}
	})
}

type recorder struct {
	order *[]string
	name  string
}

func (r recorder) OnTimer(k TimerKind) { *r.order = append(*r.order, fmt.Sprint(r.name, k)) }

func (recorder) OnMessage(step.Message) {}

func (recorder) OnDurable() {}

func (recorder) OnDown(hashring.SID) {}

func (recorder) Activity() string { return "recorders" }

// stepAt runs a step without events, and returns when the next one is due.
func stepAt(k bare, now time.Duration) time.Duration {
	k.Begin(step.Now{Mono: now})
	k.FireTimers(func(TimerKind, uint64) {})
	return k.Finish(0).Deadline
}

// Timers of finished ops are dropped; the others fire in order.
func TestTimersAreInOrder(t *testing.T) {
	k := newBare(step.Config{})
	var order []string
	one := k.Ops.Add(recorder{&order, "one"})
	two := k.Ops.Add(recorder{&order, "two"})
	for _, at := range []time.Duration{5, 3, 9, 3, 1} {
		k.SetTimer(at, two, TimerLate)
		k.SetTimer(at, one, TimerDeadline)
		k.SetTimer(at, one, TimerHedge)
	}
	if next := stepAt(k, 0); next != 1 {
		t.Errorf("the next step is due at %v, want 1ns", next)
	}
	stepAt(k, 4)
	if got, want := fmt.Sprint(order), "[one1 one3 two2 one1 one1 one3 one3 two2 two2]"; got != want {
		t.Errorf("fired %s, want %s", got, want)
	}

	k.Ops.Remove(one)
	order = nil
	if next := stepAt(k, 8); next != 9 || fmt.Sprint(order) != "[two2]" {
		t.Errorf("fired %v and is due at %v, want [two2] and 9ns", order, next)
	}
}

// A finished request must not wake its shard for its hedge, its late stores or its deadline.
func TestFinishedOpsSetNoDeadline(t *testing.T) {
	k := newBare(step.Config{})
	finished := k.Ops.NewID()
	running := k.Ops.Add(recorder{})
	k.SetTimer(3, finished, TimerHedge)
	k.SetTimer(4, finished, TimerDeadline)
	k.SetTimer(5, running, TimerLate)
	k.SetTimer(6, k.Ops.NewID(), TimerExchange) // exchanges are not ops
	k.SetTimer(7, 0, timerPace)
	if next := stepAt(k, 1); next != 5 {
		t.Errorf("the next step is due at %v, want the running op's timer", next)
	}
	k.Ops.Remove(running)
	if next := stepAt(k, 2); next != 6 {
		t.Errorf("the next step is due at %v, want the exchange's timer", next)
	}
	if next := stepAt(k, 6); next != 7 {
		t.Errorf("the next step is due at %v, want the pacer's timer", next)
	}
}

package core

import (
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/core/internal/eventual"
	"github.com/quoratedb/quorate/node/step"
)

// The hedge delay follows the latency of the store that was asked.
func TestHedgeFollowsTheStoreThatIsAsked(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.put("a", "strict", "k", "v", wOf(3))
	w.delay = func() time.Duration { return 5 * time.Millisecond }
	for range 3000 {
		w.get("a", "strict", "k")
	}

	w.run(time.Second)
	w.fate = cut(drop, "b", "a", step.MsgReadReply)
	began := w.now
	w.expect("hedged", w.show(w.get("a", "strict", "k")), "v")
	if took := w.now - began; took < 19*time.Millisecond || took > 24*time.Millisecond {
		t.Errorf("an answer of 10 ms that never came, and one from another store: %v", took)
	}
}

// A store whose answers come when nobody waits any more is known to be late.
func TestLateAnswersAreLearnt(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.put("a", "strict", "k", "v", wOf(3))
	for range 1000 {
		w.get("a", "strict", "k")
	}
	w.fate = cut(drop, "b", "a", step.MsgReadReply)
	var waited []time.Duration // for b, before asking another
	for len(waited) < eventual.HedgeBurst/2 {
		began := w.now
		w.expect("hedged", w.show(w.get("a", "strict", "k")), "v")
		if wait := w.now - began - 2*w.delay(); wait > 0 { // otherwise b was not asked
			waited = append(waited, wait)
		}
		if w.now > 10*time.Minute {
			t.Fatal("b is never asked again")
		}
	}
	if first, last := waited[0], waited[len(waited)-1]; last < first+first/20 {
		t.Errorf("the wait for a store that no longer answers must grow, but went from %v to %v", first, last)
	}
}

// When all are late, spare reads stay within their share of the reads.
func TestHedgesAreBudgeted(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.put("a", "strict", "k", "v", wOf(3))
	const reads = 2000
	grow := time.Millisecond
	w.delay = func() time.Duration { grow += grow / 200; return min(grow, 100*time.Millisecond) } // later than ever before
	for range reads {
		w.get("a", "strict", "k")
	}
	if s := w.node("a").core.Stats(); s.Hedges < eventual.HedgeBurst || s.Hedges > eventual.HedgeBurst+reads/eventual.HedgeShare {
		t.Errorf("%d spare reads for %d reads", s.Hedges, reads)
	}
}

// A much slower store is asked last until it recovers.
func TestSlowStoreIsAskedLast(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.put("a", "strict", "k", "v", wOf(3))
	b, c := w.node("b"), w.node("c")
	asked, lag := map[*wnode]int{}, time.Duration(0)
	next := time.Duration(0)
	w.fate = func(_, to *wnode, m step.Message) fate {
		next = time.Millisecond
		if m.Kind() == step.MsgRead {
			asked[to]++
			if to == b {
				next += lag
			}
		}
		return deliver
	}
	w.delay = func() time.Duration { return next }
	reads := func(n int) {
		clear(asked)
		for range n {
			w.get("a", "strict", "k")
		}
	}
	lag = 30 * time.Millisecond
	reads(4000)
	reads(320)
	if asked[b] > 320/eventual.ProbeEvery*2 || asked[c] < 300 {
		t.Errorf("of 320 reads the slow store got %d, the other %d", asked[b], asked[c])
	}
	lag = 0
	reads(60_000)
	reads(320)
	if asked[b] < 300 {
		t.Errorf("the store that is well again got %d of 320 reads, the other %d", asked[b], asked[c])
	}
}

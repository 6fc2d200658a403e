package core

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
)

// line is what a node's disk says that it keeps for, or owes to, a target.
func (w *world) line(at, target string) antientropy.HintLine {
	for _, l := range w.node(at).disk.counters[0].Hints {
		if l.Target == sidOf(target) {
			return l
		}
	}
	return antientropy.HintLine{}
}

// marks formats who owes what to whom: "holder>target", by holder.
func (w *world) marks() string {
	var out []string
	for _, n := range w.nodes {
		for _, l := range n.disk.counters[0].Hints {
			if l.Dirty != 0 {
				out = append(out, n.name+">"+strings.TrimRight(string(l.Target[:]), "\x00"))
			}
		}
	}
	return strings.Join(out, " ")
}

// sent counts messages of a kind between two nodes, and keeps the last.
type sent struct {
	n    int
	last step.Message
}

func (w *world) count(from, to string, kind step.Kind) *sent {
	s, next := &sent{}, w.fate
	w.fate = func(a, b *wnode, m step.Message) fate {
		if a.name == from && b.name == to && m.Kind() == kind {
			s.n++
			s.last = step.Clone(m)
		}
		if next != nil {
			return next(a, b, m)
		}
		return deliver
	}
	return s
}

// E3: without a store that could stand in, the write's own batch marks the owner that
// misses it, once for all that it misses while it is away.
func TestNobodyStandsInSoAMark(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.view("", "ab")
	rows := 0
	w.onSync = func(n *wnode, batches []*step.Batch) {
		if n.name != "a" {
			return
		}
		for _, b := range batches {
			for _, c := range b.Counters {
				if len(c.Counters.Hints) > 0 && len(b.Records) == 0 {
					t.Error("a mark in a batch without its write")
				}
			}
			rows += len(b.Records)
		}
	}
	for i := range 50 {
		r := w.put("a", "sloppy", fmt.Sprint("k", i), "v")
		w.expect("the mark counts for nothing", r.Receipt.String(), "n=3, need=2, acks=2, owners=2, fallbacks=0, synced=2")
	}
	w.run(10 * time.Second)
	w.expect("marks", w.marks(), "a>c")
	if s := w.node("a").core.Stats(); s.MarksMade != 1 || s.Marks != 1 || rows != 50 {
		t.Errorf("%d marks made, %d stand, %d records", s.MarksMade, s.Marks, rows)
	}
	w.onSync = nil
	first := w.line("a", "c").Dirty
	w.crash(w.node("a"), false)
	w.start(w.node("a"), true)
	w.view("", "ab")
	w.put("a", "sloppy", "again", "v")
	if now := w.line("a", "c").Dirty; first == 0 || now <= first {
		t.Errorf("mark %d, after a restart and a miss %d: the process before may have told of it", first, now)
	}
}

// The holder notifies a full, reachable target on every tick until it reports its exchanges complete. A
// later miss renews the mark, since the exchange may be past its key.
func TestAMarkIsClearedByItsOwnGenerationOnly(t *testing.T) {
	w := newRepairWorld(t, "abc", ringState("abc", 1, 3), nil)
	w.view("", "ab")
	w.put("a", "sloppy", "k1", "v")
	w.run(time.Second)
	w.fate = all(cut(drop, "a", "c", step.MsgWrite), cut(drop, "abc", "abc", step.MsgExchange, step.MsgMarkMet))
	told := w.count("a", "c", step.MsgMark)
	w.view("", "abc")
	w.until("told", func() bool { return told.n > 0 })
	first := told.last.(*step.Mark).Gen
	w.expect("k2", w.show(w.put("a", "sloppy", "k2", "v")), "applied")
	w.run(kernel.FinishFor + 2*time.Second)
	second := w.line("a", "c").Dirty
	if first == 0 || second <= first || told.last.(*step.Mark).Gen != second {
		t.Fatalf("told of mark %d; after another miss it is %d, told of %d", first, second, told.last.(*step.Mark).Gen)
	}
	met := func(from string, gen uint64) {
		w.step(w.node("a"), &step.MarkMet{
			Header: step.Header{From: sidOf(from), RingVersion: 10, Epoch: 5},
			Gen:    gen,
		})
		w.run(100 * time.Millisecond)
	}
	for _, late := range []struct {
		from string
		gen  uint64
	}{{"c", first}, {"b", second}, {"c", second + 1}, {"c", 0}} {
		met(late.from, late.gen)
		w.expect(fmt.Sprintf("after %v", late), w.marks(), "a>c")
	}
	met("c", second)
	w.expect("after its own", w.marks(), "")
	if s := w.node("a").core.Stats(); s.MarksCleared != 1 || s.Marks != 0 {
		t.Errorf("want one mark cleared and none left; stats: %+v", s)
	}
	w.crash(w.node("a"), false)
	w.start(w.node("a"), true)
	if s := w.node("a").core.Stats(); s.Marks != 0 {
		t.Error("it was not cleared durably")
	}
}

// Unreachable and building targets are not notified of marks.
func TestWhoIsToldOfMarks(t *testing.T) {
	for what, c := range map[string]struct {
		alive string
		ring  func(s *hashring.State)
		told  bool
	}{
		"reachable":   {alive: "abc", told: true},
		"unreachable": {alive: "ab"},
		"building": {alive: "abc", ring: func(s *hashring.State) {
			s.Partitions[0].Building, s.Partitions[0].Session = []hashring.SID{sidOf("c")}, 11
		}},
		"suspect": {alive: "abc", ring: func(s *hashring.State) { s.Stores[2].State = hashring.StoreSuspect }},
	} {
		t.Run(what, func(t *testing.T) {
			w := newRepairWorld(t, "abc", ringState("abc", 1, 3), nil)
			w.fate = cut(drop, "abc", "abc", step.MsgExchange)
			w.view("", "ab")
			w.put("a", "sloppy", "k1", "v")
			s := ringState("abc", 1, 3)
			s.Version, s.Partitions[0].Epoch = 11, 6
			if c.ring != nil {
				c.ring(s)
			}
			w.ring = hashring.NewRing(s)
			for _, n := range w.nodes {
				w.step(n, step.RingChanged{Ring: w.ring})
			}
			told := w.count("a", "c", step.MsgMark)
			w.view("", c.alive)
			w.run(5 * time.Second)
			if (told.n > 0) != c.told {
				t.Errorf("the target was told %d times, which is not what this case expects", told.n)
			}
			w.expect("the mark", w.marks(), "a>c")
		})
	}
}

// A refused hint is marked where it was refused, and by the coordinator that found
// nobody else.
func TestARefusedHintIsMarked(t *testing.T) {
	w := emptyWorld(t, "abcd", 1)
	w.ring = hashring.NewRing(ringState("abcd", 1, 3))
	w.node("d").hintBytes = 1
	for _, n := range w.nodes {
		w.start(n, true)
	}
	w.view("", "abd")
	w.expect("put", w.show(w.put("a", "sloppy", "k", "v")), "applied")
	w.run(time.Second)
	w.expect("marks", w.marks(), "a>c d>c")
	if s := w.node("d").core.Stats(); s.HintsRefused == 0 || s.MarksMade != 1 {
		t.Errorf("want a hint refused and one mark made; stats: %+v", s)
	}
}

// An owner that took the request and never answers is given up when the write is over.
func TestASilentOwnerIsMarked(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.fate = cut(drop, "a", "c", step.MsgWrite)
	w.expect("put", w.show(w.put("a", "sloppy", "k", "v")), "applied")
	w.run(kernel.FinishFor - time.Second)
	w.expect("it may still answer", w.marks(), "")
	w.run(2 * time.Second)
	w.expect("it has not", w.marks(), "a>c")
}

// A node that was down without a fallback catches up without any read, and its marks are cleared.
func TestMarksAreMetByExchanges(t *testing.T) {
	w := newRepairWorld(t, "abc", ringState("abc", 1, 3), nil)
	w.view("", "ab")
	for i := range 30 {
		w.put([]string{"a", "b"}[i%2], "sloppy", fmt.Sprint("k", i), fmt.Sprint("v", i))
	}
	w.expect("marks", w.marks(), "a>c b>c")
	w.view("", "abc")
	w.until("no mark stands", func() bool { return w.marks() == "" })
	for i := range 30 {
		w.expect("c has", w.has("c", "sloppy", fmt.Sprint("k", i)), fmt.Sprint("v", i))
	}
	w.run(5 * time.Second)
	w.expect("and none comes back", w.marks(), "")
}

package core

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
)

// Requests in flight are bounded: the next one is told so, and nothing else suffers.
func TestMaxOps(t *testing.T) {
	w := newWorld(t, "abcd", 1)
	w.fate = cut(drop, everybody, everybody)
	for i := range kernel.MaxOps {
		w.startPut("a", "strict", fmt.Sprint(i), "v", in(100*time.Millisecond))
	}
	r := w.put("a", "strict", "k", "v")
	w.expect("one more", w.show(r), "overloaded not_applied")
	if r.RetryAfter == 0 || w.node("a").core.Stats().Ops != kernel.MaxOps {
		t.Errorf("got %+v with %d in flight, want a Retry-After and MaxOps in flight", r, w.node("a").core.Stats().Ops)
	}
	w.fate = nil
	w.expect("forwarded there", w.bySID(w.put("d", "sloppy", "other", "v").ServedBy).name, "b")
	w.run(kernel.FinishFor + time.Second)
	if s := w.node("a").core.Stats(); s.Ops != 0 {
		t.Errorf("%d in flight in the end", s.Ops)
	}
	w.expect("then", w.show(w.put("a", "strict", "k", "v")), "applied")
}

// Slices being read are bounded: a scan beyond it is refused at once, so that the
// listing goes on with the next owner.
func TestMaxLoads(t *testing.T) {
	w := newWorld(t, "abc", 1)
	a := w.node("a")
	c := a.core
	scan := &step.Scan{Header: step.Header{From: sidOf("b"), To: a.sid, RingVersion: w.ring.Version, Epoch: 5}, Bucket: 2, Limit: 1}
	events := make([]step.Event, kernel.MaxLoads)
	for i := range events {
		events[i] = scan
	}
	if r := c.Step(step.Now{Mono: w.now}, events); len(r.Loads) != kernel.MaxLoads || len(r.Now) != 0 {
		t.Fatalf("got %d loads and %d answers, want MaxLoads and none", len(r.Loads), len(r.Now))
	}
	r := c.Step(step.Now{Mono: w.now}, []step.Event{scan})
	if len(r.Loads) != 0 || len(r.Now) != 1 || step.RefusalOf(r.Now[0].Message) != quorum.ReasonOverloaded {
		t.Errorf("one more: %d loads, %+v", len(r.Loads), r.Now)
	}
}

// Bytes that wait for the disk are bounded: past that writes are refused by the
// coordinator and by replicas, reads go on, and a sync makes room.
func TestMaxOverlay(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.put("b", "strict", "before", "v", wOf(3))
	a := w.node("a")
	a.holdSync = true
	big := make([]byte, 1<<20)
	for i := 0; a.core.Stats().OverlayBytes <= kernel.MaxOverlay; i++ {
		r := w.request(protocol.OpPut, "strict", fmt.Sprint("k", i%8), "", []opt{in(time.Millisecond)})
		r.Value = big
		w.ask(a, r)
		if i > 100 {
			t.Fatal("no bound was reached")
		}
	}
	w.expect("at it", w.show(w.put("a", "strict", "k", "v")), "overloaded not_applied")
	r := w.put("b", "strict", "k", "v", wOf(3))
	if len(r.Failed) == 0 || r.Failed[0] != (quorum.Failure{Store: sidOf("a"), Reason: quorum.ReasonOverloaded}) {
		t.Errorf("as a replica: got %v with failures %v, want a to be overloaded", w.show(r), r.Failed)
	}
	w.expect("a read", w.show(w.get("a", "strict", "before", rOf(1))), "v")
	w.release(a)
	w.run(time.Second)
	if n := a.core.Stats().OverlayBytes; n != 0 {
		t.Errorf("%d bytes wait in the end", n)
	}
	w.expect("then", w.show(w.put("a", "strict", "k", "v2", wOf(3))), "applied")
}

// A node with little memory refuses its own clients while it still takes the writes of its peers.
func TestClientsAreRefusedBeforePeers(t *testing.T) {
	w := newWorld(t, "abc", 1)
	a := w.node("a")
	a.core.kernel.Config().StagedBytes = 10_000
	a.holdSync = true
	w.put("b", "strict", "first", string(make([]byte, 12_000)))
	w.expect("a client of a", w.show(w.put("a", "strict", "k", "v")), "overloaded not_applied")
	for i, want := range []bool{true, false} {
		before := a.core.Stats().OverlayBytes
		w.put("b", "strict", fmt.Sprint("k", i), string(make([]byte, 12_000)))
		if taken := a.core.Stats().OverlayBytes > before; taken != want {
			t.Errorf("with %d bytes staged, a took a peer's write: %v, want %v", before, taken, want)
		}
	}
}

// E15: a stale context that would leave more siblings than the cap is refused, also
// for a delete; a write that has seen some goes through. Merges never drop any.
func TestMaxSiblings(t *testing.T) {
	w := newWorld(t, "abc", 1)
	var first *step.Reply
	for i := range protocol.MaxSiblings {
		r := w.put("a", "strict", "k", fmt.Sprint("v", i), emptyHanded)
		w.expect("put", w.show(r), "applied")
		if i == 0 {
			first = r
		}
	}
	over := w.put("b", "strict", "k", "v", emptyHanded)
	w.expect("one more", w.show(over), "sibling_limit not_applied")
	if !strings.Contains(over.Detail, fmt.Sprint(protocol.MaxSiblings)) {
		t.Errorf("the detail %q does not name the limit", over.Detail)
	}
	w.expect("a delete that has seen nothing", w.show(w.del("b", "strict", "k", emptyHanded)), "sibling_limit not_applied")
	w.expect("one that replaces one", w.show(w.put("b", "strict", "k", "new", having(first))), "applied")
	if n := len(w.get("c", "strict", "k", rOf(protocol.All)).Object.Siblings); n != protocol.MaxSiblings {
		t.Errorf("got %d siblings, want MaxSiblings", n)
	}
	w.expect("another key", w.show(w.put("b", "strict", "k2", "v", emptyHanded)), "applied")
	w.expect("lww has no cap", w.show(w.put("b", "lww", "k", "v", emptyHanded)), "applied")
	w.put("a", "strict", "k", "all", having(w.get("a", "strict", "k")))
	w.expect("resolved", w.settle("strict", "k"), "all")
}

// Two sides of a network split, each at the sibling limit, merge to more than the limit. Nothing is
// dropped, and a write that resolves them is accepted.
func TestJoinsMayExceedTheCap(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.fate = cut(drop, everybody, everybody)
	for i := range protocol.MaxSiblings {
		w.put("a", "sloppy", "k", fmt.Sprint("a", i), emptyHanded, wOf(1))
		w.put("b", "sloppy", "k", fmt.Sprint("b", i), emptyHanded, wOf(1))
	}
	w.fate = nil
	w.run(10 * time.Second)
	all := w.get("c", "sloppy", "k", rOf(protocol.All))
	if n := len(all.Object.Siblings); n != 2*protocol.MaxSiblings {
		t.Fatalf("got %d siblings, want those of both sides", n)
	}
	w.run(time.Second)
	w.expect("one more", w.show(w.put("a", "sloppy", "k", "v", emptyHanded)), "sibling_limit not_applied")
	w.expect("resolved", w.show(w.put("a", "sloppy", "k", "one", having(all))), "applied")
	w.expect("in the end", w.settle("sloppy", "k"), "one")
}

// All values of a key together are bounded; a delete always goes.
func TestMaxObject(t *testing.T) {
	w := newWorld(t, "abc", 1)
	for range 3 {
		w.expect("put", w.show(w.put("a", "strict", "k", "", emptyHanded, sized(2<<20))), "applied")
	}
	w.expect("one more", w.show(w.put("a", "strict", "k", "", emptyHanded, sized(2<<20))), "value_too_large not_applied")
	w.expect("a small one", w.show(w.put("a", "strict", "k", "v", emptyHanded)), "applied")
	w.expect("a delete", w.show(w.del("a", "strict", "k")), "applied")
	w.expect("then", w.show(w.put("a", "strict", "k", "", emptyHanded, sized(2<<20))), "applied")
}

// Deadlines are bounded, and one that is not given is the default.
func TestDeadlines(t *testing.T) {
	for asked, want := range map[time.Duration]time.Duration{
		0:                      protocol.DefaultDeadline,
		300 * time.Millisecond: 300 * time.Millisecond,
		time.Hour:              protocol.MaxDeadline,
	} {
		w := newWorld(t, "abc", 1)
		w.fate = cut(drop, everybody, everybody)
		begin := w.now
		w.expect("put", w.show(w.put("a", "strict", "k", "v", in(asked))), "write_quorum_timeout unknown")
		if took := w.now - begin; took != want {
			t.Errorf("put with deadline %v: %v", asked, took)
		}
		w.run(10 * time.Second)
		begin = w.now
		w.expect("get", w.show(w.get("a", "strict", "k", in(asked))), "read_quorum_timeout")
		if took := w.now - begin; took != want {
			t.Errorf("get with deadline %v: %v", asked, took)
		}
		w.run(kernel.FinishFor)
		if s := w.node("a").core.Stats(); s.Ops != 0 {
			t.Errorf("%d left in flight", s.Ops)
		}
	}
}

// Large writes that queue on the way to the other owners would all miss their deadlines.
func TestLargeWritesAreShedOnceOneIsLate(t *testing.T) {
	w := newWorld(t, "abc", 1)
	large := string(make([]byte, 1<<20))
	burst := func() (last *call) {
		for i := range 20 {
			last = w.startPut("a", "strict", fmt.Sprint("k", i), large)
		}
		return last
	}
	w.expect("a burst while all is well", w.show(w.wait(burst())), "applied")

	w.countSent(step.MsgWrite, drop)
	lost := burst()
	w.run(2 * kernel.LateAfter)
	w.fate = nil
	w.expect("behind late writes", w.show(w.put("a", "strict", "more", large)), "overloaded not_applied")
	w.expect("a small one", w.show(w.put("a", "strict", "small", "v")), "applied")
	w.wait(lost)
	w.expect("when they have failed", w.show(w.put("a", "strict", "more", large)), "applied")

	w.run(time.Minute)
	w.expect("a burst much later", w.show(w.wait(burst())), "applied")
}

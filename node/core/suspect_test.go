package core

import (
	"fmt"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/eventual"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Owners that live and are slow make requests slow. None is refused for it, whichever
// node it comes to, and however many of the owners are late at once.
func TestSlowOwnersRefuseNothing(t *testing.T) {
	const slow = 700 * time.Millisecond // to sync, and to get a message through: above every patience
	for _, tc := range []struct {
		name, at string
		slow     string
		sync     time.Duration // a sync takes so much longer
		hears    time.Duration // and a message until it is looked at
	}{
		{"disks, at an owner", "a", "bc", slow, 0},
		{"disks, at another node", "d", "abc", slow, 0},
		{"processors, at an owner", "a", "bc", 0, slow},
		{"processors, at another node", "d", "abc", 0, 150 * time.Millisecond},
	} {
		t.Run(tc.name, func(t *testing.T) {
			w := newWorld(t, "abcde", 1)
			for _, n := range tc.slow {
				w.node(string(n)).syncFor, w.node(string(n)).hearsFor = tc.sync, tc.hears
			}
			w.put(tc.at, "strict", "k", "v", in(5*time.Second))
			began := w.now
			var calls []*call
			for i := range 200 {
				key := fmt.Sprint("k", i%50)
				calls = append(calls, w.startPut(tc.at, "strict", key, fmt.Sprint("v", i), in(5*time.Second)),
					w.startGet(tc.at, "strict", key, in(5*time.Second)),
					w.startPut(tc.at, "sloppy", key, fmt.Sprint("v", i), in(5*time.Second), pwOf(2)))
				w.run(10 * time.Millisecond)
			}
			for _, c := range calls {
				if r := w.wait(c); r.Code != protocol.OK && r.Code != protocol.KeyNotFound {
					t.Fatalf("%v of %q must succeed though the owners are slow; after %v got %s %s (%v)",
						c.req.Op, c.req.Key, c.ended-c.began, w.show(r), r.Detail, r.Failed)
				}
			}
			if took := w.now - began; took > 5*time.Second {
				t.Errorf("took %v, want at most 5 s", took)
			}
			if w.node(tc.at).core.Stats().Suspicions == 0 && tc.at == "a" {
				t.Error("nobody was ever late")
			}
		})
	}
}

// A store whose connection is lost is gone: a strict write without it is refused at once.
// As soon as there is a connection again it is asked.
func TestAConnectionThatReturnsEndsTheSuspicion(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.step(w.node("a"), step.PeerDown(sidOf("b")), step.PeerDown(sidOf("c")))
	began := w.now
	w.expect("while both are gone", w.show(w.put("a", "strict", "k", "v")), "quorum_unavailable not_applied")
	if w.now != began {
		t.Errorf("refused after %v, want it at once", w.now-began)
	}
	w.step(w.node("a"), step.PeerUp(sidOf("b")))
	w.expect("with one again", w.show(w.put("a", "strict", "k", "v")), "applied")
}

// While there is a quorum without them, stores that hang are not asked: every write
// would stay open until gossip has found them dead.
func TestLateStoresAreLeftAloneWhereOthersSuffice(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.fate = cut(drop, "c", "a")
	w.expect("first", w.show(w.put("a", "strict", "k", "v")), "applied")
	w.run(kernel.LateAfter + 10*time.Millisecond)
	asked := 0
	w.fate = func(from, to *wnode, m step.Message) fate {
		if m.Kind() == step.MsgWrite && m.Head().To == sidOf("c") {
			asked++
		}
		return cut(drop, "c", "a")(from, to, m)
	}
	for i := range 20 {
		w.expect("put", w.show(w.put("a", "strict", "k", fmt.Sprint(i))), "applied")
	}
	if ops := w.node("a").core.Stats().Ops; asked != 0 || ops > 1 {
		t.Errorf("the silent owner was asked %d times, %d writes are open", asked, ops)
	}
}

// Owners that take too long to mint a forwarded write (late.go) are asked again as long as
// there is time: they may have caught up.
func TestAForwardIsTriedUntilItsDeadline(t *testing.T) {
	w := newWorld(t, "abcd", 1)
	busy := func(d time.Duration) {
		for _, n := range "abc" {
			w.node(string(n)).hearsFor = d
		}
	}
	busy(eventual.ForwardFor + 50*time.Millisecond)
	w.at(w.now+3*time.Second, func() { busy(0) })
	w.expect("put", w.show(w.put("d", "strict", "k", "v", in(5*time.Second))), "applied")
	if took := w.now - time.Second; took < 3*time.Second || took > 3300*time.Millisecond {
		t.Errorf("took %v, want about 3 s", took)
	}
}

// A listing waits for the only owner of a partition as long as it may.
func TestAListingWaitsForTheLastOwner(t *testing.T) {
	w := emptyWorld(t, "ab", 1)
	w.ring = hashring.NewRing(ringState("ab", 2, 1))
	for _, n := range w.nodes {
		w.start(n, true)
	}
	for i := range 8 {
		w.put("a", "strict", fmt.Sprint("k", i), "v", in(5*time.Second))
	}
	w.node("b").hearsFor = 900 * time.Millisecond
	r := w.do(w.node("a"), &step.Request{
		Request: protocol.Request{Op: protocol.OpList, Bucket: "strict", Timeout: 2 * time.Second},
		List:    step.ListRequest{Limit: 100},
	})
	if r.Code != protocol.OK || !r.List.Complete || len(r.List.Rows) != 8 {
		t.Errorf("got %v (complete: %v) with %d rows, want all 8", r.Code, r.List.Complete, len(r.List.Rows))
	}
}

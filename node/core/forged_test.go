package core

import (
	"math"
	"testing"

	"github.com/quoratedb/quorate/node/core/internal/eventual"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// A forged context affects only its own key. It cannot crash a node, remove later writes, or push other
// keys' timestamps into the future.
func TestForgedContexts(t *testing.T) {
	for _, counter := range []uint64{2, 1 << 40, math.MaxUint64} {
		w := newWorld(t, "abc", 1)
		first := w.put("a", "strict", "k", "0")
		forged := first.Context
		forged.Seen = version.Vector{{Actor: first.Context.Seen[0].Actor, Counter: counter}}
		forged.HLC = math.MaxUint64
		w.expect("a write with it", w.show(w.put("a", "strict", "k", "1", having(&step.Reply{Context: forged}))), w.show(first))
		for _, n := range []string{"a", "b", "c", "a"} {
			w.expect("a later write", w.show(w.put(n, "strict", "k", n)), w.show(first))
			w.expect("is read", w.show(w.get("b", "strict", "k")), n)
		}
		w.expect("another key", w.show(w.put("a", "strict", "l", "2")), w.show(first))
		if s := w.stored("a", "strict", "l"); s.MaxHLC().MS() > w.wall()+1000 {
			t.Errorf("another key is stamped %d ms ahead", s.MaxHLC().MS()-w.wall())
		}
	}
}

// Forged actors cannot grow a key's context beyond what clients can send back.
func TestForgedActorsAreFew(t *testing.T) {
	w := newWorld(t, "abc", 1)
	reply := w.put("a", "strict", "k", "0")
	for i := range uint64(8) {
		forged := reply.Context
		forged.Seen = nil
		for j := range uint64(eventual.MaxSeenActors / 4) {
			forged.Seen = append(forged.Seen, version.Dot{Actor: version.Actor(i<<32 + j + 1), Counter: 1})
		}
		if r := w.put("b", "strict", "k", "1",
			having(&step.Reply{Context: forged})); r.Code != protocol.OK && r.Code != protocol.ContextInvalid {
			t.Fatalf("a put with a forged context got %v, want success or an invalid context", w.show(r))
		}
	}
	got := w.get("c", "strict", "k")
	if n := len(got.Context.Seen); n < 100 || n > eventual.MaxSeenActors+8 {
		t.Errorf("the key's context has %d actors", n)
	}
	w.expect("a write with it", w.show(w.put("c", "strict", "k", "2", having(got))), "applied")
	w.expect("is read", w.show(w.get("a", "strict", "k")), "2")
}

package core

import (
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/eventual"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// only makes a write that just these nodes get: the others miss it.
func (w *world) onlyAt(at, bucket, key, value, misses string, opts ...opt) *step.Reply {
	w.t.Helper()
	w.fate = cut(drop, at, misses, step.MsgWrite, step.MsgHint)
	r := w.put(at, bucket, key, value, append(opts, wOf(1))...)
	w.run(10 * time.Second) // the write is given up
	w.fate = nil
	return r
}

// Replies differ in a sloppy bucket: the answer comes at once, the repair later.
func TestReadRepair(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.onlyAt("a", "sloppy", "k", "v", "bc")
	w.expect("before", w.has("a", "sloppy", "k")+w.has("b", "sloppy", "k")+w.has("c", "sloppy", "k"), "v--")
	w.node("b").holdSync = true
	w.expect("get", w.show(w.get("b", "sloppy", "k", rOf(protocol.All))), "v")
	w.run(time.Second)
	w.expect("c is repaired", w.has("c", "sloppy", "k"), "v")
	w.release(w.node("b"))
	w.run(time.Second)
	w.expect("b too", w.has("b", "sloppy", "k"), "v")
}

// E11: in a strict bucket the joined value is on a write quorum before the answer.
func TestAStrictReadWritesBackFirst(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.onlyAt("a", "strict", "k", "v", "bc")
	w.fate = cut(hold, "ab", "bc", step.MsgWrite)
	c := w.startGet("a", "strict", "k", in(5*time.Second))
	w.run(400 * time.Millisecond)
	if c.reply != nil {
		t.Fatalf("answered before the write-back: %s", w.show(c.reply))
	}
	w.letGo()
	w.expect("get", w.show(w.wait(c)), "v")
	if w.has("b", "strict", "k") != "v" && w.has("c", "strict", "k") != "v" {
		t.Error("no second store has it")
	}
}

// E11: once a read has shown a value, no later one goes back, whoever is asked.
func TestStrictReadsNeverGoBackwards(t *testing.T) {
	for _, second := range []string{"b", "c"} {
		w := newWorld(t, "abcd", 1)
		w.onlyAt("a", "strict", "k", "v", "bc")
		w.expect("first", w.show(w.get("a", "strict", "k")), "v")
		w.crash(w.node("a"), false)
		w.tellDown(w.node("a"))
		w.expect("second at "+second, w.show(w.get(second, "strict", "k")), "v")
	}
}

// A read whose write-back misses its quorum fails.
func TestAWriteBackWithoutQuorum(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.onlyAt("a", "strict", "k", "v", "bc")
	w.step(w.node("b"), step.DiskLow)
	w.step(w.node("c"), step.DiskLow)
	w.expect("refused", w.show(w.get("a", "strict", "k")), "quorum_unavailable")
	w.step(w.node("b"), step.DiskRecovered)
	w.step(w.node("c"), step.DiskRecovered)
	w.fate = cut(drop, "a", "bc", step.MsgWrite)
	w.expect("lost", w.show(w.get("a", "strict", "k")), "read_quorum_timeout")
	c := w.startGet("a", "strict", "k")
	w.run(10 * time.Millisecond)
	w.step(w.node("a"), step.PeerDown(sidOf("b")))
	w.step(w.node("a"), step.PeerDown(sidOf("c")))
	w.expect("down", w.show(c.reply), "quorum_unavailable")
}

// D1, E11: the coordinator's own copy counts in a write-back when the joined object
// is synced, not when an older copy is whose sync it also waited for.
func TestTheOwnCopyCountsInAWriteBackAfterItsSync(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.onlyAt("b", "strict", "k", "new", "ac")
	a := w.node("a")
	w.put("a", "strict", "before", "v")
	a.holdSync = true
	w.fate = cut(drop, "a", "bc", step.MsgWrite)
	w.startPut("a", "strict", "k", "old", emptyHanded, wOf(1)) // staged at a alone
	w.fate = cut(drop, "a", "c", step.MsgWrite)
	c := w.startGet("a", "strict", "k", in(20*time.Second)) // its own copy waits for the disk; b and c reply
	w.run(30 * time.Millisecond)
	if c.reply != nil {
		t.Fatalf("b alone has it: %s", w.show(c.reply))
	}
	first := a.pending[:1:1]
	if len(a.pending) < 2 {
		t.Fatalf("%d batches wait for the disk, want at least 2", len(a.pending))
	}
	a.disk.apply(first) // the older copy becomes durable, the joined one does not
	a.pending = a.pending[1:]
	w.step(a, step.Synced{Batch: first[0]})
	w.run(30 * time.Millisecond)
	if c.reply != nil {
		t.Fatalf("the joined object is on no second disk: %s", w.show(c.reply))
	}
	w.release(a)
	w.expect("get", w.show(w.wait(c)), "new")
}

// A bucket whose w is above the owners there are still has reads that repair.
func TestAWriteBackAsksForNoMoreThanThereIs(t *testing.T) {
	w := emptyWorld(t, "ab", 1)
	s := ringState("ab", 1, 3)
	b := s.Buckets["strict"]
	b.W = 3
	s.Buckets["strict"] = b
	w.ring = hashring.NewRing(s)
	for _, n := range w.nodes {
		w.start(n, true)
	}
	w.onlyAt("a", "strict", "k", "v", "b")
	w.expect("get", w.show(w.get("a", "strict", "k", rOf(2))), "v")
	w.expect("b", w.has("b", "strict", "k"), "v")
}

// A fallback's silence about a key is no reply (E6): with two owners gone a sloppy
// read of a key that nobody keeps a hint of has no quorum, and is not a 404.
func TestAFallbacksSilenceIsNoAbsence(t *testing.T) {
	w := newWorld(t, "abcde", 1)
	w.view("", "ade")
	w.expect("unknown key", w.show(w.get("d", "sloppy", "none")), "quorum_unavailable")
	w.put("a", "sloppy", "k", "v")
	w.expect("kept key", w.show(w.get("e", "sloppy", "k")), "v")
	w.expect("strict", w.show(w.get("e", "strict", "k")), "quorum_unavailable")
}

// A session read asks more replicas until the result covers its token, or fails with 503.
func TestReadAfter(t *testing.T) {
	w := newWorld(t, "abcde", 1)
	token := w.onlyAt("b", "sloppy", "k", "v", "acde")
	w.expect("r=1 at a, without", w.show(w.get("a", "sloppy", "k", rOf(1))), "key_not_found")
	g := w.get("a", "sloppy", "k", rOf(1), readAfter(token))
	w.expect("r=1 at a, with", w.show(g), "v")
	if g.Receipt.Acks < 2 {
		t.Errorf("the receipt is %v, want at least 2 acks", g.Receipt)
	}
	token = w.onlyAt("b", "sloppy", "k2", "v", "acde")
	w.view("a", "acde")
	stale := w.get("a", "sloppy", "k2", rOf(1), readAfter(token))
	w.expect("without b", w.show(stale), "stale_replica")
	if stale.RetryAfter == 0 {
		t.Error("no word on when to retry")
	}
	w.view("", "abcde")
	w.expect("with b", w.show(w.get("e", "sloppy", "k2", rOf(1), readAfter(token))), "v")
}

// ... and a fallback's hint may be what it asks for (F46).
func TestReadAfterASloppyWrite(t *testing.T) {
	w := newWorld(t, "abcde", 1)
	w.view("", "de")
	token := w.put("d", "sloppy", "k", "v")
	w.fate = cut(drop, "abc", "de", step.MsgHintPull)
	w.view("", "acde")
	g := w.get("a", "sloppy", "k", rOf(1), readAfter(token))
	w.expect("get", w.show(g), "v")
	w.expect("receipt", g.Receipt.String(), "n=3, need=1, acks=3, owners=2, fallbacks=1, synced=0")
}

// An owner that is slow is hedged, one that is silent is suspected.
func TestHedgeAndSuspicion(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.put("a", "strict", "k", "v", wOf(3))
	w.fate = cut(drop, "b", "a", step.MsgReadReply)
	begin := w.now
	w.expect("hedged", w.show(w.get("a", "strict", "k")), "v")
	if took := w.now - begin; took < eventual.HedgeMin || took > 10*time.Millisecond {
		t.Errorf("took %v, want between the least delay of a hedge and 10 ms", took)
	}
	w.fate = cut(drop, "bc", "a", step.MsgReadReply)
	w.expect("nobody", w.show(w.get("a", "strict", "k", in(time.Second))), "read_quorum_timeout")
	if s := w.node("a").core.Stats(); s.Suspicions != 2 || s.Hedges != 2 {
		t.Errorf("want 2 suspicions and 2 hedges; stats: %+v", s)
	}
	w.fate = nil
	w.expect("while suspected", w.show(w.get("a", "strict", "k")), "v")
}

// A write with the context of a "not found" answer replaces nothing, not even after a purge.
// Last-write-wins buckets still keep only the newest value.
func TestFirstWritesAreAllKept(t *testing.T) {
	for bucket, want := range map[string]string{"strict": "va vb vd", "sloppy": "va vb vd", "lww": "vd"} {
		w := newWorld(t, "abcde", 1)
		seen := map[string]*step.Reply{}
		for _, at := range []string{"a", "b", "d"} { // two owners, and a node that forwards
			for _, r := range []protocol.Count{0, 1} {
				seen[at] = w.get(at, bucket, "k", rOf(r))
				w.expect("nothing", w.show(seen[at]), "key_not_found")
				if c := seen[at].Context; c.IsZero() || len(c.Seen) != 0 {
					t.Errorf("%s, r=%d: %+v is not what was seen", at, r, c)
				}
			}
		}
		for _, at := range []string{"a", "b", "d"} {
			w.expect("put", w.show(w.put(at, bucket, "k", "v"+at, having(seen[at]))), "applied")
		}
		w.expect("afterwards", w.settle(bucket, "k"), want)
		if bucket != "lww" {
			w.expect("delete", w.show(w.del("b", bucket, "k", having(seen["b"]))), "applied")
			w.expect("what it had not seen stays", w.settle(bucket, "k"), want)
		}
	}
}

// Deletes: with a context just what was seen goes; without one what R owners hold;
// when all is absent nothing is written.
func TestDeletes(t *testing.T) {
	for _, at := range []string{"a", "d"} {
		w := newWorld(t, "abcde", 1)
		r := w.del(at, "strict", "none")
		w.expect("absent", w.show(r), "applied")
		if !r.NothingWritten || len(r.Context.Seen) != 0 || r.Context.KeyHash == 0 {
			t.Errorf("want nothing written, and an empty context for the key; got %+v", r)
		}
		w.run(time.Second)
		w.expect("nothing is written", w.has("a", "strict", "none"), "-")

		old := w.put(at, "strict", "k", "v")
		newer := w.put(at, "strict", "k", "v2", having(old))
		w.expect("with a stale context", w.show(w.del(at, "strict", "k", having(old))), "applied")
		g := w.get(at, "strict", "k", rOf(protocol.All))
		w.expect("one live sibling beside a tombstone is the value", w.show(g), "v2")
		if len(g.Object.Siblings) != 2 {
			t.Errorf("the key holds %v, want 2 siblings", g.Object)
		}
		w.expect("with the new one", w.show(w.del(at, "strict", "k", having(newer))), "applied")
		g = w.get(at, "strict", "k")
		w.expect("gone", w.show(g), "key_not_found")
		if len(g.Context.Seen) == 0 || len(g.Object.Siblings) != 2 {
			t.Errorf("a tombstone's 404 carries its context: %+v", g.Object)
		}
		w.expect("anew, with that context", w.show(w.put(at, "strict", "k", "v3", having(g))), "applied")
		w.expect("siblings", w.settle("strict", "k"), "v3")

		w.put("a", "strict", "k", "x", emptyHanded)
		w.put("b", "strict", "k", "y", emptyHanded)
		w.expect("three", w.show(w.get(at, "strict", "k", rOf(protocol.All))), "v3 x y")
		w.expect("without a context", w.show(w.del(at, "strict", "k")), "applied")
		w.expect("all are gone", w.settle("strict", "k"), "key_not_found")
	}
}

// A delete without a context covers what R owners hold, not only the coordinator.
func TestADeleteCoversWhatItRead(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.onlyAt("b", "strict", "k", "v", "ac")
	w.expect("delete", w.show(w.del("a", "strict", "k", rOf(protocol.All))), "applied")
	w.expect("in the end", w.settle("strict", "k"), "key_not_found")
}

// A delete that cannot read cannot tell what it would delete: definitely refused.
func TestADeleteThatCannotRead(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.put("a", "strict", "k", "v", wOf(3))
	w.view("a", "a")
	w.expect("unreachable", w.show(w.del("a", "strict", "k")), "quorum_unavailable not_applied")
	w.view("a", "abc")
	w.fate = cut(drop, "bc", "a")
	w.expect("silent", w.show(w.del("a", "strict", "k", in(time.Second))), "quorum_unavailable not_applied")
	w.fate = nil
	w.run(2 * time.Second)
	w.expect("still there", w.settle("strict", "k"), "v")
}

// A value that was deleted does not come back with a late hint of it (before any purge).
func TestALateHintResurrectsNothing(t *testing.T) {
	for _, op := range []protocol.Op{protocol.OpDelete, protocol.OpPut} {
		w := newWorld(t, "abcd", 1)
		w.view("", "abd")
		old := w.put("a", "sloppy", "k", "old", wOf(3))
		w.fate = cut(drop, "c", "d", step.MsgHintPull) // c is back, its hints are not yet
		w.view("", "abcd")
		if op == protocol.OpDelete {
			w.expect("delete", w.show(w.del("b", "sloppy", "k", having(old), wOf(3))), "applied")
		} else {
			w.expect("put", w.show(w.put("b", "sloppy", "k", "new", having(old), wOf(3))), "applied")
		}
		w.run(2 * time.Second)
		w.expect("d still keeps", w.keeps("d"), "c=old")
		w.fate = nil
		w.run(5 * time.Second)
		w.expect("d handed off", w.keeps("d"), "")
		w.expect("c", w.has("c", "sloppy", "k"), map[protocol.Op]string{protocol.OpDelete: "x", protocol.OpPut: "new"}[op])
		w.expect("in the end", w.settle("sloppy", "k"), map[protocol.Op]string{
			protocol.OpDelete: "key_not_found",
			protocol.OpPut:    "new",
		}[op])
	}
}

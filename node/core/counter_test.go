package core

import (
	"math"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/eventual"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// counterWorld has the owners a, b and c, the fallback x, and a bucket "ttl".
func counterWorld(t *testing.T) *world {
	w, state := emptyWorld(t, "abcx", 1), ringState("abcx", 1, 3)
	w.beginConverging()
	state.Buckets["ttl"] = hashring.Bucket{ID: 5, Name: "ttl", Mode: hashring.Eventual, Conflict: hashring.Siblings, N: 3, TTL: time.Hour}
	w.ring = hashring.NewRing(state)
	for _, n := range w.nodes {
		w.start(n, true)
	}
	return w
}

// add increments a counter and returns the new value, or the code and outcome.
func (w *world) add(at, bucket string, delta int64, opts ...opt) string {
	r := w.do(w.node(at), w.request(protocol.OpIncrement, bucket, "n", "", append(opts, by(delta))))
	if r.Code != protocol.OK {
		return r.Code.String() + " " + r.Outcome.String()
	}
	return r.Object.Counter().Sum().String()
}

func stamped(ms int64, nonce byte) opt {
	return func(r *step.Request) { r.StrongID = strong.RequestID{StampMS: ms}; r.StrongID.Nonce[0] = nonce }
}

func isolate(name string) func(from, to *wnode, m step.Message) fate {
	return func(from, to *wnode, _ step.Message) fate {
		if (from.name == name) != (to.name == name) {
			return drop
		}
		return deliver
	}
}

// E14
func TestACounterIsNotAValue(t *testing.T) {
	w := counterWorld(t)
	w.put("a", "strict", "n", "v", wOf(3))
	w.expect("on a value", w.add("b", "strict", 1), "conflict not_applied")
	w.expect("with an id", w.add("b", "strict", 1, stamped(w.wall(), 1)), "conflict not_applied")
	w.del("a", "strict", "n", wOf(3))
	w.expect("on a tombstone", w.add("x", "strict", -2, wOf(3)), "-2")
	w.expect("read", w.show(w.get("c", "strict", "n")), "-2")
	w.expect("put", w.put("x", "strict", "n", "v").Code.String(), "conflict")
	w.del("x", "strict", "n", wOf(3))
	w.expect("deleted", w.get("c", "strict", "n").Code.String(), "key_not_found")
	w.expect("created again", w.add("a", "strict", 7, wOf(3)), "7")
	w.del("b", "strict", "n", wOf(3))
	w.expect("put after a delete", w.put("x", "strict", "n", "v").Code.String(), "ok")
	w.expect("a bucket with a ttl", w.add("a", "ttl", 1), "not_supported not_applied")
}

func TestAConcurrentPutAndIncrementBothSurvive(t *testing.T) {
	for _, bucket := range []string{"strict", "lww"} {
		w := counterWorld(t)
		w.fate = isolate("a")
		w.add("a", bucket, 3, wOf(1))
		w.put("b", bucket, "n", "v", wOf(1))
		w.run(10 * time.Millisecond)
		w.fate = nil
		w.get("a", bucket, "n", rOf(3))
		w.run(10 * time.Millisecond)
		w.expect("increment", w.add("b", bucket, 1, wOf(3)), "4")
		if live := w.get("c", bucket, "n").Object.Live(0); len(live) != 2 {
			t.Errorf("%s: got %d values, want the counter and the put", bucket, len(live))
		}
		w.del("c", bucket, "n")
		w.expect("deleted", w.get("c", bucket, "n").Code.String(), "key_not_found")
	}
}

func TestACounterDoesNotWrap(t *testing.T) {
	w := counterWorld(t)
	w.fate = isolate("a")
	w.add("a", "strict", math.MaxInt64, wOf(1))
	w.expect("overflow", w.add("a", "strict", 1, wOf(1)), "conflict not_applied")
	w.add("b", "strict", 1)
	w.fate = nil
	w.expect("concurrent overflow", w.show(w.get("a", "strict", "n", rOf(3))), "9223372036854775808")
	w.expect("back", w.add("a", "strict", -8), "9223372036854775800")
}

func TestSharesAreLimited(t *testing.T) {
	w := counterWorld(t)
	a := w.node("a").core.kernel.Partition(0)
	for range eventual.MaxShares {
		a.ForgetActors()
		w.add("a", "strict", 1)
	}
	w.expect("an actor with a share", w.add("a", "strict", 1), "513")
	a.ForgetActors()
	w.expect("a new actor", w.add("a", "strict", 1), "sibling_limit not_applied")
	seen := w.get("b", "strict", "n")
	if _, err := version.ParseContext(seen.Context.Token()); err != nil || w.del("b", "strict", "n", having(seen)).Code != protocol.OK {
		t.Errorf("it cannot be deleted (%v)", err)
	}
}

// E14b
func TestIDsOfIncrements(t *testing.T) {
	w := counterWorld(t)
	now := w.wall()
	w.expect("first", w.add("b", "strict", 1, stamped(now, 1)), "1")
	w.expect("another delta", w.add("c", "strict", 2, stamped(now, 1)), "idempotency_mismatch not_applied")
	w.expect("a slow clock", w.add("x", "strict", 1, stamped(now-30_000, 2)), "2")
	w.expect("a fast clock", w.add("x", "strict", 1, stamped(now+60_000, 3)), "invalid_argument not_applied")

	w.fate = isolate("a")
	w.expect("in a minority", w.add("a", "sloppy", 1, wOf(1), stamped(w.wall(), 4)), "quorum_unavailable not_applied")
	w.expect("without an id", w.add("a", "sloppy", 1, wOf(1)), "1")
}

// E14b: a claim holds only after its read.
func TestTwoOwnersClaimOneID(t *testing.T) {
	w := counterWorld(t)
	w.fate = func(from, to *wnode, _ step.Message) fate {
		if names := from.name + to.name; names == "ab" || names == "ba" {
			return drop
		}
		return deliver
	}
	w.view("a", "acx")
	w.view("b", "bcx")
	key := stamped(w.wall(), 1)
	first := w.ask(w.node("a"), w.request(protocol.OpIncrement, "strict", "n", "", []opt{key, by(1)}))
	w.add("b", "strict", 1, key)
	w.wait(first)
	if sum := w.get("c", "strict", "n", rOf(3)).Object.Counter().Sum(); sum.Low > 1 {
		t.Errorf("the id was counted %v times, want at most once", sum)
	}
}

func TestABusyCounterRarelyClaims(t *testing.T) {
	w := counterWorld(t)
	var calls []*call
	for i := range 200 {
		calls = append(calls, w.ask(w.node("a"),
			w.request(protocol.OpIncrement, "strict", "n", "", []opt{stamped(w.wall(), byte(i)), by(1)})))
		w.run(time.Millisecond)
	}
	for _, c := range calls {
		w.wait(c)
	}
	if claims := w.node("a").core.Stats().Reads; claims > 6 {
		t.Errorf("%d claims in 200 ms", claims)
	}
	w.expect("sum", w.show(w.get("b", "strict", "n")), "200")
}

// Anybody can make a context token, and a delete stores the counter in it.
func TestAForgedContextCannotRuinACounter(t *testing.T) {
	w := counterWorld(t)
	w.add("a", "strict", 1)
	seen := *w.get("a", "strict", "n")
	remove := func(forged *version.Counter) string {
		seen.Context.Counter = forged
		return w.del("a", "strict", "n", having(&seen)).Code.String()
	}
	shares := func(first version.Actor) (c *version.Counter) {
		for i := range version.Actor(eventual.MaxShares) {
			c = c.Add(version.Dot{Actor: first + i, Counter: 1}, 1, 0)
		}
		return c
	}
	w.expect("a claim for ever", remove(new(version.Counter).Claim(version.Claim{Holder: 1, UpToMS: math.MaxInt64})), "context_invalid")
	w.expect("an increment with an id", w.add("a", "strict", 1, stamped(w.wall(), 1)), "2")
	w.expect("as many shares as a counter may have", remove(shares(1)), "ok")
	w.expect("as many again", remove(shares(1000)), "context_invalid")
}

// The head admits a striped counter. Its stripes come into being later, perhaps after the bucket got a ttl.
func TestAStripeMayBeNewInABucketWithATTL(t *testing.T) {
	w := counterWorld(t)
	r := w.do(w.node("a"), w.request(protocol.OpIncrement, "ttl", protocol.StripePrefix+"\x00n", "", []opt{by(1)}))
	w.expect("increment", r.Code.String(), "ok")
}

package core

import (
	"fmt"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

// withKey gives a write the Idempotency-Key n.
func withKey(n byte) opt {
	return func(r *step.Request) {
		id(n)(r)
		r.Idempotent = true
	}
}

// visible returns the values that a read of all owners shows.
func (w *world) visible(bucket string) string {
	return w.show(w.get("b", bucket, "k", rOf(3)))
}

// E16b: whatever the first attempt was and whatever followed it, a retry changes nothing. It arrives at the first
// coordinator, at a replica that has restarted, and at a node that forwards it.
func TestARetryUndoesNoLaterWrite(t *testing.T) {
	type write func(w *world, at, bucket string, opts ...opt) *step.Reply
	put := func(value string, own ...opt) write {
		return func(w *world, at, bucket string, opts ...opt) *step.Reply {
			return w.put(at, bucket, "k", value, append(opts, own...)...)
		}
	}
	del := func(w *world, at, bucket string, opts ...opt) *step.Reply { return w.del(at, bucket, "k", opts...) }
	for _, c := range []struct {
		name         string
		before       bool // the key has a value
		first, later write
		want         string
	}{
		{"put, put", true, put("old"), put("new"), "new"},
		{"put, delete", true, put("old"), del, "key_not_found"},
		{"put that expires, put", false, put("old", ttl(time.Millisecond)), put("new"), "new"},
		{"delete, put", true, del, put("new"), "new"},
		{"delete of nothing, put", false, del, put("new"), "new"},
	} {
		for _, bucket := range []string{"strict", "lww"} {
			for _, context := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/%s/context=%v", c.name, bucket, context), func(t *testing.T) {
					w := newWorld(t, "abcd", 1)
					if c.before {
						w.put("a", bucket, "k", "before", wOf(3))
					}
					opts := []opt{withKey(1), wOf(3)}
					if context {
						opts = append(opts, having(w.get("a", bucket, "k")))
					}
					w.expect("the first attempt", w.show(c.first(w, "a", bucket, opts...)), "applied")
					w.expect("the later write", w.show(c.later(w, "c", bucket, wOf(3))), "applied")
					w.crash(w.node("b"), false)
					w.start(w.node("b"), true)
					w.run(5 * time.Second)
					current := w.get("a", bucket, "k")
					for _, at := range []string{"a", "b", "d"} {
						again := c.first(w, at, bucket, opts...)
						w.expect("the retry at "+at, w.show(again), "applied")
						w.expect("after the retry at "+at, w.visible(bucket), c.want)
						if again.Context.Seen.Covers(current.Object.Newest().Dot) {
							t.Errorf("the retry at %s returned the context %v, which covers the later write", at, again.Context.Seen)
						}
						if again.Object.Hash() == current.Object.Hash() {
							t.Errorf("the retry at %s returned the ETag of the later write", at)
						}
					}
				})
			}
		}
	}
}

// An owner that has missed the first attempt learns of it from the record that replaced it.
func TestARetryAtAnOwnerThatSawOnlyTheSuccessor(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.fate = cut(drop, "a", "c", step.MsgWrite)
	w.put("a", "strict", "k", "old", withKey(1))
	w.put("b", "strict", "k", "new", wOf(3))
	w.put("c", "strict", "k", "old", withKey(1))
	w.expect("after the retry", w.visible("strict"), "new")
}

// The write that replaces the first attempt is minted by an owner that has missed it. The others still remember it,
// and so they keep the tombstone, which the first owner takes back after it has purged it.
func TestARetryAfterADeleteThatNeverMetTheFirstAttempt(t *testing.T) {
	w := newPurgeWorld(t, "abc", 1)
	w.fate = cut(drop, "a", "c", step.MsgWrite)
	first := w.put("a", "strict", "k", "old", withKey(1))
	w.del("c", "strict", "k", having(first), wOf(3))
	w.fate = nil
	w.del("a", "strict", "other", having(w.put("a", "strict", "other", "v"))) // the lead has a reason for a round
	w.until("c purges the tombstone", func() bool { return w.has("c", "strict", "k") == "-" })
	w.until("the owners agree again", func() bool { return w.everywhere("strict", "k") == "xxx" })
	for _, at := range []string{"a", "c"} {
		w.put(at, "strict", "k", "old", withKey(1))
		w.expect("after the retry at "+at, w.visible("strict"), "key_not_found")
	}
}

// A last-write-wins replica remembers a write that it has dropped on arrival.
func TestARetryOfAWriteThatLost(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.fate = cut(hold, "a", "bc", step.MsgWrite)
	w.put("a", "lww", "k", "old", withKey(1), wOf(1))
	w.run(10 * time.Millisecond)
	w.put("b", "lww", "k", "new")
	w.fate = nil
	w.letGo()
	w.run(10 * time.Millisecond)
	w.put("c", "lww", "k", "old", withKey(1))
	w.expect("after the retry", w.visible("lww"), "new")
}

// The read of a retried delete finds the first attempt and a later value. The owner that coordinates has neither.
func TestARetriedDeleteAtAnOwnerThatIsBehind(t *testing.T) {
	for _, bucket := range []string{"strict", "lww"} {
		w := newWorld(t, "abcd", 1)
		w.view("b", "bc")
		w.del("b", bucket, "k", withKey(1), strictly)
		w.put("b", bucket, "k", "new", strictly)
		w.view("", everybody)
		w.fate = cut(drop, "d", "a", step.MsgRead, step.MsgWrite)
		w.expect("a before the retry", w.has("a", bucket, "k"), "-")
		again := w.del("d", bucket, "k", withKey(1), strictly)
		w.expect("the retry", w.show(again)+" by "+w.bySID(again.ServedBy).name, "applied by a")
		w.expect("after the retry", w.visible(bucket), "new")
	}
}

// The retry of a counter's delete leaves later increments alone, and so does a delete with the context of its reply.
func TestARetriedDeleteOfACounter(t *testing.T) {
	w := counterWorld(t)
	w.add("a", "strict", 5, wOf(3))
	w.del("a", "strict", "n", withKey(1), wOf(3))
	w.add("a", "strict", 2, wOf(3))
	again := w.del("b", "strict", "n", withKey(1), wOf(3))
	w.expect("after the retry", w.add("a", "strict", 0, wOf(3)), "2")
	w.del("b", "strict", "n", having(again), wOf(3))
	w.expect("after a delete with its context", w.add("a", "strict", 0), "2")
}

// Purges keep what retries need for the window, and no longer. Other tombstones do not wait.
func TestPurgesRespectTheRetryWindow(t *testing.T) {
	w := newPurgeWorld(t, "abc", 1)
	w.put("a", "strict", "k", "old", withKey(1), wOf(3))
	w.del("a", "strict", "k")
	w.put("a", "strict", "expires", "v", withKey(2), ttl(time.Second))
	w.run(step.RetryWindow - time.Minute)

	w.put("a", "strict", "plain", "v")
	w.del("a", "strict", "plain")
	w.run(3 * w.purgeEvery)
	w.expect("a delete without an Idempotency-Key", w.everywhere("strict", "plain"), "---")

	w.put("b", "strict", "k", "old", withKey(1))
	w.put("b", "strict", "expires", "v", withKey(2), ttl(time.Hour))
	w.expect("the deleted value after its retry", w.everywhere("strict", "k"), "xxx")
	w.expect("the expired value after its retry", w.everywhere("strict", "expires"), "xxx")
	w.purged("the end of the window")
}

// A record remembers only writes with an Idempotency-Key, only the last ones, and only for the window.
func TestWhatARecordRemembers(t *testing.T) {
	w := newWorld(t, "abc", 1)
	remembered := func(want int, when string) {
		t.Helper()
		for _, at := range []string{"a", "b"} {
			if got := len(w.get(at, "strict", "k", rOf(1)).Object.Replaced); got != want {
				t.Errorf("%s: %s remembers %d writes, want %d", when, at, got, want)
			}
		}
	}
	w.put("a", "strict", "k", "v", wOf(3))
	w.put("a", "strict", "k", "v", wOf(3))
	remembered(0, "after plain writes")
	for n := range byte(2 * version.MaxReplaced) {
		w.put("a", "strict", "k", "v", withKey(n), wOf(3))
	}
	remembered(version.MaxReplaced, "after many writes")
	w.run(step.RetryWindow)
	w.put("a", "strict", "k", "v", wOf(3))
	remembered(0, "after the window")
}

// Buckets share a partition's completion records, but an Idempotency-Key belongs to one bucket.
func TestAnIdempotencyKeyBelongsToItsBucket(t *testing.T) {
	w := newStrongWorld(t, "abc", 1)
	w.active()
	key := w.key(1)
	w.expect("in the first bucket", strongShow(w.put("a", "s", "k", "first", key)), "applied")
	w.remake("s", hashring.Strong)
	w.run(time.Second)
	for range 2 {
		w.expect("in the second bucket", strongShow(w.put("a", "s", "k", "second", key, ifAbsent)), "applied")
	}
	w.expect("the value", strongShow(w.get("a", "s", "k")), "second")
}

package core

import (
	"slices"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// formerBucket returns a world in which only d knows that an eventual bucket was recreated, and a key that
// d must forward.
func formerBucket(t *testing.T) (w *strongWorld, key string) {
	w = newStrongWorld(t, "abcd", 4)
	w.active()
	w.remake("s", hashring.Eventual)
	w.run(100 * time.Millisecond)
	w.deafTo = map[*wnode]bool{w.node("a"): true, w.node("b"): true, w.node("c"): true}
	w.remake("s", hashring.Eventual)
	w.run(100 * time.Millisecond)
	return w, w.keyAwayFrom("d")
}

// An owner with an old ring writes to the earlier bucket of that name. Its reply does not count for the
// new bucket.
func TestForwardToAFormerBucket(t *testing.T) {
	w, key := formerBucket(t)
	w.expect("put", w.show(w.put("d", "s", key, "v", in(500*time.Millisecond))), "quorum_unavailable not_applied")
	w.deafTo = nil
	w.push()
	w.run(2 * time.Second)
	w.expect("get", w.show(w.get("d", "s", key)), "key_not_found")
	w.expect("put again", w.show(w.put("d", "s", key, "v")), "applied")
	w.expect("get again", w.show(w.get("d", "s", key)), "v")
}

// The owners learn of the new bucket between minting the write and answering it.
func TestAFormerBucketEndsBeforeTheAnswer(t *testing.T) {
	w, key := formerBucket(t)
	owners := []*wnode{w.node("a"), w.node("b"), w.node("c")}
	put := w.startPut("d", "s", key, "v")
	w.until("it is minted", func() bool {
		return slices.ContainsFunc(owners, func(n *wnode) bool { return n.core.kernel.Ops.Len() > 0 })
	})
	for _, n := range owners {
		n.holdSync = n.core.kernel.Ops.Len() == 0
	}
	w.run(50 * time.Millisecond)
	w.deafTo = nil
	w.push()
	w.run(20 * time.Millisecond)
	for _, n := range owners {
		n.holdSync = false
		w.release(n)
	}
	w.expect("put", w.show(w.wait(put)), "replica_failure unknown")
	w.expect("get", w.show(w.get("d", "s", key)), "key_not_found")
}

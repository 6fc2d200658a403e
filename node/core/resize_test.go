package core

import (
	"fmt"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/core/internal/purge"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Scenarios that change the number of owners. TestMoveStories runs them.

func (w *fillWorld) mustApply(c hashring.Command) {
	w.t.Helper()
	if err := w.command(c); err != nil {
		w.t.Fatal(err)
	}
}

// setN changes a bucket's n by one place, and begins the step.
func (w *fillWorld) setN(bucket string, n int) {
	w.mustApply(hashring.Command{Kind: hashring.KindUpdateBucket, UpdateBucket: &hashring.UpdateBucket{Name: bucket, N: &n}})
	w.place(hashring.PlaceResize, "a", "")
}

func (w *fillWorld) atOwners(bucket, key string) string {
	return w.has("a", bucket, key) + w.has("b", bucket, key) + w.has("c", bucket, key)
}

func resizeUnderWrites(w *fillWorld) {
	w.put("a", "strict", "other", "v", wOf(protocol.All))
	var keys []string
	for _, n := range []int{2, 3, 2, 1} {
		for w.setN("single", n); !w.settled() && len(keys) < 2000; w.run(20 * time.Millisecond) {
			k := fmt.Sprint("key", len(keys))
			keys = append(keys, k)
			w.expect("put "+k, w.show(w.put("abcde"[len(keys)%5:][:1], "single", k, "v")), "applied")
			w.expect("get", w.show(w.get("e", "single", keys[len(keys)/2])), "v")
		}
		w.run(time.Second)
		for _, k := range keys {
			w.expect(k, w.atOwners("single", k), "vvv"[:n]+"---"[n:])
		}
	}
	w.expect("the other bucket", w.atOwners("strict", "other"), "vvv")
	w.node("c").disk.checkCounters(w.t, "c")
}

func fillingDoesNotCount(w *fillWorld) {
	w.put("a", "single", "old", "v")
	w.apart["ab"] = true
	w.setN("single", 2)
	w.until("b is being filled", func() bool { return w.ring.Partitions[0].Resize.Stage == hashring.ResizeFill })
	w.expect("get", w.show(w.get("b", "single", "old", rOf(1))), "v")
	w.expect("list", fmt.Sprint(len(w.do(w.node("b"), listOf("single")).List.Rows)), "1")
	w.expect("w=2", w.show(w.put("a", "single", "new", "v", wOf(2))), "quorum_unavailable not_applied")
	w.expect("put", w.show(w.put("b", "single", "new", "v")), "applied")
	w.expect("w=3 elsewhere", w.show(w.put("b", "strict", "k", "v", wOf(3))), "applied")
	w.expect("old, new", w.atOwners("single", "old")+w.atOwners("single", "new"), "v--vv-")
}

func resizeAfterPurge(w *fillWorld) {
	w.purges = true
	w.put("a", "single", "one", "v")
	w.del("a", "sloppy", "k", having(w.put("a", "sloppy", "k", "v", wOf(3))), wOf(3)) // later, by the same actor
	w.until("it is purged", func() bool { return w.atOwners("sloppy", "k") == "---" })
	w.setN("single", 2)
	w.until("b is full", w.settled)
	w.expect("one", w.atOwners("single", "one"), "vv-")
}

func resizeKeepsLoneWrites(w *fillWorld) {
	w.fate = cut(drop, "c", "abde", step.MsgWrite, step.MsgHint)
	w.apart["ac"], w.apart["bc"] = true, true
	w.expect("put", w.show(w.put("c", "strict", "before", "v", wOf(1))), "applied")
	w.setN("strict", 2)
	if w.show(w.put("c", "strict", "during", "v", wOf(1))) == "applied" {
		w.t.Errorf("the leaving store alone acknowledges a write")
	}
	w.apart["ac"], w.apart["ab"] = false, true
	w.run(time.Minute)
	w.expect("b lacks it, so c stays", w.atOwners("strict", "before"), "v-v")
	clear(w.apart)
	w.until("c has left", w.settled)
	w.expect("in the end", w.atOwners("strict", "before"), "vv-")
}

// resizeMintsAnew: c stands in for the owners of a key whose record it has dropped.
func resizeMintsAnew(w *fillWorld) {
	w.put("c", "sloppy", "k", "v1", wOf(3))
	w.setN("sloppy", 2)
	w.until("c has left", w.settled)
	w.view("c", "c")
	w.expect("put", w.show(w.put("c", "sloppy", "k", "v2", emptyHanded, wOf(1))), "applied")
	w.view("c", "abcde")
	w.until("c has handed over", func() bool { return w.keeps("c") == "" })
	w.expect("in the end", w.show(w.get("b", "sloppy", "k")), "v1 v2")
}

func (w *fillWorld) twoReplicas() {
	w.mustApply(hashring.Command{Kind: hashring.KindSetReplicas, SetReplicas: &hashring.SetReplicas{Replicas: 2}})
	w.place(hashring.PlaceLeave, "c", "")
}

func leaverTakesNoHints(w *fillWorld) {
	w.view("", "abde")
	w.put("a", "sloppy", "k", "v", wOf(3))
	w.stays(hashring.PlaceShorter)
	w.twoReplicas()
	w.view("", "abcde")
	w.run(10 * time.Second)
	w.expect("the hint", w.keeps("d")+w.keeps("e"), "c=v")
	w.decide = nil
	w.until("the owners have it", func() bool { return w.settled() && w.keeps("d")+w.keeps("e") == "" })
}

// treesMerge: a tree for n=2 exists already when the buckets with three owners come to have two.
func treesMerge(w *fillWorld) {
	w.mustApply(hashring.Command{Kind: hashring.KindCreateBucket, CreateBucket: &hashring.Bucket{Name: "two", N: 2}})
	w.put("a", "strict", "k", "v", wOf(protocol.All))
	w.twoReplicas()
	w.until("c has left", w.settled)
	w.place(hashring.PlaceCopy, "a", "d")
	w.until("d has the place", w.settled)
	w.expect("d", w.has("d", "strict", "k"), "v")
}

// treesSplit: the tree for n=3 is being compared when all buckets but one leave it for n=4.
func treesSplit(w *fillWorld) {
	w.put("a", "strict", "k", "v", wOf(protocol.All))
	blockedFrom, passBegun := uint8(3), false
	w.deaf = func(_, to *wnode, m step.Message) bool {
		passBegun = passBegun || to.name == "z" && m.(*step.Exchange).Body.Thorough
		return to.name == "z" && m.(*step.Exchange).N >= blockedFrom
	}
	w.setN("sloppy", 2)
	w.replace("c") // so that bucket stays at 3 while z is building
	w.until("the pass to z has begun", func() bool { return passBegun })
	w.onFilled = func(*hashring.Place) { w.expect("z, once it is full", w.has("z", "strict", "k"), "v") }
	w.mustApply(hashring.Command{Kind: hashring.KindSetReplicas, SetReplicas: &hashring.SetReplicas{Replicas: 4}})
	blockedFrom = 4
	w.run(25 * time.Second)
	blockedFrom = 5
	w.until("z is full", func() bool { return len(w.filled) > 0 })
}

// lastCopyIsRead: a's record is damaged, and nobody has noticed.
func lastCopyIsRead(w *fillWorld) {
	w.put("a", "sloppy", "k", "v", wOf(protocol.All))
	w.setN("sloppy", 2)
	w.until("c has left", w.settled)
	w.run(time.Second)
	w.node("a").disk.corrupt[rowKey{bucket: 2, key: "k"}] = true
	w.setN("sloppy", 1)
	w.until("b has left", w.settled)
	w.expect("get", w.show(w.get("a", "sloppy", "k")), "v")
}

// fillBringsTombstones: a streams a tombstone that it has not dropped yet, when b has
// long finished its own walk for that purge round.
func fillBringsTombstones(w *fillWorld) {
	w.purges = true
	a := w.node("a")
	w.failsLoad = func(n *wnode, l *step.Load) bool {
		_, ok := l.Query.(step.PurgeIndexQuery)
		return n == a && ok && w.ring.Purge(0).Generation > 0 // its walk
	}
	w.del("a", "single", "k", having(w.put("a", "single", "k", "v")))
	w.until("a round is committed", func() bool { return w.ring.Purge(0).Generation > 0 })
	w.purges = false
	w.stays(hashring.PlaceResized)
	w.setN("single", 2)
	w.until("b has the tombstone", func() bool { return w.atOwners("single", "k") == "xx-" })
	w.decide = nil
	w.until("b is full", w.settled)
	w.failsLoad = nil
	w.run(purge.WalkRetry + 5*time.Second)
	w.expect("in the end", w.atOwners("single", "k"), "---")
}

// sweepWaitsForLeaver: a hint for b grows too old while c is giving up its place.
func sweepWaitsForLeaver(w *fillWorld) {
	w.node("d").hintAge = 10 * time.Second
	w.again("d")
	w.run(2 * kernel.SuspectFor)
	w.view("", "acd")
	w.expect("put", w.show(w.put("a", "sloppy", "k", "v", wOf(3))), "applied")
	w.twoReplicas()
	w.run(time.Minute)
	w.expect("the hint", w.keeps("d"), "b=v")
	w.place(hashring.PlaceStay, "c", "")
	w.until("it is swept", func() bool { return w.keeps("d") == "" })
}

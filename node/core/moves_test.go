package core

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// moveScenarios run in a world in which a, b and c own partition 0, and d and e own nothing. Each fails with
// the planted bugs that it lists.
var moveScenarios = []struct {
	name string
	tell func(w *fillWorld)
	bugs []plant.Bug
}{
	{"a place moves under writes", underWrites, nil},
	{"moves are given up in each stage", givenUp, nil},
	{"the buckets' n changes while a place moves", underAnotherN, nil},
	{"what was acked behind the first pass comes with the second (V2)", latecomer,
		[]plant.Bug{plant.MoveSkipsJoint, plant.MoveUnproven, plant.LeaverDropsEarly}},
	{"a hint for a shared place stays until the place is one store's (V8)", sharedHint, []plant.Bug{plant.JointPullsHints}},
	{"who is getting a place takes no hints before it counts: the move may be given up (V8)", newcomersHint,
		[]plant.Bug{plant.JointPullsHints}},
	{"a page of hints that comes when the place is shared is not taken (V8)", pageMeanwhile, nil},
	{"a read that was under way when its coordinator lost its place repairs nothing there (V10)", repairsMeanwhile, nil},
	{"a start that nobody has confirmed does not say that it has dropped its data (D6, V9)", leavesUnconfirmed, nil},
	{"a write on its way to an owner that has lost its place and dies goes to the owner of now", forwardsMeanwhile, nil},
	{"a delete that was reading when its coordinator lost its place leaves nothing there", readsMeanwhile, nil},
	{"a write whose coordinator left and came back does not count the copy that it dropped", leftAndBack, nil},
	{"who has lost its place mints with other actors (E1)", mintsAnew, []plant.Bug{plant.LeaverKeepsActor}},
	{"a store that was silent for long hands over what only it has (V13)", comesBack,
		[]plant.Bug{plant.AbsentForgotten, plant.AbsentUnlisted, plant.PurgeWhileAbsent}},
	{"the only copy of a key comes back though a purge has been since it was written (V14)", onlyCopy, nil},
	{"a key that only an absent store may hold is not \"not found\" (V14)", onlyAway, nil},
	{"the only owner is lost while its place moves: who was getting it hands over what it has (V7)", onlyCopyMoves, nil},
	{"a list gets shorter by a store that is lost (V12)", withoutTheLost, []plant.Bug{plant.LeavingUnproven}},
	{"a bucket goes from one owner to three and back under writes (V15)", resizeUnderWrites,
		[]plant.Bug{plant.ResizeKeepsTrees, plant.ResizeKeepsRecords}},
	{"a store that is getting a bucket counts for the other buckets only (V15)", fillingDoesNotCount, nil},
	{"values older than the purge clock reach a bucket's new owner (V15)", resizeAfterPurge, []plant.Bug{plant.ResizeStrips}},
	{"what only a bucket's leaving owner has goes to the others (V15)", resizeKeepsLoneWrites,
		[]plant.Bug{plant.ResizeLeaverSuffices, plant.LeavingUnproven}},
	{"a store that has left a bucket mints with other actors (E1)", resizeMintsAnew, []plant.Bug{plant.LeaverKeepsActor}},
	{"tombstones that a fill brought after a purge are dropped (V15)", fillBringsTombstones, nil},
	{"old hints are not swept to a store that may drop them (V8)", sweepWaitsForLeaver, nil},
	{"the last copy is read before the other one is dropped (V12, V15)", lastCopyIsRead, nil},
	{"the last store of a list that gets shorter takes no hints (V8)", leaverTakesNoHints, []plant.Bug{plant.JointPullsHints}},
	{"buckets that come to one n with fewer replicas are all compared (V12)", treesMerge, []plant.Bug{plant.ResizeKeepsTrees}},
	{"a fill begins anew when its buckets move to another hash tree (V12)", treesSplit, nil},
}

func TestMoveStories(t *testing.T) {
	for _, s := range moveScenarios {
		t.Run(s.name, func(t *testing.T) { s.tell(newMoveWorld(t)) })
	}
}

func newMoveWorld(t testing.TB) *fillWorld {
	w := newFillWorld(t, "abcde", 1, 3)
	w.edit(func(s *hashring.State) {
		s.Buckets = maps.Clone(s.Buckets)
		s.Buckets["single"] = hashring.Bucket{ID: 5, Name: "single", Mode: hashring.Eventual, Conflict: hashring.Siblings, N: 1}
	})
	return w
}

// edit makes the next ring state without a command.
func (w *fillWorld) edit(change func(s *hashring.State)) {
	s := *w.ring.State
	s.Version++
	s.Stores = slices.Clone(s.Stores)
	change(&s)
	w.ring = hashring.NewRing(&s)
	for _, n := range w.nodes {
		w.step(n, step.RingChanged{Ring: w.ring})
	}
}

// place takes a step of the place of from in partition 0.
func (w *fillWorld) place(kind hashring.PlaceKind, from, to string) {
	w.t.Helper()
	c := hashring.PlaceChange{Epoch: w.ring.Partitions[0].PlanEpoch(), Kind: kind, From: sidOf(from), To: sidOf(to)}
	if err := w.command(hashring.Command{
		Kind:   hashring.KindPlaces,
		Places: &hashring.Places{Changes: []hashring.PlaceChange{c}},
	}); err != nil {
		w.t.Fatal(err)
	}
}

// stays refuses a step until it is released.
func (w *fillWorld) stays(before hashring.PlaceKind) {
	w.decide = func(p step.Proposal) verdict {
		if p.Place != nil && p.Place.Kind == before {
			return lost
		}
		return asItIs
	}
}

func (w *fillWorld) joint() bool {
	m := w.ring.Partitions[0].Moving
	return m != nil && m.Joint
}

func underWrites(w *fillWorld) {
	var keys []string
	write := func() {
		k := fmt.Sprint("key", len(keys))
		keys = append(keys, k)
		w.expect("put "+k, w.show(w.put("abcde"[len(keys)%5:][:1], "strict", k, "v")), "applied")
	}
	for range 40 {
		write()
	}
	w.place(hashring.PlaceCopy, "a", "d")
	for !w.settled() && len(keys) < 5000 {
		write()
		w.run(3 * time.Millisecond)
	}
	w.expect("steps", strings.Join(w.steps, ", "), "a joint, a gone, a dropped")
	w.run(time.Second)
	for _, k := range keys {
		w.expect(k+" at a and d", w.has("a", "strict", k)+w.has("d", "strict", k), "-v")
		w.expect("get "+k, w.show(w.get("a", "strict", k)), "v")
	}
	w.node("a").disk.checkCounters(w.t, "a")
}

// underAnotherN: the pass that was asked for is of a tree that nobody keeps any more, and is
// asked for again at once.
func underAnotherN(w *fillWorld) {
	w.put("a", "strict", "k", "v", wOf(protocol.All))
	w.place(hashring.PlaceCopy, "a", "d")
	w.until("a pass is asked for", w.node("a").fillsNewStore)
	w.edit(func(s *hashring.State) {
		s.Buckets = maps.Clone(s.Buckets)
		for name, b := range s.Buckets {
			b.N = min(b.N, 2)
			s.Buckets[name] = b
		}
	})
	began := w.now
	w.until("d has the place", w.settled)
	if took := w.now - began; took > 10*time.Second {
		w.t.Errorf("the place took %v to move", took)
	}
}

func givenUp(w *fillWorld) {
	w.put("a", "strict", "k", "v0", wOf(protocol.All))
	for i, stage := range []hashring.PlaceKind{hashring.PlaceJoint, hashring.PlaceGone} {
		w.stays(stage)
		w.place(hashring.PlaceCopy, "a", "d")
		w.until("d is filled", func() bool { return w.has("d", "strict", "k") != "-" && w.joint() == (stage == hashring.PlaceGone) })
		w.run(5 * time.Second)
		w.place(hashring.PlaceAbort, "a", "d")
		v := fmt.Sprint("v", i+1)
		w.expect("put", w.show(w.put("e", "strict", "k", v, having(w.get("e", "strict", "k")))), "applied")
		w.until("d has dropped all", w.settled)
		w.expect("a, d", w.has("a", "strict", "k")+w.has("d", "strict", "k"), v+"-")
	}
	w.decide = nil
	w.place(hashring.PlaceCopy, "a", "d")
	w.until("moved at last", w.settled)
	w.expect("a, d", w.has("a", "strict", "k")+w.has("d", "strict", "k"), "-v2")
}

// latecomer: once the first pass is over, a write is acked that the newcomer does not get.
func latecomer(w *fillWorld) {
	w.put("a", "strict", "early", "v", wOf(protocol.All))
	w.stays(hashring.PlaceJoint)
	w.place(hashring.PlaceCopy, "a", "d")
	w.until("d is filled", func() bool { return w.has("d", "strict", "early") == "v" })
	w.run(5 * time.Second)
	w.fate = cut(drop, "a", "cd", step.MsgWrite)
	w.expect("put", w.show(w.put("a", "strict", "k", "v")), "applied")
	w.fate, w.decide = nil, nil
	w.until("d has the place", func() bool { return slices.Contains(w.ring.Partitions[0].Replicas, sidOf("d")) })
	w.expect("c and d are a quorum", w.has("c", "strict", "k")+w.has("d", "strict", "k")[:1], w.has("c", "strict", "k")+"v")
}

func sharedHint(w *fillWorld) {
	w.stays(hashring.PlaceGone)
	w.place(hashring.PlaceCopy, "a", "d")
	w.until("joint", w.joint)
	w.view("", "bcde")
	w.expect("put", w.show(w.put("b", "sloppy", "k", "v")), "applied")
	w.run(100 * time.Millisecond)
	w.expect("a, and a hint for it", w.has("a", "sloppy", "k")+" "+w.keeps("e"), "- a=v")
	// else a is repaired
	w.apart["ad"] = true
	w.apart["ab"] = true
	w.apart["ac"] = true
	w.view("", "abcde")
	w.run(20 * time.Second)
	w.expect("e keeps", w.keeps("e"), "a=v")
	w.decide = nil
	clear(w.apart)
	w.until("d has the place, and nobody keeps a hint", func() bool { return w.settled() && w.keeps("e") == "" })
	w.expect("b, c, d", w.has("b", "sloppy", "k")+w.has("c", "sloppy", "k")+w.has("d", "sloppy", "k"), "vvv")
}

// newcomersHint: a hint for a, which has lost its place to d and is getting it back.
func newcomersHint(w *fillWorld) {
	w.edit(func(s *hashring.State) {
		s.Buckets = maps.Clone(s.Buckets)
		s.Buckets["loose"] = hashring.Bucket{ID: 6, Name: "loose", Mode: hashring.Eventual, Conflict: hashring.Siblings, N: 1, Sloppy: true}
	})
	w.view("", "bcde")
	w.expect("put", w.show(w.put("e", "loose", "k", "v")), "applied")
	w.expect("e keeps the only copy", w.keeps("e"), "a=v")
	w.crash(w.node("e"), false)
	w.view("", "abcd")
	w.place(hashring.PlaceCopy, "a", "d")
	w.until("d has the place", w.settled)
	w.stays(hashring.PlaceJoint)
	w.place(hashring.PlaceCopy, "d", "a")
	w.start(w.node("e"), true)
	w.view("", "abcde")
	w.run(5 * time.Second)
	w.decide = nil
	w.place(hashring.PlaceAbort, "d", "a")
	w.until("a has dropped all, and nobody keeps a hint", func() bool { return w.settled() && w.keeps("e") == "" })
	w.expect("a, d", w.has("a", "loose", "k")+w.has("d", "loose", "k"), "-v")
}

// pageMeanwhile: a has asked for its hints before its place began to move.
func pageMeanwhile(w *fillWorld) {
	w.view("", "bcde")
	w.expect("put", w.show(w.put("b", "sloppy", "k", "v")), "applied")
	w.run(100 * time.Millisecond)
	w.apart["ab"], w.apart["ac"] = true, true // else a is repaired
	w.fate = cut(hold, "de", "a", step.MsgHintPage)
	w.view("", "abcde")
	w.until("a page is on its way", func() bool { return len(w.held) > 0 })
	w.stays(hashring.PlaceGone)
	w.place(hashring.PlaceCopy, "a", "e")
	w.until("joint", w.joint)
	w.letGo()
	w.run(100 * time.Millisecond)
	w.expect("a, and the hint for it", w.has("a", "sloppy", "k")+" "+w.keeps("d")+w.keeps("e"), "- a=v")
}

// leavesUnconfirmed: a may be a copy of the store, which has its data still.
func leavesUnconfirmed(w *fillWorld) {
	w.put("a", "strict", "k", "v", wOf(protocol.All))
	w.place(hashring.PlaceCopy, "a", "d")
	w.until("d has the place", func() bool { return slices.Contains(w.ring.Partitions[0].Replicas, sidOf("d")) })
	w.crash(w.node("a"), true)
	w.start(w.node("a"), false)
	w.run(time.Minute)
	w.expect("a, "+fmt.Sprint(w.steps), w.has("a", "strict", "k"), "v")
	w.step(w.node("a"), step.Confirmed{})
	w.until("a has dropped all", w.settled)
	w.expect("a", w.has("a", "strict", "k"), "-")
}

// repairsMeanwhile: a lacks a write that the others have.
func repairsMeanwhile(w *fillWorld) {
	w.fate = cut(drop, "b", "a", step.MsgWrite)
	w.expect("put", w.show(w.put("b", "strict", "k", "v")), "applied")
	w.fate = cut(hold, "bc", "a", step.MsgReadReply)
	c := w.startGet("a", "strict", "k", in(30*time.Second))
	w.run(10 * time.Millisecond)
	w.place(hashring.PlaceCopy, "a", "d")
	w.until("a has left", w.settled)
	w.letGo()
	w.expect("get", w.show(w.wait(c)), "v")
	w.run(time.Second)
	w.expect("a, d", w.has("a", "strict", "k")+w.has("d", "strict", "k"), "-v")
}

func forwardsMeanwhile(w *fillWorld) {
	w.fate = cut(hold, "e", "a", step.MsgForward)
	c := w.startPut("e", "single", "k", "v", in(30*time.Second))
	w.run(10 * time.Millisecond)
	w.place(hashring.PlaceCopy, "a", "d")
	w.until("a has left", w.settled)
	w.crash(w.node("a"), true)
	w.tellDown(w.node("a"))
	w.expect("put", w.show(w.wait(c)), "applied")
	w.expect("d", w.has("d", "single", "k"), "v")
}

func readsMeanwhile(w *fillWorld) {
	w.put("a", "sloppy", "k", "v", wOf(3))
	w.fate = cut(hold, "bcde", "a", step.MsgReadReply)
	c := w.ask(w.node("a"), w.request(protocol.OpDelete, "sloppy", "k", "", []opt{in(30 * time.Second)}))
	w.run(10 * time.Millisecond)
	w.place(hashring.PlaceCopy, "a", "d")
	w.until("a has left", w.settled)
	w.letGo()
	w.expect("delete", w.show(w.wait(c)), "applied")
	w.run(time.Second)
	w.expect("a, d", w.has("a", "sloppy", "k")+w.has("d", "sloppy", "k"), "-x")
}

// leftAndBack: a mints a write when its place is d's already, which a has not heard; the others
// get it only once a has dropped its copy and has the place again.
func leftAndBack(w *fillWorld) {
	moved := func() bool { return slices.Contains(w.ring.Partitions[0].Replicas, sidOf("d")) }
	hears := 0
	w.lag = func() time.Duration {
		hears++
		if moved() && hears%len(w.nodes) == 1 { // a is the first
			return time.Second
		}
		return 0
	}
	w.place(hashring.PlaceCopy, "a", "d")
	w.until("d has the place", moved)
	w.lag = nil
	w.fate = cut(hold, "a", "bcd", step.MsgWrite)
	c := w.ask(w.node("a"), w.request(protocol.OpPut, "strict", "k", "v", []opt{in(30 * time.Second)}))
	w.until("a has left", w.settled)
	w.place(hashring.PlaceCopy, "d", "a")
	w.until("a is back", w.settled)
	w.letGo()
	w.fate = cut(drop, "a", "b", step.MsgWrite)
	if w.show(w.wait(c)) == "applied" {
		w.expect("acked with w=2, and a, b, c have", w.has("a", "strict", "k")+w.has("b", "strict", "k")+w.has("c", "strict", "k"), "v-v")
	}
}

// mintsAnew: a lives on while its place is rebuilt elsewhere, and stands in for the owners.
func mintsAnew(w *fillWorld) {
	w.expect("put", w.show(w.put("a", "sloppy", "k", "v1", wOf(3))), "applied")
	w.apart["ab"] = true
	w.apart["ac"] = true
	w.apart["ad"] = true
	w.place(hashring.PlaceRebuild, "a", "d")
	w.fate = all(cut(drop, "a", "bcde"), cut(drop, "bcde", "a"))
	w.view("a", "a")
	w.expect("put", w.show(w.put("a", "sloppy", "k", "v2", emptyHanded, wOf(1))), "applied")
	w.fate = nil
	clear(w.apart)
	w.view("a", "abcde")
	w.until("a has handed over", func() bool { return w.settled() && w.keeps("a") == "" })
	w.expect("in the end", w.show(w.get("b", "sloppy", "k", rOf(3))), "v1 v2")
}

func comesBack(w *fillWorld) {
	w.purges = true
	w.apart["ab"] = true
	w.apart["ac"] = true
	w.apart["ad"] = true
	w.apart["ae"] = true
	w.expect("put", w.show(w.put("a", "single", "one", "v")), "applied")
	w.fate = cut(drop, "a", "bcde")
	w.expect("put", w.show(w.put("a", "sloppy", "mine", "v", wOf(1))), "applied") // nobody else has it
	w.fate = nil
	w.expect("put", w.show(w.put("a", "sloppy", "deleted", "v", wOf(3))), "applied") // later, by the same actor
	w.crash(w.node("a"), true)
	w.view("", "bcde")
	w.place(hashring.PlaceRebuild, "a", "d")
	w.until("d is full", func() bool { return len(w.ring.Partitions[0].Building) == 0 })
	w.expect("delete", w.show(w.del("b", "sloppy", "deleted", having(w.get("b", "sloppy", "deleted")), wOf(3))), "applied")
	w.start(w.node("a"), true)
	w.edit(func(s *hashring.State) { s.Stores[0].Boot++ })
	w.view("", "abcde")
	w.run(time.Minute) // a purge round would drop the delete, and raise its clock over what only a has
	clear(w.apart)
	w.until("a has handed over and dropped all", w.settled)
	w.expect("steps", strings.Join(w.steps, ", "), "d returned, a dropped")
	for _, at := range []string{"b", "c", "d"} {
		w.expect("one", w.show(w.get(at, "single", "one")), "v")
		w.expect("mine", w.show(w.get(at, "sloppy", "mine", rOf(3))), "v")
		w.expect("deleted", w.show(w.get(at, "sloppy", "deleted", rOf(3))), "key_not_found")
	}
	w.until("the delete is purged", func() bool {
		return w.has("b", "sloppy", "deleted")+w.has("c", "sloppy", "deleted")+w.has("d", "sloppy", "deleted") == "---"
	})
	w.expect("a", w.has("a", "sloppy", "mine")+w.has("a", "sloppy", "deleted"), "--")
}

// onlyCopy: the purge clock covers the key of a bucket with one owner, which nobody but a has held.
func onlyCopy(w *fillWorld) {
	w.purges = true
	w.expect("put", w.show(w.put("a", "single", "one", "v")), "applied")
	w.put("a", "sloppy", "k", "v", wOf(3))
	w.expect("delete", w.show(w.del("a", "sloppy", "k", having(w.get("a", "sloppy", "k")), wOf(3))), "applied") // by the same actor
	w.until("it is purged", func() bool {
		return w.has("a", "sloppy", "k")+w.has("b", "sloppy", "k")+w.has("c", "sloppy", "k") == "---"
	})
	w.crash(w.node("a"), true)
	w.view("", "bcde")
	w.place(hashring.PlaceRebuild, "a", "d")
	w.until("d is full", func() bool { return len(w.ring.Partitions[0].Building) == 0 })
	w.start(w.node("a"), true)
	w.edit(func(s *hashring.State) { s.Stores[0].Boot++ })
	w.view("", "abcde")
	w.until("a has handed over", w.settled)
	w.expect("one", w.show(w.get("b", "single", "one")), "v")
}

// onlyAway: the only copy is at a, whose place d has taken. Only later writes are served, and only to
// clients that allow a fallback, just as while a was down.
func onlyAway(w *fillWorld) {
	const strict, sloppy = "single", "loose"
	w.edit(func(s *hashring.State) {
		s.Buckets = maps.Clone(s.Buckets)
		s.Buckets[sloppy] = hashring.Bucket{ID: 6, Name: sloppy, Mode: hashring.Eventual, Conflict: hashring.Siblings, N: 1, Sloppy: true}
	})
	for _, b := range []string{strict, sloppy} {
		w.expect("put", w.show(w.put("a", b, "old", "v")), "applied")
	}
	w.put("a", "strict", "wide", "v", wOf(protocol.All))
	w.crash(w.node("a"), true)
	w.view("", "bcde")
	missing := func(when string) {
		w.t.Helper()
		for _, at := range []string{"b", "d"} {
			for _, b := range []string{strict, sloppy} {
				w.expect(when+": get", w.show(w.get(at, b, "old")), "quorum_unavailable")
				w.expect(when+": delete", w.show(w.del(at, b, "old")), "quorum_unavailable not_applied")
				w.expect(when+": list", fmt.Sprint(w.do(w.node(at), listOf(b)).List.Complete), "false")
			}
			w.expect(when+": put", w.show(w.put(at, strict, "new", "v2")), "quorum_unavailable not_applied")
			w.expect(when+": n=3", w.show(w.get(at, "strict", "none"))+" "+w.show(w.get(at, "strict", "wide")), "key_not_found v")
		}
		w.expect(when+": put", w.show(w.put("b", sloppy, "new", "v2")), "applied")
		w.expect(when+": get", w.show(w.get("b", sloppy, "new")), "v2")
	}
	missing("down")
	w.place(hashring.PlaceRebuild, "a", "d")
	w.until("d is full", func() bool { return len(w.ring.Partitions[0].Building) == 0 })
	missing("absent")
	if rows := w.do(w.node("b"), w.request(protocol.OpInspect, strict, "old", "", nil)).Inspect; len(rows) != 2 ||
		rows[0].State != step.Absent || rows[1].State != step.Unreachable || rows[1].Fallback {
		w.t.Errorf("the inspection shows %+v, want one absent copy and one unreachable owner", rows)
	}
	if r := w.get("b", strict, "old"); !strings.Contains(r.Detail, "node a ") {
		w.t.Errorf("who is missing is not said: %s", r.Detail)
	}
	if err := w.command(hashring.Command{
		Kind:         hashring.KindCreateBucket,
		CreateBucket: &hashring.Bucket{Name: "later", Mode: hashring.Eventual, Conflict: hashring.Siblings, N: 1},
	}); err != nil {
		w.t.Fatal(err)
	}
	w.expect("of a bucket made since", w.show(w.get("b", "later", "k")), "key_not_found")
	w.start(w.node("a"), true)
	w.edit(func(s *hashring.State) { s.Stores[0].Boot++ })
	w.view("", "abcde")
	w.until("a has handed over", w.settled)
	w.expect("old", w.show(w.get("b", strict, "old"))+" "+w.show(w.get("b", sloppy, "old")), "v v")
	w.expect("new", w.show(w.get("b", sloppy, "new")), "v2")
	w.expect("none", w.show(w.get("b", strict, "none")), "key_not_found")
}

// onlyCopyMoves: a, the only owner, is damaged when d has all but the end of the move. An
// operator gives a up, and an empty store takes its place.
func onlyCopyMoves(w *fillWorld) {
	w.edit(func(s *hashring.State) {
		s.Partitions = slices.Clone(s.Partitions)
		s.Partitions[0].Replicas = []hashring.SID{sidOf("a")}
	})
	w.expect("put", w.show(w.put("a", "strict", "k", "v")), "applied")
	w.expect("put", w.show(w.put("a", "single", "k", "v")), "applied")
	w.stays(hashring.PlaceGone)
	w.place(hashring.PlaceCopy, "a", "d")
	w.until("d has it too", func() bool { return w.joint() && w.has("d", "strict", "k") == "v" })
	w.crash(w.node("a"), false)
	st, _ := w.ring.Store(sidOf("a"))
	fresh := *st
	fresh.SID, fresh.Boot = sidOf("z"), 1
	for _, c := range []func() hashring.Command{
		func() hashring.Command {
			return hashring.Command{
				Kind:          hashring.KindSetStoreState,
				SetStoreState: &hashring.SetStoreState{SID: st.SID, State: hashring.StoreSuspect},
			}
		},
		func() hashring.Command {
			return hashring.Command{
				Kind: hashring.KindForce,
				Force: &hashring.Force{Places: []hashring.ForcePlace{{
					Epoch:  w.ring.Partitions[0].PlanEpoch(),
					GiveUp: []hashring.SID{st.SID},
				}}},
			}
		},
		func() hashring.Command {
			return hashring.Command{
				Kind:         hashring.KindReplaceStore,
				ReplaceStore: &hashring.ReplaceStore{Old: st.SID, Boot: st.Boot, Store: fresh},
			}
		},
	} {
		w.run(time.Minute)
		if err := w.command(c()); err != nil {
			w.t.Fatal(err)
		}
	}
	w.expect("before d has handed over (V14)", w.show(w.get("b", "single", "k")), "quorum_unavailable")
	w.until("d has handed over and dropped all", w.settled)
	w.expect("z and d", w.has("z", "strict", "k")+w.has("d", "strict", "k"), "v-")
	w.expect("the key with n=1", w.show(w.get("b", "single", "k")), "v")
}

// withoutTheLost: what a and c have acked is with b, too, before the list is b and c.
func withoutTheLost(w *fillWorld) {
	w.apart["bc"], w.apart["ab"] = true, true
	w.fate = cut(drop, "a", "b", step.MsgWrite)
	w.expect("put", w.show(w.put("a", "strict", "k", "v")), "applied")
	w.fate = nil
	w.crash(w.node("a"), true)
	w.view("", "bcde")
	for _, c := range []hashring.Command{
		{Kind: hashring.KindSetStoreState, SetStoreState: &hashring.SetStoreState{SID: sidOf("a"), State: hashring.StoreRetired}},
		{Kind: hashring.KindSetReplicas, SetReplicas: &hashring.SetReplicas{Replicas: 2}},
	} {
		if err := w.command(c); err != nil {
			w.t.Fatal(err)
		}
	}
	w.place(hashring.PlaceLeave, "a", "")
	w.run(time.Minute)
	w.expect("places, while b and c cannot be compared", fmt.Sprint(len(w.ring.Partitions[0].Replicas)), "3")
	clear(w.apart)
	w.until("the list is shorter", func() bool { return w.settled() && len(w.ring.Partitions[0].Replicas) == 2 })
	w.expect("b, c", w.has("b", "strict", "k")+w.has("c", "strict", "k"), "vv")
}

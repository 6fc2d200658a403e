package core

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// rename deletes the keys old0, old1, ... and writes as many new ones through a. It returns those.
func (w *world) rename(bucket string, count int) (keys []string) {
	for i := range count {
		key := fmt.Sprintf("new%02d", i)
		w.del("a", bucket, fmt.Sprint("old", i))
		w.put("a", bucket, key, key)
		keys = append(keys, key)
	}
	return keys
}

func (w *world) putOld(bucket string, count int) {
	for i := range count {
		w.put("a", bucket, fmt.Sprint("old", i), "v")
	}
	w.run(3 * time.Second)
}

func (w *world) inSyncByItsWord(name string) bool {
	behind, known := w.node(name).core.Behind(w.now)
	return known && behind == 0
}

// wantListed checks complete listings in both directions, with pages shorter and longer than a slice.
func (w *world) wantListed(at, bucket string, want []string) {
	w.t.Helper()
	for _, l := range []step.ListRequest{{Limit: 3}, {Limit: 100}, {Limit: 100, Reverse: true}} {
		got, _ := w.pages(at, l, bucket)
		if l.Reverse {
			slices.Reverse(got)
		}
		if !slices.Equal(got, want) {
			w.t.Fatalf("%s lists %v with %+v, want %v", at, got, l, want)
		}
	}
}

func newListWorld(t *testing.T) *world {
	return newRepairWorld(t, "abc", ringState("abc", 2, 3), nil)
}

// noRepair keeps replicas from catching up, and from being told that they must.
func noRepair(_, _ *wnode, m step.Message) fate {
	if m.Kind() == step.MsgExchange || m.Kind() == step.MsgMark {
		return drop
	}
	return deliver
}

// absences are the ways in which c can miss the writes that during makes.
var absences = map[string]func(w *world, during func()){
	"restart": func(w *world, during func()) {
		c := w.node("c")
		w.crash(c, false)
		during()
		w.start(c, true)
	},
	"pause": func(w *world, during func()) {
		c := w.node("c")
		paused := c.core
		c.core = nil
		during()
		c.core = paused
		w.step(c)
	},
	"cut": func(w *world, during func()) {
		w.fate = func(from, to *wnode, _ step.Message) fate {
			if from.name == "c" || to.name == "c" {
				return drop
			}
			return deliver
		}
		w.step(w.node("c"), step.PeerDown(sidOf("a")), step.PeerDown(sidOf("b")))
		during()
		w.step(w.node("c"), step.PeerUp(sidOf("a")), step.PeerUp(sidOf("b")))
	},
}

func TestAReturnedReplicaIsNotListedOrInSync(t *testing.T) {
	for name, absence := range absences {
		t.Run(name, func(t *testing.T) {
			w := newListWorld(t)
			w.putOld("strict", 30)
			if !w.inSyncByItsWord("c") {
				t.Fatal("c is behind in a new cluster")
			}
			var keys []string
			absence(w, func() {
				keys = w.rename("strict", 30)
				w.run(5 * time.Second)
			})
			w.fate = noRepair
			w.run(3 * time.Second)
			if w.inSyncByItsWord("c") {
				t.Error("c is in sync, although it has compared nothing")
			}
			w.wantListed("c", "strict", keys)

			w.fate = nil
			w.until("c is in sync", func() bool { return w.inSyncByItsWord("c") })
			if err := w.inSync(); err != nil {
				t.Errorf("c says that it is in sync: %v", err)
			}
		})
	}
}

// c hears b all the time, so only the mark tells it what it has missed.
func TestAMarkPutsAReplicaBehind(t *testing.T) {
	w := newListWorld(t)
	w.putOld("strict", 10)
	w.deaf = func(_, _ *wnode, _ step.Message) bool { return true }
	w.fate = cut(drop, "a", "c")
	keys := w.rename("strict", 10)
	w.run(10 * time.Second)
	w.fate = nil
	w.until("c is behind", func() bool { return !w.inSyncByItsWord("c") })
	w.run(2 * time.Second)
	w.wantListed("c", "strict", keys)
}

// After a restart of all nodes, each is behind. A majority of them still has every write.
func TestReplicasThatAreAllBehindAreListedTogether(t *testing.T) {
	w := newListWorld(t)
	w.putOld("strict", 30)
	w.crash(w.node("c"), false)
	keys := w.rename("strict", 30)
	w.fate = noRepair
	w.crash(w.node("a"), false)
	w.crash(w.node("b"), false)
	w.start(w.node("b"), true)
	w.start(w.node("c"), true)
	w.view("", "bc")
	w.wantListed("c", "strict", keys)

	w.view("c", "c")
	page := w.do(w.node("c"), &step.Request{
		Request: protocol.Request{Op: protocol.OpList, Bucket: "strict"},
		List:    step.ListRequest{Limit: 100},
	}).List
	if page.Complete || len(page.Rows) != 30 {
		t.Errorf("c alone lists %d keys, complete: %v; want its 30 old keys, and not complete", len(page.Rows), page.Complete)
	}
}

// A comparison with another replica that was away proves nothing.
func TestAReplicaCatchesUpWithEveryOwnerInContact(t *testing.T) {
	w := newListWorld(t)
	w.putOld("strict", 5)
	w.deaf = func(from, to *wnode, _ step.Message) bool { return from.name == "a" || to.name == "a" }
	for _, name := range []string{"b", "c"} {
		w.crash(w.node(name), false)
		w.start(w.node(name), true)
	}
	w.run(time.Minute)
	if w.inSyncByItsWord("c") {
		t.Error("c is in sync without a comparison with a")
	}
	w.view("", "bc")
	w.until("c is in sync once a is down", func() bool { return w.inSyncByItsWord("c") })
}

// c is the primary of a partition, and does not hear that it has been replaced.
func TestAReturnedStrongReplicaIsNotListedOrInSync(t *testing.T) {
	for name, absence := range absences {
		t.Run(name, func(t *testing.T) {
			w := newStrongWorld(t, "abc", 3)
			w.active()
			w.putOld("s", 20)
			c, old := w.node("c"), w.ring
			w.deafTo = map[*wnode]bool{c: true}
			var keys []string
			var current *hashring.Ring
			absence(w.world, func() {
				w.run(5 * time.Second)
				keys = w.rename("s", 20)
				w.run(time.Second)
				current, w.ring = w.ring, old // which a restart of c loads
			})
			w.ring = current
			w.frozen = true
			w.fate = cut(drop, everybody, "c", step.MsgStrong, step.MsgBeats)
			w.run(5 * time.Second)
			if w.inSyncByItsWord("c") {
				t.Error("c is in sync, although it has received no entry")
			}
			w.wantListed("c", "s", keys)

			w.fate = nil
			w.deafTo = nil
			w.frozen = false
			w.push()
			w.until("c is in sync", func() bool { return w.inSyncByItsWord("c") })
			if got := c.core.Stats().Keys; got != 20 {
				t.Errorf("c counts %d keys, want 20", got)
			}
		})
	}
}

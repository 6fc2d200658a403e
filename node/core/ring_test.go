package core

import (
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
)

// nextRing is the same ring, one version and with epoch set one epoch later.
func (w *world) nextRing(epoch bool) *hashring.Ring {
	s := *w.ring.State
	s.Version++
	s.Partitions = append([]hashring.Partition{}, s.Partitions...)
	for p := range s.Partitions {
		if epoch {
			s.Partitions[p].Epoch++
		}
	}
	return hashring.NewRing(&s)
}

// A plan of an older epoch is refused by every replica; the refusal carries the
// newer version, the asker fetches it, and the next request goes through.
func TestStaleEpochIsRefused(t *testing.T) {
	w := newWorld(t, "abcd", 1)
	w.put("a", "strict", "k", "v")
	newer := w.nextRing(true)
	for _, n := range "bcd" {
		w.step(w.node(string(n)), step.RingChanged{Ring: newer})
	}
	began := w.now
	r := w.put("a", "strict", "k", "v2", in(10*time.Second)) // it waits for that ring, which nobody gives it
	w.expect("put with the old ring", w.show(r), "replica_failure unknown")
	if took := w.now - began; took < kernel.MinParkedFor || took > kernel.MinParkedFor+time.Second {
		t.Errorf("took %v, want the wait for a newer ring", took)
	}
	if len(r.Failed) == 0 || r.Failed[0].Reason != quorum.ReasonStaleEpoch {
		t.Errorf("the failures are %v, want a stale epoch", r.Failed)
	}
	w.expect("nothing there", w.has("b", "strict", "k")+w.has("c", "strict", "k"), "vv")
	w.expect("get with the old ring", w.show(w.get("a", "strict", "k")), "quorum_unavailable")
	w.ring = newer
	w.get("a", "strict", "k") // the refusal made it fetch
	w.run(50 * time.Millisecond)
	again := w.put("a", "strict", "k", "v3")
	w.expect("put with the new one", w.show(again), "applied")
	if again.RingVersion != newer.Version || again.Epoch != 6 {
		t.Errorf("the reply is of ring %d and epoch %d, want the newer ones", again.RingVersion, again.Epoch)
	}
}

// Every kind of request is refused, each with its own kind of reply.
func TestStaleEpochIsRefusedByEveryKind(t *testing.T) {
	w := newWorld(t, "abcd", 1)
	object := w.put("a", "sloppy", "k", "v").Object
	w.ring = w.nextRing(true)
	for _, n := range w.nodes {
		w.step(n, step.RingChanged{Ring: w.ring})
	}
	for _, m := range []step.Message{
		&step.Write{Header: step.Header{To: sidOf("b")}, Object: object},
		&step.Hint{Header: step.Header{To: sidOf("d")}, Object: object, Target: sidOf("b")},
		&step.Read{Header: step.Header{To: sidOf("b")}},
		&step.Read{Header: step.Header{To: sidOf("d")}, Fallback: true},
		&step.Scan{Header: step.Header{To: sidOf("b")}, Limit: 10},
		&step.Forward{
			Header:  step.Header{To: sidOf("b")},
			Request: &step.Request{Request: protocol.Request{Op: protocol.OpPut, Bucket: "sloppy", Key: []byte("k")}},
		},
	} {
		m.Head().From = sidOf("a")
		m.Head().ID = 9
		m.Head().RingVersion = 10
		m.Head().Epoch = 5
		aimAt(m, 2, "k")
		var got []step.Message
		w.fate = func(_, _ *wnode, r step.Message) fate { got = append(got, r); return drop }
		w.step(w.bySID(m.Head().To), m)
		if len(got) != 1 || step.RefusalOf(got[0]) != quorum.ReasonStaleEpoch || got[0].Head().RingVersion != 11 ||
			got[0].Head().Epoch != 6 || got[0].Head().ID != 9 {
			t.Errorf("%v was answered with %+v, want one refusal as stale, with the newer ring and epoch", m.Kind(), got)
		}
	}
}

// A message of a newer ring is kept until that ring is here, and the ring is asked for.
func TestMessagesOfANewerRingWait(t *testing.T) {
	w := newWorld(t, "abc", 1)
	newer := w.nextRing(true)
	w.step(w.node("a"), step.RingChanged{Ring: newer})
	w.step(w.node("b"), step.RingChanged{Ring: newer})
	var wanted uint64
	var from hashring.SID
	w.onStep = func(n *wnode, r *step.Ready) {
		if n.name == "c" && r.WantRing > 0 {
			wanted, from = r.WantRing, r.WantRingFrom
		}
	}
	c := w.startPut("a", "strict", "k", "v", wOf(3), in(time.Second))
	w.run(20 * time.Millisecond)
	if s := w.node("c").core.Stats(); s.Parked != 1 || c.reply != nil {
		t.Fatalf("%d messages are parked and the reply is %v, want one and none yet", s.Parked, c.reply)
	}
	if wanted != newer.Version || from != sidOf("a") {
		t.Errorf("asked %s for ring %d", from.Short(), wanted)
	}
	w.step(w.node("c"), step.RingChanged{Ring: newer})
	w.expect("put", w.show(w.wait(c)), "applied")
	if s := w.node("c").core.Stats(); s.Parked != 0 {
		t.Errorf("%d messages wait still", s.Parked)
	}
}

// A newer ring that changes nothing of the partition keeps nobody waiting; one with
// a bucket that is not known yet does.
func TestOnlyWhatChangedWaits(t *testing.T) {
	w := newWorld(t, "abcd", 1)
	newer := w.nextRing(false)
	newer.Buckets["fresh"] = hashring.Bucket{ID: 11, Name: "fresh", Mode: hashring.Eventual, Conflict: hashring.Siblings, N: 3}
	newer = hashring.NewRing(newer.State)
	w.step(w.node("a"), step.RingChanged{Ring: newer})
	w.step(w.node("d"), step.RingChanged{Ring: newer})
	held := w.ring
	w.ring = nil // nobody can fetch
	ask := func(at, bucket string) *call {
		return w.ask(w.node(at), &step.Request{
			Request: protocol.Request{
				Op:      protocol.OpPut,
				Bucket:  bucket,
				Key:     []byte("k"),
				Value:   []byte("v"),
				Timeout: time.Second,
			},
		})
	}
	if r := w.wait(ask("a", "strict")); r.Code != protocol.OK {
		t.Errorf("a request under the same epoch got %v, want it served at once", r.Code)
	}
	c := ask("a", "fresh")
	w.run(20 * time.Millisecond)
	if c.reply != nil || w.node("b").core.Stats().Parked != 1 {
		t.Error("a bucket that is unknown there did not wait")
	}
	for _, n := range "bc" {
		w.step(w.node(string(n)), step.RingChanged{Ring: newer})
	}
	if r := w.wait(c); r.Code != protocol.OK {
		t.Errorf("once the ring had come the request got %v, want ok", r.Code)
	}
	w.ring = held
}

// Parked messages are bounded in number and in time.
func TestParkedMessagesAreBounded(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.ring = nil // the newer one cannot be had
	c := w.node("c")
	for i := range kernel.MaxParked + 10 {
		w.step(c, &step.Read{
			Header: step.Header{From: sidOf("a"), ID: uint64(i), RingVersion: 11, Epoch: 6},
			Bucket: 2,
			Key:    []byte("k"),
		})
	}
	if s := c.core.Stats(); s.Parked != kernel.MaxParked || s.ParkedDropped != 10 {
		t.Errorf("want MaxParked messages parked and 10 dropped; stats: %+v", s)
	}
	w.run(kernel.MinParkedFor + kernel.TickEvery)
	if s := c.core.Stats(); s.Parked != 0 || s.ParkedDropped != kernel.MaxParked+10 {
		t.Errorf("want all parked messages dropped after their time; stats: %+v", s)
	}
}

// Copies never regress: an older ring state is ignored.
func TestAnOlderRingIsIgnored(t *testing.T) {
	w := newWorld(t, "abc", 1)
	old := w.ring
	w.step(w.node("a"), step.RingChanged{Ring: w.nextRing(true)})
	w.step(w.node("a"), step.RingChanged{Ring: old})
	if v := w.node("a").core.kernel.Ring().Version; v != 11 {
		t.Errorf("the shard has ring %d, want 11", v)
	}
}

// Before there is a ring every request is told so, and peers' messages wait.
func TestStarting(t *testing.T) {
	w := newWorld(t, "abc", 1)
	ring := w.ring
	c := w.node("c")
	w.crash(c, false)
	w.ring = nil
	w.start(c, true)
	for _, op := range []protocol.Op{protocol.OpGet, protocol.OpPut, protocol.OpDelete, protocol.OpInspect, protocol.OpList} {
		if r := w.do(c, &step.Request{Request: protocol.Request{
			Op:     op,
			Bucket: "sloppy",
			Key:    []byte("k"),
		}}); r.Code != protocol.Starting || r.RetryAfter == 0 {
			t.Errorf("op %d got %v, want starting with a Retry-After", op, r.Code)
		}
	}
	p := w.ask(w.node("a"), &step.Request{Request: protocol.Request{
		Op:      protocol.OpPut,
		Bucket:  "strict",
		Key:     []byte("k"),
		W:       3,
		Timeout: 5 * time.Second,
	}})
	w.run(20 * time.Millisecond)
	w.step(c, step.RingChanged{Ring: hashring.NewRing(&hashring.State{Version: 3})}) // known, and empty
	if r := w.do(c, &step.Request{Request: protocol.Request{
		Op:     protocol.OpGet,
		Bucket: "sloppy",
		Key:    []byte("k"),
	}}); r.Code != protocol.Starting {
		t.Errorf("with an empty ring: %v", r.Code)
	}
	w.ring = ring
	w.step(c, step.RingChanged{Ring: ring})
	if r := w.wait(p); r.Code != protocol.OK || r.Receipt.Acks != 3 {
		t.Errorf("the write that waited got %v with receipt %v, want three acks", r.Code, r.Receipt)
	}
	w.step(c, step.Drain{})
	if r := w.do(c, &step.Request{Request: protocol.Request{
		Op:     protocol.OpGet,
		Bucket: "sloppy",
		Key:    []byte("k"),
	}}); r.Code != protocol.Draining {
		t.Errorf("a draining node answered %v, want draining", r.Code)
	}
}

// D6: an unconfirmed store coordinates requests, but its own copy counts for no write, read or listing.
func TestAnUnconfirmedStoreIsNoOwner(t *testing.T) {
	w := newWorld(t, "abcd", 1)
	w.put("a", "strict", "k", "v", wOf(3))
	a := w.node("a")
	w.crash(a, false)
	a.disk = newDisk() // rolled back to nothing
	w.start(a, false)
	list := w.do(a, listOf("strict"))
	if len(list.List.Rows) != 1 || !list.List.Complete {
		t.Errorf("listed %+v, want a complete page with one key", list.List)
	}
	w.expect("r=1 at it", w.show(w.get("a", "strict", "k", rOf(1))), "v")
	w.expect("r=2 at it", w.show(w.get("a", "strict", "k")), "v")
	r := w.put("a", "strict", "k", "v2", having(w.get("a", "strict", "k")))
	w.expect("it coordinates", w.show(r), "applied")
	w.expect("and does not count", r.Receipt.String(), "n=3, need=2, acks=2, owners=2, fallbacks=0, synced=2")
	w.expect("w=3 strict", w.show(w.put("a", "strict", "k", "v3", wOf(3))), "replica_failure unknown")
	w.expect("w=3 sloppy", w.put("a", "sloppy", "k", "v", wOf(3)).Receipt.String(), "n=3, need=3, acks=3, owners=2, fallbacks=1, synced=3")
	w.expect("another's w=3", w.show(w.put("b", "strict", "k", "v4", wOf(3))), "replica_failure unknown")
	g := w.get("a", "strict", "k", rOf(1))
	w.expect("r=1 at it", w.show(g), "v4")
	w.expect("r=3", w.show(w.get("b", "strict", "k", rOf(3))), "quorum_unavailable")
	rows := w.do(w.node("b"), &step.Request{Request: protocol.Request{Op: protocol.OpInspect, Bucket: "strict", Key: []byte("k")}}).Inspect
	w.expect("inspected", rows[0].State.String(), "unreachable")
	w.step(a, step.Confirmed{})
	w.expect("confirmed, w=3", w.show(w.put("a", "strict", "k", "v5", wOf(3))), "applied")
	w.expect("r=3", w.show(w.get("b", "strict", "k", rOf(3))), "v4 v5") // v4 had not reached it
	w.expect("hints come after", w.settle("sloppy", "k"), "v")
}

// An unconfirmed store takes hints, and pulls none of its own.
func TestAnUnconfirmedStorePullsNothing(t *testing.T) {
	w := newWorld(t, "abcd", 1)
	w.view("", "abd")
	w.put("a", "sloppy", "k", "v", wOf(3))
	c := w.node("c")
	w.crash(c, false)
	w.start(c, false)
	w.view("", "abcd")
	w.run(5 * time.Second)
	w.expect("before", w.keeps("d")+w.has("c", "sloppy", "k"), "c=v-")
	w.step(c, step.Confirmed{})
	w.run(5 * time.Second)
	w.expect("after", w.keeps("d")+w.has("c", "sloppy", "k"), "v")
}

// D3: below the reserve new values are refused, definitely at the coordinator and by
// each replica, while deletes go on.
func TestLowSpace(t *testing.T) {
	w := newWorld(t, "abcd", 1)
	old := w.put("a", "strict", "k", "v", wOf(3))
	w.step(w.node("a"), step.DiskLow)
	w.expect("put at it", w.show(w.put("a", "strict", "k", "v2")), "insufficient_storage not_applied")
	w.expect("put forwarded to it", w.show(w.put("d", "strict", "k", "v2")), "insufficient_storage not_applied")
	r := w.put("b", "strict", "k", "v2", wOf(3))
	w.expect("as a replica", w.show(r), "replica_failure unknown")
	if len(r.Failed) == 0 || r.Failed[0] != (quorum.Failure{Store: sidOf("a"), Reason: quorum.ReasonNoSpace}) {
		t.Errorf("the failures are %v, want a to have no space", r.Failed)
	}
	w.expect("a stand-in takes it", w.put("b", "sloppy", "k", "v", wOf(3)).Receipt.String(),
		"n=3, need=3, acks=3, owners=2, fallbacks=1, synced=3")
	w.expect("delete with a context", w.show(w.del("a", "strict", "k", having(old))), "applied")
	w.expect("reads", w.show(w.get("a", "strict", "k", rOf(1))), "key_not_found")
	w.step(w.node("d"), step.DiskLow)
	w.expect("no room for hints", w.show(w.put("b", "sloppy", "k", "v2", wOf(3))), "replica_failure unknown")
	w.step(w.node("a"), step.DiskRecovered)
	w.step(w.node("d"), step.DiskRecovered)
	w.expect("again", w.show(w.put("a", "strict", "k", "v3", wOf(3))), "applied")
}

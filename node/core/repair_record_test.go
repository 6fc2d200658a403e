package core

import (
	"fmt"
	"testing"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// damagedWorld has keys at three owners, those of a on a disk that damage spoils.
func damagedWorld(t *testing.T, every time.Duration, damage func(d *disk, k rowKey)) *world {
	w := emptyWorld(t, "abc", 1)
	w.beginConverging()
	w.ring = hashring.NewRing(ringState("abc", 1, 3))
	w.scrubEvery = every
	for i := range 20 {
		for _, n := range w.nodes {
			w.keep(n, "strict", fmt.Sprint("key-", i), valueOf(7, uint64(i+1), "v"))
		}
	}
	for _, n := range w.nodes {
		w.recount(n)
	}
	damage(w.node("a").disk, rowKey{bucket: 3, key: "key-5"})
	for _, n := range w.nodes {
		w.start(n, true)
	}
	return w
}

func (d *disk) spoil(k rowKey) { d.corrupt[k] = true }

// A record that fails its checksum is found by a read, served by nobody, and repaired
// from the other owners.
func TestMendWhatAReadFinds(t *testing.T) {
	w := damagedWorld(t, time.Hour, (*disk).spoil)
	a := w.node("a")
	w.run(5 * time.Second)
	if s := a.core.Stats().Repair; s.Damaged != 0 {
		t.Fatalf("damage was found before any read; stats: %+v", s)
	}
	r := w.do(a, &step.Request{Request: protocol.Request{Op: protocol.OpGet, Bucket: "strict", Key: []byte("key-5"), R: 1}})
	if r.Code != protocol.OK || r.ServedBy != a.sid || string(r.Object.Siblings[0].Value) != "v" {
		t.Fatalf("want a to serve the value from the other owners; got %+v", r)
	}
	w.until("it is mended", func() bool { return len(a.disk.corrupt) == 0 })
	s := a.core.Stats().Repair
	if s.Damaged != 1 || s.Repaired != 1 || s.Quarantined != 0 {
		t.Errorf("want one record found damaged and repaired; stats: %+v", s)
	}
	w.converge(time.Second)
}

// The scrub finds what nobody reads: a damaged record, one that is not what its leaf
// row says, one that is gone, and one without a leaf row.
func TestScrubFinds(t *testing.T) {
	for name, damage := range map[string]func(d *disk, k rowKey){
		"damaged":     (*disk).spoil,
		"older":       func(d *disk, k rowKey) { d.records[k] = valueOf(3, 1, "something else") },
		"gone":        func(d *disk, k rowKey) { delete(d.records, k) },
		"no leaf row": func(d *disk, k rowKey) { delete(d.leaves, k) },
		"in the log": func(d *disk, k rowKey) {
			d.spoil(k)
			d.log = diskLog{size: 1 << 20, hidesDamage: true}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := damagedWorld(t, 10*time.Second, damage)
			a, k := w.node("a"), rowKey{bucket: 3, key: "key-5"}
			want := w.node("b").disk.records[k]
			w.until("it is mended", func() bool {
				return len(a.disk.corrupt) == 0 && version.Same(a.disk.records[k], want) && a.disk.leaves[k].version == want.Hash()
			})
			w.run(15 * time.Second)
			if s := a.core.Stats().Repair; s.Damaged+s.Received == 0 || s.Quarantined != 0 || s.Scrubs == 0 || s.Scrubbed == 0 {
				t.Errorf("want the scrub to find the damage, and none left; stats: %+v", s)
			}
			w.converge(time.Second)
		})
	}
}

// Without a read quorum of the others nothing is repaired: what this store has acked may
// be at just the one that does not answer.
func TestMendNeedsAReadQuorum(t *testing.T) {
	w := damagedWorld(t, time.Hour, (*disk).spoil)
	a := w.node("a")
	w.crash(w.node("b"), false)
	w.view("", "ac")
	w.do(a, &step.Request{Request: protocol.Request{Op: protocol.OpGet, Bucket: "strict", Key: []byte("key-5"), R: 1}})
	w.run(time.Minute)
	if s := a.core.Stats().Repair; len(a.disk.corrupt) == 0 || s.Repaired != 0 || s.RepairsPostponed < 2 || s.Quarantined != 1 {
		t.Fatalf("want the repair postponed and the record still quarantined; stats: %+v", s)
	}
	if r := w.do(a, &step.Request{Request: protocol.Request{
		Op:     protocol.OpGet,
		Bucket: "sloppy",
		Key:    []byte("other"),
		R:      1,
	}}); r.Code != protocol.KeyNotFound {
		t.Errorf("another key must still be readable; got %+v", r)
	}
	w.start(w.node("b"), true)
	w.view("", "abc")
	w.fate = cut(drop, "b", "a", step.MsgReadReply) // it is there and says nothing
	w.run(time.Minute)
	if s := a.core.Stats().Repair; s.Repaired != 0 {
		t.Fatalf("mended from one of two: %+v", s)
	}
	w.fate = nil
	w.until("it is mended", func() bool { return len(a.disk.corrupt) == 0 })
	if s := a.core.Stats().Repair; s.RepairedShort != 0 {
		t.Errorf("the record was repaired from less than a read quorum; stats: %+v", s)
	}
}

// A write made while a record was damaged makes the repaired one newer than the leaf row:
// the counters are counted again.
func TestMendRecounts(t *testing.T) {
	w := damagedWorld(t, time.Hour, (*disk).spoil)
	a := w.node("a")
	if r := w.do(w.node("b"), &step.Request{Request: protocol.Request{
		Op:     protocol.OpDelete,
		Bucket: "strict",
		Key:    []byte("key-5"),
	}}); r.Code != protocol.OK {
		t.Fatalf("the delete failed: %+v", r)
	}
	w.until("it is mended", func() bool { return len(a.disk.corrupt) == 0 })
	w.run(5 * time.Second)
	if s := a.core.Stats(); s.Tombstones != 1 || s.Keys != 19 || s.Repair.Recounted != 1 {
		t.Errorf("want 19 keys and 1 tombstone after one recount; stats: %+v", s)
	}
	w.converge(10 * time.Second)
}

// A value that has expired has the version of the tombstone that it becomes (E8), so a
// damaged record's leaf row does not tell what was counted: it is counted again.
func TestMendRecountsWhatExpired(t *testing.T) {
	w := emptyWorld(t, "abc", 1)
	w.beginConverging()
	w.ring = hashring.NewRing(ringState("abc", 1, 3))
	w.scrubEvery = time.Hour
	a, k := w.node("a"), rowKey{bucket: 3, key: "key"}
	fresh := valueOf(7, 1, "v")
	fresh.Siblings[0].ExpiryMS = 1
	for _, n := range w.nodes {
		w.keep(n, "strict", k.key, antientropy.Expire(fresh, epochMS))
	}
	w.keep(a, "strict", k.key, fresh)
	for _, n := range w.nodes {
		w.recount(n)
	}
	a.disk.spoil(k)
	for _, n := range w.nodes {
		w.start(n, true)
	}
	w.do(a, &step.Request{Request: protocol.Request{Op: protocol.OpGet, Bucket: "strict", Key: []byte(k.key), R: 1}})
	w.until("it is mended", func() bool { return len(a.disk.corrupt) == 0 })
	w.run(5 * time.Second)
	if s := a.core.Stats(); s.Tombstones != 1 || s.Keys != 0 || s.Expiring != 0 || s.Repair.Recounted != 1 {
		t.Errorf("%d tombstones, %d keys, %d expiring, recounted %d times", s.Tombstones, s.Keys, s.Expiring, s.Repair.Recounted)
	}
	w.converge(10 * time.Second)
}

// A single copy that fails its checksum stays quarantined; one whose leaf row alone is
// wrong is all there is, and gets its leaf row back.
func TestMendAlone(t *testing.T) {
	for name, mended := range map[string]bool{"damaged": false, "no leaf row": true} {
		s := ringState("a", 1, 3)
		b := s.Buckets["strict"]
		b.N = 1
		s.Buckets["strict"] = b
		w := emptyWorld(t, "a", 1)
		w.beginConverging()
		w.ring, w.scrubEvery = hashring.NewRing(s), 5*time.Second
		a, k := w.node("a"), rowKey{bucket: 3, key: "key"}
		w.keep(a, "strict", "key", valueOf(7, 1, "v"))
		w.recount(a)
		if mended {
			delete(a.disk.leaves, k)
		} else {
			a.disk.spoil(k)
		}
		w.start(a, true)
		w.run(time.Minute)
		r := w.do(a, &step.Request{Request: protocol.Request{Op: protocol.OpGet, Bucket: "strict", Key: []byte("key")}})
		st := a.core.Stats().Repair
		if (r.Code == protocol.OK) != mended ||
			(a.disk.leaves[k].version != 0 && len(a.disk.corrupt) == 0) != mended || (st.Unrepairable == 0) != mended {
			t.Errorf("%s: reply, disk and stats must agree on whether the record is repaired; got %+v and %+v", name, r, st)
		}
	}
}

// A store that has left the partition meanwhile repairs nothing there: what it has is being dropped.
func TestMendEndsWithThePlace(t *testing.T) {
	for name, mended := range map[string]uint64{"stays": 1, "leaves": 0} {
		s := ringState("ab", 1, 3)
		b := s.Buckets["strict"]
		b.N = 1
		s.Buckets["strict"] = b
		w := emptyWorld(t, "ab", 1)
		w.beginConverging()
		w.ring, w.scrubEvery = hashring.NewRing(s), 5*time.Second
		a := w.node("a")
		w.keep(a, "strict", "key", valueOf(7, 1, "v"))
		w.recount(a)
		delete(a.disk.leaves, rowKey{bucket: 3, key: "key"})
		for _, n := range w.nodes {
			w.start(n, true)
		}
		w.until("the scrub has found it", func() bool { return a.core.Stats().Repair.Damaged == 1 })
		a.holdSync = true // mending begins with a look at what is durable, and waits for this
		w.startPut("a", "strict", "other", "v")
		w.run(time.Second)
		if name == "leaves" {
			w.reshape(func(s *hashring.State) { s.Partitions[0].Replicas = []hashring.SID{sidOf("b")} })
		}
		w.release(a)
		w.run(time.Second)
		if st := a.core.Stats().Repair; st.Repaired != mended {
			t.Errorf("%s: the wrong number of records was repaired; stats: %+v", name, st)
		}
	}
}

// A tree or a tally that has gone wrong is found by the scrub, counted and corrected.
func TestTreeDrift(t *testing.T) {
	stray := antientropy.DigestOf(3, 4711, 99)
	for name, spoil := range map[string]func(w *world, a *wnode){
		"in memory": func(_ *world, a *wnode) { a.core.kernel.Partition(0).TreeOf(3).Add(7, stray) },
		"on disk": func(w *world, a *wnode) {
			w.crash(a, false)
			a.disk.tally(0, 3).Apply(&step.TallyWrite{Leaf: 7, Digest: stray})
			w.start(a, true)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := damagedWorld(t, 10*time.Second, func(*disk, rowKey) {})
			a := w.node("a")
			w.run(2 * time.Second)
			spoil(w, a)
			w.until("it is found", func() bool { return a.core.Stats().Repair.Drift > 0 })
			w.run(30 * time.Second)
			if s := a.core.Stats().Repair; s.Drift != 1 || s.TreeChecks < 2 || s.Damaged != 0 {
				t.Errorf("want one leaf that drifted, a second check and no damaged record; stats: %+v", s)
			}
			w.converge(time.Second)
		})
	}
}

// Checks go on under writes and find nothing that is not there.
func TestScrubUnderWrites(t *testing.T) {
	w := damagedWorld(t, 500*time.Millisecond, func(*disk, rowKey) {})
	for i := range 1000 {
		w.ask(w.nodes[i%3], &step.Request{
			Request: protocol.Request{
				Op:     []protocol.Op{protocol.OpPut, protocol.OpPut, protocol.OpDelete}[i%3],
				Bucket: "strict",
				Key:    fmt.Append(nil, "key-", i%40),
				Value:  []byte("v"),
			},
		})
		w.run(7 * time.Millisecond)
	}
	w.converge(30 * time.Second)
	for _, n := range w.nodes {
		if s := n.core.Stats().Repair; s.Scrubs < 5 || s.Drift != 0 || s.Damaged != 0 || s.Mismatched != 0 ||
			s.Recounted != 0 || s.ReadErrors != 0 {
			t.Errorf("%s: want at least 5 scrubs that find nothing; stats: %+v", n.name, s)
		}
	}
}

// Two of three owners have damaged a key: each takes the third's copy once it has heard
// that there is no other. While the third is away nothing is repaired; where all three are
// damaged nothing ever is, and nobody says that the key is not there.
func TestMendWhereOthersAreDamagedToo(t *testing.T) {
	w := damagedWorld(t, time.Hour, (*disk).spoil)
	k := rowKey{bucket: 3, key: "key-5"}
	a := w.node("a")
	b := w.node("b")
	c := w.node("c")
	b.disk.spoil(k)
	ask := func() *step.Reply {
		for _, n := range w.nodes {
			if n.core != nil {
				w.do(n, &step.Request{Request: protocol.Request{Op: protocol.OpGet, Bucket: "strict", Key: []byte("key-5"), R: 1}})
			}
		}
		return w.do(a, &step.Request{Request: protocol.Request{Op: protocol.OpGet, Bucket: "strict", Key: []byte("key-5")}})
	}
	w.crash(c, false)
	w.view("", "ab")
	if r := ask(); r.Code != protocol.QuorumUnavailable {
		t.Fatalf("with the sound one away: %v", r.Code)
	}
	w.run(time.Minute)
	if s := a.core.Stats().Repair; s.Repaired != 0 || s.RepairsPostponed < 2 || s.Quarantined != 1 {
		t.Fatalf("want the repair postponed and the record still quarantined; stats: %+v", s)
	}
	w.start(c, true)
	w.view("", "abc")
	w.until("both are mended", func() bool { return len(a.disk.corrupt)+len(b.disk.corrupt) == 0 })
	if short := a.core.Stats().Repair.RepairedShort + b.core.Stats().Repair.RepairedShort; short < 1 {
		t.Errorf("%d were mended from fewer than a read quorum", short)
	}
	if r := ask(); r.Code != protocol.OK || string(r.Object.Siblings[0].Value) != "v" {
		t.Errorf("want the value to be served again; got %+v", r)
	}
	w.converge(10 * time.Second)
	for _, n := range w.nodes {
		n.disk.spoil(k)
	}
	ask()
	w.run(2 * time.Minute)
	if r := ask(); r.Code != protocol.QuorumUnavailable {
		t.Errorf("with all damaged: %v", r.Code)
	}
	for _, n := range w.nodes {
		if s := n.core.Stats().Repair; len(n.disk.corrupt) != 1 || s.Quarantined != 1 {
			t.Errorf("%s: a record without an intact copy must stay quarantined; stats: %+v", n.name, s)
		}
	}
}

// A record without a intact copy holds up a move. The store says so, the other keys can still be
// read, and deleting the bucket lets the move end.
func TestLostRecordHoldsUpAMove(t *testing.T) {
	for bucket, owners := range map[string][]string{"single": {"a"}, "strict": {"a", "b", "c"}} {
		w := newMoveWorld(t)
		id := w.ring.Buckets[bucket].ID
		for _, key := range []string{"k1", "k2", "k3"} {
			w.put("a", bucket, key, "v", wOf(protocol.All))
		}
		for _, name := range owners {
			w.node(name).disk.spoil(rowKey{bucket: id, key: "k2"})
		}
		w.place(hashring.PlaceCopy, "a", "d")
		w.run(time.Minute)
		lost := func() []step.LostRecord { return w.node("a").core.Stats().Repair.Lost }
		if got := lost(); w.settled() || len(got) != 1 || got[0].Bucket != id {
			t.Fatalf("%s: the move must wait for the one lost record; settled: %v, lost: %v", bucket, w.settled(), got)
		}
		w.expect("another key", w.show(w.get("b", bucket, "k3")), "v")
		w.mustApply(hashring.Command{Kind: hashring.KindDeleteBucket, DeleteBucket: &hashring.DeleteBucket{Name: bucket}})
		w.until("the move ends", func() bool { return w.settled() && len(lost()) == 0 })
	}
}

package core

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// newRepairWorld starts the named nodes on disks that fill has prepared.
func newRepairWorld(t testing.TB, names string, s *hashring.State, fill func(w *world)) *world {
	w := emptyWorld(t, names, 1)
	w.beginConverging()
	w.ring = hashring.NewRing(s)
	if fill != nil {
		fill(w)
	}
	for _, n := range w.nodes {
		w.recount(n)
		w.start(n, true)
	}
	return w
}

// keep puts an object on a node's disk, as if it had been written there once.
func (w *world) keep(n *wnode, bucket, key string, o *version.Object) {
	b, _ := w.ring.Bucket(bucket)
	hash := protocol.Hash(bucket, []byte(key))
	p := w.ring.PartitionOf(hash)
	n.disk.retally(p, b, []byte(key), n.disk.records[rowKey{partition: p, bucket: b.ID, key: key}], o)
	n.disk.apply([]*step.Batch{{Records: []step.RecordWrite{{
		Partition: p,
		Bucket:    b.ID,
		Key:       []byte(key),
		Leaf:      step.LeafOf(hash),
		Object:    o,
		Version:   o.Hash(),
	}}}})

}

func valueOf(actor, counter uint64, value string) *version.Object {
	return version.Write(nil, nil, version.Sibling{Dot: version.Dot{Actor: version.Actor(actor), Counter: counter}, Value: []byte(value)})
}

// inSync checks that all owners of each key that anybody has hold the same of it.
func (w *world) inSync() error {
	keys := map[rowKey]bool{}
	for _, n := range w.nodes {
		for k := range n.disk.records {
			keys[k] = true
		}
	}
	for k := range keys {
		bucket, ok := w.ring.BucketByID(k.bucket)
		if !ok {
			continue
		}
		owners := w.ring.Owners(k.partition, w.ring.N(bucket, k.partition))
		for _, s := range owners[1:] {
			if a, b := w.bySID(owners[0]).disk.records[k], w.bySID(s).disk.records[k]; !version.Same(a, b) {
				return fmt.Errorf("%s/%q: %s has %v, %s has %v", bucket.Name, k.key, w.bySID(owners[0]).name, a, w.bySID(s).name, b)
			}
		}
	}
	return nil
}

// converge runs until all are in sync, within limit, and then holds counters and trees
// against the disks.
func (w *world) converge(limit time.Duration) time.Duration {
	w.t.Helper()
	began := w.now
	for w.inSync() != nil && w.now < began+limit {
		w.run(100 * time.Millisecond)
	}
	if err := w.inSync(); err != nil {
		w.t.Fatalf("not alike after %v: %v", limit, err)
	}
	took := w.now - began
	for _, n := range w.nodes {
		if n.core != nil {
			n.disk.checkCounters(w.t, n.name)
			n.checkTrees(w.t)
		}
	}
	return took
}

// checkTrees compares each tree with the disk. No batch may be in flight.
func (n *wnode) checkTrees(t testing.TB) {
	t.Helper()
	if n.core.kernel.Durable() != n.core.kernel.LastSeq() {
		return
	}
	for _, p := range n.core.kernel.Partitions() {
		for _, at := range p.Trees() {
			want := antientropy.EmptyTree()
			for k, o := range n.disk.records {
				if bucket, ok := n.core.kernel.Ring().BucketByID(k.bucket); ok && k.partition == p.ID() && bucket.N == at.N {
					hash := protocol.Hash(bucket.Name, []byte(k.key))
					want.Add(step.LeafOf(hash), antientropy.DigestOf(k.bucket, hash, o.Hash()))
				}
			}
			if want.Root() != at.Tree.Root() {
				t.Errorf("%s, partition %d, n %d: the tree is %v, the disk %v", n.name, p.ID(), at.N, at.Tree, want)
			}
		}
	}
}

// countExchange counts the messages of exchanges by kind from now on.
func (w *world) countExchange() map[antientropy.Kind]int {
	seen := map[antientropy.Kind]int{}
	w.onStep = func(_ *wnode, r *step.Ready) {
		for _, o := range r.Now {
			if o.Message != nil && o.Message.Kind() == step.MsgExchange {
				seen[o.Message.(*step.Exchange).Body.Kind]++
			}
		}
		for _, g := range r.AfterSync {
			if m := g.Out.Message; m != nil && m.Kind() == step.MsgExchange {
				seen[m.(*step.Exchange).Body.Kind]++
			}
		}
	}
	return seen
}

// noExchange is a fate: nothing is compared.
func noExchange(_, _ *wnode, m step.Message) fate {
	if m.Kind() == step.MsgExchange {
		return drop
	}
	return deliver
}

// Three stores that differ in all ways converge without a read.
func TestExchangeConverges(t *testing.T) {
	w := newRepairWorld(t, "abc", ringState("abc", 4, 3), func(w *world) {
		for i := range 400 {
			key, o := fmt.Sprint("key-", i), valueOf(7, uint64(i+1), "old")
			newer := version.Write(o, o.Context, version.Sibling{
				Dot:       version.Dot{Actor: 8, Counter: uint64(i + 1)},
				Value:     []byte("new"),
				Tombstone: i%3 == 0,
			})
			beside := version.Write(o, nil, version.Sibling{Dot: version.Dot{Actor: 9, Counter: uint64(i + 1)}, Value: []byte("beside")})
			for at, n := range w.nodes {
				switch bucket := []string{"sloppy", "strict", "lww"}[i/3%3]; (i*7 + at) % 6 {
				case 0, 1:
					w.keep(n, bucket, key, o)
				case 2:
					w.keep(n, bucket, key, newer)
				case 3:
					w.keep(n, bucket, key, beside)
				}
			}
		}
	})
	took := w.converge(30 * time.Second)
	t.Logf("alike after %v", took)
	var s step.RepairStats
	for _, n := range w.nodes {
		one := n.core.Stats().Repair
		s.Add(&one)
	}
	if s.Complete == 0 || s.Sent == 0 || s.Received == 0 || s.Merged == 0 || s.UnknownTrees != 0 || s.DebtKeys != 0 {
		t.Errorf("want complete exchanges in both directions, and no debt; stats: %+v", s)
	}
}

// A store that has lost everything costs little more than what it lacks.
func TestExchangeFillsEmpty(t *testing.T) {
	const keys = 8000
	w := newRepairWorld(t, "abc", ringState("abc", 1, 3), func(w *world) {
		for i := range keys {
			for _, n := range w.nodes[1:] {
				w.keep(n, "strict", fmt.Sprint("key-", i), valueOf(7, uint64(i+1), string(make([]byte, 80))))
			}
		}
	})
	w.converge(30 * time.Second)
	missing, sent := uint64(0), uint64(0)
	for _, o := range w.node("a").disk.records {
		missing += uint64(o.Size() + len("key-1000"))
	}
	for _, n := range w.nodes {
		sent += n.core.Stats().Repair.OutBytes
	}
	if len(w.node("a").disk.records) != keys || sent > missing*12/10 {
		t.Errorf("%d keys of %d bytes cost %d bytes", len(w.node("a").disk.records), missing, sent)
	}
}

// 256 idle partitions need about as many exchanges as 64, and each is still compared.
func TestIdlePartitionsAreComparedLessOften(t *testing.T) {
	opens := func(partitions int) int {
		w := newRepairWorld(t, "abc", ringState("abc", partitions, 3), func(*world) {})
		w.run(30 * time.Second)
		seen := w.countExchange()
		w.run(88 * time.Second)
		for _, n := range w.nodes {
			if s := n.core.Stats().Repair; s.Behind > time.Minute || s.Lagging != 0 {
				t.Errorf("%d partitions at %s: %v behind, %d in debt", partitions, n.name, s.Behind, s.Lagging)
			}
		}
		return seen[antientropy.MsgOpen]
	}
	if few, many := opens(64), opens(256); many > few*5/4 {
		t.Errorf("%d exchanges with 64 partitions, %d with 256", few, many)
	}
}

// Stores that are in sync say so in one message and its answer, and read nothing.
func TestExchangeOfEquals(t *testing.T) {
	w := newRepairWorld(t, "abc", ringState("abc", 4, 3), func(w *world) {
		for i := range 100 {
			for _, n := range w.nodes {
				w.keep(n, "strict", fmt.Sprint("key-", i), valueOf(7, uint64(i+1), "v"))
			}
		}
	})
	seen := w.countExchange()
	w.run(60 * time.Second)
	if n := seen[antientropy.MsgOpen]; n < 24 || n > seen[antientropy.MsgOpenReply]+12 || len(seen) != 2 {
		t.Errorf("want at least 24 opens with their replies, and no other message; got %v", seen)
	}
	for _, n := range w.nodes {
		if s := n.core.Stats().Repair; s.Equal == 0 || s.ReadBytes != 0 || s.Behind > 30*time.Second || s.Lagging != 0 {
			t.Errorf("%s: want equal trees found without reading anything; stats: %+v", n.name, s)
		}
	}
}

// Writes go on while stores are compared; nothing is lost and all converge.
func TestExchangeUnderWrites(t *testing.T) {
	w := newRepairWorld(t, "abcd", ringState("abcd", 4, 3), func(w *world) {
		for i := range 300 {
			for at, n := range w.nodes {
				if (i+at)%3 != 0 && w.ring.Owns(w.ring.PartitionOf(protocol.Hash("strict", fmt.Append(nil, "key-", i))), 3, n.sid) {
					w.keep(n, "strict", fmt.Sprint("key-", i), valueOf(7, uint64(i+1), "old"))
				}
			}
		}
	})
	acked := map[string]string{}
	for i := range 600 {
		key, value := fmt.Sprint("key-", i%350), fmt.Sprint("value ", i)
		if r := w.do(w.nodes[i%4], &step.Request{
			Request: protocol.Request{
				Op:     protocol.OpPut,
				Bucket: "strict",
				Key:    []byte(key),
				Value:  []byte(value),
			},
		}); r.Code == protocol.OK {
			acked[key] = value
		}
		w.run(10 * time.Millisecond)
	}
	w.converge(40 * time.Second)
	for key, value := range acked {
		r := w.do(w.nodes[0], &step.Request{Request: protocol.Request{Op: protocol.OpGet, Bucket: "strict", Key: []byte(key)}})
		if !slices.ContainsFunc(r.Object.Siblings, func(s version.Sibling) bool { return string(s.Value) == value }) {
			t.Fatalf("key %s holds %v, which lacks the acknowledged value %s", key, r.Object, value)
		}
	}
}

// A crash on either side loses nothing, and the exchange restarts.
func TestExchangeCrash(t *testing.T) {
	for _, victim := range []string{"a", "c"} {
		w := newRepairWorld(t, "abc", ringState("abc", 1, 3), func(w *world) {
			for i := range 1500 {
				w.keep(w.nodes[i%3], "strict", fmt.Sprint("key-", i), valueOf(7, uint64(i+1), string(make([]byte, 500))))
			}
		})
		n := w.node(victim)
		w.until("objects arrive", func() bool { return n.core.Stats().Repair.Merged > 100 })
		w.crash(n, false)
		w.tellDown(n)
		w.run(3 * time.Second)
		w.start(n, true)
		took := w.converge(2 * time.Minute)
		t.Logf("alike %v after the start", took)
	}
}

// hasCompared reports whether the exchange that the node was asked to have with peer is complete.
func (n *wnode) hasCompared(p uint32, peer *wnode) bool {
	return slices.ContainsFunc(n.core.RepairStatus().Rows, func(r step.RepairRow) bool {
		return r.Partition == p && r.Peer == peer.sid && !r.Dirty
	})
}

// A request is met by a complete, thorough exchange that began after it.
func TestWantExchange(t *testing.T) {
	w := newRepairWorld(t, "abc", ringState("abc", 2, 3), nil)
	a := w.node("a")
	b := w.node("b")
	c := w.node("c")
	w.run(2 * time.Second)
	if pairs := a.core.CompareNow(0); pairs != 2 {
		t.Fatalf("%d exchanges were requested, want one with each other owner", pairs)
	}
	if a.hasCompared(0, b) {
		t.Fatal("an earlier exchange has met the request")
	}
	seen := w.countExchange()
	w.until("they are met", func() bool { return a.hasCompared(0, b) })
	if seen[antientropy.MsgOpen] == 0 {
		t.Error("met without an exchange")
	}

	w.crash(c, false)
	w.view("", "ab")
	a.core.CompareNow(0)
	w.run(30 * time.Second)
	if a.hasCompared(0, c) {
		t.Error("met by a store that is dead")
	}
	w.start(c, true)
	w.view("", "abc")
	w.until("the dead one is back", func() bool { return a.hasCompared(0, c) })
}

// With RepairOff there are no trees and no exchanges. Trees that begin later cover the records that exist.
func TestRepairOff(t *testing.T) {
	w := newWorld(t, "abc", 2)
	seen := w.countExchange()
	w.do(w.nodes[0], &step.Request{Request: protocol.Request{Op: protocol.OpPut, Bucket: "strict", Key: []byte("k"), Value: []byte("v")}})
	w.run(30 * time.Second)
	if a := w.nodes[0].core; len(seen) != 0 || len(a.kernel.Partition(0).Trees())+len(a.kernel.Partition(1).Trees()) != 0 {
		t.Errorf("there are trees or exchanges: %v", seen)
	}
	w.beginConverging()
	s := ringState("abc", 2, 3)
	s.Version++
	w.ring = hashring.NewRing(s)
	for _, n := range w.nodes {
		w.step(n, step.RingChanged{Ring: w.ring})
	}
	w.run(30 * time.Second)
	w.converge(time.Second)
	if seen[antientropy.MsgOpen] == 0 {
		t.Error("nothing is compared")
	}
}

// The rows of a bucket that was dropped leave the trees; stores that still have them
// and stores that do not are in sync.
func TestExchangeDroppedBucket(t *testing.T) {
	w := newRepairWorld(t, "abc", ringState("abc", 1, 3), func(w *world) {
		for i := range 50 {
			w.keep(w.nodes[0], "sloppy", fmt.Sprint("key-", i), valueOf(7, uint64(i+1), "v"))
			w.keep(w.nodes[i%3], "strict", fmt.Sprint("key-", i), valueOf(7, uint64(i+1), "v"))
		}
	})
	s := ringState("abc", 1, 3)
	s.Version++
	delete(s.Buckets, "sloppy")
	w.ring = hashring.NewRing(s)
	for _, n := range w.nodes {
		w.step(n, step.RingChanged{Ring: w.ring})
	}
	w.converge(30 * time.Second)
	w.run(20 * time.Second)
	if n := len(w.node("b").disk.records); n != 50 {
		t.Errorf("b has %d records, want 50", n)
	}
	for _, n := range w.nodes {
		if s := n.core.Stats().Repair; s.Lagging != 0 {
			t.Errorf("%s still has partitions that lag; stats: %+v", n.name, s)
		}
	}
}

// A peer that answers no exchange, though all else reaches it, delays those with the
// others by seconds: a difference between two is repaired while the third is silent.
func TestASilentPeerDelaysLittle(t *testing.T) {
	w := newRepairWorld(t, "abc", ringState("abc", 1, 3), func(w *world) {
		w.keep(w.node("b"), "strict", "key", valueOf(7, 1, "v"))
	})
	silent := w.node("c")
	w.deaf = func(from, to *wnode, _ step.Message) bool { return from == silent || to == silent }
	began := w.now
	w.until("a has it", func() bool { return len(w.node("a").disk.records) > 0 })
	if took := w.now - began; took > 12*time.Second {
		t.Errorf("took %v, want at most 12 s", took)
	}
	worst := w.now
	for i := range 10 { // and again, each time
		w.put("b", "strict", fmt.Sprint("key-", i), "v", wOf(1))
	}
	w.run(time.Second)
	w.until("all pairs but the silent one's are compared", func() bool {
		for _, d := range w.node("a").core.RepairStatus().Rows {
			if d.Peer == w.node("b").sid && d.Behind > w.now-worst {
				return false
			}
		}
		return true
	})
	if took := w.now - worst; took > 25*time.Second {
		t.Errorf("the next took %v", took)
	}
}

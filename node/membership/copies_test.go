package membership

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/testing/leaktest"
)

// imageOf returns a stopped single node, as found in a machine image.
func imageOf(t *testing.T) *lifeNode {
	t.Helper()
	leaktest.Check(t)
	image := newLifeNode(t, "image", 0)
	image.start()
	awaitRing(t, []*lifeNode{image}, 1, 1)
	image.stop()
	return image
}

// clones are machines started from an image, each with a name and addresses of its own.
func clones(t *testing.T, image *lifeNode, count int) (all []*lifeNode) {
	t.Helper()
	var addrs []string
	for i := range count {
		n := newLifeNode(t, fmt.Sprintf("m%d", i+1), count)
		n.dir = copyOf(t, image)
		all = append(all, n)
		addrs = append(addrs, n.gossipAddr)
	}
	for _, n := range all {
		n.join = addrs
	}
	return all
}

func awaitCopyEnds(t *testing.T, n *lifeNode) {
	t.Helper()
	var c *copyError
	err := <-n.fatal
	if !errors.As(err, &c) || !strings.Contains(err.Error(), "empty data directory") {
		t.Fatalf("%s ended with %v", n.name, err)
	}
	if n.store.Identity().Quarantine != nil {
		t.Fatal("a copy that is only in the way must not be marked: its original may go, and it stay")
	}
}

// Of three machines cloned from one image, one continues. The others exit with instructions, and join it
// after following them.
func TestLifeClonedImages(t *testing.T) {
	nodes := clones(t, imageOf(t), 3)
	startAll(nodes)
	var on []*lifeNode
	for _, n := range nodes {
		select {
		case err := <-n.fatal:
			n.fatal <- err
			awaitCopyEnds(t, n)
			n.stop()
		case <-n.confirmed:
			on = append(on, n)
		}
	}
	// Two that did not see each other at first find out later.
	for len(on) > 1 {
		lifeEventually(t, "one of them ends", func() bool { return len(on[0].fatal)+len(on[1].fatal) > 0 })
		i := 0
		if len(on[1].fatal) > 0 {
			i = 1
		}
		awaitCopyEnds(t, on[i])
		on[i].stop()
		on = append(on[:i], on[i+1:]...)
	}
	if len(on) != 1 {
		t.Fatal("all ended")
	}
	for _, n := range nodes {
		if n != on[0] {
			n.dir += "-new"
			n.start()
		}
	}
	awaitRing(t, nodes, 3, 1)
}

func TestLifeACopyBesideItsOriginal(t *testing.T) {
	image := imageOf(t)
	image.start()
	awaitRing(t, []*lifeNode{image}, 1, 1)
	twin := clones(t, image, 1)[0]
	twin.join = []string{image.gossipAddr}
	twin.start()
	awaitCopyEnds(t, twin)
	if twin.life.Confirmed() || len(image.fatal) > 0 || !image.life.Confirmed() {
		t.Fatal("the copy must end, and the original not notice")
	}
}

// A copy of a running member remembers all its nonces, so it could otherwise register as the next start.
func TestLifeACopyOfARunningMember(t *testing.T) {
	nodes := threeVoters(t)
	victim := nodes[2]
	for _, other := range []bool{false, true} {
		twin := newLifeNode(t, "n3", 3)
		if other {
			twin.name = "other"
		}
		twin.change, twin.join, twin.dir = rebuilding, victim.join, copyOf(t, victim)
		twin.start()
		awaitCopyEnds(t, twin)
		twin.stop()
	}
	for _, n := range nodes[:2] {
		if err := n.life.admission.check(hello(victim.life)); err != nil {
			t.Fatalf("the copy is taken for the newest start of the store: %v", err)
		}
	}
	if st, _ := nodes[0].life.Ring().Store(victim.sid); st.Boot != victim.life.self.boot ||
		st.Peer != victim.peerAddr || len(victim.fatal) > 0 {
		t.Fatalf("the copy was registered: %+v", st)
	}
}

// A data directory may move: to other addresses and under another name.
func TestLifeAStoreMoves(t *testing.T) {
	for _, count := range []int{1, 3} {
		nodes := lifeCluster(t, count, count)
		startAll(nodes)
		awaitRing(t, nodes, count, count)
		if count > 1 {
			awaitVoters(t, nodes, count)
		}
		old := nodes[count-1]
		old.stop()
		moved := newLifeNode(t, "moved", count)
		moved.dir, moved.join = old.dir, []string{old.gossipAddr, nodes[0].gossipAddr}
		nodes[count-1] = moved
		moved.start()
		awaitRing(t, nodes, count, count)
		if st, _ := moved.life.Ring().Store(moved.sid); st.Node != "moved" || st.Peer != moved.peerAddr || st.State != hashring.StoreUp {
			t.Fatalf("the ring has %+v, want the store up under its new name and address", st)
		}
		for _, n := range nodes {
			n.stop()
		}
	}
}

func TestOneOfTwoProcessesYields(t *testing.T) {
	a := process{Run: hashring.SID{1}, BeganMS: 5}
	for name, b := range map[string]process{
		"serves":        {Run: hashring.SID{2}, Serving: true, BeganMS: 9},
		"at home":       {Run: hashring.SID{2}, Home: true, BeganMS: 9},
		"began earlier": {Run: hashring.SID{2}, BeganMS: 4},
		"lower id":      {BeganMS: 5},
	} {
		if !a.yields(b) || b.yields(a) {
			t.Errorf("%s: a must yield to b, and b must not yield to a", name)
		}
	}
}

// Clones of an image without a cluster share a store id, and could otherwise wait for each other forever.
func TestLifeClonedEmptyImages(t *testing.T) {
	leaktest.Check(t)
	image := newLifeNode(t, "image", 3)
	image.join = []string{image.gossipAddr, freeAddr(t)}
	image.start()
	lifeEventually(t, "it waits", func() bool { return strings.Contains(image.logs.String(), "waiting for nodes") })
	image.stop()
	nodes := clones(t, image, 2)
	startAll(nodes)
	lifeEventually(t, "one of them ends", func() bool { return len(nodes[0].fatal)+len(nodes[1].fatal) > 0 })
	i := 0
	if len(nodes[1].fatal) > 0 {
		i = 1
	}
	awaitCopyEnds(t, nodes[i])
	if len(nodes[1-i].fatal) > 0 {
		t.Fatal("both ended")
	}
}

// Clones of a member whose cluster is unreachable cannot register, and would otherwise only report waiting
// for a leader.
func TestLifeClonedMemberWithoutItsCluster(t *testing.T) {
	nodes := threeVoters(t)
	for _, n := range nodes {
		n.stop()
	}
	twins := clones(t, nodes[2], 2)
	startAll(twins)
	lifeEventually(t, "one of them ends", func() bool { return len(twins[0].fatal)+len(twins[1].fatal) > 0 })
	i := 0
	if len(twins[1].fatal) > 0 {
		i = 1
	}
	awaitCopyEnds(t, twins[i])
}

// D6b: a start checks its store's registered address before it contacts peers or votes.
func TestACopyIsFoundBeforeItIsHeardOf(t *testing.T) {
	original := fakeLives(1)[0]
	must(t, original.cfg.Store.SetCluster(hashring.ClusterID{7}))
	ring := hashring.NewRing(&hashring.State{
		Version: 3,
		Cluster: hashring.ClusterID{7},
		Stores:  []hashring.Store{{SID: original.self.sid, Node: "a", Peer: "a", Boot: 1}},
	})
	original.rings.ring.Store(ring)
	original.self.confirmed.Store(true)
	id := original.cfg.Store.Identity()
	id.Boot = 2
	twin := New(Config{Name: "b", Peer: "b", Store: &fakeStore{id}, Log: original.cfg.Log, OnFatal: func(error) {}})
	twin.confirmer.mayVote.Store(true)
	twin.rings.ring.Store(ring)
	parts := *original.links.parts.Load()
	parts.peer = &fakePeer{map[string]*Lifecycle{"a": original}, twin}
	twin.links.parts.Store(&parts)
	var c *copyError
	if err := twin.copies.ensureSole(t.Context()); !errors.As(err, &c) || c.At != "a" || !twin.raftPaused() {
		t.Errorf("got %v, votes: %t; want an error that names the copy at a, and no voting", err, !twin.raftPaused())
	}
}

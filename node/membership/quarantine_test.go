package membership

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/gossip"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/store"
)

// copyOf copies a stopped node's directory.
func copyOf(t *testing.T, n *lifeNode) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(dir, os.DirFS(n.dir)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// ends starts the node and checks that it detects being a copy and cannot start again.
func (n *lifeNode) ends() {
	n.t.Helper()
	n.start()
	var q *store.QuarantinedError
	select {
	case err := <-n.fatal:
		if !errors.Is(err, errRolledBack) || !errors.As(err, &q) {
			n.t.Fatalf("the node stopped with %v, want errRolledBack and a QuarantinedError", err)
		}
	case <-n.confirmed:
	}
	if n.life.Confirmed() {
		n.t.Fatal("a copy was confirmed")
	}
	n.stop()
	for range 3 {
		if err := n.tryStart(); !errors.As(err, &q) {
			n.t.Fatalf("a restart gave %v", err)
		}
	}
}

// bootTimes opens the store repeatedly without a network.
func bootTimes(t *testing.T, dir string, times int) (id store.Identity) {
	t.Helper()
	for range times {
		s, err := store.Open(dir, store.Options{})
		must(t, err)
		id = s.Identity()
		must(t, s.Close())
	}
	return id
}

// threeVoters returns a running cluster of three nodes, all of which vote.
func threeVoters(t *testing.T) []*lifeNode {
	nodes := lifeCluster(t, 3, 3)
	for _, n := range nodes {
		n.change = rebuilding
	}
	startAll(nodes)
	awaitRing(t, nodes, 3, 3)
	awaitVoters(t, nodes, 3)
	return nodes
}

// A copy of a store is never admitted, even if restarts raise its boot count above the registered one.
func TestLifeACopyIsNeverConfirmed(t *testing.T) {
	nodes := threeVoters(t)
	victim := nodes[2]
	victim.stop()
	early := copyOf(t, victim)
	late := copyOf(t, victim)
	original := victim.dir
	victim.start() // boot 2 is registered
	awaitRing(t, nodes, 3, 3)
	st, _ := victim.life.Ring().Store(victim.sid)
	if st.Boot != 2 || st.Nonce == 0 || st.Nonce != victim.life.self.nonce {
		t.Fatalf("the ring has %+v, want boot 2 with the nonce of this start", st)
	}
	victim.stop()

	victim.dir = early // its first start is at the registered boot count
	victim.ends()
	victim.dir = late
	bootTimes(t, late, 5) // boots 2 to 6
	victim.ends()

	victim.dir = original
	victim.start()
	awaitRing(t, nodes, 3, 3)
	if st, _ := victim.life.Ring().Store(victim.sid); st.Boot != 3 {
		t.Fatalf("the ring has %+v, want boot 3", st)
	}
}

// A store rolled back by several starts is refused everywhere. It must still learn why, or its node would
// not replace it.
func TestLifeAnOldCopyLearnsThatItIsOne(t *testing.T) {
	nodes := threeVoters(t)
	victim := nodes[2]
	victim.stop()
	old := copyOf(t, victim)
	bootTimes(t, victim.dir, 2)
	victim.start() // boot 4 is registered
	awaitRing(t, nodes, 3, 3)
	victim.stop()
	victim.dir = old
	victim.ends()
}

// A start that was registered but crashed before learning of it does not lock the store out.
func TestLifeARegistrationNobodyHeardOf(t *testing.T) {
	nodes := threeVoters(t)
	victim := nodes[2]
	if victim.life.links.raft().IsLeader() {
		nodes[2], nodes[0] = nodes[0], nodes[2]
		victim = nodes[2]
	}
	reg := victim.life.self.entry()
	victim.stop()
	id := bootTimes(t, victim.dir, 1)
	reg.Boot, reg.Nonce = id.Boot, id.Nonce()
	c := hashring.Command{Kind: hashring.KindRegister, Register: &hashring.Register{Store: reg}}
	lifeEventually(t, "a leader commits it", func() bool {
		for _, n := range nodes[:2] {
			st, _ := n.life.Ring().Store(victim.sid)
			if st.Nonce == id.Nonce() {
				return true
			}
			c.Register.Expects, c.Register.ExpectsNonce = st.Boot, st.Nonce
			if n.life.links.raft().IsLeader() {
				_, _ = n.life.Propose(context.Background(), c)
			}
		}
		return false
	})
	bootTimes(t, victim.dir, 2) // and these never reached anybody
	victim.start()
	awaitRing(t, nodes, 3, 3)
	if st, _ := victim.life.Ring().Store(victim.sid); st.Boot != id.Boot+3 || st.Nonce != victim.life.self.nonce {
		t.Fatalf("the ring has %+v, want boot %d with the nonce of this start", st, id.Boot+3)
	}
}

// lineages are three lifecycles under one ring in which c is registered as (3, 33).
func lineages(t *testing.T) (peers []*Lifecycle, start func(boot, ring uint64, nonces ...uint64) *Lifecycle) {
	t.Helper()
	cluster := hashring.SID{7}
	all := fakeLives(3)
	state := func(version uint64) *hashring.Ring {
		st := &hashring.State{Version: version, Cluster: cluster, Feature: hashring.FeatureMin, Replicas: 3}
		for _, l := range all {
			st.Stores = append(st.Stores, hashring.Store{
				SID:        l.self.sid,
				Node:       l.cfg.Name,
				Peer:       l.cfg.Name,
				Boot:       1,
				State:      hashring.StoreUp,
				FeatureMax: hashring.FeatureMax,
			})
		}
		st.Stores[2].Boot, st.Stores[2].Nonce = 3, 33
		st.Partitions = hashring.Claim(4, st.Stores, 3)
		return hashring.NewRing(st)
	}
	var members []gossip.Member
	for _, l := range all {
		must(t, l.cfg.Store.SetCluster(cluster))
		l.rings.ring.Store(state(10))
		members = append(members, gossip.Member{Meta: l.meta(), State: gossip.Alive})
	}
	routes := map[string]*Lifecycle{"a": all[0], "b": all[1]}
	start = func(boot, ring uint64, nonces ...uint64) *Lifecycle {
		id := store.Identity{SID: all[2].self.sid, Cluster: cluster, Boot: boot}
		for i, n := range nonces {
			id.Starts = append(id.Starts, store.Start{Boot: boot - uint64(len(nonces)-1-i), Nonce: n})
		}
		l := New(Config{
			Name:    "c",
			Peer:    "c",
			Expect:  3,
			Join:    true,
			Store:   &fakeStore{id},
			Log:     slog.New(slog.DiscardHandler),
			OnFatal: func(error) {},
		})
		l.links.parts.Store(&components{
			gossip: fakeGossip{gossip.NewView(l.self.sid, members)},
			peer:   &fakePeer{routes, l},
			raft:   fakeRaft{},
		})
		l.rings.ring.Store(state(ring))
		return l
	}
	return all[:2], start
}

func TestPeersCompareLineages(t *testing.T) {
	for name, c := range map[string]struct {
		boot, ring uint64
		nonces     []uint64
		want       bool
	}{
		"the registered start itself":        {3, 10, []uint64{33}, true},
		"the next start":                     {4, 10, []uint64{33, 44}, true},
		"later, others in between":           {9, 10, []uint64{33, 55, 99}, true},
		"a copy":                             {4, 10, []uint64{22, 98}, false},
		"a copy, restarted often":            {70, 10, []uint64{22, 98, 97, 96}, false},
		"a copy, at the registered count":    {3, 10, []uint64{22, 98}, false},
		"a copy with an older ring":          {70, 9, []uint64{22, 98}, false},
		"one that says nothing":              {70, 10, nil, false},
		"an older start":                     {2, 10, []uint64{33}, false},
		"registered since, known here later": {9, 11, []uint64{88, 99}, true}, // its own ring is held against it by itself
	} {
		peers, start := lineages(t)
		l := start(c.boot, c.ring, c.nonces...)
		in := l.links.introduction()
		in.Starts = c.nonces
		h := hello(l)
		if err := peers[0].admission.acceptStart(h, &in); (err == nil) != c.want {
			t.Errorf("%s: acceptStart returned %v; want it to accept: %t", name, err, c.want)
		}
		if s, ok := peers[0].admission.seen[h.SID]; ok != c.want || s.boot != 0 && s.boot != c.boot {
			t.Errorf("%s: it was seen: %+v, %t", name, s, ok)
		}
	}
}

// Peers also remember unregistered starts, but the ring overrides them.
func TestPeersCompareWithWhatTheySaw(t *testing.T) {
	peers, start := lineages(t)
	a := peers[0]
	take := func(l *Lifecycle) error { in := l.links.introduction(); return a.admission.acceptStart(hello(l), &in) }
	must(t, take(start(5, 10, 33, 55)))
	must(t, take(start(6, 10, 33, 55, 66)))
	fork := start(7, 10, 33, 57)
	if take(fork) == nil || take(start(90, 10, 33, 58)) == nil || a.admission.seen[fork.self.sid].boot != 6 {
		t.Fatalf("a copy made before boot 5 was taken: %+v", a.admission.seen)
	}
	must(t, take(start(7, 10, 33, 55, 66, 77)))
	seen := a.admission.seen[fork.self.sid]
	a.admission.seen[fork.self.sid] = seenProcess{boot: 2, nonce: 21} // before what is registered by now, and forgotten
	must(t, take(start(4, 10, 33, 44)))
	a.admission.seen[fork.self.sid] = seen
	st := *a.rings.ring.Load().State
	st.Version, st.Stores = 12, append([]hashring.Store(nil), st.Stores...)
	st.Stores[2].Boot, st.Stores[2].Nonce = 95, 59 // the fork's, through Raft
	a.rings.ring.Store(hashring.NewRing(&st))
	must(t, take(start(95, 10, 33, 57, 59)))
	if take(start(96, 10, 33, 55, 66, 77, 78)) == nil {
		t.Fatal("the other branch was taken")
	}
}

func TestACopyIsNotConfirmedByItsPeers(t *testing.T) {
	_, start := lineages(t)
	ctx := context.Background()
	for range 5 { // boots 70 to 74
		taken := map[hashring.SID]uint64{}
		l := start(70, 9, 22, 98)
		l.rings.ring.Load().Stores[2].Nonce, l.rings.ring.Load().Stores[2].Boot = 22, 2 // as it was when the copy was made
		// by others who were set back too, and were heard first
		l.confirmer.mayVote.Store(true)
		l.confirmer.introduce(ctx, taken)
		if len(taken) != 0 || l.confirmer.acceptedByMajority(taken) {
			t.Fatalf("taken by %v", taken)
		}
		if l.confirmer.mayVote.Load() {
			t.Fatal("it votes on though it is refused (D6c)")
		}
	}
	taken := map[hashring.SID]uint64{}
	l := start(4, 10, 33, 44)
	l.confirmer.introduce(ctx, taken)
	if len(taken) != 2 || !l.confirmer.acceptedByMajority(taken) {
		t.Fatalf("taken by %v only", taken)
	}
	l = start(4, 9, 33, 44) // one of the others may know more
	clear(taken)
	l.confirmer.introduce(ctx, taken)
	if len(taken) != 0 {
		t.Fatalf("taken by %v, whose ring is newer", taken)
	}
	l = start(3, 10, 33)
	if l.confirmer.acceptedByMajority(map[hashring.SID]uint64{{1}: 1, {2}: 1}) {
		t.Fatal("confirmed at the boot count that is registered")
	}
	l = start(4, 10, 22, 98) // whatever the others say, its own ring says no
	if l.confirmer.acceptedByMajority(map[hashring.SID]uint64{{1}: 1, {2}: 1}) {
		t.Fatal("a copy that knows it was confirmed")
	}
}

// An introduction with too many nonces, or a zero one, is refused.
func TestIntroductionsAreBounded(t *testing.T) {
	peers, start := lineages(t)
	for _, starts := range [][]uint64{make([]uint64, 1), make([]uint64, store.MaxStarts+1)} {
		in := start(4, 10, 33, 44).links.introduction()
		in.Starts = starts
		b, err := encodePayload(in)
		must(t, err)
		if _, err := peers[0].Control(context.Background(), hello(peers[1]), methodCluster, b); !errors.Is(err, errPayload) {
			t.Fatalf("an introduction with %d starts got %v, want errPayload", len(starts), err)
		}
	}
}

// A refused store may make control calls to learn why (D6), but cannot change anything.
func TestARefusedStoreMayOnlyAsk(t *testing.T) {
	peers, start := lineages(t)
	old := hello(start(2, 9, 22))
	for method := range peers[0].handlers {
		if method == methodSurvey {
			continue // as methodRing, and reads the store
		}
		_, err := peers[0].Control(context.Background(), old, method, []byte(`{}`))
		refused := err != nil && strings.Contains(err.Error(), "rolled back")
		if asks := method == methodCluster || method == methodRing; refused == asks {
			t.Errorf("%s from a rolled-back store got %v; want a refusal: %t", method, err, !asks)
		}
	}
}

// The saved ring shows a backup's age (D7), so a rolled-back store must not save a newer one.
func TestAStoreThatWasSetBackKeepsItsRing(t *testing.T) {
	peers, start := lineages(t)
	newest := peers[0].Ring().State
	old, sound := start(4, 9, 22, 98), start(4, 9, 33, 44)
	old.rings.learn(newest)
	sound.rings.learn(newest)
	if old.rings.version() != 9 || old.cfg.Store.Identity().Quarantine == nil {
		t.Errorf("got ring %d and the identity %+v, want ring 9 and a quarantine", old.rings.version(), old.cfg.Store.Identity())
	}
	if sound.rings.version() != newest.Version || sound.cfg.Store.Identity().Quarantine != nil {
		t.Errorf("a sound one has ring %d", sound.rings.version())
	}
}

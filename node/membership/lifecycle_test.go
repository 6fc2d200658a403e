package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/ringraft"
	"github.com/quoratedb/quorate/node/store"
)

func TestLifeSingleNodeWithoutFlags(t *testing.T) {
	nodes := lifeCluster(t, 1, 0)
	startAll(nodes)
	awaitRing(t, nodes, 1, 1)
	awaitVoters(t, nodes, 1)
	v, cluster := nodes[0].life.rings.version(), nodes[0].life.self.cluster()
	nodes[0].stop()
	nodes[0].start()
	if nodes[0].life.rings.version() < v {
		t.Fatal("the saved ring state is not there at once")
	}
	awaitRing(t, nodes, 1, 1)
	if st, _ := nodes[0].life.Ring().Store(nodes[0].sid); st.Boot != 2 || nodes[0].life.self.cluster() != cluster {
		t.Fatalf("the ring has %+v, want boot 2 in the same cluster", st)
	}
}

func TestLifeAFounderRegistersItsCapacity(t *testing.T) {
	nodes := lifeCluster(t, 1, 0)
	nodes[0].change = func(c *Config) { c.Capacity = 200 }
	startAll(nodes)
	awaitRing(t, nodes, 1, 1)
	if st, _ := nodes[0].life.Ring().Store(nodes[0].sid); st.Capacity != 200 {
		t.Errorf("the first start registered a capacity of %d hundredths, want 200", st.Capacity)
	}
}

func TestLifeThreeNodesProposeAnywhere(t *testing.T) {
	nodes := lifeCluster(t, 3, 3)
	startAll(nodes)
	awaitRing(t, nodes, 3, 3)
	awaitVoters(t, nodes, 3)
	ctx := context.Background()
	for i, n := range nodes {
		name := ""
		st, err := proposeKnown(n, func(try int) hashring.Command {
			name = fmt.Sprintf("b%d-%d", i, try)
			return makeBucket(name)
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, other := range nodes { // pushed before propose returned
			if other.life.rings.version() < st.Version {
				t.Fatalf("%s has ring %d, %d was just committed", other.name, other.life.rings.version(), st.Version)
			}
		}
		if _, err := proposeKnown(n, func(int) hashring.Command { return makeBucket(name) }); !errors.Is(err, hashring.ErrSame) {
			t.Fatalf("a refusal must come back typed: %v", err)
		}
	}
	if sid, addr := nodes[0].life.Leader(); sid.IsZero() || addr == "" {
		t.Fatal("no leader known")
	}
	nodes[1].life.Refresh(ctx)
}

// A cluster with a ring is ready, and from then on any one node of it may die.
func TestLifeVotersComeBeforeTheFirstRing(t *testing.T) {
	nodes := lifeCluster(t, 3, 3)
	for _, n := range nodes {
		n.change = func(c *Config) {
			c.Times.QuietMax = time.Minute // else a busy machine goes on without them
			published := c.OnRing
			c.OnRing = func(r *hashring.Ring) {
				if raft := n.life.group.member; r.HasRing() && raft.IsLeader() && len(raft.Voters()) != 3 {
					t.Errorf("%s: ring %d has %d voters", n.name, r.Version, len(raft.Voters()))
				}
				published(r)
			}
		}
	}
	startAll(nodes)
	awaitRing(t, nodes, 3, 3)
}

// proposeKnown proposes make(0), and make(1) and so on while the outcome of the last
// one is unknown: on a busy machine an election may come between at any time.
func proposeKnown(n *lifeNode, make func(try int) hashring.Command) (st *hashring.State, err error) {
	for try := range 10 {
		st, err = n.life.Propose(context.Background(), make(try))
		if !errors.Is(err, ringraft.ErrUnknown) {
			break
		}
	}
	return st, err
}

func TestLifeFiveNodesLateJoinAndRestarts(t *testing.T) {
	nodes := lifeCluster(t, 6, 3)
	first, late := nodes[:5], nodes[5]
	startAll(first)
	awaitRing(t, first, 5, 5)
	awaitVoters(t, first, 3)

	late.start()
	awaitRing(t, nodes, 6, 5) // it owns nothing, because no place moves

	victim := nodes[slices.IndexFunc(first, func(n *lifeNode) bool { return n.life.links.raft().IsLeader() })]
	victim.stop()
	lifeEventually(t, "a new leader commits", func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		_, err := late.life.Propose(ctx, makeBucket("x"))
		return err == nil || errors.Is(err, hashring.ErrSame)
	})
	victim.start()
	awaitRing(t, nodes, 6, 5)
	if st, _ := late.life.Ring().Store(victim.sid); st.Boot != 2 {
		t.Fatalf("the ring has %+v, want boot 2", st)
	}

	cluster, version := nodes[0].life.self.cluster(), nodes[0].life.rings.version()
	for _, n := range nodes {
		n.stop()
	}
	startAll(nodes)
	awaitRing(t, nodes, 6, 5)
	if nodes[0].life.self.cluster() != cluster || nodes[0].life.rings.version() <= version {
		t.Fatal("the cluster did not come back")
	}
}

func TestLifeTwoPairsBecomeOneCluster(t *testing.T) {
	// K=3 of 4 nodes that find each other in pairs first: at most one cluster.
	nodes := lifeCluster(t, 4, 3)
	a, b := nodes[:2], nodes[2:]
	for i, pair := range [][]*lifeNode{a, b} {
		for _, n := range pair {
			n.join = []string{pair[0].gossipAddr, pair[1].gossipAddr}
			if i == 1 {
				n.join = append(n.join, a[0].gossipAddr)
			}
		}
	}
	startAll(a)
	lifeEventually(t, "too few nodes", func() bool { return strings.Contains(a[0].logs.String(), "waiting for nodes") })
	if !a[0].life.self.cluster().IsZero() {
		t.Fatal("a cluster of two")
	}
	startAll(b)
	awaitRing(t, nodes, 4, 4)
}

func TestLifeJoinWithoutExpectNeverBootstraps(t *testing.T) {
	nodes := lifeCluster(t, 2, 0)
	startAll(nodes)
	for _, n := range nodes {
		lifeEventually(t, "says what it waits for", func() bool {
			return strings.Contains(n.logs.String(), "a new one is formed only with")
		})
		if !n.life.self.cluster().IsZero() || n.life.Progress() == "" {
			t.Fatal("a cluster was made")
		}
	}
}

func TestLifeForeignClusterStaysApart(t *testing.T) {
	a, b := lifeCluster(t, 1, 1)[0], newLifeNode(t, "m1", 1)
	a.start()
	awaitRing(t, []*lifeNode{a}, 1, 1)
	b.start()
	awaitRing(t, []*lifeNode{b}, 1, 1)
	b.stop()
	b.join = []string{a.gossipAddr}
	b.start()
	awaitRing(t, []*lifeNode{b}, 1, 1)
	lifeEventually(t, "both ids are named", func() bool {
		l := b.logs.String()
		return strings.Contains(l, a.life.self.cluster().String()) &&
			strings.Contains(l, b.life.self.cluster().String()) && strings.Contains(l, "another cluster")
	})
	// An empty node that sees both clusters joins neither.
	c := newLifeNode(t, "c", 1)
	c.join = []string{a.gossipAddr, b.gossipAddr}
	c.start()
	lifeEventually(t, "two clusters", func() bool { return strings.Contains(c.logs.String(), "more than one cluster") })
	if !c.life.self.cluster().IsZero() {
		t.Fatal("it joined one of two")
	}
	var out ringResponse
	if err := b.life.links.ask(context.Background(), a.peerAddr, methodRing, ringRequest{head: currentHead}, &out); err == nil {
		t.Fatal("a foreign node was given the ring")
	}
}

func TestLifeNameConflicts(t *testing.T) {
	nodes := lifeCluster(t, 1, 1)
	startAll(nodes)
	awaitRing(t, nodes, 1, 1)
	twin := newLifeNode(t, "twin", 0)
	twin.name, twin.join = "n1", []string{nodes[0].gossipAddr}
	twin.start()
	err := <-twin.fatal
	var taken *nameTakenError
	if !errors.As(err, &taken) || !strings.Contains(err.Error(), nodes[0].peerAddr) {
		t.Fatalf("the twin stopped with %v, want a nameTakenError with the address of the name's holder", err)
	}
	if !strings.Contains(twin.logs.String(), "waiting for it to become free") {
		t.Fatal("it did not wait")
	}
}

// rolledBack shows an older boot than the store has.
type rolledBack struct {
	Store
	by uint64
}

func (r rolledBack) Identity() store.Identity {
	id := r.Store.Identity()
	id.Boot -= r.by
	return id
}

func TestLifeRolledBackStoreEnds(t *testing.T) {
	nodes := lifeCluster(t, 3, 3)
	startAll(nodes)
	awaitRing(t, nodes, 3, 3)
	awaitVoters(t, nodes, 3)
	victim := nodes[2]
	for range 2 {
		victim.stop()
		victim.start()
		awaitRing(t, nodes, 3, 3)
	}
	victim.stop() // its boot 3 is registered; the restored image makes it 4-1 again
	victim.change = func(c *Config) { c.Store = rolledBack{c.Store, 1} }
	victim.start()
	if err := <-victim.fatal; !errors.Is(err, errRolledBack) {
		t.Fatalf("the node stopped with %v, want errRolledBack", err)
	}
	if victim.life.Confirmed() {
		t.Fatal("it was confirmed")
	}
}

func TestLifeConfirmedByPeersWithoutRaft(t *testing.T) {
	nodes := lifeCluster(t, 6, 6)
	startAll(nodes)
	awaitRing(t, nodes, 6, 6)
	awaitVoters(t, nodes, 3)
	voters := nodes[0].life.Voters(context.Background())
	var rest []*lifeNode
	stopped := 0
	for _, n := range nodes { // take Raft's quorum away: two of three voters
		if stopped < 2 && slices.Contains(voters, n.sid) {
			n.stop()
			stopped++
			continue
		}
		rest = append(rest, n)
	}
	again := rest[0]
	again.stop()
	again.start()
	lifeEventually(t, "confirmed by its peers", again.life.Confirmed)
	lifeEventually(t, "the log says that its peers confirmed it", func() bool { // the line follows the flag
		return strings.Contains(again.logs.String(), "majority of the ring's other stores")
	})
	ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
	defer cancel()
	if _, err := again.life.Propose(ctx, makeBucket("x")); err == nil || errors.Is(err, hashring.ErrSame) {
		t.Fatalf("committed without a quorum: %v", err)
	}
	// A copy of the store is refused at a boot count that its peers have already seen.
	again.stop()
	again.change = func(c *Config) { c.Store = rolledBack{c.Store, 1} }
	again.start()
	lifeEventually(t, "a peer says no", func() bool { return strings.Contains(again.logs.String(), "a peer refuses this start") })
	if again.life.Confirmed() {
		t.Fatal("it was confirmed")
	}
}

func TestLifeNotProposedIsSaid(t *testing.T) {
	nodes := lifeCluster(t, 2, 0)
	nodes[0].start()
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	if _, err := nodes[0].life.Propose(ctx, makeBucket("x")); !errors.Is(err, hashring.ErrNotProposed) {
		t.Fatalf("Propose returned %v, want ErrNotProposed", err)
	}
}

// The ring takes on a feature level only once every store supports it.
func TestLifeTheFeatureLevelRisesWithTheLastNode(t *testing.T) {
	const next = hashring.FeatureMax + 1
	upgraded := func(c *Config) { c.Feature = next }
	nodes := lifeCluster(t, 3, 3)
	nodes[0].change = upgraded
	nodes[1].change = upgraded
	last := nodes[2]
	startAll(nodes)
	awaitRing(t, nodes, 3, 3)
	awaitVoters(t, nodes, 3)
	last.stop()
	// The leader raises the level before it records silences, so a recorded one shows that it has declined to.
	lifeEventually(t, "the ring records that the last node is silent", func() bool {
		st, _ := nodes[0].life.Ring().Store(last.sid)
		return st.SilentMS != 0
	})
	if got := nodes[0].life.Ring().Feature; got != hashring.FeatureMax {
		t.Fatalf("the level is %d, although one store supports only %d", got, hashring.FeatureMax)
	}
	last.change = upgraded
	last.start()
	lifeEventually(t, "the level rises", func() bool { return nodes[0].life.Ring().Feature == next })
}

// A node serves from its saved ring before it registers, so the ring's refusal of the registration comes too late.
func TestLifeADirectoryAtAHigherFeatureLevelIsRefused(t *testing.T) {
	const next = hashring.FeatureMax + 1
	nodes := lifeCluster(t, 1, 0)
	n := nodes[0]
	n.change = func(c *Config) { c.Feature = next }
	n.start()
	awaitRing(t, nodes, 1, 1)
	lifeEventually(t, "the level rises", func() bool { return n.life.Ring().Feature == next })
	n.stop()

	n.change = nil
	if err := n.tryStart(); !errors.Is(err, errBuildTooOld) {
		t.Fatalf("a start with the previous build: got %v, want %v", err, errBuildTooOld)
	}
}

// The level may rise while a node is down, and the node may come back with its previous build.
func TestLifeARingAtAHigherFeatureLevelIsNotAdopted(t *testing.T) {
	nodes := lifeCluster(t, 1, 0)
	n := nodes[0]
	n.start()
	awaitRing(t, nodes, 1, 1)

	raised := *n.life.Ring().State
	raised.Version += 100
	raised.Feature++
	raised.Stores = slices.Clone(raised.Stores)
	raised.Stores[0].FeatureMax++
	n.life.rings.learn(&raised)
	if got := n.life.Ring().Feature; got != hashring.FeatureMax {
		t.Fatalf("the node runs at level %d, but supports only %d", got, hashring.FeatureMax)
	}
	if err := <-n.fatal; !errors.Is(err, errBuildTooOld) {
		t.Fatalf("got %v, want %v", err, errBuildTooOld)
	}
}

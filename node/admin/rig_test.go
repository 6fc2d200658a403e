package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/planner"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/protocol"
)

// fakeCluster holds a real ring state, so that commands go through hashring's own rules, and answers surveys with
// what a test has put in its fields.
type fakeCluster struct {
	t        *testing.T
	ring     *hashring.Ring
	dead     map[hashring.SID]bool
	proposed []hashring.Command // those that were applied

	survey  Survey // if it has no nodes, they are derived from the ring and dead
	hotKeys []NodeHotKeys
	logs    []NodeLogs
}

func testSID(node byte) (sid hashring.SID) {
	sid[0] = node
	sid[15] = node
	return sid
}

// newCluster returns a cluster of n1 to n4 with three replicas and 8 partitions, and its administration through n1.
// The first three nodes own all partitions; n4 has just joined.
func newCluster(t *testing.T) (*fakeCluster, *Admin) {
	c := &fakeCluster{t: t, ring: &hashring.Ring{State: &hashring.State{}}, dead: map[hashring.SID]bool{}}
	cluster := &hashring.Init{Cluster: testSID(99), Replicas: 3, Feature: hashring.FeatureMax}
	c.apply(hashring.Command{Kind: hashring.KindInit, Init: cluster})
	for node := byte(1); node <= 4; node++ {
		c.join(node)
	}
	first := &hashring.FirstRing{Partitions: 8, Stores: []hashring.SID{testSID(1), testSID(2), testSID(3)}}
	c.apply(hashring.Command{Kind: hashring.KindFirstRing, FirstRing: first})
	c.proposed = nil
	return c, New(Config{Self: render.Self{SID: testSID(1), Node: "n1"}, Ring: c, Peers: c, Health: c})
}

func (c *fakeCluster) join(node byte) {
	c.apply(hashring.Command{Kind: hashring.KindRegister, Register: &hashring.Register{Store: hashring.Store{
		SID:        testSID(node),
		Node:       fmt.Sprint("n", node),
		API:        fmt.Sprint("127.0.0.1:740", node),
		Gossip:     fmt.Sprint("127.0.0.1:750", node),
		Peer:       fmt.Sprint("127.0.0.1:760", node),
		Boot:       1,
		FeatureMax: hashring.FeatureMax,
	}}})
}

func (c *fakeCluster) apply(cmd hashring.Command) {
	c.t.Helper()
	if _, err := c.Propose(c.t.Context(), cmd); err != nil {
		c.t.Fatalf("the ring refused %s: %v", cmd.Kind, err)
	}
}

// rewrite changes the ring state without asking its rules.
func (c *fakeCluster) rewrite(change func(*hashring.State)) {
	state := *c.ring.State
	state.Stores = slices.Clone(state.Stores)
	state.Partitions = slices.Clone(state.Partitions)
	change(&state)
	c.ring = hashring.NewRing(&state)
}

// makeStrong gives a partition a strong configuration of epoch 5, with the members n1, n2 and n3. n1 is its primary.
func (c *fakeCluster) makeStrong(p int) {
	c.rewrite(func(state *hashring.State) {
		partition := &state.Partitions[p]
		partition.Epoch = 5
		partition.Primary = testSID(1)
		partition.Strong = &hashring.StrongConfig{
			Epoch:       5,
			Incarnation: 1,
			Sets:        [][]hashring.SID{{testSID(1), testSID(2), testSID(3)}},
			Activated:   true,
		}
	})
}

// settle carries out the moves that the ring calls for, as the leader and the nodes would.
func (c *fakeCluster) settle() {
	c.t.Helper()
	for range 30 {
		changes := planner.Balance(c.ring.State, planner.Aims{}).Changes
		if len(changes) == 0 {
			return
		}
		for _, change := range changes {
			for _, kind := range []hashring.PlaceKind{change.Kind, hashring.PlaceJoint, hashring.PlaceGone} {
				c.advance(change, kind)
			}
		}
	}
	c.t.Fatal("the planner still finds moves after 30 rounds")
}

// advance takes a move to the given stage.
func (c *fakeCluster) advance(move hashring.PlaceChange, stage hashring.PlaceKind) {
	c.t.Helper()
	partition := &c.ring.Partitions[move.Partition]
	move.Kind = stage
	move.Epoch = partition.PlanEpoch()
	move.Session = partition.Session
	if stage == hashring.PlaceCopy {
		move.Session = 0
	}
	c.apply(hashring.Command{Kind: hashring.KindPlaces, Places: &hashring.Places{Changes: []hashring.PlaceChange{move}}})
}

// report makes all nodes appear alive in surveys, each with the figures that fill gives it.
func (c *fakeCluster) report(fill func(*protocol.NodeStatus)) {
	c.survey.Nodes = NodesFromRing(c.ring, func(hashring.SID) Liveness { return Liveness{Alive: true} })
	for i := range c.survey.Nodes {
		fill(&c.survey.Nodes[i])
	}
}

// reportDisks makes all nodes report the same disk, and the same rate for moves.
func (c *fakeCluster) reportDisks(used, room, rate int64) {
	c.report(func(node *protocol.NodeStatus) {
		node.DiskBytes = used
		node.RoomBytes = &room
		node.RateBytes = rate
	})
}

func (c *fakeCluster) Ring() *hashring.Ring        { return c.ring }
func (c *fakeCluster) RefreshRing(context.Context) {}

func (c *fakeCluster) Propose(_ context.Context, cmd hashring.Command) (*hashring.State, error) {
	next, err := c.ring.State.Apply(c.ring.Version+1, cmd)
	if err != nil {
		return nil, err
	}
	c.ring = hashring.NewRing(next)
	c.proposed = append(c.proposed, cmd)
	return next, nil
}

func (c *fakeCluster) MovePrimary(context.Context, uint32, hashring.SID) error  { return nil }
func (c *fakeCluster) Refound(context.Context, bool) (*protocol.Refound, error) { return nil, nil }

func (c *fakeCluster) Alive(sid hashring.SID) bool                           { return !c.dead[sid] }
func (c *fakeCluster) Cluster(context.Context) Survey                        { return c.survey }
func (c *fakeCluster) Hints(context.Context, int) []NodeHints                { return nil }
func (c *fakeCluster) Repair(context.Context) []protocol.NodeRepair          { return nil }
func (c *fakeCluster) StartRepair(context.Context, int) []protocol.NodeAsked { return nil }
func (c *fakeCluster) HotKeys(context.Context) []NodeHotKeys                 { return c.hotKeys }
func (c *fakeCluster) StrongLogs(context.Context) []NodeLogs                 { return c.logs }

func (c *fakeCluster) Ready() []protocol.Check    { return nil }
func (c *fakeCluster) NoQuorum() string           { return "" }
func (c *fakeCluster) Behind(context.Context) int { return 0 }

// must returns the document of a call that a test only builds on.
func must[Doc any](doc Doc, err error) Doc {
	if err != nil {
		panic(err)
	}
	return doc
}

// wantError checks an error's code, and that its detail contains the given text.
func wantError(t *testing.T, err error, code protocol.Code, text string) {
	t.Helper()
	fault, isFault := errors.AsType[*render.Fault](err)
	if !isFault || fault.Code != code || !strings.Contains(fault.Detail, text) {
		t.Errorf("got error %v, want %s with %q", err, code, text)
	}
}

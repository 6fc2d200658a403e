package membership

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/ringraft"
)

// pass takes every place that moves or is built one step further, as the nodes that hold
// the data would.
func pass(t *testing.T, nodes []*lifeNode) {
	t.Helper()
	for _, n := range nodes {
		if n.store == nil {
			continue
		}
		r := n.life.Ring()
		var c hashring.Places
		var filled hashring.FilledPlaces
		for p := range r.Partitions {
			part := &r.Partitions[p]
			if m := part.Moving; m != nil && m.From == n.sid {
				kind := hashring.PlaceJoint
				if m.Joint {
					kind = hashring.PlaceGone
				}
				c.Changes = append(c.Changes, hashring.PlaceChange{
					Partition: uint32(p),
					Epoch:     part.PlanEpoch(),
					Kind:      kind,
					From:      m.From,
					To:        m.To,
					Session:   part.Session,
				})
			} else if slices.Contains(part.Left, n.sid) {
				c.Changes = append(c.Changes, hashring.PlaceChange{
					Partition: uint32(p),
					Epoch:     part.PlanEpoch(),
					Kind:      hashring.PlaceDropped,
					From:      n.sid,
				})
			}
			if full := r.Filled(uint32(p), len(part.Replicas)); len(part.Building) > 0 && full[0] == n.sid {
				filled.Places = append(filled.Places, hashring.Place{
					Partition: uint32(p),
					Epoch:     part.PlanEpoch(),
					SID:       part.Building[0],
					Session:   part.Session,
				})
			}
		}
		if len(c.Changes) > 0 {
			passed(t, n, hashring.Command{Kind: hashring.KindPlaces, Places: &c})
		}
		if len(filled.Places) > 0 {
			passed(t, n, hashring.Command{Kind: hashring.KindFilled, Filled: &filled})
		}
	}
}

func passed(t *testing.T, n *lifeNode, c hashring.Command) {
	t.Helper()
	_, err := n.life.Propose(t.Context(), c)
	// the leader has gone: the next pass says it again
	open := errors.Is(err, ringraft.ErrUnknown) || errors.Is(err, hashring.ErrNotProposed)
	if refusal := new(hashring.Refusal); err != nil && !open && !errors.As(err, &refusal) { // refused: the ring has changed
		t.Fatalf("the proposal at %s failed unexpectedly: %v", n.name, err)
	}
}

// setState commits a store's state. It retries after an unknown outcome, and accepts that the state may
// already be set.
func setState(t *testing.T, by *lifeNode, sid hashring.SID, state hashring.StoreState) (err error) {
	t.Helper()
	unknown := false
	lifeEventually(t, "an answer of the Raft group", func() bool {
		_, err = by.life.Propose(t.Context(), hashring.Command{
			Kind:          hashring.KindSetStoreState,
			SetStoreState: &hashring.SetStoreState{SID: sid, State: state},
		})
		if unknown && errors.Is(err, hashring.ErrSame) {
			err = nil
		}
		open := errors.Is(err, ringraft.ErrUnknown)
		unknown = unknown || open
		return !open && !errors.Is(err, hashring.ErrNotProposed)
	})
	return err
}

// settledPlaces returns each node's number of places, and whether all moves are done.
func settledPlaces(r *hashring.Ring, nodes []*lifeNode) (out []int, settled bool) {
	for _, n := range nodes {
		_, owned := r.Owned(n.sid)
		out = append(out, owned)
	}
	for p := range r.Partitions {
		if r.Partitions[p].Session != 0 {
			return out, false
		}
	}
	return out, true
}

// fourNodes is a ring of three nodes that a fourth one has joined and taken its share of.
func fourNodes(t *testing.T, change func(*Config)) []*lifeNode {
	t.Helper()
	nodes := lifeCluster(t, 4, 3)
	for _, n := range nodes {
		n.change = change
	}
	startAll(nodes[:3])
	awaitRing(t, nodes[:3], 3, 3)
	nodes[3].start()
	lifeEventually(t, "the newcomer has a quarter of all places", func() bool {
		pass(t, nodes[:3])
		got, settled := settledPlaces(nodes[0].life.Ring(), nodes)
		return settled && got[3] == 16*3/4
	})
	return nodes
}

// A node joins and takes its share. Another is drained, gives up its share and its vote, and stops once
// removed. No step depends on an operator's timing.
func TestLifeGrowAndShrink(t *testing.T) {
	nodes := fourNodes(t, rebuilding)
	lead := 0
	lifeEventually(t, "a leader", func() bool {
		for i, n := range nodes[:3] {
			if n.life.links.raft().IsLeader() {
				lead = i
				return true
			}
		}
		return false
	})
	leaver, stay := nodes[lead], nodes[3]
	if err := setState(t, stay, leaver.sid, hashring.StoreDraining); err != nil {
		t.Fatal(err)
	}
	if err := setState(t, stay, stay.sid, hashring.StoreDraining); !errors.Is(err, hashring.ErrNoRoom) {
		t.Fatalf("the second drain leaves two nodes for three replicas: %v", err)
	}
	lifeEventually(t, "the drained node is empty", func() bool {
		pass(t, nodes)
		r := stay.life.Ring()
		_, settled := settledPlaces(r, nodes)
		return settled && r.Holding(leaver.sid).Drained()
	})
	lifeEventually(t, "it votes no more", func() bool {
		voters := stay.life.Voters(t.Context())
		return len(voters) == 3 && !slices.Contains(voters, leaver.sid)
	})
	if err := setState(t, stay, leaver.sid, hashring.StoreRetired); err != nil {
		t.Fatal(err)
	}
	if err := <-leaver.fatal; !errors.Is(err, ErrRemoved) {
		t.Fatalf("the retired node stopped with %v, want ErrRemoved", err)
	}
	leaver.stop()
	leaver.start()
	if err := <-leaver.fatal; !errors.Is(err, ErrRemoved) {
		t.Fatalf("started again: %v", err)
	}
}

// A node that is silent for --replace-after loses its places and its vote to the others.
func TestLifeASilentNodeIsReplaced(t *testing.T) {
	nodes := fourNodes(t, func(c *Config) {
		rebuilding(c)
		c.ReplaceAfter = 2 * time.Second
	})
	dead := nodes[1]
	sid := dead.sid
	dead.stop()
	live := []*lifeNode{nodes[0], nodes[2], nodes[3]}
	lifeEventually(t, "its places are the others'", func() bool {
		pass(t, live)
		r := live[0].life.Ring()
		_, settled := settledPlaces(r, live)
		h := r.Holding(sid)
		return settled && h.Places == 0 && h.Absent == 12
	})
	lifeEventually(t, "its vote is another's", func() bool {
		voters := live[0].life.Voters(t.Context())
		return len(voters) == 3 && !slices.Contains(voters, sid)
	})
	if st, _ := live[0].life.Ring().Store(sid); st.SilentMS == 0 {
		t.Error("the ring does not say since when it is silent")
	}
	dead.start()
	lifeEventually(t, "it is heard again", func() bool {
		st, _ := live[0].life.Ring().Store(sid)
		return st.SilentMS == 0
	})
}

// One look at the disks must last for many rounds of moves, so every place that begins counts against it.
// The leader looks again even though it has nothing to start.
func TestLifeASmallDiskGetsOnlyWhatFits(t *testing.T) {
	var fit atomic.Int64
	fit.Store(3)
	nodes := lifeCluster(t, 4, 3)
	for _, n := range nodes {
		n.change = func(c *Config) {
			rebuilding(c)
			c.Room = func(_ context.Context, st *hashring.State) map[hashring.SID]int64 {
				small, ok := hashring.NewRing(st).StoreByNode(nodes[3].name)
				if !ok {
					return nil
				}
				return map[hashring.SID]int64{small.SID: fit.Load() - int64(heldOrComing(st, small.SID))}
			}
		}
	}
	startAll(nodes[:3])
	awaitRing(t, nodes[:3], 3, 3)
	nodes[3].start()
	got := 0
	lifeEventually(t, "moves to the newcomer begin", func() bool {
		got = heldOrComing(nodes[0].life.Ring().State, nodes[3].sid)
		return got > 0
	})
	if got != 3 {
		t.Fatalf("%d places move to a disk with room for 3", got)
	}
	has := func(want int) func() bool {
		return func() bool {
			pass(t, nodes)
			got, settled := settledPlaces(nodes[0].life.Ring(), nodes)
			return settled && got[3] == want
		}
	}
	lifeEventually(t, "it has what fits", has(3))
	fit.Store(16)
	lifeEventually(t, "with more space it takes its share", has(12))
}

func TestLifeNoMoveBeginsTowardsAStoreThatOnlyGossipReaches(t *testing.T) {
	var blocked atomic.Bool
	var refusals atomic.Int64
	blocked.Store(true)
	nodes := lifeCluster(t, 4, 3)
	for _, n := range nodes {
		n.change = func(c *Config) {
			rebuilding(c)
			c.Reaches = func(sid hashring.SID) bool {
				founder := slices.ContainsFunc(nodes[:3], func(n *lifeNode) bool { return n.sid == sid })
				if founder || !blocked.Load() {
					return true
				}
				refusals.Add(1)
				return false
			}
		}
	}
	startAll(nodes[:3])
	awaitRing(t, nodes[:3], 3, 3)
	nodes[3].start()
	places := func() int { return heldOrComing(nodes[0].life.Ring().State, nodes[3].sid) }
	lifeEventually(t, "the leader has planned several times", func() bool { return refusals.Load() > 3 || places() > 0 })
	if got := places(); got > 0 {
		t.Fatalf("%d places move to a store that the leader cannot reach", got)
	}
	blocked.Store(false)
	lifeEventually(t, "moves begin once it is reached", func() bool { return places() > 0 })
}

func heldOrComing(st *hashring.State, sid hashring.SID) (places int) {
	for p := range st.Partitions {
		if part := &st.Partitions[p]; slices.Contains(part.Replicas, sid) || part.Moving != nil && part.Moving.To == sid {
			places++
		}
	}
	return places
}

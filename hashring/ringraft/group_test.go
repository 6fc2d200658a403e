package ringraft

import (
	"errors"
	"testing"

	"github.com/quoratedb/quorate/hashring"
)

// refounded is s as the beginning of a new group.
func refounded(s *hashring.State) *hashring.State {
	next := *s
	next.Version += 1000
	next.Group = next.Version
	return &next
}

func (n *node) inGroup(group uint64) {
	n.opts = func(c *Config) { c.Group, c.MustExist = group, true }
	n.open()
}

// The last of three voters founds a new group. The other two return as a majority of the former group, and
// must not affect the new one.
func TestAGroupFoundedAnewIsDeafToTheFormerOne(t *testing.T) {
	g := newGroup(t, 4, nil)
	g.bootstrap()
	g.reconcile(1, 2, 3)
	s := g.propose(bucket("before"))
	left := g.nodes[0]
	eventually(t, "all have it", func() bool { return left.State().Version >= s.Version })
	for _, n := range g.nodes[:3] {
		n.stop()
	}
	start := refounded(s)
	if err := Found(left.dir, left.sid, left.addr, start, nil); err != nil {
		t.Fatal(err)
	}
	left.inGroup(0) // its saved ring may still be the former one
	eventually(t, "it leads alone", left.IsLeader)
	if left.Group() != start.Group || left.State().Group != start.Group {
		t.Errorf("group %d, state of group %d", left.Group(), left.State().Group)
	}
	if _, err := left.Propose(timeout(t), bucket("new")); err != nil {
		t.Fatal(err)
	}

	former := &group{t: t, nodes: g.nodes[1:3]}
	for _, n := range former.nodes {
		n.open()
	}
	former.propose(bucket("former")) // as two of three they elect a leader among themselves
	now, err := left.Propose(timeout(t), bucket("newer"))
	if err != nil {
		t.Fatal("the former group got through:", err)
	}
	if _, there := now.Buckets["former"]; there || now.Version <= start.Version {
		t.Errorf("version %d, buckets %v", now.Version, now.Buckets)
	}

	for _, n := range former.nodes { // they have learned the new ring
		n.stop()
		n.inGroup(start.Group)
		if n.HasState() {
			t.Error("votes of the former group are left")
		}
	}
	newcomer := g.nodes[3]
	if !newcomer.Join(start.Group) || left.Join(start.Group+1) {
		t.Error("only a store without votes may join by itself")
	}
	eventually(t, "four stores, three voters", func() bool {
		return left.ReconcileVoters(timeout(t), []hashring.SID{testSID(1), testSID(2), testSID(4)}, g.addr) == nil
	})
	s = g.propose(bucket("all"))
	for _, i := range []int{0, 1, 3} {
		eventually(t, "all follow", func() bool { return g.nodes[i].State().Version >= s.Version })
	}
}

func TestFoundRefusesWhatItCannotRead(t *testing.T) {
	g := newGroup(t, 1, nil)
	g.bootstrap()
	n := g.nodes[0]
	if err := Found(n.dir, n.sid, n.addr, refounded(n.State()), nil); err == nil {
		t.Error("a database in use was taken over")
	}
	if err := Found(t.TempDir()+"/new", n.sid, n.addr, &hashring.State{Version: 3}, nil); !errors.Is(err, hashring.ErrInvalid) {
		t.Error("a state that breaks its rules:", err)
	}
}

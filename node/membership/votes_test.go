package membership

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/hashring"
)

// A voter restarts at the same address with an empty disk. The new store lacks the old one's votes and
// log, and must not vote in its place.
func TestLifeAWipedVoterDoesNotVote(t *testing.T) {
	nodes := threeVoters(t)
	awaitVoters(t, nodes, 3)
	for _, n := range nodes {
		n.stop()
	}
	nodes[1].dir = filepath.Join(t.TempDir(), "new")
	change := nodes[2].change
	nodes[2].change = func(c *Config) {
		change(c)
		c.RaftPaused = func() bool { return true } // it takes the first one's start, and has no vote
	}
	startAll(nodes)
	lifeEventually(t, "elections without a leader", func() bool {
		if nodes[0].life.links.raft().IsLeader() {
			t.Fatal("the new store has voted for the old one")
		}
		return strings.Count(nodes[0].logs.String(), "restarting election") > 2
	})
}

// D6c: two of three voters are restored from backups older than their last start. Although they are a
// majority, they must not revive the old Raft state.
func TestLifeVotersThatWereSetBackElectNobody(t *testing.T) {
	nodes := threeVoters(t)
	for _, n := range nodes {
		n.stop()
	}
	backups := []string{copyOf(t, nodes[0]), copyOf(t, nodes[1])}
	startAll(nodes)
	awaitRing(t, nodes, 3, 3)
	for _, n := range nodes {
		n.stop()
	}
	nodes[0].dir, nodes[1].dir = backups[0], backups[1]
	nodes[2].start() // who knows better is there to be asked
	startAll(nodes[:2])
	led := func() bool {
		return slices.ContainsFunc(nodes, func(n *lifeNode) bool { return n.life.links.raft().IsLeader() })
	}
	for _, n := range nodes[:2] {
		lifeEventually(t, n.name+" learns that it was set back", func() bool { return led() || len(n.fatal) > 0 })
	}
	lifeEventually(t, "elections without a leader", func() bool {
		if led() {
			t.Fatal("stores that were set back have voted")
		}
		return strings.Count(nodes[2].logs.String(), "restarting election") > 5
	})
}

// votersRaft is a group with these voters.
type votersRaft struct {
	fakeRaft
	voters []hashring.SID
}

func (r votersRaft) Voters() []hashring.SID { return r.voters }

// D6c: what a restarted store needs before it votes.
func TestWhoMayVote(t *testing.T) {
	for name, c := range map[string]struct {
		voters  int
		taken   []byte
		refused []byte
		newer   bool
		want    bool
	}{
		"alone":                       {voters: 1, want: true},
		"nobody has answered":         {voters: 3},
		"taken by one of two":         {voters: 3, taken: []byte{2}, want: true},
		"taken by one of four":        {voters: 5, taken: []byte{2}},
		"taken by one without a vote": {voters: 3, taken: []byte{9}},
		"refused by one":              {voters: 3, taken: []byte{2}, refused: []byte{3}},
		"refused by one without vote": {voters: 3, taken: []byte{2, 3}, refused: []byte{9}},
		"a newer ring is seen":        {voters: 3, taken: []byte{2, 3}, newer: true},
	} {
		l := fakeLives(1)[0]
		must(t, l.cfg.Store.SetCluster(hashring.ClusterID{7}))
		group := votersRaft{}
		for i := range c.voters {
			group.voters = append(group.voters, hashring.SID{byte(i + 1)})
		}
		l.group.member = group
		for _, by := range c.taken {
			l.confirmer.verdict(hashring.SID{by}, "")
		}
		for _, by := range c.refused {
			l.confirmer.verdict(hashring.SID{by}, "it was rolled back")
		}
		if c.newer {
			l.Want(5, hashring.SID{2})
		}
		if got := l.confirmer.vouchedFor(); got != c.want {
			t.Errorf("%s: vouchedFor returned %t, want %t", name, got, c.want)
		}
	}
}

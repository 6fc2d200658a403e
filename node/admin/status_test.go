package admin

import (
	"slices"
	"testing"

	"github.com/quoratedb/quorate/protocol"
)

func TestStopCheckCountsOnlyOnNodesInSync(t *testing.T) {
	for trouble, change := range map[string]func(*protocol.NodeStatus){
		"catching up":   func(node *protocol.NodeStatus) { node.Behind = 1 },
		"not answering": func(node *protocol.NodeStatus) { node.Silent = true },
	} {
		c, a := newCluster(t)
		c.report(func(*protocol.NodeStatus) {})
		change(&c.survey.Nodes[2])
		other := must(a.Status.SafeToStop(t.Context(), []string{"n1"}))
		if other.Safe || !slices.Equal(other.Until, []string{"n3"}) {
			t.Errorf("n3 is %s, so n1 must wait for it; got %+v", trouble, other)
		}
		itself := must(a.Status.SafeToStop(t.Context(), []string{"n3"}))
		if !itself.Safe {
			t.Errorf("n3 is %s, and may itself be stopped; got %+v", trouble, itself)
		}
	}
}

func TestOverviewCountsVoters(t *testing.T) {
	c, a := newCluster(t)
	c.report(func(node *protocol.NodeStatus) { node.Voter = node.Name == "n4" }) // it owns nothing
	store := a.Status.Overview(t.Context(), "").Layout.Stores[testSID(4).String()]
	if store.Safe || len(store.Why) != 1 {
		t.Errorf("got %+v, want one objection to stopping the only voter", store)
	}
}

func TestQuietPairs(t *testing.T) {
	for _, test := range []struct {
		pair protocol.RepairPair
		want bool
	}{
		{protocol.RepairPair{State: "equal"}, true},
		{protocol.RepairPair{State: "waiting"}, true},
		{protocol.RepairPair{State: "waiting", Keys: 1}, false},
		{protocol.RepairPair{State: "waiting", Never: true}, false},
		{protocol.RepairPair{State: "equal", Dirty: true}, false},
		{protocol.RepairPair{State: "equal", Building: true}, false},
		{protocol.RepairPair{State: "running"}, false},
		{protocol.RepairPair{State: "unreachable"}, false},
	} {
		if got := IsQuiet(&test.pair); got != test.want {
			t.Errorf("IsQuiet(%+v) = %v, want %v", test.pair, got, test.want)
		}
	}
}

func TestALaggingMemberDegradesItsPartition(t *testing.T) {
	c, a := newCluster(t)
	c.makeStrong(2)
	c.makeStrong(5)
	c.report(func(*protocol.NodeStatus) {})
	degraded := func() []uint32 { return a.Status.Overview(t.Context(), "").Layout.Degraded }

	c.survey.Lagging = map[string][]uint32{testSID(3).String(): {5}}
	want := protocol.PartitionHealth{Total: 8, OK: 7, Degraded: 1}
	if got := a.Status.Cluster(t.Context()).Partitions; got != want || !slices.Equal(degraded(), []uint32{5}) {
		t.Errorf("n3 lags in partition 5: got %+v and the degraded partitions %v", got, degraded())
	}

	c.survey.Nodes[1].State = protocol.NodeDown
	if got := a.Status.Cluster(t.Context()).Strong; got.Active != 1 || got.Inactive[0].ID != 5 {
		t.Errorf("n2 is down too, so writes to partition 5 wait for n3: got %+v", got)
	}

	c.report(func(*protocol.NodeStatus) {})
	c.survey.Lagging = nil
	c.survey.Nodes[2].Silent = true
	if got := degraded(); !slices.Equal(got, []uint32{2, 5}) {
		t.Errorf("n3 does not answer: got the degraded partitions %v, want both strong ones", got)
	}
}

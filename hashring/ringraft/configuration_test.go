package ringraft

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/quoratedb/quorate/hashring"
)

// A step is a compare-and-swap: it fails if the configuration changed after it was read.
func TestAStepPlannedOnAnOldConfigurationIsRefused(t *testing.T) {
	g := newGroup(t, 4, nil)
	g.bootstrap()
	g.reconcile(1, 2, 3)
	l := g.leader()
	old, err := l.disk.configuration()
	if err != nil {
		t.Fatal(err)
	}
	newcomer := step{stepAdd, serverID(testSID(4)), raftAddr(g.nodes[3].addr)}
	if err := l.take(timeout(t), newcomer, old); err != nil {
		t.Fatal("a step planned on the newest configuration:", err)
	}
	gone := testSID(2)
	if l.sid == gone {
		gone = testSID(3)
	}
	if err := l.take(timeout(t), step{kind: stepRemove, id: serverID(gone)}, old); err == nil {
		t.Error("a step planned on an old configuration was carried out")
	}
	if v := l.Voters(); len(v) != 3 {
		t.Errorf("voters %v, want all three", v)
	}
}

// Changing voters needs the configuration's index, whether it comes from the log, a local snapshot or an
// installed one.
func TestConfigurationIsFoundInLogAndSnapshots(t *testing.T) {
	g := newGroup(t, 5, func(c *Config) { c.SnapshotEvery = 8 })
	g.bootstrap()
	g.reconcile(1, 2, 3)
	for i := range 40 {
		g.propose(bucket("b" + string(rune('a'+i/10)) + string(rune('a'+i%10))))
	}
	for _, n := range g.nodes[:3] {
		eventually(t, "the configuration left the log", func() bool {
			c, covers, err := n.disk.snapshotConfiguration()
			first, _ := n.disk.FirstIndex()
			return err == nil && covers > 0 && first > c.index
		})
		n.stop()
	}
	for _, n := range g.nodes[:3] {
		n.open()
	}
	g.reconcile(1, 2, 3, 4, 5)
	g.reconcile(2, 3, 4)
}

func TestConfigurationBehindTheSnapshotIsNewer(t *testing.T) {
	g := newGroup(t, 1, nil)
	d := g.nodes[0].disk
	if c, err := d.configuration(); err != nil || c.index != 0 || c.servers != nil {
		t.Fatalf("an empty store has %+v, %v", c, err)
	}
	of := func(sid hashring.SID) raft.Configuration {
		return raft.Configuration{Servers: []raft.Server{{ID: serverID(sid), Address: "a:1"}}}
	}
	entry := func(i uint64, sid hashring.SID) *raft.Log {
		return &raft.Log{Index: i, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(of(sid))}
	}
	check := func(what string, index uint64, sid hashring.SID) {
		t.Helper()
		c, err := d.configuration()
		if err != nil || c.index != index || !slices.Equal(c.servers, of(sid).Servers) {
			t.Errorf("%s: %+v, %v; want that of %d", what, c, err, index)
		}
	}
	if err := d.StoreLogs([]*raft.Log{entry(1, testSID(1)), entry(2, testSID(2)), {Index: 3, Term: 1}}); err != nil {
		t.Fatal(err)
	}
	check("from the log", 2, testSID(2))
	s, err := snapshots{d}.Create(raft.SnapshotVersionMax, 3, 1, of(testSID(1)), 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	check("another's snapshot overrules entries that it covers", 1, testSID(1))
	if err := d.StoreLog(entry(4, testSID(3))); err != nil {
		t.Fatal(err)
	}
	check("behind the snapshot", 4, testSID(3))
}

// Where raft finds no address it takes the one in its configuration, which does not say whose
// it is: a new store there must not be taken for the old one.
func TestNobodyIsDialledWithoutAName(t *testing.T) {
	s := newStreams(nil, nil, func() uint64 { return 0 })
	if _, err := s.Dial("a:1", time.Second); !errors.Is(err, errNoAddress) {
		t.Error(err)
	}
}

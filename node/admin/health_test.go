package admin

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/protocol"
)

func sids(nodes ...byte) (list []hashring.SID) {
	for _, node := range nodes {
		list = append(list, testSID(node))
	}
	return list
}

// ringOf returns a ring of the stores n1 to n4, of which the first three are up.
func ringOf(fourth hashring.StoreState, partitions ...hashring.Partition) *hashring.Ring {
	return hashring.NewRing(&hashring.State{Partitions: partitions, Stores: []hashring.Store{
		{SID: testSID(1), State: hashring.StoreUp},
		{SID: testSID(2), State: hashring.StoreUp},
		{SID: testSID(3), State: hashring.StoreUp},
		{SID: testSID(4), State: fourth},
	}})
}

func wantHealth(t *testing.T, ring *hashring.Ring, down []hashring.SID, want protocol.PartitionHealth) {
	t.Helper()
	got := Health(ring, func(sid hashring.SID) bool { return !slices.Contains(down, sid) }, IgnoreLag)
	if got != want {
		t.Errorf("with %v down: got %+v, want %+v", down, got, want)
	}
}

func TestHealth(t *testing.T) {
	ring := ringOf(hashring.StoreUp,
		hashring.Partition{Replicas: sids(1, 2, 3)},
		hashring.Partition{Replicas: sids(2, 3, 4)},
		hashring.Partition{Replicas: sids(3, 4)},
		hashring.Partition{Replicas: sids(1)},
	)
	wantHealth(t, ring, nil, protocol.PartitionHealth{Total: 4, OK: 4})
	wantHealth(t, ring, sids(2), protocol.PartitionHealth{Total: 4, OK: 2, Degraded: 2})
	wantHealth(t, ring, sids(2, 3), protocol.PartitionHealth{Total: 4, OK: 1, BelowQuorum: 3})
	wantHealth(t, ring, sids(3, 4), protocol.PartitionHealth{Total: 4, OK: 1, Degraded: 1, BelowQuorum: 1, Lost: 1})
	wantHealth(t, ring, sids(1, 2, 3, 4), protocol.PartitionHealth{Total: 4, Lost: 4})
	wantHealth(t, nil, nil, protocol.PartitionHealth{})
}

// Building and suspect owners do not count.
func TestHealthCountsFullOwners(t *testing.T) {
	ring := ringOf(hashring.StoreSuspect,
		hashring.Partition{Replicas: sids(1, 2, 3), Building: sids(3)},
		hashring.Partition{Replicas: sids(1, 2, 3), Building: sids(2, 3)},
		hashring.Partition{Replicas: sids(1, 2, 4)},
		hashring.Partition{Replicas: sids(1, 2, 3)},
	)
	wantHealth(t, ring, nil, protocol.PartitionHealth{Total: 4, OK: 1, Degraded: 3})
	wantHealth(t, ring, sids(1), protocol.PartitionHealth{Total: 4, Degraded: 1, BelowQuorum: 2, Lost: 1})
	wantHealth(t, ring, sids(3), protocol.PartitionHealth{Total: 4, Degraded: 4})
}

// A node's state is what it serves.
func TestNodeStates(t *testing.T) {
	ring := hashring.NewRing(&hashring.State{})
	since := time.Date(2026, 12, 20, 0, 47, 12, 5, time.UTC)
	for _, test := range []struct {
		registered hashring.StoreState
		building   int
		seen       Liveness
		want       protocol.NodeState
	}{
		{hashring.StoreUp, 0, Liveness{Alive: true}, protocol.NodeUp},
		{hashring.StoreUp, 3, Liveness{Alive: true}, protocol.NodeBuilding},
		{hashring.StoreUp, 3, Liveness{}, protocol.NodeDown},
		{hashring.StoreUp, 0, Liveness{Since: since}, protocol.NodeDown},
		{hashring.StoreUp, 0, Liveness{Since: since, Stopped: true}, protocol.NodeStopped},
		{hashring.StoreUp, 0, Liveness{Alive: true, Silent: "refused"}, protocol.NodeDown},
		{hashring.StoreUp, 0, Liveness{Alive: true, Refused: "rolled back"}, protocol.NodeRefused},
		{hashring.StoreUp, 0, Liveness{Stopped: true, Refused: "retired"}, protocol.NodeRefused},
		{hashring.StoreUp, 0, Liveness{Alive: true, Starting: "not yet"}, protocol.NodeStarting},
		{hashring.StoreUp, 0, Liveness{Unfit: "damaged"}, protocol.NodeSuspect},
		{hashring.StoreSuspect, 0, Liveness{Alive: true}, protocol.NodeSuspect},
		{hashring.StoreDraining, 0, Liveness{Alive: true}, protocol.NodeDraining},
		{hashring.StoreRetired, 0, Liveness{Alive: true}, protocol.NodeRetired},
	} {
		got, note := test.seen.state(ring, &hashring.Store{SID: testSID(1), State: test.registered}, test.building)
		if got != test.want {
			t.Errorf("a store that is %s and seen as %+v: got %s, want %s", test.registered, test.seen, got, test.want)
		}
		if got == protocol.NodeRefused && !strings.Contains(note, test.seen.Refused) {
			t.Errorf("the note %q does not say why the store is refused", note)
		}
		if got.Serves() && note != "" {
			t.Errorf("a node that is %s has the note %q, want none", got, note)
		}
	}
}

func TestNotesNameTheCommandThatRemovesANode(t *testing.T) {
	c, a := newCluster(t)
	c.dead[testSID(4)] = true
	newcomer := a.Status.Cluster(t.Context()).Nodes[3]
	if newcomer.State != protocol.NodeDown || !strings.Contains(newcomer.Note, "quorate node remove n4") {
		t.Errorf("a dead node without partitions: got %+v", newcomer)
	}

	c.dead[testSID(4)] = false
	must(a.Moves.Drain(t.Context(), 0, "n1", false))
	c.settle()
	drained := a.Status.Cluster(t.Context()).Nodes[0]
	if drained.State != protocol.NodeDraining || !strings.Contains(drained.Note, "quorate node remove n1") {
		t.Errorf("a drained node: got %+v", drained)
	}
}

// A store that has replaced another is full for eventual buckets before it votes for strong ones. Stopping a second
// node in between would stop their partitions.
func TestReadyInSyncWaitsForStrongPartitions(t *testing.T) {
	before, after := sids(9, 2, 3), sids(1, 2, 3)
	for _, test := range []struct {
		name string
		mode hashring.Mode
		sets [][]hashring.SID
		lost []hashring.SID
		want protocol.NodeState
	}{
		{"no member", hashring.Strong, [][]hashring.SID{before}, nil, protocol.NodeBuilding},
		{"joint", hashring.Strong, [][]hashring.SID{before, after}, nil, protocol.NodeBuilding},
		{"a member", hashring.Strong, [][]hashring.SID{after}, nil, protocol.NodeUp},
		{"excluded for good", hashring.Strong, [][]hashring.SID{sids(2, 3)}, sids(1), protocol.NodeUp},
		{"no strong bucket is left", hashring.Eventual, [][]hashring.SID{before}, nil, protocol.NodeUp},
	} {
		c, a := newCluster(t)
		c.rewrite(func(state *hashring.State) {
			state.Buckets = map[string]hashring.Bucket{"b": {ID: 1, Name: "b", Mode: test.mode, N: 3}}
			state.Partitions[2].Replicas = after
			state.Partitions[2].Strong = &hashring.StrongConfig{Sets: test.sets, Lost: test.lost}
		})
		if got := a.Status.Cluster(t.Context()).Nodes[0].State; got != test.want {
			t.Errorf("%s: the node is %s, want %s", test.name, got, test.want)
		}
		check := a.Readiness.Checks(t.Context(), ReadyOptions{Sync: true})[0]
		if check.OK != (test.want == protocol.NodeUp) {
			t.Errorf("%s: the node should be %s, but its check is %+v", test.name, test.want, check)
		}
	}
}

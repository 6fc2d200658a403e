package httpapi

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/protocol"
)

func TestHintsAreShownByTarget(t *testing.T) {
	r := newRig(t)
	n2, gone := testSID(2).String(), testSID(77).String()
	holder := func(node string, targets ...admin.TargetHints) admin.NodeHints {
		return admin.NodeHints{Node: node, Answered: true, Targets: targets}
	}
	r.b.hints = []admin.NodeHints{
		holder("n3", admin.TargetHints{SID: n2, Hints: 2, Bytes: 20, OldestAgeMS: 500}, admin.TargetHints{SID: gone, Dirty: []uint32{5}}),
		holder("n4", admin.TargetHints{SID: n2, Dirty: []uint32{5, 6}}),
		holder("n5", admin.TargetHints{SID: n2, Dirty: []uint32{4, 5}}), // partition 5 counts once
		{Node: "n2"},
		holder("n1", admin.TargetHints{SID: n2, Hints: 1, Bytes: 5, OldestAgeMS: 900, Dirty: []uint32{0, 1, 2}}),
	}
	want := protocol.HintReport{
		Pending:         3,
		Bytes:           25,
		OldestAgeMS:     900,
		DirtyPartitions: 7,
		Silent:          []string{"n2"},
		Targets: []protocol.HintTarget{
			{SID: gone, DirtyPartitions: 1, Holders: []string{"n3"}},
			{Node: "n2", SID: n2, Hints: 3, Bytes: 25, OldestAgeMS: 900, DirtyPartitions: 6, Holders: []string{"n3", "n4", "n5", "n1"}},
		},
	}
	if got := document[protocol.HintReport](r, 200, "GET", "/v1/hints", ""); !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
	r.want(200, "", "GET", "/v1/hints?partition=7", "")
	if want := []int{admin.AllPartitions, 7}; !slices.Equal(r.b.asked, want) {
		t.Errorf("the nodes were asked for the partitions %v, want %v", r.b.asked, want)
	}
	for _, partition := range []string{"8", "-1", "x", ""} {
		r.want(400, "invalid_argument", "GET", "/v1/hints?partition="+partition, "")
	}
	r.want(400, "unknown_parameter", "GET", "/v1/hints?verbose", "")
	r.want(405, "method_not_allowed", "DELETE", "/v1/hints", "")
	r.b.hints = nil
	if got := document[protocol.HintReport](r, 200, "GET", "/v1/hints", ""); len(got.Targets) != 0 || got.Pending != 0 {
		t.Errorf("got %+v, want no hints", got)
	}
}

func TestRepairIsSummedUp(t *testing.T) {
	r := newRig(t)
	busy := protocol.NodeRepair{
		Node:       "n2",
		Answered:   true,
		Partitions: 300,
		InSync:     100,
		DebtKeys:   5000,
		BehindMS:   70,
		Running:    2,
		Tombstones: 9,
	}
	busy.Purges = []protocol.RepairPurge{
		{Partition: 3, Generation: 2, Tombstones: 9, Phase: "gather", Blocked: "hints undelivered", By: "n4", Count: 12, ForMS: 1500},
	}
	for p := range uint32(200) {
		pair := protocol.RepairPair{Partition: 199 - p, N: 3, Peer: "n1", State: "differs", Keys: uint64(p % 7), BehindMS: 70, Never: true}
		busy.Pairs = append(busy.Pairs, pair)
	}
	idle := protocol.NodeRepair{Node: "n1", Answered: true, Partitions: 40, InSync: 40, BehindMS: 90, RateBytes: 1 << 20}
	r.b.repair = []protocol.NodeRepair{busy, {Node: "n3"}, idle}

	got := document[protocol.RepairReport](r, 200, "GET", "/v1/repair", "")
	want := protocol.RepairReport{DebtKeys: 5000, BehindMS: 90, Partitions: 340, InSync: 140, Running: 2, Tombstones: 9, Nodes: got.Nodes}
	if !reflect.DeepEqual(got, want) || len(got.Nodes) != 3 {
		t.Fatalf("got  %+v\nwant %+v, with three nodes", got, want)
	}
	n1 := got.Nodes[0]
	n2 := got.Nodes[1]
	n3 := got.Nodes[2]
	if !n1.Answered || n1.Pairs == nil || n3.Answered {
		t.Errorf("got %+v and %+v, want n1 with an empty list and n3 without an answer", n1, n3)
	}
	if n2.Node != "n2" || len(n2.Pairs) != 100 || n2.OmittedPairs != 100 || !slices.Equal(n2.Purges, busy.Purges) || n2.OmittedPurges != 0 {
		t.Fatalf("got %+v, want n2 with half of its pairs and its one purge", n2)
	}
	for i, pair := range n2.Pairs {
		if pair.Keys < 3 {
			t.Errorf("row %d is not among the worst: %+v", i, pair)
		}
		if i > 0 && pair.Partition <= n2.Pairs[i-1].Partition {
			t.Errorf("row %d is out of order: %+v", i, pair)
		}
	}
	r.b.repair = nil
	if got := document[protocol.RepairReport](r, 200, "GET", "/v1/repair", ""); len(got.Nodes) != 0 {
		t.Errorf("got %+v, want no nodes", got)
	}
}

// POST /v1/repair covers all partitions or just one.
func TestRepairIsStarted(t *testing.T) {
	r := newRig(t)
	asked := document[protocol.RepairStart](r, 202, "POST", "/v1/repair", "").Asked
	if len(asked) != 2 || asked[0].Comparisons != 16 || asked[1].Answered {
		t.Errorf("got %+v, want 16 comparisons at n1 and no answer from n2", asked)
	}
	r.want(202, "", "POST", "/v1/repair", `{}`)
	r.want(202, "", "POST", "/v1/repair", `{"partition":5}`)
	if want := []int{admin.AllPartitions, admin.AllPartitions, 5}; !slices.Equal(r.b.asked, want) {
		t.Errorf("the nodes were asked for the partitions %v, want %v", r.b.asked, want)
	}
	r.want(400, "invalid_argument", "POST", "/v1/repair", `{"partition":8}`)
	r.want(400, "invalid_argument", "POST", "/v1/repair", `{"partition":"all"}`)
	r.want(400, "invalid_argument", "POST", "/v1/repair", `{"bucket":"b"}`)
	r.want(415, "unsupported_media", "POST", "/v1/repair", `{}`, "Content-Type: text/plain")
	r.b.ring = nil
	r.want(503, "starting", "POST", "/v1/repair", "")
	r.want(503, "starting", "GET", "/v1/hints?partition=1", "")
}

func TestRecoverPlans(t *testing.T) {
	r := newRig(t)
	r.makeStrong()
	const path = "/v1/cluster/recover"
	if got := document[protocol.Recovery](r, 200, "POST", path, `{"partitions":[2,3]}`); len(got.Refused) != 2 {
		t.Errorf("got %+v, want both partitions refused", got)
	}
	r.want(409, "conflict", "POST", path, `{"partitions":[2],"apply":true}`)
	for _, body := range []string{
		`{"partitions":[8]}`,
		`{"from":["n9"]}`,
		`{"from":["n1","n2","n3"]}`,
		`{"from":["n1","n1"]}`,
		`{"all":true}`,
	} {
		r.want(400, "invalid_argument", "POST", path, body)
	}

	r.b.dead[testSID(1)] = true
	r.b.dead[testSID(2)] = true
	log := protocol.LogEnd{Epoch: 5, Index: 9, Commit: 8, Intact: true}
	r.b.logs = []admin.NodeLogs{{SID: testSID(3), Logs: map[uint32]protocol.LogEnd{2: log}}}
	want := []protocol.RecoveredPartition{{
		Partition:   2,
		Epoch:       5,
		Incarnation: 1,
		From:        []string{"n3"},
		Primary:     "n3",
		GivesUp:     []string{"n1", "n2"},
		Members: []protocol.MemberState{
			{OwnerState: protocol.OwnerState{Node: "n1", State: "up"}},
			{OwnerState: protocol.OwnerState{Node: "n2", State: "up"}},
			{OwnerState: protocol.OwnerState{Node: "n3", State: "up", Answers: true}, Log: &log},
		},
	}}
	if got := document[protocol.Recovery](r, 200, "POST", path, ""); got.Applied || !reflect.DeepEqual(got.Partitions, want) {
		t.Errorf("got %+v, want only a plan for %+v", got, want)
	}
	if got := document[protocol.Recovery](r, 200, "POST", path, `{"apply":true}`); !got.Applied {
		t.Errorf("got %+v, want the plan applied", got)
	}
	loss := document[protocol.ClusterStatus](r, 200, "GET", "/v1/cluster", "").PossibleLoss
	if loss == nil || !slices.Equal(loss.Strong, []int{2}) {
		t.Errorf("the cluster shows the possible loss %+v, want strong partition 2", loss)
	}
}

// A lost Raft group must be created anew before any other recovery.
func TestRecoverTheRaftGroupFirst(t *testing.T) {
	r := newRig(t)
	r.makeStrong()
	const path = "/v1/cluster/recover"
	r.b.refound = &protocol.Refound{
		Stores:             []protocol.RefoundStore{{Node: "n1", Store: testSID(1).String(), State: protocol.RefoundRolledBack}},
		PossibleLoss:       []int{1},
		PossibleLossStrong: []int{},
		Partitions:         4,
	}
	got := document[protocol.Recovery](r, 200, "POST", path, `{"apply":true}`)
	if !got.Applied || !reflect.DeepEqual(got.Cluster, r.b.refound) || len(r.b.proposed) != 0 {
		t.Errorf("got %+v after %d ring commands, want the cluster recovered without any", got, len(r.b.proposed))
	}
	r.want(409, "conflict", "POST", "/v1/repair", `{"force_full":true}`).wantDetail(t, "ring recover")

	r.b.refoundErr = errors.New("node n2 hangs")
	r.want(409, "conflict", "POST", path, `{"apply":true}`).wantDetail(t, "n2 hangs")
	r.b.refoundErr = fmt.Errorf("%w: cut", hashring.ErrMaybeProposed)
	r.want(504, "write_quorum_timeout", "POST", path, `{"apply":true}`).wantDetail(t, "unknown")
}

// Owners are given up only where no full one answers.
func TestForceFullPlans(t *testing.T) {
	r := newRig(t)
	r.rewriteRing(func(state *hashring.State) { // n1 is the last full owner of partition 1
		partition := &state.Partitions[1]
		partition.Building = slices.DeleteFunc(slices.Clone(partition.Replicas), func(sid hashring.SID) bool { return sid == testSID(1) })
		partition.Session = state.Version
	})
	const path = "/v1/repair"
	force := func(body string) protocol.ForcedFill {
		t.Helper()
		return document[protocol.ForcedFill](r, 200, "POST", path, body)
	}
	if got := force(`{"force_full":true}`); len(got.Partitions) != 0 {
		t.Errorf("got %+v, want nothing to do while n1 answers", got)
	}

	r.b.dead[testSID(1)] = true
	plan := force(`{"force_full":true}`)
	if len(plan.Partitions) != 1 || plan.Applied {
		t.Fatalf("got %+v, want only a plan, for one partition", plan)
	}
	forced := plan.Partitions[0]
	givesUp := []protocol.OwnerState{{Node: "n1", State: "up"}}
	if forced.Partition != 1 || forced.N != 3 || len(forced.Full) != 2 || !slices.Equal(forced.GivesUp, givesUp) {
		t.Errorf("got %+v, want partition 1 to give up n1 for its two other owners", forced)
	}
	plan = force(`{"force_full":true,"partitions":[0,1]}`)
	if len(plan.Partitions) != 1 || len(plan.Refused) != 1 || plan.Refused[0].Partition != 0 {
		t.Errorf("got %+v, want partition 1 planned and partition 0 refused", plan)
	}
	r.want(409, "conflict", "POST", path, `{"force_full":true,"partitions":[0,1],"apply":true}`)
	for _, body := range []string{
		`{"force_full":true,"partitions":[8]}`,
		`{"force_full":true,"partition":1}`,
		`{"apply":true}`,
		`{"partitions":[1]}`,
	} {
		r.want(400, "invalid_argument", "POST", path, body)
	}

	if got := force(`{"force_full":true,"apply":true}`); !got.Applied {
		t.Errorf("got %+v, want the plan applied", got)
	}
	if partition := r.b.ring.Partitions[1]; partition.Loss == 0 || !slices.Equal(partition.Building, []hashring.SID{testSID(1)}) {
		t.Errorf("got %+v, want the loss recorded and n1 building", partition)
	}
	r.b.propose = hashring.ErrStaleEpoch
	r.b.dead[testSID(2)] = true
	r.b.dead[testSID(3)] = true
	r.want(409, "conflict", "POST", path, `{"force_full":true,"apply":true}`)
}

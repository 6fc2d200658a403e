package status

import (
	"reflect"
	"testing"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

func TestHintsAreSummedByTarget(t *testing.T) {
	a, b := hashring.SID{1}, hashring.SID{2}
	type lines = []antientropy.HintLine
	shards := []*step.Stats{
		{Owed: []step.PartitionHints{
			{Partition: 0, Lines: lines{{Target: a, Hints: 2, Bytes: 20, OldestMS: 4000}, {Target: b, Dirty: 9}}},
		}},
		{Owed: []step.PartitionHints{
			{Partition: 1, Lines: lines{{Target: a, Hints: 1, Bytes: 5, OldestMS: 12_000, Dirty: 1}}},
			{Partition: 3, Lines: lines{{Target: a, Dirty: 2}}},
		}},
	}
	for partition, want := range map[int][]admin.TargetHints{
		admin.AllPartitions: {
			{SID: a.String(), Hints: 3, Bytes: 25, OldestAgeMS: 6000, Dirty: []uint32{1, 3}},
			{SID: b.String(), Dirty: []uint32{0}},
		},
		1: {{SID: a.String(), Hints: 1, Bytes: 5, Dirty: []uint32{1}}},
		2: nil,
	} {
		if got := hintsByTarget(shards, partition, 10_000); !reflect.DeepEqual(got, want) {
			t.Errorf("partition %d: got %+v, want %+v", partition, got, want)
		}
	}
}

// A partition is in sync when all its pairs are. Its debt is that of its worst pair.
func TestExchangesAreSummedByPartition(t *testing.T) {
	var got protocol.NodeRepair
	addExchanges(&got, nil, &step.RepairStatus{Rate: 7, Rows: []step.RepairRow{
		{Partition: 0, N: 3, State: "equal", Behind: time.Second},
		{Partition: 0, N: 3, State: "waiting", Behind: 3 * time.Second},
		{Partition: 2, N: 2, State: "running", Keys: 5},
		{Partition: 2, N: 3, State: "differs", Keys: 9},
		{Partition: 2, N: 3, State: "equal"},
		{Partition: 4, N: 3, State: "equal", Dirty: true},
		{Partition: 6, N: 3, State: "equal"},
	}})
	if len(got.Pairs) != 3 {
		t.Errorf("got %d pairs that need attention, want 3: %+v", len(got.Pairs), got.Pairs)
	}
	got.Pairs = nil
	want := protocol.NodeRepair{Partitions: 4, InSync: 2, DebtKeys: 9, Running: 1, BehindMS: 3000, RateBytes: 7}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestABlockedPurgeNamesTheNode(t *testing.T) {
	sid := hashring.SID{5}
	ring := hashring.NewRing(&hashring.State{Stores: []hashring.Store{{SID: sid, Node: "n5"}}})
	block := antientropy.Block{Why: antientropy.HintsWait, Store: sid, Count: 3}
	var got protocol.NodeRepair
	addPurges(&got, ring, &step.PurgeStatus{Tombstones: 4, Expiring: 1, Rows: []step.PurgeRow{
		{Partition: 2, Tombstones: 4, Phase: "gather", Block: block, For: time.Second},
		{Partition: 4, Expiring: 1},
	}})
	want := protocol.NodeRepair{Tombstones: 4, Expiring: 1, Purges: []protocol.RepairPurge{
		{Partition: 2, Tombstones: 4, Phase: "gather", Blocked: "hints undelivered", By: "n5", Count: 3, ForMS: 1000},
		{Partition: 4, Expiring: 1},
	}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// Moves fill a store to nine tenths of what its disk allows, so that clients can still write there.
func TestMovesLeaveHeadroom(t *testing.T) {
	for _, c := range []struct{ free, size, want int64 }{
		{1000, 0, 900},
		{500, 500, 400},
		{100, 900, 0},
		{50, 950, -50},
		{-20, 10, -20},
	} {
		if got := RoomForMoves(c.free, c.size); got != c.want {
			t.Errorf("%d free beside %d stored: got room for %d, want %d", c.free, c.size, got, c.want)
		}
	}
}

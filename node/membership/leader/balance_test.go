package leader

import (
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/hashring/planner"
)

// Rebalancing waits for an operator's approval and stops while moves are paused. A drain needs no
// approval.
func TestBeginTakesWhatItMay(t *testing.T) {
	a := hashring.SID{1}
	b := hashring.SID{2}
	c := hashring.SID{3}
	st := &hashring.State{
		Stores: []hashring.Store{
			{SID: a, State: hashring.StoreUp},
			{SID: b, State: hashring.StoreDraining},
			{SID: c, State: hashring.StoreUp},
		},
		Partitions: make([]hashring.Partition, 40),
	}
	plan := &planner.Plan{}
	for p := range uint32(40) {
		from := a
		if p >= 20 {
			from = b
		}
		plan.Changes = append(plan.Changes, hashring.PlaceChange{
			Partition: 39 - p,
			Kind:      hashring.PlaceCopy,
			From:      from,
			To:        hashring.SID{9, byte(p)},
		})
	}
	count := func(manual bool) (of [2]int) {
		changes, _ := startable(st, plan, manual)
		for i, ch := range changes {
			if i > 0 && changes[i-1].Partition >= ch.Partition {
				t.Errorf("partition %d is out of order", ch.Partition)
			}
			of[ch.From[0]-1]++
		}
		return of
	}
	if got := count(false); got != [2]int{movesAtOnce, movesAtOnce} {
		t.Errorf("by itself: %v", got)
	}
	if got := count(true); got != [2]int{0, movesAtOnce} {
		t.Errorf("with manual rebalancing: got the counts %v, want [0 %d]", got, movesAtOnce)
	}
	st.Accepted = true
	st.Partitions[0].Moving = &hashring.Moving{From: a, To: c}
	st.Partitions[1] = hashring.Partition{Replicas: []hashring.SID{c, a}, Leaving: true}
	if got := count(true); got != [2]int{movesAtOnce - 2, movesAtOnce} {
		t.Errorf("manual, accepted: %v", got)
	}
	st.Paused = true
	plan.Changes[0].Kind, plan.Changes[20].Kind = hashring.PlaceAbort, hashring.PlaceStay
	if got := count(false); got != [2]int{1, 1} {
		t.Errorf("paused, what keeps partitions from a majority is not given up: %v", got)
	}
}

// Stages that compare all owners wait for a dead one until its place is rebuilt, so the rebuild
// must not wait for them.
func TestStalledStagesHoldUpNoRebuild(t *testing.T) {
	a := hashring.SID{1}
	dead := hashring.SID{2}
	c := hashring.SID{3}
	for kind, part := range map[hashring.PlaceKind]hashring.Partition{
		hashring.PlaceResize: {Resize: hashring.Resize{N: 2, Stage: hashring.ResizeFill}},
		hashring.PlaceLeave:  {Leaving: true},
	} {
		st := &hashring.State{}
		part.Replicas = []hashring.SID{a, dead, c}
		for range movesAtOnce {
			st.Partitions = append(st.Partitions, part)
		}
		plan := planner.Plan{Changes: []hashring.PlaceChange{
			{Partition: 20, Kind: hashring.PlaceRebuild, From: dead, To: c},
			{Partition: 21, Kind: kind, From: c},
		}}
		if got, _ := startable(st, &plan, false); len(got) != 1 || got[0].Kind != hashring.PlaceRebuild {
			t.Errorf("%s: got the startable changes %+v, want only the rebuild", kind, got)
		}
	}
}

func TestSmallerPartitionsMoveMoreAtOnce(t *testing.T) {
	for partitions, want := range map[int]int{16: 8, 64: 8, 256: 32, 1024: 32} {
		st := &hashring.State{Partitions: make([]hashring.Partition, partitions)}
		var plan planner.Plan
		for p := range st.Partitions {
			plan.Changes = append(plan.Changes, hashring.PlaceChange{
				Partition: uint32(p),
				Kind:      hashring.PlaceCopy,
				From:      hashring.SID{1},
				To:        hashring.SID{2},
			})
		}
		if changes, _ := startable(st, &plan, false); len(changes) != want {
			t.Errorf("%d partitions: %d moves begin, want %d", partitions, len(changes), want)
		}
	}
}

func TestPlacesCountAgainstFreeSpace(t *testing.T) {
	small, unknown := hashring.SID{1}, hashring.SID{2}
	d := diskCheck{room: map[hashring.SID]int64{small: 3}}
	changes, grow := d.admit([]hashring.PlaceChange{
		{Kind: hashring.PlaceRebuild, To: small},
		{Kind: hashring.PlaceCopy, To: small},
	}, []hashring.Place{{SID: small}, {SID: small}, {SID: unknown}})
	if len(changes) != 2 || len(grow) != 2 || !d.full(small) || d.full(unknown) {
		t.Errorf("admitted %+v and %+v, want 2 of each, with the small store full and the unknown one not; disks: %+v", changes, grow, d)
	}
	changes, _ = d.admit([]hashring.PlaceChange{{Kind: hashring.PlaceCopy, To: small}, {Kind: hashring.PlaceAbort, To: small}}, nil)
	if len(changes) != 1 || changes[0].Kind != hashring.PlaceAbort {
		t.Errorf("the next round: %+v", changes)
	}
}

package failover

import (
	"slices"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Each command costs every node a new ring, so activations are batched until all partitions have reported,
// or for a time that grows with the number of inactive ones.
func TestControllerGathersActivations(t *testing.T) {
	const partitions = 200
	b := newFixture(t, partitions, 3, "abc")
	var moves []hashring.StrongChange
	for p := range b.st.Partitions {
		part := &b.st.Partitions[p]
		to := part.Strong.Sets[0][(slices.Index(part.Strong.Sets[0], part.Primary)+1)%3]
		moves = append(moves, hashring.StrongChange{
			Partition: uint32(p),
			Epoch:     part.Strong.Epoch,
			Kind:      hashring.StrongPrimary,
			Primary:   to,
		})
	}
	b.apply(hashring.Command{Kind: hashring.KindStrong, Strong: &hashring.StrongChanges{Changes: moves}})
	say := func(from, to int) {
		for p := from; p < to; p++ {
			b.say(uint32(p), strong.Activate, nameOf(b.st.Partitions[p].Primary), "")
		}
	}
	say(0, 50)
	b.want("some have spoken", "")
	b.wait(250 * time.Millisecond)
	say(50, 120)
	b.want("more have", "")
	b.wait(250 * time.Millisecond)
	if n := len(b.commit()); n != 120 {
		t.Errorf("%d of them after 500 ms", n)
	}
	say(120, 199)
	b.want("one is missing", "")
	say(199, 200)
	if n := len(b.commit()); n != 80 {
		t.Errorf("%d of them once all have spoken", n)
	}
}

// All partitions of a dead store fail over in one command, even if their reports arrive a little apart.
func TestControllerGathersTheDead(t *testing.T) {
	b := newFixture(t, 120, 3, "abcd")
	b.wait(time.Minute)
	b.changes()
	var led []uint32
	for p := range b.st.Partitions {
		if b.st.Partitions[p].Primary == sidOf("a") {
			led = append(led, uint32(p))
		}
	}
	silent := func(led []uint32) {
		for _, p := range led {
			for _, s := range b.st.Partitions[p].Strong.Sets[0] {
				if s != sidOf("a") {
					b.say(p, strong.Silent, nameOf(s), "")
				}
			}
		}
	}
	silent(led[:5])
	b.want("in some partitions", "")
	b.wait(othersWait / 2)
	silent(led[5:])
	if n := len(b.commit()); n != len(led) {
		t.Errorf("%d of %d partitions once it is silent in all", n, len(led))
	}
}

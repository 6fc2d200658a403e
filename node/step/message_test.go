package step

import (
	"testing"

	"github.com/quoratedb/quorate/quorum/strong"
)

// Heartbeats from a store with another number of shards reach each shard that has one of
// their partitions, and that takes no others.
func TestStrongBeatsOfOtherShards(t *testing.T) {
	m := &Beats{Messages: []*strong.Message{{Partition: 4}, {Partition: 7}, {Partition: 13}}}
	for shard, want := range []bool{false, true, false} {
		if m.IsFor(shard, 3) != want {
			t.Errorf("shard %d of 3: %t", shard, !want)
		}
	}
	if !m.IsFor(0, 2) || !m.IsFor(1, 2) || !m.IsFor(0, 1) {
		t.Error("a shard hears nothing")
	}
}

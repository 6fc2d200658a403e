package load

import (
	"testing"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

func TestProbeKeysFallIntoTheirPartitions(t *testing.T) {
	const partitions = 64
	for p := range partitions {
		key := probeKey("b", p, partitions)
		if got := protocol.PartitionOf(protocol.Hash("b", []byte(key)), partitions); got != uint32(p) {
			t.Errorf("the key of partition %d is in partition %d", p, got)
		}
	}
}

func TestAProbeForgetsOlderAttempts(t *testing.T) {
	now := time.Now()
	p := &probe{attempts: []Attempt{{Ended: now.Add(-time.Second)}, {Ended: now.Add(time.Second)}}}
	if got := p.since(now); len(got) != 1 || len(p.attempts) != 1 {
		t.Errorf("got %v and kept %v, want only the later attempt", got, p.attempts)
	}
}

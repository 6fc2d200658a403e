package node

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/limitlog"
	"github.com/quoratedb/quorate/node/step"
)

func TestLostRecordsAreLogged(t *testing.T) {
	var out strings.Builder
	log := limitlog.New(slog.New(slog.NewTextHandler(&out, nil)))
	n := &Node{router: &router{shards: []*shard{{}}}}
	n.ring.Store(hashring.NewRing(&hashring.State{Buckets: map[string]hashring.Bucket{"b": {ID: 4, Name: "b", N: 1}}}))
	n.warnOfLostRecords(log)
	if out.Len() > 0 {
		t.Errorf("nothing is damaged: %s", &out)
	}
	lost := []step.LostRecord{{Partition: 1, Bucket: 3}, {Partition: 7, Bucket: 4}, {Partition: 8, Bucket: 4}} // bucket 3 is deleted
	n.router.shards[0].stats.Store(&step.Stats{Repair: step.RepairStats{Lost: lost}})
	n.warnOfLostRecords(log)
	if !strings.Contains(out.String(), "2 (first in bucket b, partition 7)") {
		t.Errorf("the log says %q, want a warning of 2 lost records, the first in bucket b, partition 7", &out)
	}
}

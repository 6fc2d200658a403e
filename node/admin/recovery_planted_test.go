//go:build planted

package admin

import (
	"testing"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/protocol"
)

// Partitions that have a majority are not recovered (T5).
func TestPlantedRecoverAnyway(t *testing.T) {
	defer plant.Set(plant.None)
	c, a := newCluster(t)
	c.makeStrong(2)
	c.logs = []NodeLogs{logsOf(3, intactLog)}
	for bug, want := range map[plant.Bug]int{plant.None: 0, plant.RecoverAnyway: 1} {
		plant.Set(bug)
		doc := must(a.Recovery.Recover(t.Context(), 0, &protocol.RecoveryRequest{}))
		if len(doc.Partitions) != want {
			t.Errorf("with the bug %q: got %+v, want %d partitions to recover", bug, doc, want)
		}
	}
}

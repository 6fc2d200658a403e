package status

import (
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/progress"
	"github.com/quoratedb/quorate/protocol"
)

func TestOnlyAStalledTaskLeavesANote(t *testing.T) {
	var reports progress.Reports
	reports[progress.Fill] = progress.Report{Jobs: 2, Still: time.Second}
	reports[progress.Purge] = progress.Report{Jobs: 1, Still: 12 * time.Minute, Partition: 4, WaitsFor: hashring.SID{3}}
	report := Report{Tasks: Tasks(&reports, func(hashring.SID) string { return "n3" })}

	var node protocol.NodeStatus
	report.show(&node)

	const want = "the task purge has made no progress for 12 minutes in partition 4, and waits for n3"
	if len(node.Tasks) != 2 || node.Note != want {
		t.Errorf("got %d tasks and the note %q, want 2 and %q", len(node.Tasks), node.Note, want)
	}
}

package sim

import (
	"testing"

	"github.com/quoratedb/quorate/node/progress"
	"github.com/quoratedb/quorate/node/step"
)

func TestRoutineWorkIsOwedOnceItStandsStill(t *testing.T) {
	for _, task := range []progress.Task{progress.Scrub, progress.Repair} {
		var stats step.Stats
		stats.Repair.Running = 1
		stats.Tasks[task].Jobs = 1
		if got := owedJobs(&stats, task); got != 0 {
			t.Errorf("got %d owed jobs of a %v that advances, want 0", got, task)
		}
		stats.Tasks[task].Still = quietFor
		if got := owedJobs(&stats, task); got != 1 {
			t.Errorf("got %d owed jobs of a %v that stands still, want 1", got, task)
		}
	}
}

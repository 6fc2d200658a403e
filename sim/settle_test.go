package sim

import (
	"strings"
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

// All clocks of this seed end some minutes behind, and its purge rounds drop keys for longer than settleBound.
func TestPurgingThatAdvancesIsNotStuck(t *testing.T) {
	r, err := Run(Options{Seed: 1959898800})
	if err != nil || !r.OK() {
		t.Errorf("got error %v and the violations %v, want a clean run", err, r.Violations)
	}
}

func TestPurgingThatStandsStillIsStuck(t *testing.T) {
	s := newScript(quiet(), Options{})
	s.acked(s.a, "sloppy", "v1", wOf(3))
	s.expect(s.del(s.a, "sloppy", wOf(3)), "applied")
	s.lose(s.a, step.MsgRoundAsk)
	s.w.settle()
	if got := s.finding(); !strings.Contains(got, "still pending 5m0s") || !strings.Contains(got, "purge jobs") {
		t.Errorf("got the finding %q, want purging to be stuck after five minutes", got)
	}
}

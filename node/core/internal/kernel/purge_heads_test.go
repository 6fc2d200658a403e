package kernel

import (
	"testing"

	"github.com/quoratedb/quorate/node/step"
)

// An entry that is staged while a reader is under way may be missing from its slices.
func TestAHeadDoesNotRiseAboveWhatItsReaderMissed(t *testing.T) {
	busy, quiet := step.PurgeLane{Bucket: 1}, step.PurgeLane{Bucket: 1, Actor: 7}
	var h PurgeHeads
	h.Note(step.PurgePos{PurgeLane: busy, Rank: 10})
	h.Note(step.PurgePos{PurgeLane: quiet, Rank: 10})

	h.BeginRead()
	h.Note(step.PurgePos{PurgeLane: busy, Rank: 15})
	h.Raise(busy, step.LastRank)
	h.Raise(quiet, step.LastRank)
	h.EndRead()

	if head, _ := h.Head(busy); head != 15 || len(h.Lanes()) != 1 {
		t.Errorf("got the head %d and the lanes %v, want 15 and only %v", head, h.Lanes(), busy)
	}
}

//go:build planted

package hashring

import (
	"errors"
	"slices"
	"testing"

	"github.com/quoratedb/quorate/internal/plant"
)

// A report from a closed session makes no store full (E7).
func TestPlantedOldSession(t *testing.T) {
	defer plant.Set(plant.None)
	built := must(t, namedRing(t, 4, 3, 1, "a", "b", "c", "d"), replaceCommand("b", "b2", nil))
	place := Place{0, built.Partitions[0].PlanEpoch(), sidOf("b2"), built.Partitions[0].Session - 1}
	for _, bug := range []plant.Bug{plant.None, plant.FilledOldSession} {
		plant.Set(bug)
		if _, err := built.Apply(built.Version+1, filledCommand(place)); (err == nil) != (bug != plant.None) {
			t.Errorf("planted bug %q: got error %v; a report of an old session must be accepted with the bug, and only then", bug, err)
		}
	}
}

// Force is refused while a full owner remains, records the loss, and resets the purge clock.
func TestPlantedForce(t *testing.T) {
	defer plant.Set(plant.None)
	s := lossyRing(t)
	for bug, wrong := range map[plant.Bug]func() bool{
		plant.ForceAnyway: func() bool {
			_, err := s.Apply(s.Version+1, forceCommand(s, "b2", "c2"))
			return err == nil || !errors.Is(err, ErrUnsettled)
		},
		plant.ForceForgets:    func() bool { return must(t, s, forceCommand(s, "a")).Partitions[0].Loss == 0 },
		plant.ForceKeepsClock: func() bool { return len(must(t, s, forceCommand(s, "a")).Partitions[0].Purge.Clock) > 0 },
	} {
		for _, b := range []plant.Bug{plant.None, bug} {
			plant.Set(b)
			if wrong() != (b != plant.None) {
				t.Errorf("bug %q must show exactly when it is planted; planted: %q", bug, b)
			}
		}
		plant.Set(plant.None)
	}
}

// Bugs in the preconditions and stages of moves.
func TestPlantedMoves(t *testing.T) {
	defer plant.Set(plant.None)
	idle := movingRing(t, 3)
	copying := step(t, idle, PlaceCopy, "b", "d")
	aborted := step(t, copying, PlaceAbort, "b", "d")
	takes := func(s *State, c Command) bool { _, err := s.Apply(s.Version+1, c); return err == nil }
	old := stepCommand(copying, PlaceJoint, "b", "d")
	old.Places.Changes[0].Session--
	for bug, wrong := range map[plant.Bug]func() bool{
		plant.MoveOldSession: func() bool { return takes(copying, old) },
		plant.MoveStandsIn:   func() bool { return slices.Contains(NewRing(copying).Fallbacks(0, 3), sidOf("d")) },
		plant.MoveKeepsEpoch: func() bool {
			return must(t, idle, stepCommand(idle, PlaceCopy, "b", "d")).Partitions[0].Epoch == idle.Partitions[0].Epoch
		},
		plant.LeftoversKept: func() bool { return takes(aborted, stepCommand(aborted, PlaceCopy, "b", "d")) },
		plant.PurgeWhileMoving: func() bool {
			return takes(copying, purgeCommand(PurgeRound{Epoch: copying.Partitions[0].Epoch, Generation: 1, Clock: Clock{{1, 5}}}))
		},
	} {
		for _, b := range []plant.Bug{plant.None, bug} {
			plant.Set(b)
			if wrong() != (b != plant.None) {
				t.Errorf("bug %q must show exactly when it is planted; planted: %q", bug, b)
			}
		}
		plant.Set(plant.None)
	}
}

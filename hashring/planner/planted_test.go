//go:build planted

package planner

import (
	"testing"

	"github.com/quoratedb/quorate/internal/plant"
)

// The planner's bugs show in the scenarios.
func TestPlantedPlans(t *testing.T) {
	defer plant.Set(plant.None)
	for _, bug := range append(plant.Plans(), plant.None) {
		plant.Set(bug)
		found := scenarios.FirstMismatch(t)
		if (found != "") != (bug != plant.None) {
			t.Errorf("%q is found by %q", bug, found)
		}
	}
}

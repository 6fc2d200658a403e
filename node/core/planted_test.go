//go:build planted

package core

import (
	"fmt"
	"testing"

	"github.com/quoratedb/quorate/internal/plant"
)

// shows checks that a scenario fails with a planted bug and passes without it.
func shows(t *testing.T, bug plant.Bug, wrong func(t *testing.T) bool) {
	for _, b := range []plant.Bug{plant.None, bug} {
		t.Run(fmt.Sprintf("%s/%v", bug, b != plant.None), func(t *testing.T) {
			plant.Set(b)
			defer plant.Set(plant.None)
			if got := wrong(t); got != (b != plant.None) {
				t.Errorf("the scenario went wrong: %v; it must do so exactly with the bug", got)
			}
		})
	}
}

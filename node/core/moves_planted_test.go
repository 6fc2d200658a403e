//go:build planted

package core

import (
	"testing"

	"github.com/quoratedb/quorate/internal/plant"
)

// Each bug of moving places shows in its scenario.
func TestPlantedMoves(t *testing.T) {
	defer plant.Set(plant.None)
	for _, s := range moveScenarios {
		for _, bug := range s.bugs {
			t.Run(string(bug), func(t *testing.T) {
				plant.Set(bug)
				defer plant.Set(plant.None)
				defer func() {
					if p := recover(); p == nil {
						t.Errorf("%q does not show it", s.name)
					} else {
						t.Log(p)
					}
				}()
				s.tell(newMoveWorld(panicT{}))
			})
		}
	}
}

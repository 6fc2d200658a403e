//go:build planted

package bootstrap

import (
	"testing"

	"github.com/quoratedb/quorate/internal/plant"
)

// Without any one of the rules' lines some start makes two clusters.
func TestPlantedBootstrap(t *testing.T) {
	defer plant.Set(plant.None)
	for _, bug := range plant.Bootstrap() {
		plant.Set(bug)
		if twoClusters(*modelStarts) == "" {
			t.Errorf("%s is not found in %d starts", bug, *modelStarts)
		}
	}
}

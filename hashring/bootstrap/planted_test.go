//go:build planted

package bootstrap

import (
	"testing"

	"github.com/quoratedb/quorate/internal/plant"
)

// Each bootstrap bug makes some start produce two clusters.
func TestPlantedBootstrap(t *testing.T) {
	defer plant.Set(plant.None)
	for _, bug := range plant.Bootstrap() {
		plant.Set(bug)
		if twoClusters(*modelStarts) == "" {
			t.Errorf("%s is not found in %d starts", bug, *modelStarts)
		}
	}
}

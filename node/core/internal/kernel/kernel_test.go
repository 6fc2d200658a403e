package kernel

import (
	"math/rand/v2"

	"github.com/quoratedb/quorate/node/step"
)

// bare is a kernel together with its control.
type bare struct {
	*Kernel
	Control
}

// newBare returns a kernel without a ring or a disk.
func newBare(cfg step.Config) bare {
	cfg.Shards = max(cfg.Shards, 1)
	cfg.Rand = rand.New(rand.NewPCG(1, 2))
	k, control := New(cfg, nil)
	return bare{k, control}
}

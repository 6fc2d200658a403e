package kernel

import (
	"math/rand/v2"

	"github.com/quoratedb/quorate/node/step"
)

// newBare returns a kernel without a ring or a disk.
func newBare(cfg step.Config) Control {
	cfg.Shards = max(cfg.Shards, 1)
	cfg.Rand = rand.New(rand.NewPCG(1, 2))
	return New(cfg, nil)
}

package kernel

import (
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

// Stamp returns the next timestamp above seen. If that raises the clock's bound, the bound goes into this
// batch even if the write fails, and no stamp may leave before it is durable (E9). A seen far in the
// future comes from a wrong clock or a forged context, and does not advance the clock.
func (k *Kernel) Stamp(seen version.HLC) version.HLC {
	near := seen
	if k.AheadMS(seen) > step.MaxSkew.Milliseconds() {
		near = 0
	}
	stamp, raisesBound := k.clock.Next(version.HLCAt(k.now.Cluster.Best), near)
	if raisesBound {
		batch := k.openBatch()
		batch.HLCBound = k.clock.Bound()
		k.boundSeq = batch.Seq
	}
	return max(stamp, seen+1)
}

// StampBound returns the batch that must be durable before the newest stamp leaves the node.
func (k *Kernel) StampBound() uint64 {
	if plant.Is(plant.StampBeforeBound) {
		return 0
	}
	return k.boundSeq
}

// AheadMS returns how many milliseconds a stamp is certainly ahead of the cluster time.
func (k *Kernel) AheadMS(stamp version.HLC) int64 { return stamp.MS() - k.now.Cluster.LatestMS }

// Watches and backups return with positions that they got earlier. The cluster may since have been set back, and
// have used the same numbers for other writes (N5, R2).

// History returns the nonce that the positions from this process carry. The founders of a cluster register their
// first start without a nonce. That start is part of every history, so it needs none.
func (k *Kernel) History() uint64 {
	self, known := k.ring.Store(k.cfg.Self)
	if known && self.Boot == k.cfg.Starts && self.Nonce == 0 {
		return 0
	}
	return k.cfg.Nonce
}

// InHistory reports whether the process with this nonce is this one, or one whose writes the cluster still has. A
// nonce of 0 names no process.
func (k *Kernel) InHistory(nonce uint64) bool {
	return nonce == 0 || nonce == k.cfg.Nonce || k.ring.KnowsStart(nonce) || plant.Is(plant.HistoryUnchecked)
}

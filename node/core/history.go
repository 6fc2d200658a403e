package core

import (
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Watches and backups return with positions that they got earlier. The cluster may since have been set back, and
// have used the same numbers for other writes (N5, R2).

// history returns the nonce that the positions from this process carry. The founders of a cluster register their
// first start without a nonce. That start is part of every history, so it needs none.
func (k *kernel) history() uint64 {
	if st, ok := k.ring.Store(k.cfg.Self); ok && st.Boot == k.cfg.Starts && st.Nonce == 0 {
		return 0
	}
	return k.cfg.Nonce
}

// inHistory reports whether the process with this nonce is this one, or one whose writes the cluster still has. A
// nonce of 0 names no process.
func (k *kernel) inHistory(nonce uint64) bool {
	return nonce == 0 || nonce == k.cfg.Nonce || k.ring.KnowsStart(nonce) || plant.Is(plant.HistoryUnchecked)
}

// eraAt returns a number that changes if the entry at index is replaced, or a forced recovery (T5) may have lost
// entries. It has the count of recoveries above the entry's epoch.
func eraAt(r *strong.Replica, index uint64) uint64 {
	recoveries := r.Config().Recoveries
	if plant.Is(plant.WatchMissesRecovery) {
		recoveries = 0
	}
	return recoveries<<32 + r.EpochAt(index)
}

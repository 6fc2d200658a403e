package kernel

import (
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// HistoryEnd returns the end of this store's history of eventual buckets. Every change that is not durable yet will come
// after it (D14).
func (k *Kernel) HistoryEnd() step.HistoryPosition { return k.engine.HistoryEnd() }

// BreakHistory makes the history refuse all earlier positions in a partition, from this step's batch on.
func (k *Kernel) BreakHistory(p uint32) {
	batch := k.openBatch()
	if !slices.Contains(batch.HistoryBreaks, p) {
		batch.HistoryBreaks = append(batch.HistoryBreaks, p)
	}
}

// leaveOutOfHistory reports whether this store does not count as an owner of a bucket in p, and then breaks the history.
// Its writes there copy or drop a whole partition, and would push the real changes of others out.
func (r *Records) leaveOutOfHistory(p uint32, b hashring.BucketID) bool {
	k := r.k
	bucket, exists := k.ring.BucketByID(b)
	if !exists {
		return true // nobody asks for its changes
	}
	if _, owns := k.OwnRole(p, k.ring.N(bucket, p)); owns && !r.Incomplete(p, bucket) {
		return false
	}
	k.BreakHistory(p)
	return true
}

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
		k.Feeds.noteBreak(p)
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

// BreakUnfilledHistories breaks the history of the changed partitions in which this store is yet to be filled. It has missed
// changes there, even if the fill should bring no record. old is the ring before the current one, or nil.
func (c Control) BreakUnfilledHistories(old *hashring.Ring) {
	k := c.k
	for p := uint32(k.cfg.Shard); int(p) < len(k.ring.Partitions); p += uint32(k.cfg.Shards) {
		if !k.ring.Kept(p, old) && (k.ring.AwaitsCopy(p, k.cfg.Self) || Contains(k.ring.Partitions[p].Absent, k.cfg.Self)) {
			k.BreakHistory(p)
		}
	}
}

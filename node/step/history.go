package step

import (
	"errors"

	"github.com/quoratedb/quorate/hashring"
)

// A store keeps a history of each partition's changes, for a limited time and within a limited size (D14). A batch's
// changes are durable with it, and readable once it is Synced.

// ErrHistoryGone means that a history does not have all changes after a position: they were cut, left out or damaged,
// or the position is from another store, or from a time that a rollback has undone. The data itself is not affected.
var ErrHistoryGone = errors.New("the history of changes does not reach back to this position")

// HistoryPosition is a point in one store's history of eventual buckets. It is good for all partitions of that store.
// The zero value is in no history.
type HistoryPosition struct {
	// Run is drawn at random at each start of the store, and so names the store and its past. The positions of earlier
	// runs stay valid, except for those that a rolled-back store has never reached.
	Run uint64
	// Stamp grows with every change in the store. It is about the cluster time, in Unix microseconds, but no
	// safety rests on that.
	Stamp uint64
}

// NextStamp returns the stamp of a change that follows last, in a batch with this TimeMS.
func NextStamp(last uint64, timeMS int64) uint64 { return max(last+1, uint64(max(timeMS, 0))*1000) }

// ChangesQuery reads which keys of eventual buckets have changed in a partition, oldest first. Rows have Bucket, Key,
// and the change's stamp in Gen. A key appears once for each of its changes. Loaded.Next is set. The search is bounded,
// so a slice may have More set but no rows. Errors: ErrHistoryGone.
type ChangesQuery struct {
	After  HistoryPosition   // exclusive
	Bucket hashring.BucketID // 0: all
	Prefix []byte
}

// EntriesQuery reads the history of a strong partition, which is its log as if the head were never cut. The result is in
// Loaded.Entries: at least one entry, beginning with After+1, without a gap. More is set unless it ends with Upto.
// Errors: ErrHistoryGone.
//
// Like the log, the history may end with entries that are never committed. So Upto must be applied and durable.
type EntriesQuery struct {
	After uint64
	Upto  uint64
}

func (ChangesQuery) isQuery() {}
func (EntriesQuery) isQuery() {}

package logdb

import (
	"time"

	"github.com/syndtr/goleveldb/leveldb"
)

// treeRest is the ratio of pause to work in checkpoints and compactions. Replicas fill at the same rate,
// so without pauses they would all slow down at once.
const treeRest = 4

// pace is called between the slices of a checkpoint or a compaction.
func (db *DB) pace(worked time.Duration) {
	if !db.urgent() {
		db.rest(treeRest * worked)
	}
}

// urgent reports whether a caller is waiting for the tree or writes may soon stall. The reclaimer frees
// no segment while it compacts, so compaction must finish before the disk fills.
func (db *DB) urgent() bool {
	if !db.logging.Load() || db.waiters.Load() > 0 || db.reclaimer.busy.Load() && db.written.Load() > db.available()/4 {
		return true
	}
	db.mu.RLock()
	active, checkpointing := db.active, db.frozen != nil
	db.mu.RUnlock()
	if checkpointing && db.fill(active) >= 2.0/3 {
		return true
	}
	var s leveldb.DBStats
	_ = db.tree.Stats(&s) // zero once it is closed
	return len(s.LevelTablesCounts) > 0 && s.LevelTablesCounts[0] >= db.o.Tree.DB.GetWriteL0SlowdownTrigger()*5/6
}

// maxRest keeps one slow slice, as in a paused process, from stopping background work for long.
const maxRest = 100 * time.Millisecond

// rest pauses background work to leave CPU and disk to clients.
func (db *DB) rest(d time.Duration) {
	select {
	case <-time.After(min(d, maxRest)):
	case <-db.stopped:
	}
}

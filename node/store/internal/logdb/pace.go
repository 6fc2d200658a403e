package logdb

import "time"

// treeRest is the ratio of pause to work in checkpoints and compactions. Replicas fill at the same rate,
// so without pauses they would all slow down at once.
const treeRest = 4

const (
	// reclaimRest is the ratio of pause to work in moving values and deleting garbage.
	reclaimRest = 7
	// sliceWork is the most that one of their slices counts as work. Beyond that it has waited for a processor or the disk.
	sliceWork = 2 * time.Millisecond
)

// yieldFactor is how many times longer the tree and the sweeper pause while space is reclaimed beside busy clients.
// It is fixed, so that space comes back in a bounded time however busy they are.
const yieldFactor = 3

// Yield tells the database whether its clients are busy. While they are, reclaiming and the compactions beside it
// take longer pauses, unless space is short. Call it about once a second.
func (db *DB) Yield(busy bool) { db.mayYield.Store(busy && !db.reclaimer.tight()) }

func (db *DB) yielding() bool { return db.mayYield.Load() && db.reclaiming() }

func (db *DB) reclaiming() bool { return db.reclaimer.busy.Load() || db.compactor.busy.Load() }

// Rest pauses a caller that deletes garbage in slices, the last of which took this long.
func (db *DB) Rest(took time.Duration) { db.rest(db.pauseAfter(took)) }

func (db *DB) pauseAfter(took time.Duration) time.Duration {
	pause := reclaimRest * min(took, sliceWork)
	if db.mayYield.Load() {
		pause *= yieldFactor
	}
	return pause
}

// pace is called between the slices of a checkpoint or a compaction.
func (db *DB) pace(worked time.Duration) {
	if db.urgent() {
		return
	}
	pause := min(treeRest*worked, maxRest)
	slowdown := db.o.Tree.DB.GetWriteL0SlowdownTrigger()
	switch {
	case db.yielding():
		// The pauses shrink step by step. If they ended at once, all replicas would then catch up at full speed together.
		room := db.level0Room(slowdown)
		db.rest(time.Duration(yieldFactor * room * float64(pause)))
	case db.level0Room(slowdown*5/6) > 0:
		db.rest(pause)
	}
}

// level0Room falls from 1, when level 0 is due for compaction, to 0 when it has so many tables.
func (db *DB) level0Room(full int) float64 {
	due := db.o.Tree.DB.GetCompactionL0Trigger()
	room := float64(full-db.tree.Level0()) / float64(max(1, full-due))
	return min(max(room, 0), 1)
}

// urgent reports whether a caller is waiting for the tree or writes may soon stall.
func (db *DB) urgent() bool {
	if !db.recovered.Load() || db.waiters.Load() > 0 {
		return true
	}
	db.mu.RLock()
	active, checkpointing := db.active, db.frozen != nil
	db.mu.RUnlock()
	return checkpointing && db.fill(active) >= 2.0/3
}

// maxRest keeps one slow slice, as in a paused process, from stopping background work for long.
const maxRest = 100 * time.Millisecond

// rest pauses background work to leave CPU and disk to clients.
func (db *DB) rest(d time.Duration) {
	select {
	case <-time.After(d):
	case <-db.stopped:
	}
}

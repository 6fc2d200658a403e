package logdb

import (
	"github.com/syndtr/goleveldb/leveldb"

	"github.com/quoratedb/quorate/internal/leveldisk"
	"github.com/quoratedb/quorate/node/store/internal/indexed"
)

// Stats describe a database. Counts and times are since it was opened.
type Stats struct {
	Tree    leveldb.DBStats
	Indexes indexed.IndexStats
	Disk    leveldisk.Stats // of tree and log together

	// Live and Dead add up to the bytes of tables and segments. What was deleted or
	// overwritten counts as live until its checkpoint.
	Live, Dead int64
	Moving     bool  // segments are being emptied
	Blocked    bool  // a segment that should be emptied cannot be
	Compacting bool  // deleted rows are being removed from the tree
	Yielding   bool  // see Yield
	Moved      int64 // bytes of live values copied since the start
	Reclaimed  int64 // bytes
}

// Stats reads the counters.
func (db *DB) Stats() (s Stats) {
	_ = db.tree.Stats(&s.Tree) // zero once it is closed
	s.Indexes = db.tree.IndexStats()
	tree, log := db.treeFiles.Stats(), db.logFiles.Stats()
	s.Disk = leveldisk.Stats{
		Syncs:        tree.Syncs + log.Syncs,
		DirSyncs:     tree.DirSyncs + log.DirSyncs,
		BytesWritten: tree.BytesWritten + log.BytesWritten,
		TableBytes:   tree.TableBytes,
		SyncTime:     tree.SyncTime + log.SyncTime,
	}
	s.Moving = db.reclaimer.busy.Load()
	s.Blocked = db.reclaimer.blocked.Load()
	s.Compacting = db.compactor.busy.Load()
	s.Yielding = db.mayYield.Load()
	s.Moved = db.reclaimer.moved.Load()
	s.Reclaimed = db.reclaimer.reclaimed.Load()

	segments, tables := db.ledger.totals(), s.Tree.LevelSizes.Sum()+s.Indexes.Bytes
	s.Dead = segments.dead() + min(db.compactor.total.Load(), tables)
	s.Live = segments.size + segments.uncounted + tables - s.Dead

	db.mu.RLock()
	defer db.mu.RUnlock()
	s.Live += db.active.logged.Load()
	if db.frozen != nil {
		s.Live += db.frozen.logged.Load()
	}
	return s
}

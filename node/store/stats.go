package store

import "time"

// Stats holds the store's metrics. Counts and times are totals since Open.
type Stats struct {
	LiveBytes, DeadBytes int64 // of tables and log, as of the last checkpoint (D9)
	ReclaimedBytes       int64
	Reclaiming           bool
	Yielding             bool // see Yield

	HistoryBytes    int64         // of its files (D14)
	HistoryReach    time.Duration // the age of the oldest
	HistoryFailures int64         // of writes and reads of those files

	Tables     int
	TableBytes int64
	Levels     []int // tables per level
	TopBytes   int64 // of levels 0 and 1, which one compaction may have to write again

	IndexBytes, LoadedIndexBytes int64 // of the tables' hash indexes, on disk and in memory
	SlowLookups                  int64 // that an index could not answer

	OpenTables int
	Iterators  int // open iterators; each pins tables

	Delays    int           // writes slowed down by compaction
	DelayTime time.Duration // total time of those delays
	Paused    bool          // writes are waiting for compaction

	Flushes     int // memtables written to a table
	Compactions int

	Syncs    int64 // of files
	SyncTime time.Duration
	DirSyncs int64
	Written  int64 // bytes, compaction included
}

// Stats returns the current metrics, or zero values once the store is closed.
func (s *Store) Stats() (out Stats) {
	if !s.inUse.enter() {
		return out
	}
	defer s.inUse.leave()
	all := s.db.Stats()
	db, d := all.Tree, all.Disk
	out = Stats{
		LiveBytes:        all.Live,
		DeadBytes:        all.Dead,
		ReclaimedBytes:   all.Reclaimed,
		Reclaiming:       all.Moving || all.Compacting,
		Yielding:         all.Yielding,
		TableBytes:       db.LevelSizes.Sum(),
		TopBytes:         db.LevelSizes[:min(2, len(db.LevelSizes))].Sum(),
		Levels:           db.LevelTablesCounts,
		IndexBytes:       all.Indexes.Bytes,
		LoadedIndexBytes: all.Indexes.Loaded,
		SlowLookups:      all.Indexes.Detours,
		OpenTables:       db.OpenedTablesCount,
		Iterators:        int(db.AliveIterators),
		Delays:           int(db.WriteDelayCount),
		DelayTime:        db.WriteDelayDuration,
		Paused:           db.WritePaused,
		Flushes:          int(db.MemComp),
		Compactions:      int(db.Level0Comp + db.NonLevel0Comp),
		Syncs:            d.Syncs,
		SyncTime:         d.SyncTime,
		DirSyncs:         d.DirSyncs,
		Written:          d.BytesWritten,
	}
	history := s.history.Stats()
	out.HistoryBytes = history.Bytes
	out.HistoryReach = history.Reach
	out.HistoryFailures = history.Failures
	for _, n := range db.LevelTablesCounts {
		out.Tables += n
	}
	return out
}

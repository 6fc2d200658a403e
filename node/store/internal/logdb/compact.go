package logdb

import (
	"time"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/util"
)

// goleveldb compacts only when levels grow, so after many deletions and few other writes it
// would keep the deleted rows for ever.

// compactBytes is about how much of the tree one call of goleveldb compacts. Close waits for it.
const compactBytes = 32 << 20

// idlePerByte is the pause between compactions per byte of the tree: about 2 s per MiB.
const idlePerByte = 2 * time.Microsecond

// deletedSize estimates what a deletion leaves in the tree: its marker and the old row.
func deletedSize(key []byte) int64 { return int64(2*len(key) + 64) }

func (db *DB) treeSize() int64 {
	var s leveldb.DBStats
	_ = db.tree.Stats(&s) // zero once it is closed
	return s.LevelSizes.Sum()
}

func (db *DB) treeIsStale() bool {
	return db.stale.Load() >= max(min(db.treeSize(), db.o.Free())/4, int64(db.o.BufferSize/16))
}

// compactIfStale is called with reclaimer.mu held.
func (db *DB) compactIfStale() error {
	r, free := &db.reclaimer, db.o.Free()
	early := time.Now().Before(r.compactAt) && db.stale.Load() < free/4
	if !db.treeIsStale() || early || free < min(db.treeSize()+2*int64(db.o.BufferSize), 3*compactBytes) {
		return nil
	}
	r.busy.Store(true)
	before := db.treeSize()
	err := db.Compact()
	r.compactAt = time.Now().Add(time.Duration(before) * idlePerByte)
	r.reclaimed.Add(max(0, before-db.treeSize()))
	return err
}

// Compact checkpoints, and rewrites the tree without its deleted and overwritten rows.
func (db *DB) Compact() error {
	stale := db.stale.Load()
	if err := db.Checkpoint(); err != nil {
		return err
	}
	for from, end := uint64(0), prefixOf([]byte(reserved)); from < end; {
		to, err := db.compactEnd(from, end)
		if err == nil {
			err = db.tree.CompactRange(prefixRange(from, to))
		}
		if err != nil {
			return err
		}
		from = to
	}
	db.stale.Add(-stale)
	return db.saveUsage(nil, new(leveldb.Batch))
}

// compactEnd halves a range of prefixes until it has at most compactBytes, or is one group.
func (db *DB) compactEnd(from, to uint64) (uint64, error) {
	for ; to-from > 1; to = from + (to-from)/2 {
		sizes, err := db.tree.SizeOf([]util.Range{prefixRange(from, to)})
		if err != nil {
			return 0, err
		}
		if sizes.Sum() <= compactBytes {
			break
		}
	}
	return to, db.err()
}

func prefixRange(from, to uint64) util.Range {
	return util.Range{Start: prefixKey(from), Limit: prefixKey(to)}
}

package indexed

import (
	"bytes"
	"errors"
	"math"
	"sync"
	"sync/atomic"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/iterator"
	"github.com/syndtr/goleveldb/leveldb/opt"
	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/internal/leveldisk"
)

// Options configures the indexes. With the zero value, all keys are indexed and no index is kept in memory.
type Options struct {
	// Memory is how many bytes of indexes may be kept in memory.
	Memory int64
	// WorthKeeping reports whether the block in which a lookup has found this value should stay in memory, if the indexes
	// leave room for it. If it is nil, none does.
	WorthKeeping func(value []byte) bool
	// OpenFiles is how many tables are kept open for lookups, in addition to those that goleveldb keeps for scans.
	OpenFiles int
	// Skip names the kinds of keys that are scanned but not looked up. They take no room in indexes, and a lookup of
	// one reads a block of every level. A key's kind is its byte at KindAt, which must never change. Skip may.
	Skip   []byte
	KindAt int
}

// DB is an open database. It is safe for concurrent use, except for Close.
type DB struct {
	level   *leveldb.DB
	skipped kinds
	kindAt  int

	tables    *tables
	unflushed *unflushed
	detours   atomic.Int64

	compaction atomic.Pointer[rangeCompaction] // or nil

	writing  sync.Mutex
	sequence uint64 // goleveldb's number of the last row written, or more after a failed write; guarded by writing
}

// Open is leveldisk.OpenOn, and fails like it. The caller closes the DB, then the Storage.
func Open(base leveldisk.Base, disk leveldisk.Options, o Options) (*DB, *leveldisk.Storage, error) {
	db := &DB{
		skipped:   kindsOf(o.Skip),
		kindAt:    o.KindAt,
		tables:    newTables(base, o),
		unflushed: newUnflushed(disk.DB.GetWriteBuffer()),
	}
	disk.DB = withWholeRounds(disk.DB)
	disk.Appendix = func() leveldisk.Appendix { return newBuilder(db.skipped, db.kindAt) }
	disk.OnChange = func(c leveldisk.Change) {
		db.tables.follow(c)
		if running := db.compaction.Load(); running != nil {
			running.endIfDone(db.tables.current.Load())
		}
	}
	level, files, err := leveldisk.OpenOn(base, disk)
	if err != nil {
		db.tables.close()
		return nil, nil, err
	}
	db.level = level
	db.sequence = db.flushed() // a start flushes all journals
	return db, files, nil
}

// Close closes goleveldb. No call may be in progress, and all views and iterators must be released.
func (db *DB) Close() error {
	defer db.tables.close()
	return db.level.Close()
}

// flushed returns the sequence number up to which all rows are in listed tables.
func (db *DB) flushed() uint64 { return db.tables.current.Load().flushed }

var synced = &opt.WriteOptions{Sync: true}

// Write applies a batch atomically; it is durable when Write returns.
func (db *DB) Write(b *leveldb.Batch) error {
	db.writing.Lock()
	defer db.writing.Unlock()
	db.sequence += uint64(b.Len())
	if err := b.Replay(noter{db}); err != nil {
		return err
	}
	return db.level.Write(b, synced)
}

// noter notes the keys of the batch that is being written as unflushed.
type noter struct{ db *DB }

func (n noter) Put(key, _ []byte) { n.Delete(key) }

func (n noter) Delete(key []byte) {
	if !n.db.skipped.has(kindOf(key, n.db.kindAt)) {
		n.db.unflushed.note(key, n.db.sequence, n.db.flushed())
	}
}

// View reads the database, either as it changes or as of a snapshot.
type View struct {
	db       *DB
	snapshot *leveldb.Snapshot // nil in a live view
	sees     uint64            // rows up to this sequence number are certainly part of the view
}

// Live returns a view in which each lookup or iterator sees all earlier writes.
func (db *DB) Live() View { return View{db: db, sees: math.MaxUint64} }

// Snapshot returns a view that does not change. The caller must release it.
func (db *DB) Snapshot() (View, error) {
	flushed := db.flushed()
	snapshot, err := db.level.GetSnapshot()
	return View{db, snapshot, flushed}, err
}

// Release ends a snapshot. It does nothing to a live view.
func (v View) Release() {
	if v.snapshot != nil {
		v.snapshot.Release()
	}
}

func (v View) reader() leveldb.Reader {
	if v.snapshot != nil {
		return v.snapshot
	}
	return v.db.level
}

// NewIterator is goleveldb's. While an iterator is open, goleveldb removes no file.
func (v View) NewIterator(r *util.Range) iterator.Iterator { return v.reader().NewIterator(r, nil) }

// Get returns the key's value, or nil if it has none. The value may be part of a block, so copy one that is kept for
// long. Errors are goleveldb's.
func (v View) Get(key []byte) ([]byte, error) {
	db := v.db
	kind := kindOf(key, db.kindAt)
	if db.skipped.has(kind) || db.unflushed.has(key, db.flushed()) {
		return v.askLevelDB(key)
	}
	// Compactions keep every row that a snapshot sees, so the newest row is the snapshot's too unless it came later.
	newest, err := db.tables.find(key, kind)
	if err != nil || newest.sequence > v.sees {
		db.detours.Add(1)
		return v.askLevelDB(key)
	}
	return newest.value, nil
}

func (v View) askLevelDB(key []byte) ([]byte, error) {
	value, err := v.reader().Get(bytes.Clone(key), nil) // the copy lets callers keep their key on the stack
	switch {
	case errors.Is(err, leveldb.ErrNotFound):
		return nil, nil
	case err == nil && value == nil:
		return []byte{}, nil
	}
	return value, err
}

// SizeOf is goleveldb's. A range without a limit has the size 0.
func (db *DB) SizeOf(ranges []util.Range) (leveldb.Sizes, error) { return db.level.SizeOf(ranges) }

// Stats is goleveldb's. It visits every table.
func (db *DB) Stats(s *leveldb.DBStats) error { return db.level.Stats(s) }

// Level0 returns the number of tables in level 0.
func (db *DB) Level0() int { return len(db.tables.current.Load().levels[0]) }

// IndexStats describe the indexes.
type IndexStats struct {
	Bytes  int64 // of all indexes, on disk
	Loaded int64 // bytes in memory
	// Detours counts the lookups of flushed keys that were left to goleveldb: because an index is damaged or missing,
	// a compaction came between, or a snapshot is older than the row.
	Detours int64
}

// IndexStats visits every table.
func (db *DB) IndexStats() IndexStats {
	now := db.tables.current.Load()
	s := IndexStats{Bytes: now.indexBytes, Detours: db.detours.Load()}
	for _, level := range now.levels {
		for _, t := range level {
			if x := t.index.Load(); x != nil {
				s.Loaded += int64(wordSize * len(x.words))
			}
		}
	}
	return s
}

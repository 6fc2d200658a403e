package logdb

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/syndtr/goleveldb/leveldb"

	"github.com/quoratedb/quorate/internal/leveldisk"
	"github.com/quoratedb/quorate/node/store/internal/gaps"
	"github.com/quoratedb/quorate/node/store/internal/indexed"
)

// Options configures Open. All fields are required; sizes are in bytes.
type Options struct {
	// Tree configures goleveldb. Its OnFatal and Spare also apply to the log.
	Tree leveldisk.Options
	// Indexes configures lookups in the tree.
	Indexes indexed.Options
	// A segment ends when it has SegmentSize bytes, or its write buffer has BufferSize.
	// Two buffers are in memory during a checkpoint, and a start replays two segments.
	SegmentSize, BufferSize int
	// OpenSegments is how many segments are kept open for reading.
	OpenSegments int
	// LargeValue is the size from which the value of a separable key stays in the log.
	LargeValue int
	// Separable reports whether the values of keys with this prefix (PrefixSize bytes,
	// big-endian) may stay in the log. Such values must not begin with the byte 0xff.
	Separable func(prefix uint64) bool
	// Compressible reports whether the large values of separable keys with this prefix live long enough to be
	// worth compressing.
	Compressible func(prefix uint64) bool
	// Embedded returns the parts of a large value that may soon be written under keys of their own. None begins at 0.
	Embedded func(key, value []byte) []Part
	// Summarize appends what Brief returns in place of a large value, or nothing.
	Summarize func(dst, key, value []byte) []byte
	// Free returns the disk space that is left.
	Free func() int64
	// Reserve is the free space below which the caller refuses new values. Reclaiming may
	// borrow from it, and works to keep more than that free.
	Reserve int64
	// OnDamage is called when background work finds a damaged table, or a read a damaged value. It must not block.
	OnDamage func(error)
	// Follower, which may be nil, gets the rows that have NoteKey.
	Follower Follower
}

var (
	// ErrDamagedValue means that a value in the log fails its checksum. Other rows are not affected.
	ErrDamagedValue = errors.New("a value in the log is damaged")
	// ErrClosed is returned by operations that Close interrupts.
	ErrClosed = errors.New("the database is closed")
)

// DB is an open database. It is safe for concurrent use, except for Close.
type DB struct {
	o         Options
	tree      *indexed.DB
	gaps      *gaps.Set // ranges of the tree that have only deletion markers
	treeFiles *leveldisk.Storage
	logFiles  *leveldisk.Storage
	values    valueFiles
	salt      uint32 // of all segments

	writing      sync.Mutex
	log          logWriter         // guarded by writing
	publications chan *publication // from the mover to the next commit

	mu      sync.RWMutex
	active  *buffer         // replaced only with writing held too
	frozen  *buffer         // being checkpointed, or nil
	readers *sync.WaitGroup // reads that began since a segment was last removed

	recovered atomic.Bool  // the log has been replayed, and takes writes
	waiters   atomic.Int32 // goroutines that wait for a checkpoint
	mayYield  atomic.Bool  // see Yield

	recent    recentRows
	ledger    ledger
	reclaimer reclaimer
	compactor compactor

	background sync.WaitGroup
	stopOnce   sync.Once
	stopped    chan struct{} // closed by the first failure, or by Close
	stopErr    error
}

// Open opens the tree and replays the log. It fails like leveldisk.OpenOn, or with *leveldisk.ErrDamaged
// for the log. On failure the caller must close both directories.
func Open(tree, log leveldisk.Base, o Options) (*DB, error) {
	if o.Follower == nil {
		o.Follower = noFollower{}
	}
	db := &DB{
		o:            o,
		active:       newBuffer(),
		readers:      new(sync.WaitGroup),
		publications: make(chan *publication),
		gaps:         gaps.New(gaps.DefaultSlow, PrefixSize),
		recent:       newRecentRows(o.BufferSize),
		stopped:      make(chan struct{}),
	}
	db.ledger = ledger{db: db, segments: map[uint64]usage{}}
	db.reclaimer = reclaimer{db: db, mover: mover{db: db, next: firstCopy}, failed: map[uint64]attempt{}}
	db.compactor = compactor{db: db, stale: map[uint64]int64{}, changed: map[uint64]bool{}}
	o.Indexes.WorthKeeping = isPointer // a large value then takes one read, as a small one does
	o.Tree.OnFatal = db.fail
	o.Tree.Pace = db.pace
	o.Tree.Yielding = db.yielding
	err := log.SyncDir() // a killed process may have created a segment and not synced its name
	if err != nil {
		return nil, err
	}
	db.tree, db.treeFiles, err = indexed.Open(tree, o.Tree, o.Indexes)
	if err != nil {
		return nil, err
	}
	db.logFiles = leveldisk.Guard(log, o.Tree)
	db.values = newValueFiles(log, o)
	if err := db.recover(); err != nil {
		return nil, errors.Join(err, db.shutDown())
	}
	return db, nil
}

// Close stops background work and closes both directories. No call may be in progress, and
// all snapshots and iterators must be released.
func (db *DB) Close() error {
	var err error
	db.writing.Lock()
	if db.err() == nil {
		err = db.log.end()
	}
	db.stop(ErrClosed)
	db.writing.Unlock()
	return errors.Join(err, db.shutDown(), db.treeFiles.Close(), db.logFiles.Close())
}

func (db *DB) shutDown() (err error) {
	db.stop(ErrClosed)
	db.background.Wait()
	db.values.close()
	if db.log.file != nil {
		err = db.log.file.Close()
	}
	return errors.Join(err, db.reclaimer.mover.closeSegment(), db.tree.Close())
}

// fail refuses all further writes (D2).
func (db *DB) fail(err error) {
	if db.stop(err) {
		db.o.Tree.OnFatal(err)
	}
}

func (db *DB) stop(err error) (first bool) {
	db.stopOnce.Do(func() {
		db.stopErr, first = err, true
		close(db.stopped)
	})
	return first
}

// reportDamage passes on an error of background work if it means that a file is damaged.
func (db *DB) reportDamage(err error) {
	if d, is := leveldisk.AsDamaged(err); is {
		db.o.OnDamage(d)
	}
}

// err returns the error that stopped the database, or nil.
func (db *DB) err() error {
	select {
	case <-db.stopped:
		return db.stopErr
	default:
		return nil
	}
}

// writeTree is a synced write to the tree. Its failure stops the database.
func (db *DB) writeTree(b *leveldb.Batch) error {
	err := db.gaps.Write(b, db.tree.Write)
	if err != nil {
		db.fail(err)
	}
	return err
}

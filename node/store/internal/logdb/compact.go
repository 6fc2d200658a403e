package logdb

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/node/store/internal/fields"
)

const (
	// compactBytes is the size up to which neighbouring groups are judged together.
	compactBytes = 32 << 20
	// edgeTables are rewritten beyond the ends of a range: at each, one table and the ten below it.
	edgeTables = 22
	// A pass also rewrites goleveldb's upper levels, which hold about upperMemtables, or upperBytes if that is more. So the
	// next one waits idlePerByte for each of their bytes: 2 s for each MiB.
	upperMemtables = 32
	upperBytes     = 128 << 20
	idlePerByte    = 2 * time.Microsecond
	// upperPerGain is how many bytes of those levels a pass may rewrite for each deleted one.
	upperPerGain = 8
	// idleFactor is the ratio of pause to work for a pass that finds nothing to compact.
	idleFactor = 100
	// maxPostponed is how long a pass waits for the mover, which under steady overwrites never ends.
	maxPostponed = 30 * time.Minute
)

// compactor removes deleted rows from the tree. goleveldb compacts only when levels grow, so after many deletions and
// few other writes it would keep them for ever. Deletions are counted for each group of keys, and a group is compacted
// once they are a quarter of it. So the work follows what was deleted, not the size of the tree.
type compactor struct {
	db    *DB
	busy  atomic.Bool
	total atomic.Int64 // of stale

	mu      sync.Mutex
	stale   map[uint64]int64 // estimated bytes of deleted rows, by prefix
	changed map[uint64]bool  // prefixes whose count is not durable yet

	passing   sync.Mutex // one pass at a time; guards the rest
	nextAt    time.Time
	dueSince  time.Time // of a pass that waits for the mover; otherwise zero
	fruitless passInput // of the last pass, if it found nothing to compact
}

// passInput is what decides whether a pass finds something to compact, in bytes.
type passInput struct {
	stale, treeSize, minSize int64
}

// deletedSize estimates what a deletion leaves in the tree: its marker and the old row.
func deletedSize(key []byte) int64 { return int64(2*len(key) + 64) }

func (db *DB) treeSize() int64 {
	var s leveldb.DBStats
	_ = db.tree.Stats(&s) // zero once it is closed
	return s.LevelSizes.Sum()
}

// upperSize returns the size of levels 0 and 1.
func (db *DB) upperSize() int64 {
	var s leveldb.DBStats
	_ = db.tree.Stats(&s) // zero once it is closed
	return s.LevelSizes[:min(2, len(s.LevelSizes))].Sum()
}

// level1Crowded reports whether goleveldb is far behind with its own compactions of level 1.
func (db *DB) level1Crowded() bool {
	var s leveldb.DBStats
	_ = db.tree.Stats(&s) // zero once it is closed
	return len(s.LevelSizes) > 1 && s.LevelSizes[1] > 2*db.o.Tree.DB.GetCompactionTotalSize(1)
}

// roomToCompact returns the free space that the smallest step needs. It may rewrite levels 0 and 1 in one piece, and the
// old tables go only when the new ones are complete.
func (db *DB) roomToCompact() int64 {
	edges := edgeTables * int64(db.o.Tree.DB.GetCompactionTableSize(1))
	return min(db.treeSize()+2*int64(db.o.BufferSize), db.upperSize()+edges)
}

// add changes the counts in memory. The next write makes them durable.
func (c *compactor) add(prefix uint64, n int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stale[prefix] += n
	c.changed[prefix] = true
	c.total.Add(n)
}

// write writes b to the tree together with the counts that have changed.
func (c *compactor) write(b *leveldb.Batch) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, prefix := range slices.Sorted(maps.Keys(c.changed)) {
		if n := c.stale[prefix]; n > 0 {
			b.Put(numberedKey(keyStale, prefix), fields.AppendUvarints(nil, uint64(n)))
		} else {
			b.Delete(numberedKey(keyStale, prefix))
			delete(c.stale, prefix)
		}
	}
	clear(c.changed)
	return c.db.writeTree(b)
}

func (c *compactor) counts() map[uint64]int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.stale)
}

// compactDue makes a pass, unless it is too early or there is no room for one.
func (c *compactor) compactDue() error {
	c.passing.Lock()
	defer c.passing.Unlock()
	db, began := c.db, time.Now()
	if c.total.Load() < c.minGain() {
		return nil
	}
	free, size := db.o.Free(), db.treeSize()
	early := began.Before(c.nextAt) || c.total.Load() < db.upperSize()/upperPerGain
	spaceIsShort := c.total.Load() >= free/4
	if early && !spaceIsShort || free < db.roomToCompact() {
		return nil
	}
	minSize := min(size, free, int64(db.o.Tree.DB.GetCompactionTableSize(1)))
	input := passInput{stale: c.total.Load(), treeSize: size, minSize: minSize}
	if input == c.fruitless {
		return nil // even a pass that compacts nothing reads megabytes, to measure its pieces
	}
	if !spaceIsShort && c.waitsForMover(began) {
		return nil
	}
	c.dueSince = time.Time{}
	defer c.busy.Store(false)
	err := c.pass(minSize)
	c.fruitless = passInput{}
	if err == nil && !c.busy.Load() {
		c.fruitless = input
	}
	pause := idleFactor * time.Since(began)
	if c.busy.Load() {
		upper := max(upperMemtables*int64(db.o.Tree.DB.GetWriteBuffer()), upperBytes)
		pause = time.Duration(min(size, upper)) * idlePerByte
	}
	c.nextAt = time.Now().Add(pause)
	return err
}

// waitsForMover reports whether a pass that is due should begin later, so that busy clients do not pay for both at once.
// The mover goes first because it frees more for its work, and writes rows that the pass has to merge anyway.
func (c *compactor) waitsForMover(now time.Time) bool {
	if c.dueSince.IsZero() {
		c.dueSince = now
	}
	return c.db.mayYield.Load() && c.db.reclaimer.busy.Load() && now.Sub(c.dueSince) < maxPostponed
}

// minGain is the least that a compaction must promise, in bytes.
func (c *compactor) minGain() int64 { return min(int64(c.db.o.BufferSize/16), 1<<20) }

// pass compacts the pieces that are due.
func (c *compactor) pass(minSize int64) error {
	counts := c.counts()
	due, err := c.duePrefixes(counts, minSize)
	if err != nil {
		return err
	}
	for len(due) > 0 {
		n, _, err := c.piece(due, c.stepBytes())
		if err != nil {
			return err
		}
		gains := map[uint64]int64{}
		for prefix, gain := range counts {
			if due[0] <= prefix && prefix <= due[n-1] {
				gains[prefix] = gain
			}
		}
		if err := c.compact(prefixRange(due[0], due[n-1]+1), gains); err != nil {
			return err
		}
		due = due[n:]
	}
	return nil
}

// stepBytes is how much is compacted at once. Beside writes, each step also rewrites levels 0 and 1, so it should be no
// smaller than they are, if the disk has the room.
func (c *compactor) stepBytes() int64 {
	room := c.db.o.Free() - c.db.roomToCompact()
	return max(1, min(room, max(compactBytes, c.db.upperSize())))
}

var errNoRoom = errors.New("too little free space for a compaction")

// awaitStep returns nil once the next step may begin. goleveldb prefers steps to its own compactions, and each adds
// level 0 to level 1, which would grow for as long as the pass takes.
func (c *compactor) awaitStep() error {
	for c.db.level1Crowded() && c.db.err() == nil {
		c.db.rest(maxRest)
	}
	if c.db.o.Free() < c.db.roomToCompact() {
		return errNoRoom
	}
	return c.db.err()
}

// duePrefixes returns, in order, the groups of the pieces that are deleted by a quarter. A piece counts as at least
// minSize, since goleveldb rewrites whole tables.
func (c *compactor) duePrefixes(counts map[uint64]int64, minSize int64) (due []uint64, err error) {
	for prefixes := slices.Sorted(maps.Keys(counts)); len(prefixes) > 0; {
		n, size, err := c.piece(prefixes, compactBytes)
		if err != nil {
			return nil, err
		}
		gain := int64(0)
		for _, prefix := range prefixes[:n] {
			gain += counts[prefix]
		}
		if gain >= max(size/4, minSize/4, c.minGain()) {
			due = append(due, prefixes[:n]...)
		}
		prefixes = prefixes[n:]
	}
	return due, nil
}

// piece returns how many of the first prefixes span at most maxSize bytes, and that size. It takes at least one.
func (c *compactor) piece(prefixes []uint64, maxSize int64) (n int, size int64, err error) {
	for ; n < len(prefixes) && size < maxSize; n++ {
		sizes, err := c.db.tree.SizeOf([]util.Range{prefixRange(prefixes[0], prefixes[n]+1)})
		if err != nil {
			return 0, 0, err
		}
		if n > 0 && sizes.Sum() > maxSize {
			break
		}
		size = sizes.Sum()
	}
	return n, size, c.db.err()
}

// compact rewrites a range of the tree step by step, and takes the gains off the counts.
func (c *compactor) compact(r util.Range, gains map[uint64]int64) error {
	c.busy.Store(true)
	for !bytes.Equal(r.Start, r.Limit) {
		if err := c.awaitStep(); err != nil {
			return err
		}
		before := c.db.treeSize()
		step := c.db.tree.FirstStep(r, c.stepBytes())
		if err := c.db.tree.CompactRange(step); err != nil {
			return err
		}
		c.db.reclaimer.reclaimed.Add(max(0, before-c.db.treeSize()))
		r.Start = step.Limit
	}
	for prefix, n := range gains {
		c.add(prefix, -n)
	}
	return c.write(new(leveldb.Batch))
}

// Compact checkpoints, and rewrites the whole tree without its deleted and overwritten rows.
func (db *DB) Compact() error {
	if err := db.Checkpoint(); err != nil {
		return err
	}
	c := &db.compactor
	c.passing.Lock()
	defer c.passing.Unlock()
	defer c.busy.Store(false)
	return c.compact(util.Range{Limit: []byte(reserved)}, c.counts())
}

func prefixRange(from, to uint64) util.Range {
	return util.Range{Start: prefixKey(from), Limit: prefixKey(to)}
}

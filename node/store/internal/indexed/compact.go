package indexed

import (
	"bytes"
	"math"
	"slices"

	"github.com/syndtr/goleveldb/leveldb/opt"
	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/internal/leveldisk"
)

// withWholeRounds lets one round of goleveldb's CompactRange take all of a range down through the levels. By default it
// takes one table of each.
func withWholeRounds(o *opt.Options) *opt.Options {
	if o == nil {
		o = leveldisk.Defaults()
	}
	changed := *o
	changed.CompactionSourceLimitFactor = math.MaxInt / o.GetCompactionTableSize(1)
	return &changed
}

// CompactRange takes the rows of r that were written before the call to the deepest level, which removes those that are
// deleted or overwritten. It needs free space for a copy of r, and for one of levels 0 and 1. Calls must not overlap.
// Rows that a snapshot sees meanwhile may stay in the deepest level through later calls.
//
// If r has no Limit, or a key consists of zeros, the call also compacts what is written meanwhile.
func (db *DB) CompactRange(r util.Range) error {
	// For a range without bounds goleveldb flushes even an empty memtable. It then removes the journal without telling
	// the manifest, and the next start would take that for damage.
	start := append([]byte{}, r.Start...)
	c := &rangeCompaction{Range: util.Range{Start: start, Limit: bytes.Clone(r.Limit)}}
	db.writing.Lock()
	c.sequence = db.sequence
	db.writing.Unlock()
	c.failed = db.compaction.Load()
	db.compaction.Store(c)
	if err := db.level.CompactRange(c.Range); err != nil {
		return err // goleveldb goes on trying, so c must stay
	}
	db.compaction.Store(nil)
	return nil
}

// rangeCompaction is a call of CompactRange in progress.
type rangeCompaction struct {
	util.Range                  // goleveldb shares these bytes
	sequence   uint64           // of the last row before the call
	failed     *rangeCompaction // the call before, if it has failed
}

// endIfDone keeps goleveldb from going on with later rows. It has no way to be told, and compacts nothing else until a
// round finds the range clean. But it reads the bounds anew for each round, so they are moved to before all keys.
//
// It is called with each change of the tables, while goleveldb's compaction waits for that change.
func (c *rangeCompaction) endIfDone(v *version) {
	for ; c.failed != nil; c.failed = c.failed.failed {
		clear(c.failed.Limit)
	}
	holdsEarlierRows := func(t *table) bool { return t.after < c.sequence && t.overlaps(c.Range) }
	onlyLaterRows := v.flushed > c.sequence && !slices.ContainsFunc(v.levels[0], holdsEarlierRows)
	if !onlyLaterRows || c.Limit == nil {
		return
	}
	levelsWithRows := 0
	for _, level := range v.levels[1:] {
		if slices.ContainsFunc(level, func(t *table) bool { return t.overlaps(c.Range) }) {
			levelsWithRows++
		}
	}
	if levelsWithRows <= 1 {
		clear(c.Limit)
	}
}

// overlaps counts r.Limit as part of the range, as goleveldb's compactions do.
func (t *table) overlaps(r util.Range) bool {
	return bytes.Compare(t.last, r.Start) >= 0 && bytes.Compare(t.first, r.Limit) <= 0
}

// FirstStep returns a beginning of r that has about size bytes below level 0, or all of r if that is less. r must have a Limit.
func (db *DB) FirstStep(r util.Range, size int64) util.Range {
	var ending []*table // within r
	for _, level := range db.tables.current.Load().levels[1:] {
		for _, t := range level {
			if bytes.Compare(r.Start, t.last) <= 0 && bytes.Compare(t.last, r.Limit) < 0 {
				ending = append(ending, t)
			}
		}
	}
	slices.SortFunc(ending, func(a, b *table) int { return bytes.Compare(a.last, b.last) })
	for _, t := range ending {
		size -= t.size
		if size <= 0 {
			return util.Range{Start: r.Start, Limit: slices.Concat(t.last, []byte{0})}
		}
	}
	return r
}

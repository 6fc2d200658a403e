package logdb

import (
	"bytes"
	"maps"
	"time"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/util"
)

// One slice of reclaiming is a few milliseconds of work at most. For the rest of its time it waits for a processor,
// the log or the disk. Pausing for that too let a busy node free less space than its clients' overwrites took.
const (
	sliceRows  = 2048
	sliceBytes = 128 << 10
	walkWork   = 4 * time.Millisecond
	moveWork   = 2 * time.Millisecond
)

// Recovery puts the values of the last frame into the tree, and a walk moves the large ones back to the log.
// migrateFrom is the free space, in segments, below which large values stay in the tree: moving them takes
// extra space until the tree is compacted.
const migrateFrom = 16

// walker visits all separable keys, with a new snapshot for each slice. Writes never add pointers into a
// covered segment, so a value there that the walk does not reach is permanently dead.
type walker struct {
	*mover
	filter  *filter // to be filled, or nil
	keys    int64
	counted map[uint64]usage
	offsets map[uint64][]uint32 // of the live values of candidates

	budget int64 // bytes of large values that may be moved out of the tree
	taken  int64 // bytes moved within the budget
	left   int64 // bytes left in the tree
}

// walk counts the live bytes of covered segments, and moves large values from the tree to the
// log. Then it empties those of the candidates that are sparse. The caller holds reclaimer.mu.
func (db *DB) walk(candidates []uint64) (progress bool, err error) {
	r := &db.reclaimer
	before := db.usage()
	filter := db.beginFilter()
	if len(before) == 0 && r.migrated && filter == nil {
		return false, db.err()
	}
	w := walker{
		mover:   db.newMover(),
		filter:  filter,
		counted: map[uint64]usage{},
		offsets: map[uint64][]uint32{},
		budget:  db.migrateBudget(),
	}
	defer w.close()
	for number, u := range before {
		w.counted[number] = usage{size: u.size}
	}
	for _, number := range candidates {
		w.offsets[number] = nil
	}
	if err := w.visitAll(); err != nil {
		return false, err
	}
	if err := w.publish(before); err != nil {
		return false, err
	}
	for _, number := range db.victims(0) {
		if offsets := w.offsets[number]; len(offsets) > 0 && w.counted[number].live <= db.o.Free()/2 {
			r.busy.Store(true)
			if err := w.evacuate(segmentID{number, db.log.id.salt}, offsets); err != nil {
				return false, err
			}
		}
	}
	return w.moved > 0, nil
}

// migrateBudget returns how many bytes one walk may move out of the tree.
func (db *DB) migrateBudget() int64 {
	available, segment := db.available(), int64(db.o.SegmentSize)
	if available < migrateFrom*segment {
		return 0
	}
	return min(available/2, max(2*segment, (db.reclaimer.live+db.treeSize())/4))
}

func (w *walker) visitAll() (err error) {
	for from := []byte{}; ; {
		began := time.Now()
		from, err = w.slice(from)
		if err == nil {
			err = w.flush()
		}
		if err != nil || from == nil {
			return err
		}
		if w.taken > int64(w.db.o.BufferSize) { // more than the last frame of a restart
			w.db.reclaimer.busy.Store(true)
		}
		w.db.restReclaiming(min(time.Since(began), walkWork))
	}
}

// slice visits one slice of keys and returns the start of the next, or nil at the end.
func (w *walker) slice(from []byte) (next []byte, err error) {
	it := w.db.NewIterator(&util.Range{Start: from})
	defer it.Release()
	for ok, rows := it.Next(), 0; ok; rows++ {
		if rows >= sliceRows || w.pending >= sliceBytes {
			return bytes.Clone(it.key), nil
		}
		if !w.db.o.Separable(prefixOf(it.key)) {
			ok, rows = it.Seek(prefixKey(prefixOf(it.key)+1)), rows+sliceRows/32 // a seek reads a block of each table
			continue
		}
		w.visit(it.key, it.row)
		ok = it.Next()
	}
	return nil, it.Error()
}

func (w *walker) visit(key, row []byte) {
	w.keys++
	w.filter.add(key)
	switch p, _, inLog := w.db.pointerIn(key, row); {
	case inLog:
		count(w.counted, key, p)
		if offsets, candidate := w.offsets[p.segment]; candidate {
			w.offsets[p.segment] = append(offsets, uint32(p.offset))
		}
	case len(row) < w.db.o.LargeValue:
	case int64(len(row)) > w.budget-w.taken:
		w.left += int64(len(row))
	default:
		w.taken += int64(len(row))
		w.db.stale.Add(int64(len(row)))
		value := bytes.Clone(row)
		w.add(key, value, value)
	}
}

// publish records what a complete walk has found, and removes the segments without live values.
func (w *walker) publish(before map[uint64]usage) error {
	db, r := w.db, &w.db.reclaimer
	if w.filter != nil {
		db.filter.Store(w.filter)
	}
	db.stale.Add(max(0, r.inTree-w.taken-w.left)) // deleted or overwritten since the last walk
	r.keys = w.keys
	r.live = total(w.counted).live + w.moved
	r.inTree = w.left
	r.migrated = w.left == 0
	changed := maps.Clone(w.counted)
	maps.DeleteFunc(changed, func(number uint64, u usage) bool { return u == before[number] })
	if len(changed) == 0 {
		return nil
	}
	for _, u := range changed {
		if u.live == 0 {
			r.reclaimed.Add(u.size)
		}
	}
	return db.saveUsage(changed, new(leveldb.Batch))
}

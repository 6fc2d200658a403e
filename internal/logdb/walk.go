package logdb

import (
	"bytes"
	"maps"
	"time"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/util"
)

// One slice of a walk is about a millisecond of work.
const (
	sliceRows  = 4096
	sliceBytes = 128 << 10
)

// migrateFrom is the room, in segments, below which large values are left in the tree:
// moving them takes space until the tree is compacted.
const migrateFrom = 16

// walker visits all separable keys, each slice in a snapshot of its own. No new pointer
// into a covered segment ever appears, so what it does not find there is dead for good.
type walker struct {
	db      *DB
	filter  *filter // to be filled, or nil
	keys    int64
	victims map[uint64]bool
	counted map[uint64]usage
	budget  int64 // for large values that are in the tree
	taken   int64 // bytes of those that fitted
	left    int64 // and of the others
	moved   int64

	moves []move
	batch leveldb.Batch
}

// move is a value to be written again, and the row that its key had.
type move struct{ key, row, value []byte }

// walk counts the live bytes of covered segments. It moves the values in victims, and large
// values in the tree, to the end of the log. The caller holds reclaimer.mu.
func (db *DB) walk(victims map[uint64]bool) (progress bool, err error) {
	r, before, filter := &db.reclaimer, db.usage(), db.beginFilter()
	if len(before) == 0 && r.migrated && filter == nil {
		return false, db.err()
	}
	w := walker{db: db, filter: filter, victims: victims, counted: map[uint64]usage{}, budget: db.moveBudget()}
	for number, u := range before {
		if w.counted[number] = (usage{size: u.size}); victims[number] {
			w.budget -= u.live
		}
	}
	room := db.room()
	if w.budget = min(w.budget, room/2); room < migrateFrom*int64(db.o.SegmentSize) {
		w.budget = 0
	}
	for from := []byte{}; from != nil; {
		began := time.Now()
		if from, err = w.slice(from); err != nil {
			return false, err
		}
		if from != nil && !db.behind() {
			db.rest(reclaimRest * time.Since(began))
		}
	}
	if filter != nil {
		db.filter.Store(filter)
	}
	db.stale.Add(max(0, r.inTree-w.taken-w.left)) // deleted or overwritten since the last walk
	r.keys, r.live, r.inTree, r.migrated = w.keys, total(w.counted).live+w.moved, w.left, w.left == 0
	maps.DeleteFunc(w.counted, func(number uint64, u usage) bool { return u == before[number] })
	if len(w.counted) == 0 {
		return w.moved > 0, nil
	}
	freed := int64(0)
	for _, u := range w.counted {
		if u.live == 0 {
			freed += u.size
		}
	}
	r.reclaimed.Add(max(0, freed-w.moved))
	return w.moved+freed > 0, db.saveUsage(w.counted, new(leveldb.Batch))
}

// slice returns the key at which the next one begins, or nil at the end.
func (w *walker) slice(from []byte) (next []byte, err error) {
	if err := w.db.err(); err != nil {
		return nil, err
	}
	s, err := w.db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer s.Release()
	next, err = w.scan(s, from)
	if err != nil || len(w.moves) == 0 {
		return next, err
	}
	w.db.reclaimer.busy.Store(true)
	w.readValues()
	return next, w.writeValues(s)
}

func (w *walker) scan(s *Snapshot, from []byte) (next []byte, err error) {
	it := s.NewIterator(&util.Range{Start: from})
	defer it.Release()
	w.moves = w.moves[:0]
	for ok, rows, size := it.Next(), 0, int64(0); ok; rows++ {
		if rows >= sliceRows || size >= sliceBytes {
			return bytes.Clone(it.key), nil
		}
		if !w.db.o.Separable(prefixOf(it.key)) {
			ok, rows = it.Seek(prefixKey(prefixOf(it.key)+1)), rows+sliceRows/32 // a seek reads a block of each table
			continue
		}
		if n := w.visit(it.key, it.row); n > 0 {
			w.moves, size = append(w.moves, move{key: bytes.Clone(it.key), row: bytes.Clone(it.row)}), size+n
		}
		ok = it.Next()
	}
	return nil, it.Error()
}

// visit counts a row, or returns the bytes that moving it will take.
func (w *walker) visit(key, row []byte) int64 {
	w.keys++
	w.filter.add(key)
	switch p, _, inLog := w.db.pointerIn(key, row); {
	case inLog && w.victims[p.segment]:
		return p.footprint(key)
	case inLog:
		count(w.counted, key, p)
	case len(row) < w.db.o.LargeValue:
	case int64(len(row)) > w.budget-w.taken:
		w.left += int64(len(row))
	default:
		w.taken += int64(len(row))
		w.db.stale.Add(int64(len(row)))
		return int64(len(row))
	}
	return 0
}

// readValues leaves an unreadable value where it is. It keeps its segment until it is overwritten.
func (w *walker) readValues() {
	readable := w.moves[:0]
	for _, m := range w.moves {
		var err error
		if m.value, err = w.db.valueOf(m.key, m.row); err == nil {
			readable = append(readable, m)
		} else if p, _, ok := w.db.pointerIn(m.key, m.row); ok {
			count(w.counted, m.key, p)
		}
	}
	w.moves = readable
}

// writeValues puts the values whose keys have not been written since the snapshot.
func (w *walker) writeValues(since *Snapshot) error {
	db := w.db
	db.writing.Lock()
	defer db.writing.Unlock()
	db.mu.RLock()
	now := db.current()
	db.mu.RUnlock()
	defer now.Release()
	w.batch.Reset()
	for _, m := range w.moves {
		// Without a rotation all later writes are in the active buffer, and the tree need not be read.
		if _, buffered := now.buffers[0].get(m.key); buffered || db.active != since.buffers[0].buffer {
			row, err := now.row(m.key)
			if err != nil {
				return err
			}
			if !bytes.Equal(row, m.row) {
				continue
			}
		}
		w.batch.Put(m.key, m.value)
	}
	w.moved += int64(len(w.batch.Dump()))
	return db.append(&w.batch)
}

package logdb

import (
	"bytes"

	"github.com/syndtr/goleveldb/leveldb/iterator"
	"github.com/syndtr/goleveldb/leveldb/util"
)

// Iterator walks over a range of a snapshot in one direction. It is not safe for concurrent use.
type Iterator struct {
	db      *DB
	owned   *Snapshot // released with the iterator, or nil
	start   []byte
	buffers [2]cursor
	tree    treeIterator

	reverse  bool
	started  bool
	key, row []byte
}

// treeIterator moves over the tree's rows, in the direction of its Iterator.
type treeIterator interface {
	Next() bool
	Key() []byte
	Value() []byte
	Error() error
	Release()
}

// NewIterator iterates over a snapshot of its own. A nil range or limit is unbounded.
func (db *DB) NewIterator(r *util.Range) *Iterator {
	s, err := db.Snapshot()
	if err != nil {
		return &Iterator{tree: iterator.NewEmptyIterator(err)}
	}
	it := s.NewIterator(r)
	it.owned = s
	return it
}

// NewListing is like NewIterator, for a range in which clients may have deleted many rows. It skips the deletion markers
// that an earlier listing has passed. With reverse, Next moves from the last key to the first. It cannot Seek.
func (db *DB) NewListing(r util.Range, reverse bool) *Iterator {
	mark := db.gaps.Mark()
	s, err := db.Snapshot()
	if err != nil {
		return &Iterator{tree: iterator.NewEmptyIterator(err)}
	}
	it := s.iterate(&r, func(bounds *util.Range) treeIterator { return mark.NewIterator(*bounds, reverse, s.tree.NewIterator) })
	it.owned = s
	it.reverse = reverse
	return it
}

// NewIterator is DB.NewIterator as of the snapshot.
func (s *Snapshot) NewIterator(r *util.Range) *Iterator {
	return s.iterate(r, func(bounds *util.Range) treeIterator { return s.tree.NewIterator(bounds) })
}

func (s *Snapshot) iterate(r *util.Range, openTree func(*util.Range) treeIterator) *Iterator {
	var bounds util.Range
	if r != nil {
		bounds = *r
	}
	if bounds.Limit == nil {
		bounds.Limit = []byte(reserved)
	}
	if bytes.Compare(bounds.Start, bounds.Limit) >= 0 { // goleveldb does not expect a reversed range
		return &Iterator{tree: iterator.NewEmptyIterator(nil)}
	}
	it := &Iterator{db: s.db, start: bounds.Start, tree: openTree(&bounds)}
	for i, b := range s.buffers {
		it.buffers[i] = cursor{view: b, start: bounds.Start, limit: bounds.Limit}
	}
	return it
}

// Seek moves to the first key at or after key, and reports whether there is one.
func (it *Iterator) Seek(key []byte) bool {
	if bytes.Compare(key, it.start) < 0 {
		key = it.start
	}
	it.started = true
	for i := range it.buffers {
		it.buffers[i].seek(key)
	}
	it.tree.(iterator.Iterator).Seek(key)
	return it.settle()
}

func (it *Iterator) first() bool {
	it.started = true
	for i := range it.buffers {
		if it.reverse {
			it.buffers[i].last()
		} else {
			it.buffers[i].seek(it.start)
		}
	}
	it.tree.Next()
	return it.settle()
}

// Next moves to the next key; the first call moves to the first key. If it returns false, check Error.
func (it *Iterator) Next() bool {
	switch {
	case !it.started:
		return it.first()
	case it.key == nil:
		return false
	}
	it.skip()
	return it.settle()
}

// skip moves all sources past the current key. The tree is last, since it reuses its key.
func (it *Iterator) skip() {
	for i := range it.buffers {
		switch c := &it.buffers[i]; {
		case !bytes.Equal(c.key, it.key):
		case it.reverse:
			c.prev()
		default:
			c.next()
		}
	}
	if bytes.Equal(it.tree.Key(), it.key) {
		it.tree.Next()
	}
}

// notAfter reports whether the iterator reaches key a no later than key b.
func (it *Iterator) notAfter(a, b []byte) bool {
	if it.reverse {
		a, b = b, a
	}
	return bytes.Compare(a, b) <= 0
}

// settle finds the nearest key that is not deleted. For equal keys the newest source wins.
func (it *Iterator) settle() bool {
	for ; it.tree.Error() == nil; it.skip() {
		it.key, it.row = it.tree.Key(), it.tree.Value()
		var from *cursor
		for i := len(it.buffers) - 1; i >= 0; i-- {
			if c := &it.buffers[i]; c.key != nil && (it.key == nil || it.notAfter(c.key, it.key)) {
				from, it.key = c, c.key
			}
		}
		if from == nil {
			return it.key != nil
		}
		it.row = from.row()
		if it.row != nil {
			return true
		}
	}
	it.key = nil
	return false
}

// Key returns the current key. It is read-only and valid until the iterator moves.
func (it *Iterator) Key() []byte { return it.key }

// Value returns a copy of the current value. Errors are those of DB.Get, and do not end the iteration.
func (it *Iterator) Value() ([]byte, error) { return it.db.valueOf(it.key, it.row) }

// Brief returns the summary of the current value if it has one, and otherwise the value.
// It is read-only and valid until the iterator moves.
func (it *Iterator) Brief() ([]byte, error) {
	p, summary, ok := it.db.pointerIn(it.key, it.row)
	switch {
	case !ok:
		return it.row, nil
	case len(summary) > 0:
		return summary, nil
	}
	return it.db.values.read(p)
}

// Segment returns the number of the segment that holds the current value, or 0 if the value is beside its key.
func (it *Iterator) Segment() uint64 {
	p, _, _ := it.db.pointerIn(it.key, it.row)
	return p.segment
}

// Error returns the error that ended the iteration, or nil.
func (it *Iterator) Error() error { return it.tree.Error() }

// Release must be called once.
func (it *Iterator) Release() {
	it.tree.Release()
	if it.owned != nil {
		it.owned.Release()
	}
}

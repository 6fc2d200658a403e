package gaps

import (
	"bytes"
	"slices"
	"time"

	"github.com/syndtr/goleveldb/leveldb/iterator"
	"github.com/syndtr/goleveldb/leveldb/util"
)

// Mark is the state of a set just before a snapshot is taken.
type Mark struct {
	set    *Set
	added  uint64
	writes uint64
}

// Mark must be called before the snapshot for an iterator is taken.
func (s *Set) Mark() Mark {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Mark{set: s, added: s.added, writes: s.writes}
}

// Iterator moves over a range of a snapshot in one direction. It is not safe for concurrent use.
type Iterator struct {
	mark    Mark
	open    func(*util.Range) iterator.Iterator
	reverse bool
	pieces  []util.Range // in the order of reading; the first is the current one

	current iterator.Iterator // over that piece; nil: not opened yet
	passed  []byte            // the key at which it stood before its last move
	err     error
}

// NewIterator returns an iterator over r, whose Limit is not nil. open iterates over the snapshot that was taken after
// the mark.
func (m Mark) NewIterator(r util.Range, reverse bool, open func(*util.Range) iterator.Iterator) *Iterator {
	it := &Iterator{mark: m, open: open, reverse: reverse, pieces: m.piecesOf(r)}
	if reverse {
		slices.Reverse(it.pieces)
	}
	return it
}

// piecesOf returns what is left of r without the gaps that were known at the mark and still are.
func (m Mark) piecesOf(r util.Range) (pieces []util.Range) {
	m.set.mu.Lock()
	gaps := m.set.gaps
	m.set.mu.Unlock()
	for _, g := range gaps[firstEndingAfter(gaps, r.Start):] {
		if bytes.Compare(g.start, r.Limit) >= 0 {
			break
		}
		if g.number > m.added {
			continue
		}
		if bytes.Compare(r.Start, g.start) < 0 {
			pieces = append(pieces, util.Range{Start: r.Start, Limit: g.start})
		}
		r.Start = g.limit
	}
	if bytes.Compare(r.Start, r.Limit) < 0 {
		pieces = append(pieces, r)
	}
	return pieces
}

// Next goes to the next row in the iterator's direction, or at first to the first one. It reports whether there is one.
func (it *Iterator) Next() bool {
	for len(it.pieces) > 0 && it.err == nil {
		if it.moveInPiece() {
			return true
		}
		it.Release()
		it.pieces = it.pieces[1:]
	}
	return false
}

func (it *Iterator) moveInPiece() (found bool) {
	crossed := it.pieces[0]
	fresh := it.current == nil
	if fresh {
		it.current = it.open(&it.pieces[0])
	} else {
		it.passed = append(it.passed[:0], it.current.Key()...)
	}

	began := time.Now()
	switch {
	case !it.reverse:
		found = it.current.Next()
	case fresh:
		found = it.current.Last()
	default:
		found = it.current.Prev()
	}
	took := time.Since(began)
	it.err = it.current.Error()
	if took < it.mark.set.slow || it.err != nil {
		return found
	}

	// The move has crossed the piece, or the part of it between the rows at its two ends.
	var below, above []byte
	if !fresh {
		below = it.passed
	}
	if found {
		above = it.current.Key()
	}
	if it.reverse {
		below, above = above, below
	}
	if below != nil {
		crossed.Start = successor(below)
	}
	if above != nil {
		crossed.Limit = above
	}
	it.mark.set.add(gap{start: bytes.Clone(crossed.Start), limit: bytes.Clone(crossed.Limit), saves: took}, it.mark.writes)
	return found
}

// Key returns the current key, or nil at the end. It is valid until the iterator moves.
func (it *Iterator) Key() []byte {
	if it.current == nil {
		return nil
	}
	return it.current.Key()
}

// Value is like Key.
func (it *Iterator) Value() []byte {
	if it.current == nil {
		return nil
	}
	return it.current.Value()
}

// Error returns the error that ended the iteration, or nil.
func (it *Iterator) Error() error { return it.err }

// Release must be called after the last use.
func (it *Iterator) Release() {
	if it.current != nil {
		it.current.Release()
		it.current = nil
	}
}

package logdb

import (
	"bytes"
	"sync"

	"github.com/quoratedb/quorate/node/store/internal/indexed"
)

// Snapshot is a consistent view of the database. No segment is removed until it is released.
type Snapshot struct {
	db      *DB
	buffers [2]view // the newer one first
	tree    indexed.View
	readers *sync.WaitGroup
}

// current returns a snapshot of the buffers with the live tree, which is enough to read a single key. The
// caller holds mu.
func (db *DB) current() Snapshot {
	db.readers.Add(1)
	return Snapshot{db, [2]view{db.active.view(), db.frozen.view()}, db.tree.Live(), db.readers}
}

// Snapshot takes a snapshot, which the caller must release.
func (db *DB) Snapshot() (*Snapshot, error) {
	db.mu.RLock() // no later buffer can be frozen and reach the tree meanwhile
	defer db.mu.RUnlock()
	tree, err := db.tree.Snapshot()
	if err != nil {
		return nil, err
	}
	s := db.current()
	s.tree = tree
	return &s, nil
}

// Release ends the snapshot.
func (s *Snapshot) Release() {
	s.tree.Release()
	s.readers.Done()
}

// Get returns a copy of the key's value, or nil if it has none. Errors: ErrDamagedValue,
// goleveldb's for a damaged table, and those of the disk.
func (db *DB) Get(key []byte) ([]byte, error) { return db.Brief(key, nil) }

// Brief is like Get, but returns the value's summary without reading the log if it has one and accept
// returns true for it. A nil accept rejects all summaries.
func (db *DB) Brief(key []byte, accept func(summary []byte) bool) ([]byte, error) {
	db.mu.RLock()
	s := db.current()
	db.mu.RUnlock()
	defer s.Release()
	return s.get(key, accept)
}

// Get is DB.Get as of the snapshot.
func (s *Snapshot) Get(key []byte) ([]byte, error) { return s.get(key, nil) }

func (s *Snapshot) get(key []byte, accept func(summary []byte) bool) ([]byte, error) {
	row, err := s.row(key)
	if err != nil {
		return nil, err
	}
	p, summary, _ := s.db.pointerIn(key, row)
	if s.db.o.Separable(prefixOf(key)) {
		s.db.recent.note(s.buffers[0].buffer, key, p.placement(key))
	}
	if accept != nil && len(summary) > 0 && accept(summary) {
		return bytes.Clone(summary), nil
	}
	return s.db.valueOf(key, row)
}

// row returns the key's value or pointer, which is shared, or nil.
func (s *Snapshot) row(key []byte) ([]byte, error) {
	for _, b := range s.buffers {
		if row, found := b.get(key); found {
			return row, nil
		}
	}
	return s.tree.Get(key)
}

// valueOf copies or reads the value of a row. The row is part of a buffer or of a table's
// block, and would keep all of that in memory.
func (db *DB) valueOf(key, row []byte) ([]byte, error) {
	if p, _, ok := db.pointerIn(key, row); ok {
		return db.values.read(p)
	}
	return bytes.Clone(row), nil
}

package store

import (
	"encoding/binary"
	"fmt"
	"sync"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/store/internal/layout"
)

// The ring state is saved as one row. It can reach a megabyte, so each later change
// gets a small row, in version order. The full state is rewritten before the changes outgrow it.

// maxRingChanges bounds the changes that a start has to replay.
const maxRingChanges = 256

// ringRows tracks the saved ring rows.
type ringRows struct {
	mu sync.Mutex // one save at a time
	ringSaved
}

type ringSaved struct {
	version        uint64 // 0 if unknown
	whole, changed int    // bytes of the state's row, and of the changes' rows
	changes        int
}

func appendRingChangeKey(dst []byte, version uint64) []byte {
	return binary.BigEndian.AppendUint64(layout.AppendMetaKey(dst, layout.MetaRing), version)
}

// RingState returns the last saved ring state, or nil. Errors: step.ErrCorrupt, or those of
// hashring.DecodeState and Ring.Follow.
func (s *Store) RingState() (*hashring.State, error) {
	if !s.inUse.enter() {
		return nil, ErrClosed
	}
	defer s.inUse.leave()
	s.ring.mu.Lock()
	defer s.ring.mu.Unlock()
	v, err := s.row(layout.AppendMetaKey(nil, layout.MetaRing))
	if v == nil || err != nil {
		return nil, err
	}
	body, err := layout.Unseal(v)
	if err != nil {
		return nil, fmt.Errorf("ring state: %w", err)
	}
	st, err := hashring.DecodeState(body)
	if err != nil {
		return nil, err
	}
	changes, bytes, err := s.ringChanges()
	if err != nil {
		return nil, err
	}
	if len(changes) > 0 {
		r, err := hashring.NewRing(st).Follow(changes)
		if err != nil {
			return nil, fmt.Errorf("saved after ring %d: %w", st.Version, err)
		}
		st = r.State
	}
	s.ring.ringSaved = ringSaved{version: st.Version, whole: len(v), changed: bytes, changes: len(changes)}
	return st, nil
}

func (s *Store) ringChanges() (changes [][]byte, bytes int, err error) {
	it := s.db.NewIterator(ringChangeRange())
	defer it.Release()
	for it.Next() {
		body, err := layout.DecodeAt(it, false, layout.Unseal)
		if err != nil {
			return nil, 0, fmt.Errorf("ring change: %w", err)
		}
		changes, bytes = append(changes, body), bytes+len(body)+layout.SealOverhead
	}
	if err := it.Error(); err != nil {
		s.checkDamage(err)
		return nil, 0, layout.ReadError(err)
	}
	return changes, bytes, nil
}

func ringChangeRange() *util.Range {
	return &util.Range{Start: appendRingChangeKey(nil, 0), Limit: layout.Upper(layout.AppendMetaKey(nil, layout.MetaRing))}
}

// SaveRingState saves st durably, so that a restart needs no Raft quorum.
func (s *Store) SaveRingState(st *hashring.State) error { return s.SaveRingChange(st, 0, nil) }

// SaveRingChange is like SaveRingState, but may save only change, the difference between version from and
// st (hashring.Ring.Change). change may be nil.
func (s *Store) SaveRingChange(st *hashring.State, from uint64, change []byte) error {
	if !s.inUse.enter() {
		return ErrClosed
	}
	defer s.inUse.leave()
	s.ring.mu.Lock()
	defer s.ring.mu.Unlock()
	b, saved, err := s.ringBatch(st, from, change)
	if err != nil {
		return err
	}
	if err := s.db.Write(b); err != nil {
		err = s.explain("write the ring state", err)
		s.fail(err)
		return err
	}
	s.ring.ringSaved = saved
	return nil
}

// ringBatch appends the change if possible, and otherwise replaces all ring rows with the full state.
func (s *Store) ringBatch(st *hashring.State, from uint64, change []byte) (*leveldb.Batch, ringSaved, error) {
	b, saved := &leveldb.Batch{}, s.ring.ringSaved
	follows := change != nil && from != 0 && from == saved.version
	saved.version = st.Version
	saved.changed += len(change) + layout.SealOverhead
	saved.changes++
	if follows && saved.changes <= maxRingChanges && saved.changed <= saved.whole {
		b.Put(appendRingChangeKey(nil, st.Version), sealed(change))
		return b, saved, nil
	}
	body, err := hashring.EncodeState(st)
	if err != nil {
		return nil, saved, err
	}
	b.Put(layout.AppendMetaKey(nil, layout.MetaRing), sealed(body))
	it := s.db.NewIterator(ringChangeRange())
	defer it.Release()
	for it.Next() {
		b.Delete(it.Key())
	}
	return b, ringSaved{version: st.Version, whole: len(body) + layout.SealOverhead}, it.Error()
}

func sealed(body []byte) []byte {
	return layout.EndSeal(append(layout.BeginSeal(make([]byte, 0, len(body)+layout.SealOverhead)), body...), 0)
}

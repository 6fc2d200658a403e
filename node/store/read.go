package store

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/wire"
	"github.com/quoratedb/quorate/quorum/version"
)

// keyBufSize is large enough to build most keys on the stack.
const keyBufSize = 128

// Record returns a key's record, or nil if there is none. Errors: step.ErrCorrupt.
func (s *Store) Record(p uint32, b hashring.BucketID, key []byte) (*version.Object, error) {
	if !s.inUse.enter() {
		return nil, ErrClosed
	}
	defer s.inUse.leave()
	return s.record(p, b, key, false, cacheFound)
}

// Summary is like Record, but may return the summary of a large record.
func (s *Store) Summary(p uint32, b hashring.BucketID, key []byte) (*version.Object, error) {
	if !s.inUse.enter() {
		return nil, ErrClosed
	}
	defer s.inUse.leave()
	return s.record(p, b, key, true, cacheFound)
}

// caching is what a read leaves in the row cache.
type caching uint8

const (
	cacheNothing caching = iota // rows sent to a peer must not evict those that clients use
	cacheFound
	cacheAbsentToo // for keys that will be asked for again in a moment
)

func (s *Store) record(p uint32, b hashring.BucketID, key []byte, summary bool, keep caching) (*version.Object, error) {
	var buf [keyBufSize]byte
	at := layout.AppendRecordKey(buf[:0], p, b, key)
	v, epoch, ok := s.rows.get(at)
	ok = ok && (summary || !wire.IsSummary(v))
	if !ok {
		var err error
		v, err = s.read(at, summary)
		if err != nil {
			return nil, err
		}
	}
	if v == nil {
		if !ok && keep == cacheAbsentToo {
			s.rows.fill(at, nil, epoch)
		}
		return nil, nil
	}
	o, err := wire.DecodeSummary(v)
	if err != nil || ok {
		return o, err
	}
	switch keep {
	case cacheFound:
		s.rows.offer(at, v, epoch)
	case cacheAbsentToo:
		s.rows.fill(at, v, epoch)
	}
	return o, nil
}

// Hint returns a key's hint for target and its generation, or nil if there is none. Errors:
// step.ErrCorrupt.
func (s *Store) Hint(p uint32, b hashring.BucketID, key []byte, target hashring.SID) (*version.Object, uint64, error) {
	var buf [keyBufSize]byte
	v, err := s.get(layout.AppendHintKey(buf[:0], p, target, b, key))
	if v == nil || err != nil {
		return nil, 0, err
	}
	return layout.DecodeHint(v)
}

// Counters returns a partition's counters. Errors: step.ErrCorrupt.
func (s *Store) Counters(p uint32) (step.Counters, error) {
	var buf [keyBufSize]byte
	v, err := s.get(layout.AppendCountersKey(buf[:0], p))
	if v == nil || err != nil {
		return step.Counters{}, err
	}
	return layout.DecodeCounters(v)
}

// get returns a copy of a row, or nil if there is none.
func (s *Store) get(key []byte) ([]byte, error) {
	if !s.inUse.enter() {
		return nil, ErrClosed
	}
	defer s.inUse.leave()
	return s.row(key)
}

func (s *Store) row(key []byte) ([]byte, error) { return s.read(key, false) }

func (s *Store) read(key []byte, brief bool) (v []byte, err error) {
	if brief {
		v, err = s.db.Brief(key, wire.IsSummary) // an untagged summary would be mistaken for a record
	} else {
		v, err = s.db.Get(key)
	}
	if err != nil {
		s.checkDamage(err)
	}
	return v, layout.ReadError(err)
}

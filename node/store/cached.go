package store

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/node/wire"
)

// RecordCached reports whether Record (or Summary, if summary is set) would hit the row cache.
func (s *Store) RecordCached(p uint32, b hashring.BucketID, key []byte, summary bool) bool {
	var buf [keyBufSize]byte
	return s.rows.holds(layout.AppendRecordKey(buf[:0], p, b, key), summary)
}

// StrongValueCached reports whether StrongValue would answer from the row cache.
func (s *Store) StrongValueCached(p uint32, generation uint64, b hashring.BucketID, key []byte) bool {
	var buf [keyBufSize]byte
	return s.rows.holds(layout.AppendValueKey(buf[:0], p, generation, b, key), true)
}

func (c *rowCache) holds(key []byte, orSummary bool) bool {
	s, h := c.find(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.entry(h, key)
	return e != nil && (orSummary || !wire.IsSummary(rowOf(e)))
}

package store

import "github.com/quoratedb/quorate/hashring"

// RecordCached reports whether Record would answer from the row cache.
func (s *Store) RecordCached(p uint32, b hashring.BucketID, key []byte) bool {
	var room [keyRoom]byte
	return s.rows.holds(appendRecordKey(room[:0], p, b, key))
}

// StrongValueCached reports whether StrongValue would answer from the row cache.
func (s *Store) StrongValueCached(p uint32, generation uint64, b hashring.BucketID, key []byte) bool {
	var room [keyRoom]byte
	return s.rows.holds(appendValueKey(room[:0], p, generation, b, key))
}

func (c *rowCache) holds(key []byte) bool {
	s, h := c.find(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.entry(h, key) != nil
}

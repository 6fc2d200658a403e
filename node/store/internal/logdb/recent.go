package logdb

import (
	"bytes"
	"hash/maphash"
	"sync"
)

// recentSlots is several times the writes that can be between their lookup and their commit.
const recentSlots = 1 << 14

// recentRows remembers what the latest lookups have found. Most writes follow a lookup of their key, so the checkpoint
// need not look again to learn which value they replace. It may forget any key, but is never wrong.
type recentRows struct {
	seed  maphash.Seed
	slots []recentRow
}

// recentRow is the row that a key had before the buffer with this serial number.
type recentRow struct {
	mu     sync.Mutex
	serial uint64
	key    []byte
	at     placement // in segment 0 unless the row was a pointer
}

func newRecentRows(bufferSize int) recentRows {
	return recentRows{maphash.MakeSeed(), make([]recentRow, min(recentSlots, bufferSize/16))}
}

func (r recentRows) slot(key []byte) *recentRow {
	return &r.slots[(maphash.Bytes(r.seed, key)>>32)*uint64(len(r.slots))>>32]
}

// note records where a key's value lay while b was the active buffer. It matters only if b did not have the key then.
func (r recentRows) note(b *buffer, key []byte, at placement) {
	s := r.slot(key)
	s.mu.Lock()
	s.serial = b.serial
	s.key = append(s.key[:0], key...)
	s.at = at
	s.mu.Unlock()
}

// recall returns what note has recorded for the same buffer and key.
func (r recentRows) recall(b *buffer, key []byte) (at placement, known bool) {
	s := r.slot(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.at, s.serial == b.serial && bytes.Equal(s.key, key)
}

package indexed

import (
	"bytes"
	"sync/atomic"
)

const (
	// runSlots and maxRunBlock bound the blocks that are kept to 2 MiB.
	runSlots    = 256
	maxRunBlock = 8 << 10
)

// runs keeps the blocks that lookups of neighbouring keys read again and again, as checkpoints and purge rounds do.
// A block is kept only if it or the one before it has just been read, so that lookups of random keys copy nothing.
type runs [runSlots]struct {
	seen atomic.Uint64 // the blockID that was last read
	kept atomic.Pointer[keptBlock]
}

// blockID is a table's id and the number of one of its blocks.
type blockID uint64

func blockIDOf(t *table, block int) blockID { return blockID(t.id<<32 | uint64(block)) }

func (id blockID) slot() uint64 { return (uint64(id) * 0x9e3779b97f4a7c15 >> 32) % runSlots }

type keptBlock struct {
	id  blockID
	raw []byte
}

// get returns a block as it is in its file, or nil. It is shared.
func (r *runs) get(id blockID) []byte {
	if b := r[id.slot()].kept.Load(); b != nil && b.id == id {
		return b.raw
	}
	return nil
}

// noteRead is called with each intact block that a lookup has read.
func (r *runs) noteRead(id blockID, raw []byte) {
	s := &r[id.slot()]
	again := s.seen.Swap(uint64(id)) == uint64(id)
	follows := r[(id-1).slot()].seen.Load() == uint64(id-1)
	if (again || follows) && len(raw) <= maxRunBlock {
		s.kept.Store(&keptBlock{id, bytes.Clone(raw)})
	}
}

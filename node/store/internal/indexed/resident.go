package indexed

import (
	"bytes"
	"sync/atomic"
)

// resident holds blocks of one table in memory, verified and decompressed. It uses what the indexes leave of their
// memory. Nothing is evicted for another block: if reads are spread over more than fits, that would only add a copy to
// each. Blocks go with their table, or when the indexes need the room.
type resident struct {
	blocks []atomic.Pointer[[]byte]
	bytes  atomic.Int64
}

const (
	pointerBytes = 8
	sliceBytes   = 24
)

// residentBlock returns the content of a block, which is shared, or nil.
func (t *table) residentBlock(block int) []byte {
	if r := t.resident.Load(); r != nil {
		if content := r.blocks[block].Load(); content != nil {
			return *content
		}
	}
	return nil
}

// keepResident copies a block of a table that has so many, if there is room.
func (ts *tables) keepResident(t *table, block, blocks int, content []byte) {
	if ts.room.Load() < int64(len(content)+pointerBytes*blocks) {
		return
	}
	size := sliceBytes
	r := t.resident.Load()
	if r == nil {
		r = &resident{blocks: make([]atomic.Pointer[[]byte], blocks)}
		t.resident.Store(r) // if two lookups race, a block is read once more
		size += pointerBytes * blocks
	}
	kept := bytes.Clone(content)
	size += cap(kept)
	if r.blocks[block].CompareAndSwap(nil, &kept) {
		r.bytes.Add(int64(size))
		ts.room.Add(-int64(size))
	}
}

// shareRoom counts the resident blocks anew, and drops those of the tables that no longer fit into so many bytes.
func (ts *tables) shareRoom(levels [][]*table, room int64) {
	for _, level := range levels {
		for _, t := range level {
			r := t.resident.Load()
			if r == nil {
				continue
			}
			if size := r.bytes.Load(); size <= room {
				room -= size
			} else {
				t.resident.Store(nil)
			}
		}
	}
	ts.room.Store(room)
}

package logdb

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"math"
	"slices"
	"sync"
	"sync/atomic"
)

// buffer holds the rows of a segment until they are checkpointed. A write costs an append and
// a hash lookup; keys are sorted only when somebody iterates over them (order.go). It holds
// few Go pointers, so the garbage collector has little to scan.
type buffer struct {
	limit  int          // bytes at which it is full
	logged atomic.Int64 // bytes of its segment
	seed   maphash.Seed

	mu      sync.RWMutex
	entries entries
	newest  map[uint32]ref // by hash of the key; on a collision, by the next free number
	groups  map[uint64]*group
	ordered []*group // by prefix
}

// entries only grows, so a copy of the slice is a snapshot. An entry is the ref of the key's
// previous entry, the sizes of key and row (4 bytes each), the key and the row.
type entries []byte

// ref is the offset of an entry.
type ref uint32

const (
	entryHeader = 12
	none        = math.MaxUint32 // as a ref: no entry; as the size of a row: a deletion
)

func (e entries) previous(r ref) ref { return ref(binary.LittleEndian.Uint32(e[r:])) }

func (e entries) key(r ref) []byte {
	size := binary.LittleEndian.Uint32(e[r+4:])
	return e[r+entryHeader:][:size:size]
}

// row returns nil for a deletion.
func (e entries) row(r ref) []byte {
	size := binary.LittleEndian.Uint32(e[r+8:])
	if size == none {
		return nil
	}
	return e[int(r)+entryHeader+len(e.key(r)):][:size:size]
}

func newBuffer(limit int) *buffer {
	return &buffer{limit: limit, seed: maphash.MakeSeed(), newest: map[uint32]ref{}, groups: map[uint64]*group{}}
}

// successor returns an empty buffer with enough capacity for b's contents.
func (b *buffer) successor() *buffer {
	next := newBuffer(b.limit)
	next.entries = make(entries, 0, min(len(b.entries), b.limit)+b.limit/16)
	next.newest = make(map[uint32]ref, len(b.newest))
	return next
}

// find returns the key's slot in newest, and its newest entry. The caller holds mu.
func (b *buffer) find(key []byte) (slot uint32, r ref) {
	for slot = uint32(maphash.Bytes(b.seed, key)); ; slot++ {
		r, ok := b.newest[slot]
		if !ok {
			return slot, none
		}
		if bytes.Equal(b.entries.key(r), key) {
			return slot, r
		}
	}
}

// put adds a row, or with nil a deletion. The caller holds mu.
func (b *buffer) put(key, row []byte) {
	slot, previous := b.find(key)
	e, size := b.entries, uint32(len(row))
	if row == nil {
		size = none
	}
	if need := entryHeader + len(key) + len(row); need > cap(e)-len(e) {
		e = slices.Grow(e, max(need, min(3*len(e), b.limit+b.limit/16-len(e)))) // few, large steps
	}
	r := ref(len(e))
	e = binary.LittleEndian.AppendUint32(e, uint32(previous))
	e = binary.LittleEndian.AppendUint32(e, uint32(len(key)))
	e = binary.LittleEndian.AppendUint32(e, size)
	b.entries, b.newest[slot] = append(append(e, key...), row...), r
	if previous == none {
		g := b.groupOf(key)
		g.keys = append(g.keys, r)
	}
}

// view is a snapshot of a buffer. The zero view is empty.
type view struct {
	buffer *buffer
	end    ref
}

func (b *buffer) view() view {
	if b == nil {
		return view{}
	}
	b.mu.RLock()
	defer b.mu.RUnlock()
	return view{b, ref(len(b.entries))}
}

// get returns the key's row, which is shared, or nil for a deletion.
func (v view) get(key []byte) (row []byte, found bool) {
	b := v.buffer
	if b == nil {
		return nil, false
	}
	b.mu.RLock()
	defer b.mu.RUnlock()
	for _, r := b.find(key); r != none; r = b.entries.previous(r) {
		if r < v.end {
			return b.entries.row(r), true
		}
	}
	return nil, false
}

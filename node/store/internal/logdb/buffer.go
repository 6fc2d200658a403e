package logdb

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"math"
	"math/bits"
	"sync"
	"sync/atomic"
)

// buffer holds the rows of a segment until they are checkpointed. A write costs an append and
// a hash lookup; keys are sorted only when somebody iterates over them (order.go). It holds
// few Go pointers, so the garbage collector has little to scan.
type buffer struct {
	limit  int          // bytes at which it is full
	logged atomic.Int64 // bytes of its segment
	noted  atomic.Int64 // bytes that the follower holds in memory until the checkpoint
	seed   maphash.Seed
	serial uint64 // one more than its predecessor's

	mu      sync.RWMutex
	entries entries
	// slots is a hash table of the keys with linear probing, at most half full. Its size is a power of two.
	// A lookup misses the processor's cache once, and three times in a Go map.
	slots      []slot
	keys       int
	overwrites int // rows beyond the first of each key
	groups     map[uint64]*group
	ordered    []*group // by prefix

	// What the separable keys held before this buffer, for the ledger: the values in the log that are known to be
	// replaced, and the keys about which nothing is known.
	replaced []placement
	unknown  []ref
}

// slot is free if its hash is 0.
type slot struct {
	hash uint32
	key  ref
}

// entries holds each key once, and all its rows. It only grows, so keys and rows can be read from a copy
// of the slice without a lock. Both kinds of entry are a link, a size (4 bytes each) and the bytes. A key
// links to its newest row, which is the only field that changes, and a row to the row before it.
type entries []byte

// ref is the offset of an entry.
type ref uint32

const (
	entryHeader = 8
	none        = math.MaxUint32 // as a ref: no entry; as the size of a row: a deletion
	minSlots    = 16
)

func (e entries) link(r ref) ref { return ref(binary.LittleEndian.Uint32(e[r:])) }

// at returns a key or a row, or nil for a deletion.
func (e entries) at(r ref) []byte {
	size := binary.LittleEndian.Uint32(e[r+4:])
	if size == none {
		return nil
	}
	return e[r+entryHeader:][:size:size]
}

func (e entries) add(link ref, b []byte) entries {
	size := uint32(len(b))
	if b == nil {
		size = none
	}
	return append(binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(e, uint32(link)), size), b...)
}

func newBuffer(limit int) *buffer {
	return &buffer{
		limit:  limit,
		seed:   maphash.MakeSeed(),
		serial: 1,
		slots:  make([]slot, minSlots),
		groups: map[uint64]*group{},
	}
}

// successor returns an empty buffer with enough capacity for b's contents.
func (b *buffer) successor() *buffer {
	next := newBuffer(b.limit)
	next.serial = b.serial + 1
	next.entries = make(entries, 0, min(len(b.entries), b.limit)+b.limit/16)
	next.slots = make([]slot, max(minSlots, 1<<bits.Len(uint(2*b.keys))))
	return next
}

func (b *buffer) hash(key []byte) uint32 { return uint32(maphash.Bytes(b.seed, key)) | 1<<31 }

// find returns the key's slot, or the free one that it would take. The caller holds mu.
func (b *buffer) find(hash uint32, key []byte) *slot {
	for i := hash; ; i++ {
		s := &b.slots[i&uint32(len(b.slots)-1)]
		if s.hash == 0 || s.hash == hash && bytes.Equal(b.entries.at(s.key), key) {
			return s
		}
	}
}

// grow doubles the hash table. The caller holds mu.
func (b *buffer) grow() {
	old := b.slots
	b.slots = make([]slot, 2*len(old))
	for _, s := range old {
		if s.hash != 0 {
			*b.find(s.hash, b.entries.at(s.key)) = s
		}
	}
}

// put adds a row, or with nil a deletion. It returns the key's entry if the key is new, and otherwise none.
// The caller holds mu.
func (b *buffer) put(key, row []byte) (added ref) {
	if 2*b.keys >= len(b.slots) {
		b.grow()
	}
	e, hash := b.entries, b.hash(key)
	if need := 2*entryHeader + len(key) + len(row); need > cap(e)-len(e) {
		room := max(need, min(3*len(e), b.limit+b.limit/16-len(e))) // few, large steps
		// slices.Grow would write zeros to all of it, and the commit would wait for thousands of page faults.
		e = append(make(entries, 0, len(e)+max(room, len(e)/4)), e...)
	}
	added = none
	s := b.find(hash, key)
	if s.hash == 0 {
		added = ref(len(e))
		*s, b.keys = slot{hash, ref(len(e))}, b.keys+1
		e = e.add(none, key)
		g := b.groupOf(key)
		g.keys = append(g.keys, s.key)
	} else {
		b.overwrites++
	}
	b.entries = e.add(e.link(s.key), row)
	binary.LittleEndian.PutUint32(b.entries[s.key:], uint32(len(e)))
	return added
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
	s := b.find(b.hash(key), key)
	if s.hash == 0 || s.key >= v.end {
		return nil, false
	}
	return v.rowOf(s.key), true
}

// rowOf returns the newest row of a key that is part of the view. The caller holds the buffer's lock.
func (v view) rowOf(key ref) []byte {
	e := v.buffer.entries
	r := e.link(key)
	for r >= v.end {
		r = e.link(r)
	}
	return e.at(r)
}

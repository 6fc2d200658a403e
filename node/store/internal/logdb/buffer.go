package logdb

import (
	"bytes"
	"hash/maphash"
	"math/bits"
	"runtime"
	"sync"
	"sync/atomic"
)

// buffer holds the rows of a segment until they are checkpointed. A write costs an append and
// a hash lookup; keys are sorted only when somebody iterates over them (order.go). It holds
// few Go pointers, so the garbage collector has little to scan.
type buffer struct {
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

const minSlots = 16

func newBuffer() *buffer {
	return &buffer{
		seed:   maphash.MakeSeed(),
		serial: 1,
		slots:  make([]slot, minSlots),
		groups: map[uint64]*group{},
	}
}

// successor returns an empty buffer whose hash table has room for as many keys as b's.
func (b *buffer) successor() *buffer {
	next := newBuffer()
	next.serial = b.serial + 1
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

// preloaded is the most keys of one preload.
const preloaded = 64

// preload reads the memory that puts of these keys will need, and so changes only their speed. A put by itself waits for two misses
// of the processor's cache, one after the other. In short loops the misses of many keys overlap. The caller holds mu.
func (b *buffer) preload(changes []change) {
	var hashes [preloaded]uint32
	for i := range changes {
		hashes[i] = b.hash(changes[i].key)
	}
	var slots [preloaded]slot
	for i := range changes {
		slots[i] = b.slots[hashes[i]&uint32(len(b.slots)-1)]
	}
	var links ref
	for i := range changes {
		if slots[i].hash == hashes[i] {
			links |= b.entries.link(slots[i].key)
		}
	}
	runtime.KeepAlive(links) // or the compiler would drop the reads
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
	e, hash := &b.entries, b.hash(key)
	added = none
	s := b.find(hash, key)
	if s.hash == 0 {
		added = e.add(none, key)
		*s = slot{hash, added}
		b.keys++
		g := b.groupOf(key)
		g.keys = append(g.keys, s.key)
	} else {
		b.overwrites++
	}
	newest := e.add(e.link(s.key), row)
	e.setLink(s.key, newest)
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
	return view{b, b.entries.end}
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

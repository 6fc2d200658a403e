package logdb

import (
	"hash/maphash"
	"sync/atomic"
)

// filter is a Bloom filter of all separable keys, in memory only. Every insert first looks for
// the key's old value, and in goleveldb that takes longer than the write: it searches a table's
// index before it asks the table's filter. Each key sets bits of one word, so a lookup is one
// cache miss. A nil filter excludes nothing.
type filter struct {
	seed  maphash.Seed
	words []atomic.Uint64
	keys  atomic.Int64 // approximate number added, including keys deleted since
}

const (
	keysPerWord    = 6        // about 2 % false positives when it is full
	maxFilterKeys  = 24 << 20 // 32 MiB; larger stores go without a filter
	treeBytesByKey = 64       // for guessing the number of keys
)

func newFilter(keys int64) *filter {
	return &filter{seed: maphash.MakeSeed(), words: make([]atomic.Uint64, keys/keysPerWord+1)}
}

func (f *filter) bits(key []byte) (*atomic.Uint64, uint64) {
	h := maphash.Bytes(f.seed, key)
	return &f.words[(h>>32)*uint64(len(f.words))>>32], 1<<(h&63) | 1<<(h>>6&63) | 1<<(h>>12&63) | 1<<(h>>18&63)
}

// add reports whether the key is certainly new.
func (f *filter) add(key []byte) bool {
	if f == nil {
		return false
	}
	word, mask := f.bits(key)
	if word.Load()&mask == mask {
		return false
	}
	word.Or(mask)
	f.keys.Add(1)
	return true
}

func (f *filter) excludes(key []byte) bool {
	if f == nil {
		return false
	}
	word, mask := f.bits(key)
	return word.Load()&mask != mask
}

func (f *filter) full() bool { return f != nil && f.keys.Load() > int64(len(f.words))*keysPerWord }

// beginFilter returns a new filter for a walk to fill, or nil if none is needed. From now on
// writes add their keys to it. The caller holds reclaimer.mu.
func (db *DB) beginFilter() (next *filter) {
	if f := db.filter.Load(); f != nil && !f.full() {
		return nil
	}
	if keys := db.reclaimer.keys; keys <= maxFilterKeys*3/4 {
		next = newFilter(min(max(3*keys, db.treeSize()/treeBytesByKey, int64(db.o.BufferSize/8)), maxFilterKeys))
	} else {
		db.filter.Store(nil)
	}
	db.writing.Lock()
	defer db.writing.Unlock()
	db.log.nextFilter = next
	return next
}

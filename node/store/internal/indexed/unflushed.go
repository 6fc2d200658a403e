package indexed

import (
	"hash/maphash"
	"maps"
	"sync"
)

// unflushed is the set of keys that may be in goleveldb's memtables. It is striped, so that forgetting a whole
// memtable holds up no lookup for long.
type unflushed struct {
	seed    maphash.Seed
	stripes [32]stripe
}

type stripe struct {
	mu      sync.RWMutex
	written map[uint64]uint64 // by the hash of a key, the sequence number that ends its last batch
}

func newUnflushed() *unflushed {
	u := &unflushed{seed: maphash.MakeSeed()}
	for i := range u.stripes {
		u.stripes[i].written = map[uint64]uint64{}
	}
	return u
}

func (u *unflushed) stripeOf(key []byte) (*stripe, uint64) {
	hash := maphash.Bytes(u.seed, key)
	return &u.stripes[hash%uint64(len(u.stripes))], hash
}

func (u *unflushed) note(key []byte, sequence uint64) {
	s, hash := u.stripeOf(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.written[hash] = sequence
}

func (u *unflushed) has(key []byte) bool {
	s, hash := u.stripeOf(key)
	s.mu.RLock()
	defer s.mu.RUnlock()
	_, found := s.written[hash]
	return found
}

// forget drops the keys whose last write is in a table.
func (u *unflushed) forget(flushed uint64) {
	for i := range u.stripes {
		s := &u.stripes[i]
		s.mu.Lock()
		maps.DeleteFunc(s.written, func(_, sequence uint64) bool { return sequence <= flushed })
		s.mu.Unlock()
	}
}

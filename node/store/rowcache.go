package store

import (
	"encoding/binary"
	"hash/maphash"
	"sync"
)

// rowCache holds recently read or written rows in encoded form. A hit takes about 1 us, against 5 to 15 us
// for a lookup in memtables and tables. An empty row means that the key is absent.
//
// Rows are stored back to back in pages without pointers, which the garbage collector does not scan.
// Eviction is second chance: a page keeps the rows used since its last eviction. The cache is striped by
// key hash, with a lock per stripe.
type rowCache struct {
	seed    maphash.Seed
	stripes [cacheStripes]stripe
}

const (
	cacheStripes = 8
	stripeEpochs = 256
	stripeOffers = 4096
	cachePage    = 64 << 10
	// maxCachedRow bounds a row with its key: several fit into a page.
	maxCachedRow = 12 << 10
	// cacheTries bounds the pages that one insertion may evict from.
	cacheTries = 4
	// cacheBytes is the default capacity: 130,000 rows of 100 bytes with their keys.
	cacheBytes = 32 << 20
)

type stripe struct {
	mu    sync.Mutex
	index map[uint64]uint32 // hash of the key -> where its entry begins, by page and offset
	pages []page
	limit int // pages
	at    int // the page that is being filled
	// epochs count writes by key hash, so that a row read from the database before a write is not cached
	// after it. With a single counter, slow reads would hardly ever be cached.
	epochs [stripeEpochs]uint64
	// offered has a part of the hash of each row that was recently turned away.
	offered [stripeOffers]uint16
}

func (s *stripe) epoch(h uint64) *uint64 { return &s.epochs[h>>56] }

type page struct {
	buf []byte // cap: cachePage
}

// An entry consists of a header, the key, the row and some padding, because a row is usually overwritten
// by one of similar length.
const (
	entryHash = 0  // 8 bytes
	entryKey  = 8  // 2 bytes: length
	entryRow  = 10 // 2 bytes: length
	entryCap  = 12 // 2 bytes: length of the row with its padding
	entryUsed = 14 // 1 byte: read or rewritten since the page's last eviction
	entryHead = 16
)

func newRowCache(limit int) *rowCache {
	c := &rowCache{seed: maphash.MakeSeed()}
	for i := range c.stripes {
		s := &c.stripes[i]
		s.index, s.limit = map[uint64]uint32{}, max(2, limit/cacheStripes/cachePage)
	}
	return c
}

func (c *rowCache) find(key []byte) (*stripe, uint64) {
	h := maphash.Bytes(c.seed, key)
	return &c.stripes[h%cacheStripes], h
}

// get returns a copy of the row, or nil if the key is cached as absent. ok is false on a miss. Pass epoch
// to fill.
func (c *rowCache) get(key []byte) (row []byte, epoch uint64, ok bool) {
	s, h := c.find(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.entry(h, key)
	if e == nil {
		return nil, *s.epoch(h), false
	}
	e[entryUsed] = 1
	return append([]byte(nil), rowOf(e)...), *s.epoch(h), true
}

func rowOf(entry []byte) []byte {
	return entry[entryHead+int(binary.LittleEndian.Uint16(entry[entryKey:])):][:binary.LittleEndian.Uint16(entry[entryRow:])]
}

// fill caches a row read from the database, unless it may have been written since get returned epoch.
func (c *rowCache) fill(key, row []byte, epoch uint64) {
	s, h := c.find(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	if *s.epoch(h) == epoch {
		s.put(h, key, row)
	}
}

// offer is fill for a row that may not be read again. A full cache takes it only the second time, so that reads of
// random keys neither pay for a copy nor evict the popular rows. This is the doorkeeper of TinyLFU (Einziger et al., 2017).
func (c *rowCache) offer(key, row []byte, epoch uint64) {
	s, h := c.find(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	seen, tag := &s.offered[h/cacheStripes%stripeOffers], uint16(h>>32)
	if full := len(s.pages) == s.limit; full && *seen != tag {
		*seen = tag
		return
	}
	if *s.epoch(h) == epoch {
		s.put(h, key, row)
	}
}

// set must be called for every written row once it is durable.
func (c *rowCache) set(key, row []byte) {
	s, h := c.find(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	*s.epoch(h)++
	s.put(h, key, row)
}

// drop forgets a row that was deleted.
func (c *rowCache) drop(key []byte) {
	s, h := c.find(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	*s.epoch(h)++
	delete(s.index, h)
}

// entry returns the page's bytes from the key's entry on, or nil.
func (s *stripe) entry(h uint64, key []byte) []byte {
	at, ok := s.index[h]
	if !ok {
		return nil
	}
	e := s.pages[at/cachePage].buf[at%cachePage:]
	n := int(binary.LittleEndian.Uint16(e[entryKey:]))
	if string(e[entryHead:entryHead+n]) != string(key) {
		return nil
	}
	return e
}

// put replaces the key's row, in place if it fits.
func (s *stripe) put(h uint64, key, row []byte) {
	if len(key)+len(row) > maxCachedRow {
		delete(s.index, h)
		return
	}
	if e := s.entry(h, key); e != nil && len(row) <= int(binary.LittleEndian.Uint16(e[entryCap:])) {
		e[entryUsed] = 1
		binary.LittleEndian.PutUint16(e[entryRow:], uint16(len(row)))
		copy(e[entryHead+len(key):], row)
		return
	}
	padded := (len(row) + 15) &^ 15
	size := entryHead + len(key) + padded
	delete(s.index, h) // keep the old entry from surviving the eviction below
	p := s.pageFor(size)
	var head [entryHead]byte
	binary.LittleEndian.PutUint64(head[entryHash:], h)
	binary.LittleEndian.PutUint16(head[entryKey:], uint16(len(key)))
	binary.LittleEndian.PutUint16(head[entryRow:], uint16(len(row)))
	binary.LittleEndian.PutUint16(head[entryCap:], uint16(padded))
	at := len(p.buf)
	p.buf = append(append(append(p.buf, head[:]...), key...), row...)
	p.buf = p.buf[:at+size]
	s.index[h] = uint32(s.at*cachePage + at)
}

// pageFor returns a page with size free bytes and makes it the current page.
func (s *stripe) pageFor(size int) *page {
	if len(s.pages) > 0 && cachePage-len(s.pages[s.at].buf) >= size {
		return &s.pages[s.at]
	}
	if len(s.pages) < s.limit {
		s.pages = append(s.pages, page{buf: make([]byte, 0, cachePage)})
		s.at = len(s.pages) - 1
		return &s.pages[s.at]
	}
	for try := 1; ; try++ {
		s.at = (s.at + 1) % len(s.pages)
		p := &s.pages[s.at]
		s.evict(p, try < cacheTries)
		if cachePage-len(p.buf) >= size {
			return p
		}
	}
}

// evict drops a page's rows. With keep, it retains those used since the last eviction.
func (s *stripe) evict(p *page, keep bool) {
	kept := 0
	for from := 0; from < len(p.buf); {
		e := p.buf[from:]
		size := entryHead + int(binary.LittleEndian.Uint16(e[entryKey:])) + int(binary.LittleEndian.Uint16(e[entryCap:]))
		h := binary.LittleEndian.Uint64(e[entryHash:])
		if at, ok := s.index[h]; ok && at == uint32(s.at*cachePage+from) {
			if keep && e[entryUsed] != 0 {
				e[entryUsed] = 0
				copy(p.buf[kept:], e[:size])
				s.index[h] = uint32(s.at*cachePage + kept)
				kept += size
			} else {
				delete(s.index, h)
			}
		}
		from += size
	}
	p.buf = p.buf[:kept]
}

package gaps

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/util"
)

const (
	// DefaultSlow is about the time for some thousand markers.
	DefaultSlow = 500 * time.Microsecond
	// maxGaps allows several in each partition of a large store. With the longest keys they take 4 MiB.
	maxGaps = 2048
	// beingWritten is later than every write.
	beingWritten = math.MaxUint64
)

// gap is the range [start, limit).
type gap struct {
	start, limit []byte
	saves        time.Duration // about what passing it would take
	number       uint64        // Set.added when it was found
}

// Set holds the gaps of one database. It is safe for concurrent use.
type Set struct {
	slow     time.Duration
	partSize int

	writing sync.Mutex // held during a write

	mu        sync.Mutex
	gaps      []gap             // in order and apart; the slice never changes once mu is released
	added     uint64            // gaps, ever
	writes    uint64            // that have ended
	lastWrite map[string]uint64 // by part, the number of the last write that put a row there
}

// New returns an empty set. A move that takes slow or longer is remembered. Keys that agree in their first partSize
// bytes are one part; there should be no more than some thousand parts.
func New(slow time.Duration, partSize int) *Set {
	return &Set{slow: slow, partSize: partSize, lastWrite: map[string]uint64{}}
}

func (s *Set) partOf(key []byte) []byte { return key[:min(len(key), s.partSize)] }

// Write calls write, which applies b to the database, and returns its error. Every write must go through it.
func (s *Set) Write(b *leveldb.Batch, write func(*leveldb.Batch) error) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	cutter := cutter{Set: s}
	s.mu.Lock()
	err := b.Replay(&cutter)
	s.mu.Unlock()
	if err == nil {
		err = write(b)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.writes++
	for _, part := range cutter.parts {
		s.lastWrite[part] = s.writes
	}
	return err
}

// cutter takes the keys of a batch out of the gaps. Its caller holds mu.
type cutter struct {
	*Set
	parts   []string // those that the batch puts rows in
	lastCut []byte   // the key at which the batch has last cut a gap, or nil
}

func (c *cutter) Delete([]byte) {}

func (c *cutter) Put(key, _ []byte) {
	part := c.partOf(key)
	if len(c.parts) == 0 || c.parts[len(c.parts)-1] != string(part) {
		c.parts = append(c.parts, string(part))
		c.lastWrite[string(part)] = beingWritten
	}
	i := firstEndingAfter(c.gaps, key)
	if i == len(c.gaps) || bytes.Compare(c.gaps[i].start, key) > 0 {
		return
	}
	// Checkpoints write in descending order. A run of such keys is one cut, or a dozen would halve any gap away.
	continuesCut := bytes.Equal(c.gaps[i].limit, c.lastCut) && bytes.Compare(c.gaps[i].start, key) < 0
	c.lastCut = bytes.Clone(key)
	if continuesCut {
		c.gaps[i].limit = c.lastCut // the first cut has made this slice, and nobody else has seen it
		return
	}
	// Halving ends the splitting of a range that fills up again.
	below := c.gaps[i]
	below.saves /= 2
	above := below
	below.limit = c.lastCut
	above.start = successor(key)
	halves := []gap{below, above}
	c.replace(i, i+1, slices.DeleteFunc(halves, func(g gap) bool { return !c.worthKeeping(g) }))
}

func (s *Set) worthKeeping(g gap) bool {
	return g.saves >= s.slow && bytes.Compare(g.start, g.limit) < 0
}

// add remembers a gap that was found in a snapshot which has the given number of writes.
func (s *Set) add(g gap, writes uint64) {
	part := s.partOf(g.start)
	if !s.worthKeeping(g) || len(part) < s.partSize {
		return
	}
	if end := util.BytesPrefix(part).Limit; end != nil && bytes.Compare(g.limit, end) > 0 {
		g.limit = end // only this part's writes are checked
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lastWrite[string(part)] > writes {
		return
	}
	from := sort.Search(len(s.gaps), func(i int) bool { return bytes.Compare(s.gaps[i].limit, g.start) >= 0 })
	to := sort.Search(len(s.gaps), func(i int) bool { return bytes.Compare(s.gaps[i].start, g.limit) > 0 })
	for _, neighbour := range s.gaps[from:to] {
		if bytes.Compare(neighbour.start, g.start) < 0 {
			g.start = neighbour.start
		}
		if bytes.Compare(neighbour.limit, g.limit) > 0 {
			g.limit = neighbour.limit
		}
		g.saves += neighbour.saves
	}
	s.added++
	g.number = s.added
	s.replace(from, to, []gap{g})
}

// replace puts gaps in the place of s.gaps[from:to]. If there are too many then, the one that saves least is forgotten.
func (s *Set) replace(from, to int, gaps []gap) {
	s.gaps = slices.Concat(s.gaps[:from], gaps, s.gaps[to:])
	if len(s.gaps) > maxGaps {
		least := slices.MinFunc(s.gaps, func(a, b gap) int { return cmp.Compare(a.saves, b.saves) })
		i := firstEndingAfter(s.gaps, least.start)
		s.gaps = slices.Delete(s.gaps, i, i+1)
	}
}

// firstEndingAfter returns the index of the first gap that holds key or lies beyond it.
func firstEndingAfter(gaps []gap, key []byte) int {
	return sort.Search(len(gaps), func(i int) bool { return bytes.Compare(gaps[i].limit, key) > 0 })
}

// successor returns the least key above key.
func successor(key []byte) []byte { return slices.Concat(key, []byte{0}) }

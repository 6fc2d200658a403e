// Package topk finds the heaviest items of a stream in fixed memory, with the Space-Saving algorithm
// (Metwally, Agrawal and El Abbadi, 2005) and exponential decay.
//
// With w as an item's true weight, decayed like the counts, a Sketch of size k guarantees:
//
//  1. For a tracked item, Count - Error <= w <= Count.
//  2. For any other item, w <= Floor.
//  3. Error and Floor are at most Total / k, so every item above that share is tracked.
//
// Items are told apart by their 64-bit hash alone. A sketch is a few flat arrays: at the sizes used here,
// scanning them is faster than the paper's linked buckets or a heap with a map.
package topk

import (
	"bytes"
	"cmp"
	"slices"
)

// Item is one tracked item.
type Item struct {
	Hash  uint64  `json:"hash"`
	Group string  `json:"group"` // a namespace for Name, such as a bucket
	Name  []byte  `json:"name"`
	Count float64 `json:"count"` // an upper bound on its weight
	Error float64 `json:"error"` // by how much Count may be too high
}

// Least returns a lower bound on the item's weight.
func (it Item) Least() float64 { return it.Count - it.Error }

// Sketch tracks the heaviest items. It is not safe for concurrent use.
type Sketch struct {
	tags   []byte // the low byte of each hash, which a few vector instructions can search
	hashes []uint64
	counts []float64
	rest   []details
	order  []int // the slots, heaviest first as of the last Summary, so that the next has little to sort
	total  float64
	least  float64 // no count is lower
	next   int     // where the search for a count equal to least continues
}

// details is the part of an item that Add does not scan.
type details struct {
	group string
	name  []byte
	error float64
}

// New returns a sketch that tracks up to k items; k must be positive.
func New(k int) *Sketch {
	return &Sketch{tags: make([]byte, 0, k), hashes: make([]uint64, 0, k), counts: make([]float64, 0, k), rest: make([]details, 0, k)}
}

// Add counts an item with a positive weight. It copies name, into memory that it reuses.
func (s *Sketch) Add(hash uint64, group string, name []byte, weight float64) {
	s.total += weight
	at := s.find(hash)
	if at < 0 {
		at = s.evict()
		d := &s.rest[at]
		s.tags[at], s.hashes[at] = byte(hash), hash
		d.group = group
		d.name = append(d.name[:0], name...)
		d.error = s.counts[at]
	}
	s.counts[at] += weight
}

// find returns the slot of an item, or -1.
func (s *Sketch) find(hash uint64) int {
	for at := 0; ; at++ {
		skip := bytes.IndexByte(s.tags[at:], byte(hash))
		if skip < 0 {
			return -1
		}
		at += skip
		if s.hashes[at] == hash {
			return at
		}
	}
}

// evict returns a free slot, or else that of a lightest item. Under an even load many items are equally
// light, so one search for the minimum serves many evictions.
func (s *Sketch) evict() int {
	if n := len(s.hashes); n < cap(s.hashes) {
		s.tags = s.tags[:n+1]
		s.hashes = s.hashes[:n+1]
		s.counts = s.counts[:n+1]
		s.rest = s.rest[:n+1]
		s.order = append(s.order, n)
		return n
	}
	if skip := slices.Index(s.counts[s.next:], s.least); skip >= 0 {
		s.next += skip
		return s.next
	}
	at, least := 0, s.counts[0]
	for i, c := range s.counts {
		if c < least {
			at, least = i, c
		}
	}
	s.next, s.least = at, least
	return at
}

// Decay halves all weights. If it is called once a second, the counts right after it are rates per second,
// averaged over the last few seconds.
func (s *Sketch) Decay() {
	s.total /= 2
	s.least /= 2
	for i := range s.counts {
		s.counts[i] /= 2
		s.rest[i].error /= 2
	}
}

// Summary is a copy of a sketch's contents.
type Summary struct {
	Items []Item  `json:"items"` // heaviest first
	Total float64 `json:"total"` // the weight of all items, tracked or not
	Floor float64 `json:"floor"` // an upper bound on the weight of any item that is not listed
}

// Summary returns a copy that shares no memory with the sketch.
func (s *Sketch) Summary() Summary {
	out := Summary{Items: make([]Item, len(s.hashes)), Total: s.total}
	slices.SortFunc(s.order, func(a, b int) int {
		if s.counts[a] != s.counts[b] {
			return cmp.Compare(s.counts[b], s.counts[a])
		}
		return cmp.Compare(s.hashes[a], s.hashes[b])
	})
	size := 0
	for i := range s.rest {
		size += len(s.rest[i].name)
	}
	names := make([]byte, 0, size) // one allocation for all
	for i, at := range s.order {
		d := &s.rest[at]
		out.Items[i] = Item{Hash: s.hashes[at], Group: d.group, Count: s.counts[at], Error: d.error}
		if d.name != nil {
			names = append(names, d.name...)
			out.Items[i].Name = slices.Clip(names[len(names)-len(d.name):])
		}
	}
	if len(s.counts) == cap(s.counts) {
		out.Floor = slices.Min(s.counts)
	}
	return out
}

func heaviestFirst(a, b Item) int {
	return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Hash, b.Hash))
}

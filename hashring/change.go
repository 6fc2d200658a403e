package hashring

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// A change is the encoded difference between two ring states; most commands touch only a few of up to
// thousands of partitions. A state is sent or saved as a change if the receiver has
// the older state, and in full otherwise.
//
// A change carries the result of commands, not the commands. So it does not depend on how the receiver's
// build applies them, it can cover several commands, and it also applies to any state between the two. Sum
// verifies the result.
type change struct {
	From uint64 `json:"from"` // the older state's version
	Sum  uint64 `json:"sum"`  // Ring.Sum of the newer one
	// State is the newer state, with only the new or changed entries in its lists.
	State   State    `json:"state"`
	At      []uint32 `json:"at,omitempty"`      // the numbers of State.Partitions, ascending
	Dropped []string `json:"dropped,omitempty"` // names of deleted buckets
	// Terms lists further changed partitions in a compact form.
	Terms []termChange `json:"terms,omitempty"`
	// SameTokens means that there are tokens, which have not changed. Otherwise State has all of them.
	SameTokens bool `json:"same_tokens,omitempty"`
}

// ErrNotFollowed means that a change does not apply to the known ring, so the caller needs the full state.
var ErrNotFollowed = errors.New("the ring change does not follow the known ring")

// Change encodes the difference between r and old, an ancestor of r. It decodes and checks the result,
// because an unreadable saved change would prevent the node from starting.
func (r *Ring) Change(old *Ring) ([]byte, error) {
	if !r.descendsFrom(old) {
		return nil, fmt.Errorf("%w: ring %d", ErrNotFollowed, r.Version)
	}
	c := change{From: old.Version, Sum: r.Sum(), State: *r.State}
	c.State.Stores = nil
	c.State.Partitions = nil
	c.State.Buckets = nil
	c.State.FormerStarts = startsNotIn(r.FormerStarts, old.FormerStarts)
	if len(r.Tokens) > 0 && r.KeptTokens(old) {
		c.State.Tokens, c.SameTokens = nil, true
	}
	if !r.KeptStores(old) {
		for i := range r.Stores {
			if was, ok := old.Store(r.Stores[i].SID); !ok || *was != r.Stores[i] {
				c.State.Stores = append(c.State.Stores, r.Stores[i])
			}
		}
	}
	terms := map[term]int{}
	for p := range r.Partitions {
		switch existed := p < len(old.Partitions); {
		case r.Kept(uint32(p), old), existed && r.Partitions[p].same(&old.Partitions[p]):
		case existed && c.addTerm(terms, p, &old.Partitions[p], &r.Partitions[p]):
		default:
			c.At, c.State.Partitions = append(c.At, uint32(p)), append(c.State.Partitions, r.Partitions[p])
		}
	}
	if !r.KeptBuckets(old) {
		c.State.Buckets = maps.Clone(r.Buckets)
		maps.DeleteFunc(c.State.Buckets, func(name string, b Bucket) bool { return old.Buckets[name] == b })
		for _, name := range sortedKeys(old.Buckets) {
			if _, ok := r.Buckets[name]; !ok {
				c.Dropped = append(c.Dropped, name)
			}
		}
	}
	b, err := encode(changeFormat, MaxStateBytes, c)
	if err != nil {
		return nil, err
	}
	var back change
	if err := decode(changeFormat, MaxStateBytes, b, &back); err != nil {
		return nil, err
	}
	return b, back.check(r.State)
}

// Follow applies changes in order and returns the resulting ring, or r if none is newer. Each change must
// begin at or before the end of the previous one. It fails with ErrNotFollowed or ErrMalformed.
func (r *Ring) Follow(changes [][]byte) (*Ring, error) {
	if r == nil {
		return nil, fmt.Errorf("%w: none is known", ErrNotFollowed)
	}
	next := *r.State
	next.Stores = slices.Clone(r.Stores)
	next.Partitions = slices.Clone(r.Partitions)
	next.Buckets = maps.Clone(r.Buckets)
	sum := uint64(0)
	for _, b := range changes {
		var c change
		if err := decode(changeFormat, MaxStateBytes, b, &c); err != nil {
			return nil, fmt.Errorf("ring change: %w", err)
		}
		if c.State.Version <= next.Version {
			continue
		}
		if err := next.take(&c); err != nil {
			return nil, err
		}
		sum = c.Sum
	}
	if next.Version == r.Version {
		return r, nil
	}
	ring := r.Next(&next)
	if ring.Sum() != sum {
		return nil, fmt.Errorf("%w: ring %d has the wrong checksum when derived from ring %d", ErrNotFollowed, next.Version, r.Version)
	}
	return ring, nil
}

// take applies c in place, so s must not share its lists.
func (s *State) take(c *change) error {
	if c.From > s.Version {
		return fmt.Errorf("%w: it begins at ring %d, ring %d is known", ErrNotFollowed, c.From, s.Version)
	}
	if len(c.At) != len(c.State.Partitions) {
		return fmt.Errorf("ring change: %w: %d partitions but %d indices", ErrMalformed, len(c.State.Partitions), len(c.At))
	}
	next := c.State
	next.Stores = s.Stores
	next.Partitions = s.Partitions
	next.Buckets = s.Buckets
	next.FormerStarts = newestStarts(s.FormerStarts, startsNotIn(c.State.FormerStarts, s.FormerStarts))
	if c.SameTokens {
		next.Tokens = s.Tokens
	}
	*s = next
	for _, st := range c.State.Stores {
		if i, ok := s.StoreIndex(st.SID); ok {
			s.Stores[i] = st
		} else {
			s.Stores = slices.Insert(s.Stores, i, st)
		}
	}
	for i, p := range c.At {
		if int(p) == len(s.Partitions) {
			s.Partitions = append(s.Partitions, Partition{})
		}
		if int(p) >= len(s.Partitions) {
			return fmt.Errorf("ring change: %w: partition %d of %d", ErrMalformed, p, len(s.Partitions))
		}
		s.Partitions[p] = c.State.Partitions[i]
	}
	if err := s.takeTerms(c.Terms); err != nil {
		return err
	}
	if s.Buckets == nil {
		s.Buckets = map[string]Bucket{}
	}
	maps.Copy(s.Buckets, c.State.Buckets)
	for _, name := range c.Dropped {
		delete(s.Buckets, name)
	}
	return c.check(s)
}

// check runs State.Check on outcome, restricted to the changed partitions.
func (c *change) check(outcome *State) error {
	few := *outcome
	few.Partitions = slices.Clone(c.State.Partitions)
	for _, t := range c.Terms {
		for _, p := range t.At {
			few.Partitions = append(few.Partitions, outcome.Partitions[p])
		}
	}
	if err := few.Check(); err != nil {
		return fmt.Errorf("ring change: %w: %w", ErrMalformed, err)
	}
	return nil
}

// sums caches the parts of Ring.Sum, so that the next ring rehashes only what changed.
type sums struct {
	stores, buckets uint64
	tokens          uint64 // 0 if there are none, as in builds that know no tokens
	partitions      []uint64
}

// Sum returns a checksum of the whole state. It is the same on every node.
func (r *Ring) Sum() uint64 {
	s := r.sums
	top := *r.State
	top.Stores = nil
	top.Partitions = nil
	top.Buckets = nil
	top.Tokens = nil
	var partitions uint64
	for _, one := range s.partitions {
		partitions += one
	}
	return sumOf(0, []any{top, s.stores, s.buckets + s.tokens, partitions})
}

// sumsAfter computes r's sums, reusing those of old for unchanged parts.
func (r *Ring) sumsAfter(old *Ring) *sums {
	if old != nil && old.sums == nil {
		old = nil
	}
	s := &sums{partitions: make([]uint64, len(r.Partitions))}
	if r.KeptStores(old) {
		s.stores = old.sums.stores
	} else {
		s.stores = sumOf(0, r.Stores)
	}
	if r.KeptBuckets(old) {
		s.buckets = old.sums.buckets
	} else {
		s.buckets = sumOf(0, r.Buckets)
	}
	if r.KeptTokens(old) {
		s.tokens = old.sums.tokens
	} else if len(r.Tokens) > 0 {
		s.tokens = sumOf(0, r.Tokens)
	}
	for p := range r.Partitions {
		if r.Kept(uint32(p), old) {
			s.partitions[p] = old.sums.partitions[p]
		} else {
			s.partitions[p] = sumOf(p, &r.Partitions[p])
		}
	}
	return s
}

// sumOf hashes the canonical encoding of v together with its index.
func sumOf(at int, v any) uint64 {
	text, err := json.Marshal(v)
	if err != nil {
		return 0 // a state that cannot be encoded is neither sent nor saved
	}
	sum := sha256.Sum256(binary.BigEndian.AppendUint32(text, uint32(at)))
	return binary.BigEndian.Uint64(sum[:])
}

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

// A change is what a ring state has that an older one has not, encoded: most commands touch
// a few partitions of thousands. States are sent and saved as changes where the older one is
// known there (from FeatureMoves on), and whole where it is not.
//
// A change is not the command that made it: it carries the outcome, so that it needs no
// build that applies commands alike, several commands are one change, and whoever is between
// the two states may take it as well. Sum says whether the outcome is right.
type change struct {
	From uint64 `json:"from"` // the older state's version
	Sum  uint64 `json:"sum"`  // Ring.Sum of the newer one
	// State is the newer one, but for its lists, which have only what is not in the older one.
	State   State    `json:"state"`
	At      []uint32 `json:"at,omitempty"`      // which partitions State.Partitions are, rising
	Dropped []string `json:"dropped,omitempty"` // buckets, by name
	// Terms are further partitions, in a short form.
	Terms []termChange `json:"terms,omitempty"`
}

// ErrNotFollowed is a change that does not lead from the ring there is to the one that it
// names: the whole state is needed.
var ErrNotFollowed = errors.New("the ring change does not follow the known ring")

// Change gives what r has that old has not, an older ring that r has come of. It has been
// read back: a saved change that nobody can take would keep the node from starting.
func (r *Ring) Change(old *Ring) ([]byte, error) {
	if !r.cameOf(old) {
		return nil, fmt.Errorf("%w: ring %d", ErrNotFollowed, r.Version)
	}
	c := change{From: old.Version, Sum: r.Sum(), State: *r.State}
	c.State.Stores, c.State.Partitions, c.State.Buckets = nil, nil, nil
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

// Follow takes changes, each of which begins where the one before ends or earlier, and gives
// the ring after the last of them; r itself when it is as new. Errors: ErrNotFollowed,
// ErrMalformed.
func (r *Ring) Follow(changes [][]byte) (*Ring, error) {
	if r == nil {
		return nil, fmt.Errorf("%w: none is known", ErrNotFollowed)
	}
	next := *r.State
	next.Stores, next.Partitions, next.Buckets = slices.Clone(r.Stores), slices.Clone(r.Partitions), maps.Clone(r.Buckets)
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
		return nil, fmt.Errorf("%w: ring %d comes out otherwise from ring %d", ErrNotFollowed, next.Version, r.Version)
	}
	return ring, nil
}

// take works on s's own lists.
func (s *State) take(c *change) error {
	if c.From > s.Version {
		return fmt.Errorf("%w: it begins at ring %d, ring %d is known", ErrNotFollowed, c.From, s.Version)
	}
	if len(c.At) != len(c.State.Partitions) {
		return fmt.Errorf("ring change: %w: %d partitions at %d places", ErrMalformed, len(c.State.Partitions), len(c.At))
	}
	next := c.State
	next.Stores, next.Partitions, next.Buckets = s.Stores, s.Partitions, s.Buckets
	*s = next
	for _, st := range c.State.Stores {
		if i, ok := s.find(st.SID); ok {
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

// check holds the partitions that have changed against the rules, as if outcome had no others.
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

// sums are what Ring.Sum is made of, so that the next ring's takes only what has changed.
type sums struct {
	stores, buckets uint64
	partitions      []uint64
}

// Sum is a checksum of the whole state, the same on every node.
func (r *Ring) Sum() uint64 {
	s := r.sums
	if s == nil {
		s = r.sumsAfter(nil)
	}
	top := *r.State
	top.Stores, top.Partitions, top.Buckets = nil, nil, nil
	var partitions uint64
	for _, one := range s.partitions {
		partitions += one
	}
	return sumOf(0, []any{top, s.stores, s.buckets, partitions})
}

// sumsAfter computes what r has not kept of old.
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
	for p := range r.Partitions {
		if r.Kept(uint32(p), old) {
			s.partitions[p] = old.sums.partitions[p]
		} else {
			s.partitions[p] = sumOf(p, &r.Partitions[p])
		}
	}
	return s
}

// sumOf is of the one form in which v is written, and of its place.
func sumOf(at int, v any) uint64 {
	text, err := json.Marshal(v)
	if err != nil {
		return 0 // a state that cannot be encoded is neither sent nor saved
	}
	sum := sha256.Sum256(binary.BigEndian.AppendUint32(text, uint32(at)))
	return binary.BigEndian.Uint64(sum[:])
}

package hashring

import (
	"maps"
	"slices"
)

// Ring is a State with what lookups need, computed once. It is immutable and safe
// for any number of readers; no method but PreferenceString, Widths and Fallbacks allocates.
type Ring struct {
	*State
	stores    map[SID]*Store
	nodes     map[string]*Store // stores that are not retired, by node name
	buckets   map[string]*Bucket
	ids       map[BucketID]*Bucket
	standings []standing       // per partition
	lists     [][]int          // replica lists as indices into Stores, for walks
	joint     map[uint32][]SID // members, of partitions in a joint configuration
	since     since
	sums      *sums // from FeatureMoves on

	fixedWidths uint32 // the n of all buckets but State.Resizing, as a set of bits
}

// since are the ring versions with which something was last new to this node.
type since struct {
	stores, buckets uint64
	partitions      []uint64
}

// NewRing computes the lookups of s; nil stands for the empty state.
func NewRing(s *State) *Ring { return (*Ring)(nil).Next(s) }

// Next is NewRing(s) for a state that has come of r's: what is as it was is not computed
// again. r may be nil.
func (r *Ring) Next(s *State) *Ring {
	if s == nil {
		s = &State{}
	}
	if r == nil {
		r = &Ring{State: &State{}}
	}
	next := &Ring{State: s, since: since{stores: r.since.stores, buckets: r.since.buckets}}
	if next.stores, next.nodes = r.stores, r.nodes; r.stores == nil || !slices.Equal(r.Stores, s.Stores) {
		next.findStores()
	}
	next.buckets, next.ids, next.fixedWidths = r.buckets, r.ids, r.fixedWidths
	if r.buckets == nil || r.Resizing != s.Resizing || !maps.Equal(r.Buckets, s.Buckets) {
		next.findBuckets()
	}
	next.findPartitions(r)
	if s.Feature >= FeatureMoves {
		next.sums = next.sumsAfter(r)
	}
	return next
}

func (r *Ring) findStores() {
	r.since.stores = r.Version
	r.stores, r.nodes = make(map[SID]*Store, len(r.Stores)), make(map[string]*Store, len(r.Stores))
	for i := range r.Stores {
		st := &r.Stores[i]
		r.stores[st.SID] = st
		if st.State != StoreRetired {
			r.nodes[st.Node] = st
		}
	}
}

func (r *Ring) findBuckets() {
	r.since.buckets, r.fixedWidths = r.Version, 0
	r.buckets, r.ids = make(map[string]*Bucket, len(r.Buckets)), make(map[BucketID]*Bucket, len(r.Buckets))
	for name, b := range r.Buckets {
		r.buckets[name] = &b
		r.ids[b.ID] = &b
		if r.Resizing == 0 || b.ID != r.Resizing {
			r.fixedWidths |= 1 << b.N
		}
	}
}

// findPartitions computes the partitions that are not as old has them. What they are
// computed from is their entry and the states of stores.
func (r *Ring) findPartitions(old *Ring) {
	r.standings, r.since.partitions, r.lists = make([]standing, len(r.Partitions)), make([]uint64, len(r.Partitions)), make([][]int, len(r.Partitions))
	known := len(old.Partitions) == len(r.Partitions) && old.sameStates(r.State)
	keptStores := r.KeptStores(old)
	for p := range r.Partitions {
		part := &r.Partitions[p]
		if known && old.Partitions[p].same(part) {
			r.standings[p], r.since.partitions[p] = old.standings[p], old.since.partitions[p]
		} else {
			r.standings[p], r.since.partitions[p] = standingOf(r.State, part), r.Version
		}
		if keptStores && r.Kept(uint32(p), old) {
			r.lists[p] = old.lists[p]
		} else {
			r.lists[p] = r.indices(part.Replicas)
		}
		if c := part.Strong; c != nil && len(c.Sets) > 1 {
			if r.joint == nil {
				r.joint = map[uint32][]SID{}
			}
			r.joint[uint32(p)] = c.Members()
		}
	}
}

// Kept tells whether partition p, and what its owners are to it, is as old has it, an older
// ring that this one has come of: whoever has followed that one need not look at p again. It
// may say no where nothing has changed.
func (r *Ring) Kept(p uint32, old *Ring) bool {
	return r.cameOf(old) && r.since.partitions[p] <= old.Version
}

// KeptStores tells the same of all stores.
func (r *Ring) KeptStores(old *Ring) bool { return r.cameOf(old) && r.since.stores <= old.Version }

// KeptBuckets tells the same of all buckets, and of whose n is being changed.
func (r *Ring) KeptBuckets(old *Ring) bool { return r.cameOf(old) && r.since.buckets <= old.Version }

func (r *Ring) cameOf(old *Ring) bool { return old != nil && old.Version < r.Version }

// Deleted tells whether the bucket with this id was certainly deleted (D10). An id is the ring
// version of the bucket's creation. So the ring may also lack a bucket because that is newer,
// or because a recovery lost the version that created it.
func (r *Ring) Deleted(id BucketID) bool {
	_, exists := r.BucketByID(id)
	lost := r.RecoveredFrom < uint64(id) && uint64(id) < r.Group
	return !exists && !lost && uint64(id) <= r.Version
}

// Majority of n stores.
func Majority(n int) int { return n/2 + 1 }

// HasRing tells that the first ring has been made.
func (r *Ring) HasRing() bool { return len(r.Partitions) > 0 }

// PartitionOf gives the partition of a key's hash; 0 while there is no ring.
func (r *Ring) PartitionOf(hash uint64) uint32 { return PartitionOf(hash, len(r.Partitions)) }

// Bucket finds a bucket by name.
func (r *Ring) Bucket(name string) (*Bucket, bool) {
	b, ok := r.buckets[name]
	return b, ok
}

// BucketByID finds a bucket by the id that storage keys and messages carry.
func (r *Ring) BucketByID(id BucketID) (*Bucket, bool) {
	b, ok := r.ids[id]
	return b, ok
}

// Store finds a registered store, retired ones included.
func (r *Ring) Store(sid SID) (*Store, bool) {
	st, ok := r.stores[sid]
	return st, ok
}

// StoreByNode finds the store that runs under a node name, retired ones excluded.
func (r *Ring) StoreByNode(name string) (*Store, bool) {
	st, ok := r.nodes[name]
	return st, ok
}

// Owners are the first n stores of p's replica list, whatever their role, and behind them
// the one that is getting a place of theirs: those that a write is sent to. Which of them
// count is Full, and Roles. Shared: do not write to it.
func (r *Ring) Owners(p uint32, n int) []SID {
	if int(p) >= len(r.Partitions) {
		return nil
	}
	list := r.Partitions[p].Replicas
	n = max(0, min(n, len(list)))
	if wide := r.standings[p].wide; wide != nil {
		return wide[n].owners
	}
	return list[:n:n]
}

// Fallbacks are the stand-ins of one partition, found anew: see StandIns.
func (r *Ring) Fallbacks(p uint32, n int) []SID { return r.StandIns().Of(p, n) }

// Owns tells whether sid is one of the first n owners of p.
func (r *Ring) Owns(p uint32, n int, sid SID) bool {
	for _, owner := range r.Owners(p, n) {
		if owner == sid {
			return true
		}
	}
	return false
}

const usualCapacity = 100

// weight is the store's capacity with its default.
func (s *Store) weight() int64 {
	if s.Capacity == 0 {
		return usualCapacity
	}
	return int64(s.Capacity)
}

// takesData tells whether a store may be given data it does not have yet.
func (s *Store) takesData() bool { return s.State != StoreDraining && s.State != StoreRetired }

// standsIn tells whether a store may be a fallback: what a suspect one says it has
// synced counts for nothing (D2).
func (s *Store) standsIn() bool { return s.takesData() && s.State.serves() }

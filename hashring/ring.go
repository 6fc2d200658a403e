package hashring

import (
	"maps"
	"slices"

	"github.com/quoratedb/quorate/internal/access"
	"github.com/quoratedb/quorate/protocol"
)

// Ring is a State with precomputed lookup tables. It is immutable and safe for concurrent use. Its lookups
// do not allocate, except for PreferenceString, Widths and Fallbacks.
type Ring struct {
	*State
	stores     map[SID]*Store
	nodes      map[string]*Store // stores that are not retired, by node name
	buckets    map[string]*Bucket
	ids        map[BucketID]*Bucket
	roleTables []roleTable      // per partition
	lists      [][]int          // replica lists as indices into Stores, for walks
	joint      map[uint32][]SID // the members of each partition in a joint configuration
	since      since
	sums       *sums
	zoned      bool // an unretired store names a zone

	fixedWidths uint32 // bit set of the n of all buckets except State.Resizing
}

// since holds the ring version at which this node last saw each part change.
type since struct {
	stores, buckets, tokens uint64
	partitions              []uint64
}

// NewRing builds the lookup tables of s. A nil s is the empty state.
func NewRing(s *State) *Ring { return (*Ring)(nil).Next(s) }

// Next is like NewRing for a descendant of r's state, but reuses the tables of unchanged parts. r may be
// nil.
func (r *Ring) Next(s *State) *Ring {
	if s == nil {
		s = &State{}
	}
	if r == nil {
		r = &Ring{State: &State{}}
	}
	next := &Ring{State: s, since: since{stores: r.since.stores, buckets: r.since.buckets, tokens: r.since.tokens}}
	next.stores, next.nodes = r.stores, r.nodes
	next.zoned = r.zoned
	if r.stores == nil || !slices.Equal(r.Stores, s.Stores) {
		next.findStores()
	}
	next.buckets = r.buckets
	next.ids = r.ids
	next.fixedWidths = r.fixedWidths
	if r.buckets == nil || r.Resizing != s.Resizing || !maps.Equal(r.Buckets, s.Buckets) {
		next.findBuckets()
	}
	if !slices.EqualFunc(r.Tokens, s.Tokens, access.Token.Equal) {
		next.since.tokens = s.Version
	}
	next.findPartitions(r)
	next.sums = next.sumsAfter(r)
	return next
}

func (r *Ring) findStores() {
	r.since.stores = r.Version
	r.zoned = false
	r.stores, r.nodes = make(map[SID]*Store, len(r.Stores)), make(map[string]*Store, len(r.Stores))
	for i := range r.Stores {
		st := &r.Stores[i]
		r.stores[st.SID] = st
		if st.State != StoreRetired {
			r.nodes[st.Node] = st
			r.zoned = r.zoned || st.Zone != ""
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

// findPartitions builds the per-partition tables. It reuses those of old if neither the partition nor any
// store's state has changed.
func (r *Ring) findPartitions(old *Ring) {
	r.roleTables = make([]roleTable, len(r.Partitions))
	r.since.partitions = make([]uint64, len(r.Partitions))
	r.lists = make([][]int, len(r.Partitions))
	known := len(old.Partitions) == len(r.Partitions) && old.sameStates(r.State)
	keptStores := r.KeptStores(old)
	for p := range r.Partitions {
		part := &r.Partitions[p]
		if known && old.Partitions[p].same(part) {
			r.roleTables[p], r.since.partitions[p] = old.roleTables[p], old.since.partitions[p]
		} else {
			r.roleTables[p], r.since.partitions[p] = newRoleTable(r.State, part), r.Version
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

// Kept reports whether partition p and its owners' roles are unchanged since old, an ancestor of r. It may
// return false even if nothing changed.
func (r *Ring) Kept(p uint32, old *Ring) bool {
	return r.descendsFrom(old) && r.since.partitions[p] <= old.Version
}

// KeptStores is like Kept for the list of stores.
func (r *Ring) KeptStores(old *Ring) bool {
	return r.descendsFrom(old) && r.since.stores <= old.Version
}

// KeptBuckets is like Kept for the buckets and State.Resizing.
func (r *Ring) KeptBuckets(old *Ring) bool {
	return r.descendsFrom(old) && r.since.buckets <= old.Version
}

func (r *Ring) descendsFrom(old *Ring) bool { return old != nil && old.Version < r.Version }

// Deleted reports whether the bucket with this id was certainly deleted (D10). An id is the ring
// version of the bucket's creation. So the ring may also lack a bucket because that is newer,
// or because a recovery lost the version that created it.
func (r *Ring) Deleted(id BucketID) bool {
	_, exists := r.BucketByID(id)
	lost := r.RecoveredFrom < uint64(id) && uint64(id) < r.Group
	return !exists && !lost && uint64(id) <= r.Version
}

// Majority returns the size of a majority of n stores.
func Majority(n int) int { return n/2 + 1 }

// HasRing reports whether the first ring exists.
func (r *Ring) HasRing() bool { return len(r.Partitions) > 0 }

// PartitionOf returns the partition of a key's hash, or 0 if there is no ring yet.
func (r *Ring) PartitionOf(hash uint64) uint32 { return protocol.PartitionOf(hash, len(r.Partitions)) }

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

// Owners returns the stores that receive a write: the first n of p's replica list in any role, followed by
// the store to which one of their places is moving, if any. Filled and Roles say which of them count. The
// caller must not modify the result.
func (r *Ring) Owners(p uint32, n int) []SID {
	if int(p) >= len(r.Partitions) {
		return nil
	}
	list := r.Partitions[p].Replicas
	n = max(0, min(n, len(list)))
	if wide := r.roleTables[p].wide; wide != nil {
		return wide[n].owners
	}
	return list[:n:n]
}

// Fallbacks computes the fallbacks of one partition. Use FallbackCache for repeated lookups.
func (r *Ring) Fallbacks(p uint32, n int) []SID { return r.FallbackCache().Of(p, n) }

// Owns reports whether sid is one of the first n owners of p.
func (r *Ring) Owns(p uint32, n int, sid SID) bool {
	for _, owner := range r.Owners(p, n) {
		if owner == sid {
			return true
		}
	}
	return false
}

const usualCapacity = 100

// Weight returns the store's capacity, or the default if it is unset.
func (s *Store) Weight() int64 {
	if s.Capacity == 0 {
		return usualCapacity
	}
	return int64(s.Capacity)
}

// TakesData reports whether a store may receive new data.
func (s *Store) TakesData() bool { return s.State != StoreDraining && s.State != StoreRetired }

// canBeFallback reports whether a store may be a fallback. A suspect store may not, because its
// acknowledgements cannot be trusted (D2).
func (s *Store) canBeFallback() bool { return s.TakesData() && s.State.serves() }

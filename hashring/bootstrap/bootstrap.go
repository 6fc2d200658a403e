// Package bootstrap decides how a cluster is founded: which initiator a store promises to follow, when
// there are enough promises, and which store may found the cluster (PROTOCOLS.md, 1.1, rules B1 to B7). It
// is pure: the node sends the messages and persists the decisions. A model test runs the same code under
// random reordering, delays, message loss and crashes.
//
// # Steps
//
//  1. A node tries every --join address. If it sees enough stores and no cluster, and its store id is the lowest, it
//     becomes an initiator.
//  2. It promises itself to its own set, and asks the others for their promises.
//  3. It founds the cluster once enough stores have promised, each of which finds more than half of its own founders
//     among them.
//
// # Invariants
//
//  1. A store is promised to at most one set, and syncs that promise before it answers (B1).
//  2. Only the initiator's own word releases a store from its promise (B4).
//  3. An abandoned set is never founded, however late its messages arrive (B5).
//
// # The design that lost
//
// A promise that expires would spare the wait for a silent initiator. But that initiator may have founded the cluster,
// and the released stores would found a second one.
package bootstrap

import (
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// Promise is a store's commitment to one bootstrap set. A zero Set means no promise. The set's id becomes
// the cluster id.
type Promise struct {
	Set       hashring.SID
	Initiator hashring.SID
	Members   []hashring.SID // the stores that the initiator saw
}

// Given reports whether there is a promise.
func (p *Promise) Given() bool { return !p.Set.IsZero() }

// Store is the persistent bootstrap state of one store. The caller must make a change durable before it
// tells any peer.
type Store struct {
	SID     hashring.SID
	Cluster hashring.ClusterID // zero: none yet
	Promise Promise
}

// GaveUp reports whether this store, the initiator of p, can no longer found p's set. That releases the
// other stores from their promise (B5).
func (s *Store) GaveUp(p *Promise) bool { return s.Cluster.IsZero() && s.Promise.Set != p.Set }

// Bound reports whether an existing promise prevents the store from promising to the set initiated by by.
// It stays bound until the earlier initiator gives up (B4, B5).
func (s *Store) Bound(set, by hashring.SID) bool {
	p := &s.Promise
	switch {
	case !p.Given(), p.Set == set:
		return false
	case p.Initiator == s.SID:
		return by.Compare(s.SID) >= 0 // an initiator yields only to a lower id
	}
	return true
}

// Take promises to another store's set and reports whether it succeeded (B1, B4). released is the promise
// whose initiator has given up, if any.
func (s *Store) Take(p Promise, released Promise) bool {
	if !s.Cluster.IsZero() || s.Bound(p.Set, p.Initiator) && !s.free(released) {
		return false
	}
	if s.Promise.Set != p.Set {
		s.Promise = p
	}
	return true
}

// Initiate starts the store's own set, or continues the one it has started. It reports whether it
// succeeded.
func (s *Store) Initiate(p Promise, released Promise) bool {
	if !s.Cluster.IsZero() {
		return false
	}
	if s.Promise.Given() && s.Promise.Initiator == s.SID {
		return true
	}
	if s.Promise.Given() && !s.free(released) {
		return false
	}
	s.Promise = p
	return true
}

// free reports whether released is the store's current promise.
func (s *Store) free(released Promise) bool {
	return released.Given() && released.Set == s.Promise.Set || plant.Is(plant.BootstrapTwice)
}

// Found makes the set the store's cluster. It returns false if the store gave up the set while collecting
// promises (B5).
func (s *Store) Found(set hashring.SID) bool {
	own := s.Promise.Set == set && s.Promise.Initiator == s.SID
	if !s.Cluster.IsZero() || !own && !plant.Is(plant.BootstrapLate) {
		return false
	}
	s.Cluster = set
	return true
}

// Began reports whether this store founded its cluster.
func (s *Store) Began() bool {
	return s.Promise.Given() && s.Promise.Initiator == s.SID && s.Promise.Set == s.Cluster
}

// Join adopts an existing cluster. The store abandons its own set; otherwise it could mistake itself for
// the founder after a restart.
func (s *Store) Join(id hashring.ClusterID) bool {
	if !s.Cluster.IsZero() {
		return false
	}
	if s.Promise.Initiator == s.SID {
		s.Promise = Promise{}
	}
	s.Cluster = id
	return true
}

// Founders lists a node and the nodes at its --join addresses (B2).
type Founders struct {
	Count int            `json:"count"` // an address that has not answered yet counts as one
	Known []hashring.SID `json:"known"` // the stores found so far, including this one
}

// without returns the list with sid removed, if it is present.
func (f Founders) without(sid hashring.SID) Founders {
	known := slices.DeleteFunc(slices.Clone(f.Known), func(s hashring.SID) bool { return s == sid })
	return Founders{Count: f.Count - (len(f.Known) - len(known)), Known: known}
}

// majority reports whether has accepts more than half of the founders.
func (f Founders) majority(has func(hashring.SID) bool) bool {
	n := 0
	for _, sid := range f.Known {
		if has(sid) {
			n++
		}
	}
	return 2*n > f.Count || f.Count == 0
}

// Enough reports whether the stores that have promised may found a cluster (B3). There must be at least k
// of them, and they must include a majority of each one's founders. Stores that fail this test are removed
// repeatedly until the rest pass. given holds each store's founders; own holds the initiator's. A promise
// that names no founders does not count.
func Enough(k int, self hashring.SID, own Founders, given map[hashring.SID]*Founders) bool {
	in := make(map[hashring.SID]bool, len(given)+1)
	in[self] = true
	for sid := range given {
		in[sid] = true
	}
	has := func(sid hashring.SID) bool { return in[sid] }
	for left := true; left && !plant.Is(plant.BootstrapCount); {
		if !own.majority(has) {
			return false
		}
		left = false
		for sid, f := range given {
			if in[sid] && (f == nil || !f.majority(has)) {
				delete(in, sid)
				left = true
			}
		}
	}
	return len(in) >= k
}

// SameFounders reports whether two nodes have the same founders, as far as they know them. It ignores the two
// nodes themselves: a node need not list its own address, and always adds itself.
func SameFounders(a hashring.SID, fa Founders, b hashring.SID, fb Founders) bool {
	fa, fb = fa.without(a).without(b), fb.without(a).without(b)
	all := len(fa.Known)
	for _, sid := range fb.Known {
		if !slices.Contains(fa.Known, sid) {
			all++
		}
	}
	return fa.Count == fb.Count && all <= fa.Count
}

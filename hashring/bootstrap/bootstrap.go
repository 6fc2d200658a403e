// Package bootstrap decides how a cluster comes to be: who gives its promise to whom,
// when promises are enough, and who may found (PROTOCOLS.md, 1.1, rules B1 to B8). It is
// pure; node's lifecycle carries the messages and writes down what is decided here, and
// a test runs the same decisions under random orders, delays, losses and kills.
package bootstrap

import (
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// Promise is a store's word to take part in one bootstrap set. Without a set there is
// none. The set's id becomes the cluster's id.
type Promise struct {
	Set       hashring.SID
	Initiator hashring.SID
	Members   []hashring.SID // whom the initiator saw
}

// Given tells whether there is a promise.
func (p *Promise) Given() bool { return !p.Set.IsZero() }

// Store is what one store has written down. A change is durable before anybody hears
// of it.
type Store struct {
	SID     hashring.SID
	Cluster hashring.ClusterID // zero: none yet
	Promise Promise
}

// GaveUp tells whether this store, the initiator of p, can no longer found p's set (B5):
// it is what releases the others from their promise.
func (s *Store) GaveUp(p *Promise) bool { return s.Cluster.IsZero() && s.Promise.Set != p.Set }

// Bound tells whether the store's promise keeps it from promising to a set of by, unless
// the promise's initiator has given up (B4, B5).
func (s *Store) Bound(set, by hashring.SID) bool {
	p := &s.Promise
	switch {
	case !p.Given(), p.Set == set:
		return false
	case p.Initiator == s.SID:
		return by.Compare(s.SID) >= 0 // an initiator gives way to a lower id alone
	}
	return true
}

// Take gives the store's promise to a set of another store; released is the promise
// that its initiator has given up, if one. False: it stays as it was (B1, B4).
func (s *Store) Take(p Promise, released Promise) bool {
	if !s.Cluster.IsZero() || s.Bound(p.Set, p.Initiator) && !s.free(released) {
		return false
	}
	if s.Promise.Set != p.Set {
		s.Promise = p
	}
	return true
}

// Initiate begins a set of the store's own, or goes on with the one that it has begun.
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

// free tells whether released is the promise that the store has now.
func (s *Store) free(released Promise) bool {
	return released.Given() && released.Set == s.Promise.Set || plant.Is(plant.BootstrapTwice)
}

// Found makes the set the store's cluster. False: the store gave the set up while it
// asked the others (B5).
func (s *Store) Found(set hashring.SID) bool {
	own := s.Promise.Set == set && s.Promise.Initiator == s.SID
	if !s.Cluster.IsZero() || !own && !plant.Is(plant.BootstrapLate) {
		return false
	}
	s.Cluster = set
	return true
}

// Began tells whether the store's cluster is one that it founded itself.
func (s *Store) Began() bool {
	return s.Promise.Given() && s.Promise.Initiator == s.SID && s.Promise.Set == s.Cluster
}

// Join makes an existing cluster the store's own. A set of its own is given up: a
// restart would take it for the beginning of the cluster.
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

// Founders is the list of one node: itself and the nodes at its --join addresses (B2).
type Founders struct {
	Count int            `json:"count"` // an address that led to nobody yet counts as one
	Known []hashring.SID `json:"known"` // those that were found, the store itself included
}

// without is the same list for somebody who may not belong to it.
func (f Founders) without(sid hashring.SID) Founders {
	known := slices.DeleteFunc(slices.Clone(f.Known), func(s hashring.SID) bool { return s == sid })
	return Founders{Count: f.Count - (len(f.Known) - len(known)), Known: known}
}

// majority tells whether more than half of the founders are among the stores.
func (f Founders) majority(has func(hashring.SID) bool, missing int) bool {
	n := -missing
	for _, sid := range f.Known {
		if has(sid) {
			n++
		}
	}
	return 2*n > f.Count || f.Count == 0
}

// Enough tells whether the stores that gave their promise may found a cluster (B3): at
// least k of them, each of which finds more than half of its own founders among them.
// Stores that do not are left out, and then perhaps others. given has the founders of
// each; own are the initiator's, which also stand for a store that told none.
func Enough(k int, self hashring.SID, own Founders, given map[hashring.SID]*Founders) bool {
	in := make(map[hashring.SID]bool, len(given)+1)
	in[self] = true
	for sid := range given {
		in[sid] = true
	}
	has := func(sid hashring.SID) bool { return in[sid] }
	for left := true; left && !plant.Is(plant.BootstrapCount); {
		if !own.majority(has, 0) {
			return false
		}
		left = false
		for sid, f := range given {
			if f == nil {
				other := own.without(self)
				f = &other
			}
			if in[sid] && !f.majority(has, 0) {
				delete(in, sid)
				left = true
			}
		}
	}
	return len(in) >= k
}

// AnyEnough tells whether every k of the members include more than half of the founders
// of self, whether or not self belongs to them. Only then may self promise to an
// initiator of an older build, which counts promises and nothing else (B8).
func (f Founders) AnyEnough(k int, self hashring.SID, members []hashring.SID) bool {
	has := func(sid hashring.SID) bool { return slices.Contains(members, sid) }
	missing := max(len(members)-k, 0)
	return f.majority(has, missing) && f.without(self).majority(has, missing) || plant.Is(plant.BootstrapOld)
}

// Alike tells whether two nodes have one list of founders, as far as they know them.
// Whether they count themselves does not matter: a node need not name itself, and one
// outside the list adds itself to it.
func Alike(a hashring.SID, fa Founders, b hashring.SID, fb Founders) bool {
	fa, fb = fa.without(a).without(b), fb.without(a).without(b)
	all := len(fa.Known)
	for _, sid := range fb.Known {
		if !slices.Contains(fa.Known, sid) {
			all++
		}
	}
	return fa.Count == fb.Count && all <= fa.Count
}

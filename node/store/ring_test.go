package store

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/quoratedb/quorate/hashring"
)

// ringWith has the store registered under a start.
func ringWith(sid hashring.SID, version uint64, at Start) *hashring.State {
	return &hashring.State{
		Version:  version,
		Cluster:  hashring.ClusterID{9},
		Feature:  hashring.FeatureMin,
		Replicas: 1,
		Stores: []hashring.Store{{
			SID: sid, Node: "n1", Boot: at.Boot, Nonce: at.Nonce, State: hashring.StoreUp, FeatureMax: hashring.FeatureMax}},
	}
}

// ringAt returns a large ring in which one store changes with each version.
func ringAt(v uint64) *hashring.State {
	st := ringWith(hashring.SID{1}, v, Start{Boot: v, Nonce: 1})
	st.Buckets = map[string]hashring.Bucket{}
	for id := range hashring.BucketID(20) {
		name := fmt.Sprint("b", id)
		st.Buckets[name] = hashring.Bucket{ID: id + 1, Name: name, Mode: hashring.Eventual, Conflict: hashring.LWW, N: 1}
	}
	return st
}

// The ring is saved incrementally and rewritten before the changes outgrow it.
func TestRingIsSavedByChanges(t *testing.T) {
	dir := t.TempDir()
	s := openAt(t, dir)
	ring := hashring.NewRing(ringAt(100))
	if err := s.SaveRingState(ring.State); err != nil {
		t.Fatal(err)
	}
	most := 0
	for v := uint64(101); v < 150; v++ {
		next := ring.Next(ringAt(v))
		change, err := next.Change(ring)
		if err == nil {
			err = s.SaveRingChange(next.State, ring.Version, change)
		}
		if err != nil {
			t.Fatal(err)
		}
		ring = next
		if v%10 == 0 {
			shut(t, s)
			s = openAt(t, dir)
		}
		if st, err := s.RingState(); err != nil || !reflect.DeepEqual(st, ring.State) {
			t.Fatalf("saved %+v, found %+v, %v", ring.State, st, err)
		}
		most = max(most, s.ring.changes)
		if s.ring.changed > s.ring.whole {
			t.Fatalf("%d bytes of changes beside %d", s.ring.changed, s.ring.whole)
		}
	}
	if most == 0 {
		t.Fatal("no ring was saved as a change")
	}
	// If a change does not follow the saved version, the full state is saved.
	if err := s.SaveRingChange(ringAt(160), 155, []byte("a change")); err != nil || s.ring.changes != 0 {
		t.Fatalf("got error %v and %d saved changes, want the full state saved and 0 changes", err, s.ring.changes)
	}
	if st, err := s.RingState(); err != nil || st.Version != 160 {
		t.Fatalf("got ring %+v, %v; want version 160", st, err)
	}
	shut(t, s)
}

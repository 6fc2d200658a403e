package hashring

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"pgregory.net/rapid"
)

// From any ring of a history, the later or overlapping changes lead to the newest ring and never to a
// different one.
func TestChangesLeadToTheSameState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := newHistoryWith(t, rapid.Bool().Draw(t, "strong"))
		rings := []*Ring{NewRing(h.s)} // one node's, which takes several commands at once now and then
		all := []*State{h.s}           // every state there was
		var changes [][]byte
		for step := range rapid.IntRange(1, 30).Draw(t, "steps") {
			h.step(t, uint64(step)*3+100)
			if h.s != all[len(all)-1] {
				all = append(all, h.s)
			}
			last := rings[len(rings)-1]
			if h.s.Version == last.Version || rapid.IntRange(0, 3).Draw(t, "gather") == 0 {
				continue
			}
			next := last.Next(h.s)
			b, err := next.Change(last)
			if err != nil {
				t.Fatal(err)
			}
			rings, changes = append(rings, next), append(changes, b)
		}
		newest := rings[len(rings)-1]
		for i, r := range rings {
			got, err := NewRing(r.State).Follow(changes[rapid.IntRange(0, i).Draw(t, "from"):])
			if err != nil || !bytes.Equal(encoded(t, got.State), encoded(t, newest.State)) {
				t.Fatalf("from ring %d to %d: %v", r.Version, newest.Version, err)
			}
			if i < len(changes)-1 {
				if _, err := r.Follow(changes[i+1:]); !errors.Is(err, ErrNotFollowed) {
					t.Fatalf("a change is missing after ring %d: %v", r.Version, err)
				}
			}
		}
		for _, s := range all { // states between two of the node's
			got, err := NewRing(s).Follow(changes)
			if err == nil && s.Version <= newest.Version && !bytes.Equal(encoded(t, got.State), encoded(t, newest.State)) ||
				err != nil && !errors.Is(err, ErrNotFollowed) && !errors.Is(err, ErrMalformed) {
				t.Fatalf("from ring %d to %d: %v", s.Version, newest.Version, err)
			}
		}
	})
}

// followed is the ring of the next state, however a node comes to it.
func followed(t *rapid.T, r *Ring, s *State) *Ring {
	next := r.Next(s)
	compareRings(t, next, NewRing(s))
	compareKept(t, r, next)
	mustFollow(t, r.State, s)
	return next
}

// mustFollow checks that the change from s to next produces next. A bad saved change would prevent a node
// from starting, so the tests check every command they apply.
func mustFollow(tb rapid.TB, s, next *State) {
	tb.Helper()
	if s == nil || s.Version == 0 || len(s.Stores)+len(next.Partitions) > 100 { // large ones take their time
		return
	}
	r := NewRing(s)
	b, err := r.Next(next).Change(r)
	if err != nil {
		tb.Fatal(err)
	}
	got, err := r.Follow([][]byte{b})
	if err != nil {
		tb.Fatalf("cannot follow the change %s: %v", b, err)
	}
	is, err := EncodeState(got.State)
	want, errWant := EncodeState(next)
	if err != nil || errWant != nil || !bytes.Equal(is, want) {
		tb.Fatalf("%s leads to another state: %v, %v\n%s\n%s", b, err, errWant, is, want)
	}
}

// The first strong bucket, activations and new primaries take a few bytes a partition.
func TestChangesOfPrimariesAreShort(t *testing.T) {
	const partitions = 256
	s := namedRing(t, partitions, 3, 0, "a", "b", "c")
	forAll := func(kind StrongKind, primary SID) Command {
		var all []StrongChange
		for p := range s.Partitions {
			all = append(all, StrongChange{Partition: uint32(p), Epoch: s.Partitions[p].Strong.Epoch, Kind: kind, Primary: primary})
		}
		return strongCommand(all...)
	}
	step := func(c Command) {
		t.Helper()
		old := NewRing(s)
		s = must(t, s, c)
		b, err := old.Next(s).Change(old)
		if err != nil || len(b) > 10*partitions {
			t.Fatalf("got a change of %d bytes, error %v; want at most %d bytes", len(b), err, 10*partitions)
		}
		if got, err := old.Follow([][]byte{b}); err != nil || !reflect.DeepEqual(got.Partitions, s.Partitions) {
			t.Fatalf("%s leads to another state: %v", b, err)
		}
		for was, wrong := range map[string]string{`"at":[0,`: `"at":[256,`, `"at":[`: `"at":[0,`, `"primary":"6`: `"primary":"0`} {
			if _, err := old.Follow([][]byte{bytes.Replace(b, []byte(was), []byte(wrong), 1)}); !errors.Is(err, ErrMalformed) {
				t.Errorf("%s instead of %s: %v", wrong, was, err)
			}
		}
	}
	step(strongBucketCommand("locks"))
	step(forAll(StrongActivate, SID{}))
	step(forAll(StrongPrimary, s.Stores[0].SID))
}

func FuzzFollow(f *testing.F) {
	s := must(f, nil, initCommand(3))
	old := NewRing(s)
	next := old.Next(must(f, s, registerCommand(storeOf("a", ""))))
	b, err := next.Change(old)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := old.Follow([][]byte{b})
		if err != nil && !errors.Is(err, ErrNotFollowed) && !errors.Is(err, ErrMalformed) {
			t.Fatal(err)
		}
		if err == nil {
			if err := r.Check(); err != nil {
				t.Fatal(err)
			}
		}
	})
}

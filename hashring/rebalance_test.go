package hashring

import (
	"errors"
	"testing"
)

func yes() *bool { b := true; return &b }
func no() *bool  { b := false; return &b }

func TestOperatorsPauseMoves(t *testing.T) {
	say := func(c Rebalance) Command { return Command{Kind: KindRebalance, Rebalance: &c} }
	s := movingRing(t, 3)
	s = must(t, s, say(Rebalance{Paused: yes()}))
	if !s.Paused || s.Accepted || s.Check() != nil {
		t.Errorf("paused %v, accepted %v, %v", s.Paused, s.Accepted, s.Check())
	}
	if _, err := s.Apply(s.Version+1, say(Rebalance{Paused: yes()})); !errors.Is(err, ErrSame) {
		t.Errorf("pausing twice: got %v, want ErrSame", err)
	}
	s = must(t, s, say(Rebalance{Paused: no(), Accepted: yes()}))
	if s.Paused || !s.Accepted {
		t.Errorf("paused %v, accepted %v", s.Paused, s.Accepted)
	}
	newcomer := storeOf("g", "")
	s = must(t, s, registerCommand(newcomer))
	if s.Accepted {
		t.Error("what was accepted did not count on the store that has joined")
	}
}

// Of two drains at once the second one is refused when only both are too many.
func TestDrainsLeaveEnoughStores(t *testing.T) {
	drain := func(name string) Command {
		return Command{Kind: KindSetStoreState, SetStoreState: &SetStoreState{SID: sidOf(name), State: StoreDraining}}
	}
	s := movingRing(t, 3) // of six stores
	for _, name := range []string{"a", "f", "b"} {
		s = must(t, s, drain(name))
	}
	if _, err := s.Apply(s.Version+1, drain("c")); !errors.Is(err, ErrNoRoom) {
		t.Errorf("two stores are left for three replicas: %v", err)
	}
	s = must(t, s, Command{Kind: KindSetStoreState, SetStoreState: &SetStoreState{SID: sidOf("f"), State: StoreUp}})
	s = must(t, s, drain("c"))
	if h := s.Holding(sidOf("c")); h != (Holding{Places: 1, Counted: 1}) || h.Drained() {
		t.Errorf("c holds %+v, want one counted place and not yet drained", h)
	}
	s = step(t, s, PlaceCopy, "c", "f")
	if h := s.Holding(sidOf("f")); h != (Holding{Coming: 1, Counted: 1}) {
		t.Errorf("f holds %+v, want one counted place that is coming", h)
	}
	s = step(t, step(t, s, PlaceJoint, "c", "f"), PlaceGone, "c", "f")
	if !s.Holding(sidOf("c")).Drained() {
		t.Errorf("c holds %+v after its place has moved, want it drained", s.Holding(sidOf("c")))
	}
}

func TestADrainAlone(t *testing.T) {
	drain := func(name string) Command {
		return Command{Kind: KindSetStoreState, SetStoreState: &SetStoreState{SID: sidOf(name), State: StoreDraining, Alone: true}}
	}
	s := movingRing(t, 3)
	s = must(t, s, drain("c"))
	for name, want := range map[string]error{"c": ErrSame, "a": ErrUnsettled} {
		if _, err := s.Apply(s.Version+1, drain(name)); !errors.Is(err, want) {
			t.Errorf("draining %s: got %v, want %v", name, err, want)
		}
	}
	for _, kind := range []PlaceKind{PlaceCopy, PlaceJoint, PlaceGone} {
		s = step(t, s, kind, "c", "f")
	}
	must(t, s, drain("a"))
}

func TestCapacityIsLimited(t *testing.T) {
	st := storeOf("a", "")
	st.Capacity = 200
	s := ringOf(t, 1, 1, 0, []Store{st})
	if err := s.Check(); err != nil {
		t.Error(err)
	}
	st.Capacity, st.Boot = MaxCapacity+1, 2
	if _, err := s.Apply(s.Version+1, registerCommand(st)); err == nil {
		t.Error("a capacity above the limit was accepted")
	}
}

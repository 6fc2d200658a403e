package hashring

import (
	"errors"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// movingRing has one partition with the stores a, b and c; d, e and f own
// nothing.
func movingRing(tb rapid.TB, replicas int) *State {
	tb.Helper()
	c := initCommand(replicas)
	s := must(tb, nil, c)
	first := &FirstRing{Partitions: 1}
	for _, name := range []string{"a", "b", "c", "d", "e", "f"} {
		st := storeOf(name, "")
		s = must(tb, s, registerCommand(st))
		if len(first.Stores) < replicas {
			first.Stores = append(first.Stores, st.SID)
		}
	}
	s = must(tb, s, Command{Kind: KindFirstRing, FirstRing: first})
	s.Partitions[0].Replicas = slices.Clone(first.Stores) // in the order of their names
	return s
}

// stepCommand is a step of partition 0 as it stands.
func stepCommand(s *State, kind PlaceKind, from, to string) Command {
	c := PlaceChange{Epoch: s.Partitions[0].PlanEpoch(), Kind: kind, From: sidOf(from)}
	if to != "" {
		c.To = sidOf(to)
	}
	if kind == PlaceJoint || kind == PlaceGone || kind == PlaceShorter {
		c.Session = s.Partitions[0].Session
	}
	return Command{Kind: KindPlaces, Places: &Places{[]PlaceChange{c}}}
}

func step(tb rapid.TB, s *State, kind PlaceKind, from, to string) *State {
	tb.Helper()
	s = must(tb, s, stepCommand(s, kind, from, to))
	if err := s.Check(); err != nil {
		tb.Fatalf("%s from %s to %s: %v", kind, from, to, err)
	}
	return s
}

// who shows owners and roles of the first n places.
func who(s *State, n int) (out string) {
	r := NewRing(s)
	for i, sid := range r.Owners(0, n) {
		out += string(sid[:1]) + " " + r.Roles(0, n)[i].String() + ", "
	}
	return out
}

func TestMove(t *testing.T) {
	s := movingRing(t, 3)
	for _, at := range []struct {
		kind PlaceKind
		want string
	}{
		{PlaceCopy, "a full, b full, c full, d building, "},
		{PlaceJoint, "a full, b full, c full, d joining, "},
		{PlaceGone, "a full, d full, c full, "},
	} {
		before := s
		s = step(t, s, at.kind, "b", "d")
		if got := who(s, 3); got != at.want {
			t.Errorf("after %s: got %q, want %q", at.kind, got, at.want)
		}
		if s.Partitions[0].Epoch != before.Partitions[0].Epoch+1 {
			t.Errorf("%s does not begin an epoch", at.kind)
		}
		if at.kind == PlaceGone {
			break
		}
		r := NewRing(s)
		if read, write := r.Quorum(0, 3); read != 2 || write != 2 || r.N(&Bucket{N: 3}, 0) != 3 {
			t.Errorf("%s: a moving place is not one: r %d, w %d", at.kind, read, write)
		}
		if got := who(s, 1); got != "a full, " {
			t.Errorf("%s: a bucket with n=1, that does not have the place: %s", at.kind, got)
		}
		if slices.Contains(r.Fallbacks(0, 3), sidOf("d")) {
			t.Errorf("%s: the newcomer stands in", at.kind)
		}
		if from, _ := r.Joint(0, 3); (from == sidOf("b")) != (at.kind == PlaceJoint) {
			t.Errorf("%s: %s shares its place", at.kind, from.Short())
		}
		if _, err := s.Apply(s.Version+1, purgeCommand(PurgeRound{
			Epoch:      s.Partitions[0].Epoch,
			Generation: 1,
			Clock:      Clock{{1, 5}},
		})); !errors.Is(err, ErrUnsettled) {
			t.Errorf("%s: a purge round goes on: %v", at.kind, err)
		}
		if aborted := step(t, s, PlaceAbort, "b",
			"d"); who(aborted, 3) != "a full, b full, c full, " || aborted.Partitions[0].Session != 0 {
			t.Errorf("%s, given up: %s", at.kind, who(aborted, 3))
		}
	}
	if s.Partitions[0].Session != 0 {
		t.Error("a session is left")
	}
}

// A move is cancelled if either store goes out of service, and the state stays valid.
func TestMoveEnds(t *testing.T) {
	for name, c := range map[string]struct {
		do   Command
		want string
	}{
		"from is suspect":  {stateCommand("b", StoreSuspect), "a full, b out, c full, "},
		"from is retired":  {stateCommand("b", StoreRetired), "a full, b out, c full, "},
		"to is suspect":    {stateCommand("d", StoreSuspect), "a full, b full, c full, "},
		"to is retired":    {stateCommand("d", StoreRetired), "a full, b full, c full, "},
		"from is replaced": {replaceCommand("b", "b2", nil), "a full, b building, c full, "},
		"to is replaced":   {replaceCommand("d", "d2", nil), "a full, b full, c full, "},
		"from drains":      {stateCommand("b", StoreDraining), "a full, b full, c full, d joining, "},
	} {
		s := movingRing(t, 3)
		s = step(t, step(t, s, PlaceCopy, "b", "d"), PlaceJoint, "b", "d")
		s = must(t, s, c.do)
		if err := s.Check(); err != nil {
			t.Errorf("%s: the state is invalid: %v", name, err)
		}
		if got := who(s, 3); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		if b, err := EncodeState(s); err != nil {
			t.Errorf("%s: cannot encode the state: %v", name, err)
		} else if _, err := DecodeState(b); err != nil {
			t.Errorf("%s: cannot decode the state: %v", name, err)
		}
	}
}

// A store that was receiving the only full owner's place keeps its data until it has handed it over,
// because it may have the only copy.
func TestMoveEndsWithTheOnlyOwner(t *testing.T) {
	for replicas, absent := range map[int]bool{1: true, 2: false} {
		s := must(t, step(t, movingRing(t, replicas), PlaceCopy, "a", "d"), stateCommand("a", StoreSuspect))
		if err := s.Check(); err != nil {
			t.Error(err)
		}
		part := &s.Partitions[0]
		if kept, left := slices.Contains(part.Absent,
			sidOf("d")), slices.Contains(part.Left, sidOf("d")); kept != absent || left == absent {
			t.Errorf("%d replicas: kept %v, left %v", replicas, kept, left)
		}
	}
}

func TestMoveRefusals(t *testing.T) {
	idle := movingRing(t, 3)
	copying := step(t, idle, PlaceCopy, "b", "d")
	joint := step(t, copying, PlaceJoint, "b", "d")
	absent := step(t, idle, PlaceRebuild, "b", "d")
	two := movingRing(t, 2)
	last := must(t, must(t, idle, stateCommand("b", StoreSuspect)), stateCommand("c", StoreSuspect))
	but := func(c Command, change func(*PlaceChange)) Command {
		change(&c.Places.Changes[0])
		return c
	}
	for name, c := range map[string]struct {
		state *State
		do    Command
		want  error
	}{
		"a second move in the list": {copying, stepCommand(copying, PlaceCopy, "a", "e"), ErrUnsettled},
		"from who has no place":     {idle, stepCommand(idle, PlaceCopy, "e", "d"), ErrStaleEpoch},
		"to who has one":            {idle, stepCommand(idle, PlaceCopy, "b", "c"), ErrSame},
		"to nobody":                 {idle, stepCommand(idle, PlaceCopy, "b", "x"), ErrUnknownStore},
		"to a draining store": {must(t, idle, stateCommand("d", StoreDraining)),
			stepCommand(idle, PlaceCopy, "b", "d"), ErrInvalid},
		"from a suspect store": {func() *State {
			return must(t, idle, stateCommand("b", StoreSuspect))
		}(), but(stepCommand(idle, PlaceCopy, "b", "d"), func(c *PlaceChange) { c.Epoch++ }), ErrUnsettled},
		"another epoch": {copying,
			but(stepCommand(copying, PlaceJoint, "b", "d"), func(c *PlaceChange) { c.Epoch-- }), ErrStaleEpoch},
		"the pass of another session": {copying,
			but(stepCommand(copying, PlaceJoint, "b", "d"), func(c *PlaceChange) { c.Session-- }), ErrStaleEpoch},
		"gone before joint":           {copying, stepCommand(copying, PlaceGone, "b", "d"), ErrUnsettled},
		"joint twice":                 {joint, stepCommand(joint, PlaceJoint, "b", "d"), ErrUnsettled},
		"another move's end":          {joint, stepCommand(joint, PlaceGone, "b", "e"), ErrStaleEpoch},
		"two are rebuilt at once":     {absent, stepCommand(absent, PlaceRebuild, "a", "e"), ErrUnsettled},
		"the only full owner's place": {last, stepCommand(last, PlaceRebuild, "a", "d"), ErrLastFull},
		"a silent store of two":       {two, stepCommand(two, PlaceRebuild, "a", "d"), ErrUnsettled},
		"a place for an absent store": {absent, stepCommand(absent, PlaceCopy, "a", "b"), ErrUnsettled},
		"a place for who has left": {step(t, copying, PlaceAbort, "b", "d"),
			stepCommand(step(t, copying, PlaceAbort, "b", "d"), PlaceCopy, "b", "d"), ErrUnsettled},
		"dropped, and never had any":   {idle, stepCommand(idle, PlaceDropped, "b", ""), ErrSame},
		"returned, and was never away": {idle, stepCommand(idle, PlaceReturned, "b", ""), ErrSame},
		"a purge beside one": {absent, purgeCommand(PurgeRound{
			Epoch:      absent.Partitions[0].Epoch,
			Generation: 1,
			Clock:      Clock{{1, 5}},
		}), ErrUnsettled},
	} {
		if next, err := c.state.Apply(c.state.Version+1, c.do); !errors.Is(err, c.want) {
			t.Errorf("%s: got error %v, want %v (a state was returned: %v)", name, err, c.want, next != nil)
		}
	}
}

// A store that was away is waited for until it has handed over, or is retired.
func TestAbsent(t *testing.T) {
	s := step(t, movingRing(t, 3), PlaceRebuild, "b", "d")
	if got := who(s, 3); got != "a full, d building, c full, " || !slices.Equal(s.Partitions[0].Absent, []SID{sidOf("b")}) {
		t.Fatalf("got %q with %v absent; want a and c full, d building and b absent", got, s.Partitions[0].Absent)
	}
	s = must(t, s, filledCommand(Place{0, s.Partitions[0].PlanEpoch(), sidOf("d"), s.Partitions[0].Session}))
	r := NewRing(s)
	if _, how := r.Unsettled(0); how != "absent" {
		t.Errorf("a purge round finds nobody missing: %q", how)
	}
	for name, c := range map[string]Command{
		"returned": stepCommand(s, PlaceReturned, "b", ""),
		"retired":  stateCommand("b", StoreRetired),
		"replaced": replaceCommand("b", "b2", nil),
	} {
		after := must(t, s, c)
		if err := after.Check(); err != nil {
			t.Errorf("%s: the state is invalid: %v", name, err)
		}
		if _, how := NewRing(after).Unsettled(0); how != "" {
			t.Errorf("%s: a purge round still waits: %q", name, how)
		}
		if left := slices.Contains(after.Partitions[0].Left, sidOf("b")); left != (name == "returned") { // V9
			t.Errorf("%s: it has yet to drop what it holds: %v", name, left)
		}
	}
}

// A silent store that lost the first place may have the only copy of keys in buckets with n=1.
func TestOnlyCopiesAreMissing(t *testing.T) {
	idle := movingRing(t, 3)
	idle = must(t, idle, Command{Kind: KindCreateBucket, CreateBucket: &Bucket{Name: "one", N: 1}})
	first := step(t, idle, PlaceRebuild, "a", "d")
	later := must(t, first, Command{Kind: KindCreateBucket, CreateBucket: &Bucket{Name: "later", N: 1}})
	for name, c := range map[string]struct {
		state  *State
		bucket string
		want   []SID
	}{
		"the first place":     {first, "one", []SID{sidOf("a")}},
		"more than one copy":  {first, DefaultBucket, nil},
		"another place":       {step(t, idle, PlaceRebuild, "b", "d"), "one", nil},
		"a bucket made since": {later, "later", nil},
		"one beside it":       {later, "one", []SID{sidOf("a")}},
		"handed over":         {step(t, first, PlaceReturned, "a", ""), "one", nil},
		"removed":             {must(t, first, stateCommand("a", StoreRetired)), "one", nil},
		"a retired store's":   {step(t, must(t, idle, stateCommand("a", StoreRetired)), PlaceRebuild, "a", "d"), "one", nil},
		"the place moves away": {step(t, step(t, step(t, full(t, first), PlaceCopy, "d", "e"), PlaceJoint, "d", "e"), PlaceGone, "d", "e"),
			"one", []SID{sidOf("a")}},
	} {
		b := c.state.Buckets[c.bucket]
		if got := NewRing(c.state).Missing(0, &b); !slices.Equal(got, c.want) {
			t.Errorf("%s: Missing = %v, want %v", name, got, c.want)
		}
	}
}

// full has the one building store of partition 0 filled.
func full(tb rapid.TB, s *State) *State {
	part := &s.Partitions[0]
	return must(tb, s, filledCommand(Place{0, part.PlanEpoch(), part.Building[0], part.Session}))
}

// Any sequence of steps leaves a valid state, and a place accepts its steps only in order.
func TestMovesAnyOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := movingRing(t, rapid.IntRange(1, 5).Draw(t, "replicas"))
		r := NewRing(s)
		names := []string{"a", "b", "c", "d", "e", "f"}
		for range 30 {
			from, to := rapid.SampledFrom(names).Draw(t, "from"), rapid.SampledFrom(names).Draw(t, "to")
			var c Command
			switch n := rapid.IntRange(1, 5).Draw(t, "n"); rapid.IntRange(-9, 9).Draw(t, "what") {
			case -9, -8, -7:
				c = nextResizeStep(s)
			case -6:
				c = resizeCommand(n)
			case -5:
				c = replicasCommand(n)
			case -4:
				c = Command{Kind: KindCreateBucket, CreateBucket: &Bucket{Name: "n" + to, N: n}}
			case -3:
				c = Command{Kind: KindUpdateBucket, UpdateBucket: &UpdateBucket{Name: DefaultBucket, W: &n}}
			case -2:
				c = growCommand(Place{0, s.Partitions[0].PlanEpoch(), sidOf(to), 0})
			case -1:
				if i, _ := s.StoreIndex(sidOf(from)); s.Stores[i].Successor.IsZero() {
					c = replaceCommand(from, from+"2", nil)
				}
			case 0:
				c = stateCommand(from, rapid.SampledFrom([]StoreState{StoreUp, StoreDown, StoreSuspect, StoreDraining,
					StoreRetired}).Draw(t, "state"))
			case 1:
				part := &s.Partitions[0]
				if len(part.Building) == 0 {
					continue
				}
				c = filledCommand(Place{0, part.PlanEpoch(), part.Building[0], part.Session})
			default:
				kind := rapid.SampledFrom([]PlaceKind{PlaceCopy, PlaceCopy, PlaceJoint, PlaceGone, PlaceAbort,
					PlaceRebuild, PlaceReturned, PlaceDropped, PlaceLeave, PlaceShorter, PlaceStay}).Draw(t, "kind")
				switch m, list := s.Partitions[0].Moving, s.Partitions[0].Replicas; {
				case kind == PlaceLeave || kind == PlaceShorter || kind == PlaceStay:
					from, to = string(list[len(list)-1][:1]), ""
				case kind == PlaceReturned || kind == PlaceDropped:
					to = ""
				case m != nil && kind != PlaceCopy && kind != PlaceRebuild:
					from, to = string(m.From[:1]), string(m.To[:1])
				}
				c = stepCommand(s, kind, from, to)
				if c.check() != nil {
					continue
				}
			}
			next, err := s.Apply(s.Version+1, c)
			if err != nil {
				continue
			}
			if err := next.Check(); err != nil {
				t.Fatalf("the state is invalid after %s: %v", c.Kind, err)
			}
			if was, is := NewRing(s).Filled(0,
				MaxReplicas), NewRing(next).Filled(0, MaxReplicas); c.Places != nil && len(was) > 0 && len(is) == 0 {
				t.Fatalf("%+v leaves no full owner", c)
			}
			s, r = next, followed(t, r, next)
		}
	})
}

func replicasCommand(n int) Command {
	return Command{Kind: KindSetReplicas, SetReplicas: &SetReplicas{n}}
}

// Lists get shorter by their last place, and the buckets and the ring follow the last list.
func TestFewerReplicas(t *testing.T) {
	s := must(t, movingRing(t, 4), replicasCommand(3))
	if s.Replicas != 4 || s.Fewer != 3 || s.Buckets[DefaultBucket].N != 4 || s.TooLong() != 1 {
		t.Fatalf("%d replicas at once, %d too many", s.Replicas, s.TooLong())
	}
	if _, err := s.Apply(s.Version+1, stepCommand(s, PlaceLeave, "a", "")); !errors.Is(err, ErrStaleEpoch) {
		t.Errorf("the first place is given up: %v", err)
	}
	s = step(t, s, PlaceLeave, "d", "")
	r := NewRing(s)
	if r.Leaving(0, 4) != sidOf("d") || !r.Leaving(0, 3).IsZero() || who(s, 4) != "a full, b full, c full, d full, " {
		t.Errorf("%s leaves, of %s", r.Leaving(0, 4).Short(), who(s, 4))
	}
	if _, how := r.Unsettled(0); how != "leaving" {
		t.Errorf("a purge round goes on: %q", how)
	}
	if _, err := s.Apply(s.Version+1, stepCommand(s, PlaceCopy, "a", "e")); !errors.Is(err, ErrUnsettled) {
		t.Errorf("a place moves meanwhile: %v", err)
	}
	for name, c := range map[string]Command{"other replicas": replicasCommand(4), "a loss": stateCommand("b", StoreSuspect)} {
		if next := must(t, s, c); next.Partitions[0].Leaving || next.Check() != nil {
			t.Errorf("%s: it goes on: %v", name, next.Check())
		}
	}
	c := stepCommand(s, PlaceShorter, "d", "")
	c.Places.Changes[0].Session = s.Partitions[0].Session
	s = must(t, s, c)
	if err := s.Check(); err != nil || s.Replicas != 3 || s.Fewer != 0 || s.Buckets[DefaultBucket].N != 3 ||
		who(s, 4) != "a full, b full, c full, " {
		t.Errorf("%d replicas, fewer %d, n=%d, %s %v", s.Replicas, s.Fewer, s.Buckets[DefaultBucket].N, who(s, 4), err)
	}
}

// A store that was retired while it was being built gives its place up like any retired one.
func TestFewerReplicasWithoutABuildingStore(t *testing.T) {
	s := step(t, movingRing(t, 4), PlaceRebuild, "d", "e")
	s = must(t, must(t, s, stateCommand("e", StoreRetired)), replicasCommand(3))
	s = step(t, step(t, s, PlaceLeave, "e", ""), PlaceShorter, "e", "")
	if got := who(s, 4); got != "a full, b full, c full, " || s.Replicas != 3 {
		t.Errorf("got %q and %d replicas; want a, b and c full, and 3 replicas", got, s.Replicas)
	}
}

// While lists shrink, no bucket may require more replicas than the target, or the final state would be
// invalid. A new target also applies to lists that are already shrinking.
func TestFewerReplicasAndBuckets(t *testing.T) {
	s := must(t, movingRing(t, 4), replicasCommand(2))
	three := 3
	for name, c := range map[string]Command{
		"a bucket with n=3": {Kind: KindCreateBucket, CreateBucket: &Bucket{Name: "three", N: 3}},
		"one with w=3":      {Kind: KindCreateBucket, CreateBucket: &Bucket{Name: "all", W: 3}},
		"w=3 from now on":   {Kind: KindUpdateBucket, UpdateBucket: &UpdateBucket{Name: DefaultBucket, W: &three}},
	} {
		if _, err := s.Apply(s.Version+1, c); !errors.Is(err, ErrUnsettled) {
			t.Errorf("%s: got %v, want ErrUnsettled", name, err)
		}
	}
	s = step(t, s, PlaceLeave, "d", "")
	s = step(t, s, PlaceShorter, "d", "")
	s = must(t, step(t, s, PlaceLeave, "c", ""), replicasCommand(3))
	if s.Partitions[0].Leaving || s.Replicas != 3 {
		t.Errorf("%d replicas, and a list of 3 gets shorter: %v", s.Replicas, s.Partitions[0].Leaving)
	}
}

// After an increase, a bucket that used all replicas still does, and gains each as the lists grow.
func TestMoreReplicas(t *testing.T) {
	s := must(t, movingRing(t, 3), Command{Kind: KindCreateBucket, CreateBucket: &Bucket{Name: "two", N: 2}})
	s = must(t, must(t, s, Command{Kind: KindCreateBucket, CreateBucket: &Bucket{Name: "strong", Mode: Strong}}), replicasCommand(5))
	if err := s.Check(); err != nil || s.Replicas != 5 || s.Buckets[DefaultBucket].N != 5 || s.Buckets["two"].N != 2 ||
		s.Buckets["strong"].N != 5 {
		t.Errorf("got %d replicas, buckets %+v, Check = %v; want 5 replicas, and n=5 in every bucket but two, which keeps n=2",
			s.Replicas, s.Buckets, err)
	}
	must(t, s, growCommand(placesToGrow(s, func(SID) bool { return true })...))
	if _, err := s.Apply(s.Version+1, replicasCommand(1)); !errors.Is(err, ErrUnsettled) {
		t.Errorf("fewer than a bucket has: %v", err)
	}
}

// A store restored from a backup may again hold dropped data, including data purged since. It gets no
// place until it has dropped that again (V9).
func TestRefoundCopiesDropWhatTheyHadLeft(t *testing.T) {
	idle := movingRing(t, 3)
	for name, s := range map[string]*State{"idle": idle, "moving to it": step(t, idle, PlaceCopy, "b", "d")} {
		next, err := s.Refounded(s.Version+1, &Refound{Copies: []Copy{{SID: sidOf("d"), Boot: 1}}})
		if err != nil {
			t.Fatalf("%s: cannot refound the cluster: %v", name, err)
		}
		if part := &next.Partitions[0]; part.Moving != nil || !slices.Equal(part.Left, []SID{sidOf("d")}) {
			t.Errorf("%s: %v moves, left %v", name, part.Moving, part.Left)
		}
	}
}

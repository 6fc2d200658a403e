package planner

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/quoratedb/quorate/hashring"
)

// drawCapacities makes some stores larger or smaller than usual.
func drawCapacities(t *rapid.T, stores []hashring.Store) {
	for i := range stores {
		stores[i].Capacity = rapid.SampledFrom([]uint32{0, 0, 50, 200}).Draw(t, "capacity")
	}
}

// On small rings with any history, plans reach the optimal balance with the fewest moves.
func TestPlanIsTheBestThereIs(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		stores := drawStores(t, 2, 6)
		drawCapacities(t, stores)
		s := roomyRing(t, rapid.IntRange(1, 7).Draw(t, "partitions"), rapid.IntRange(1, 5).Draw(t, "replicas"), 0, stores)
		s.HomeZone = rapid.SampledFrom([]string{"", "z1"}).Draw(t, "home zone")
		for p := range s.Partitions {
			n := rapid.IntRange(1, min(s.Replicas, len(stores))).Draw(t, "length")
			s.Partitions[p].Replicas = rapid.Permutation(sids(stores)).Draw(t, "list")[:n]
		}
		for i := range rapid.IntRange(0, min(2, len(stores)-1)).Draw(t, "draining") {
			s.Stores[i].State = hashring.StoreDraining
		}
		l := &life{s: s}
		uneven, least := best(s)
		checkForecast(t, s, least)
		if moves := l.settle(t); unevenOf(l.s) > uneven+1e-9 || moves > least {
			t.Fatalf("%d moves, %d are enough; sum of squares %.4f, %.4f is the least\n%s\n%s",
				moves, least, unevenOf(l.s), uneven, s.Picture(), l.s.Picture())
		}
	})
}

// checkForecast checks that the forecast has no extra moves and that the per-store figures add up.
func checkForecast(t *rapid.T, s *hashring.State, least int) {
	f := Predict(s, Aims{}, Disks{
		Bytes: func(p uint32) int64 { return int64(p) + 1 },
		Free:  func(hashring.SID) (int64, bool) { return 1000, true },
	})
	var in int64
	grown := 0
	for i := range f.Stores {
		st := &f.Stores[i]
		in, grown = in+st.In, grown+st.After-st.Before
		if *st.Free != 1000-st.In {
			t.Fatalf("%d bytes free of 1000, %d come", *st.Free, st.In)
		}
	}
	for p := range s.Partitions {
		grown -= s.Replicas - len(s.Partitions[p].Replicas)
	}
	if in != f.Bytes || len(f.Moves) > least || grown > 0 || !f.End.Empty() {
		t.Fatalf("%d moves, %d are enough; %d bytes, %d of them in stores; %d places too many", len(f.Moves), least, f.Bytes, in, grown)
	}
}

// life is a ring that receives random events while plans are executed.
type life struct {
	s     *hashring.State
	names int
	dead  map[hashring.SID]bool // silent; gone for good once it has been so for an event
	gone  map[hashring.SID]bool
}

func (l *life) aims() Aims {
	return Aims{
		Alive:   func(sid hashring.SID) bool { return !l.dead[sid] },
		Gone:    func(sid hashring.SID) bool { return l.gone[sid] },
		MaxGone: 2,
	}
}

func (l *life) plan(t *rapid.T) Plan {
	plan := Balance(l.s, l.aims())
	if !reflect.DeepEqual(plan, Balance(l.s, l.aims())) {
		t.Fatal("equal calls, two answers")
	}
	return plan
}

// left is what a plan asks for in all, now and later.
func left(plan Plan) int {
	n := plan.Later + len(plan.Grow)
	for _, c := range plan.Changes {
		if c.Kind != hashring.PlaceAbort {
			n++
		}
	}
	return n
}

// some carries out any part of a plan in any order, and checks that the next plan asks for
// the rest and no more.
func (l *life) some(t *rapid.T, plan Plan) (moves int) {
	before, was := left(plan), l.s
	take := func() bool { return rapid.IntRange(0, 2).Draw(t, "take") > 0 }
	var part Plan
	for _, c := range plan.Changes {
		if take() || c.Kind == hashring.PlaceAbort {
			part.Changes = append(part.Changes, c)
		}
	}
	for _, pl := range plan.Grow {
		if take() {
			part.Grow = append(part.Grow, pl)
		}
	}
	if len(part.Changes)+len(part.Grow) == 0 {
		part = Plan{Changes: plan.Changes, Grow: plan.Grow}
	}
	if len(part.Changes) > 1 {
		part.Changes = rapid.Permutation(part.Changes).Draw(t, "order")
	}
	l.s = mustApply(t).carryOut(l.s, part)
	l.drop(t)
	moves = left(part)
	// What had to go to a store that answers may have to move on once another one is back.
	if next := l.plan(t); left(next) > before-moves && len(l.dead) == 0 {
		t.Fatalf("%d moves were left, %d were made, now %d are left\n%s%s\n%s%s",
			before, moves, left(next), was.Picture(), plan.Picture(was), l.s.Picture(), next.Picture(l.s))
	}
	return moves
}

func (l *life) drop(t *rapid.T) {
	l.s = mustApply(t).drop(l.s, func(sid hashring.SID) bool { return !l.dead[sid] })
}

// settle goes on until there is nothing to do.
func (l *life) settle(t *rapid.T) (moves int) {
	l.drop(t)
	for plan := l.plan(t); ; plan = l.plan(t) {
		if !plan.Empty() {
			moves += l.some(t, plan)
		} else if !l.finish(t) {
			return moves
		}
	}
}

// finish ends a move that has begun and whose stores are there.
func (l *life) finish(t *rapid.T) bool {
	for p := range l.s.Partitions {
		part := &l.s.Partitions[p]
		if m := part.Moving; m != nil && !l.dead[m.From] && !l.dead[m.To] {
			l.s = mustApply(t).finish(l.s, uint32(p))
			l.drop(t)
			return true
		}
	}
	return false
}

// event is a join, a drain, the end of one, another capacity, silence, the end of it.
func (l *life) event(t *rapid.T) string {
	for sid := range l.dead {
		l.gone[sid] = true
	}
	what := rapid.SampledFrom([]string{"join", "drain", "undrain", "capacity", "dies", "returns"}).Draw(t, "event")
	if what == "join" {
		if l.names < 6 {
			l.join(t)
		}
		return what
	}
	st := rapid.SampledFrom(l.s.Stores).Draw(t, "store")
	set := func(state hashring.StoreState) {
		if next, err := l.s.Apply(l.s.Version+1, hashring.Command{
			Kind:          hashring.KindSetStoreState,
			SetStoreState: &hashring.SetStoreState{SID: st.SID, State: state},
		}); err == nil {
			l.s = next
		}
	}
	switch what {
	case "drain":
		set(hashring.StoreDraining)
	case "undrain":
		set(hashring.StoreUp)
	case "capacity":
		st.Capacity, st.Boot = rapid.SampledFrom([]uint32{0, 50, 200}).Draw(t, "capacity"), st.Boot+1
		l.s = must(t, l.s, registerCommand(st))
	case "dies":
		if len(l.dead) < 2 {
			l.dead[st.SID] = true
		}
	case "returns":
		l.back(t, st.SID)
	}
	return what + " " + st.Node
}

func (l *life) join(t *rapid.T) {
	l.names++
	st := storeOf(fmt.Sprintf("n%d", l.names), rapid.SampledFrom([]string{"", "z1", "z2"}).Draw(t, "zone"))
	l.s = must(t, l.s, registerCommand(st))
}

// back ends the silence of a store, which hands over what it has.
func (l *life) back(t *rapid.T, sid hashring.SID) {
	delete(l.dead, sid)
	delete(l.gone, sid)
	for p := range l.s.Partitions {
		if part := &l.s.Partitions[p]; slices.Contains(part.Absent, sid) {
			l.s = must(t, l.s, placesCommand(hashring.PlaceChange{
				Partition: uint32(p),
				Epoch:     part.PlanEpoch(),
				Kind:      hashring.PlaceReturned,
				From:      sid,
			}))
		}
	}
}

// leaving is the ring with the stores that are gone for good as draining ones.
func (l *life) leaving() *hashring.State {
	s := *l.s
	s.Stores = slices.Clone(s.Stores)
	for i := range s.Stores {
		if l.gone[s.Stores[i].SID] {
			s.Stores[i].State = hashring.StoreDraining
		}
	}
	return &s
}

// Under any events, plans converge, each plan is the remainder of the previous one, and a single event
// causes only the necessary moves.
func TestPlansEnd(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		stores := drawStores(t, 1, 5)
		l := &life{s: roomyRing(t, rapid.IntRange(1, 6).Draw(t, "partitions"), rapid.IntRange(1, 3).Draw(t, "replicas"), 0, stores),
			names: len(stores), dead: map[hashring.SID]bool{}, gone: map[hashring.SID]bool{}}
		var story []string
		for range rapid.IntRange(1, 12).Draw(t, "events") {
			before := l.plan(t)
			calm := before.Empty() && before.Moving == 0
			story = append(story, l.event(t))
			if rapid.Bool().Draw(t, "the next one comes soon") {
				l.half(t)
				continue
			}
			begin := l.s
			_, least := best(l.leaving())
			if moves := l.settle(t); calm && moves > least {
				t.Fatalf("%q: %d moves, %d are enough\n%s%s", story, moves, least, begin.Picture(), l.s.Picture())
			}
		}
		for sid := range l.dead {
			l.back(t, sid)
		}
		l.settle(t)
		if uneven, _ := best(l.s); unevenOf(l.s) > uneven+1e-9 {
			t.Fatalf("%q: sum of squares %.4f, %.4f is the least\n%s", story, unevenOf(l.s), uneven, l.s.Picture())
		}
	})
}

// A store that is gone and has no places must not be planned a share, which the others would never get.
func TestAGoneStoreWithoutPlacesGetsNoShare(t *testing.T) {
	stores := mixedStores(5, 1, false)
	s, lost := roomyRing(t, 20, 3, 2, stores), stores[4].SID
	aims := Aims{Alive: func(sid hashring.SID) bool { return sid != lost }, Gone: func(sid hashring.SID) bool { return sid == lost }}
	plan := Balance(s, aims)
	for ; !plan.Empty(); plan = Balance(s, aims) {
		s = mustApply(t).drop(mustApply(t).carryOut(s, plan), aims.Alive)
	}
	if got := loadsOf(s)[stores[3].SID]; got != 15 || plan.Later != 0 {
		t.Fatalf("the store that joined has %d of 60 places, and %d moves wait\n%s", got, plan.Later, s.Picture())
	}
}

// half begins some moves of a plan.
func (l *life) half(t *rapid.T) {
	for _, c := range l.plan(t).Changes {
		if c.Kind != hashring.PlaceCopy || rapid.Bool().Draw(t, "not this one") {
			continue
		}
		l.s = must(t, l.s, placesCommand(c))
		if part := &l.s.Partitions[c.Partition]; rapid.Bool().Draw(t, "joint") {
			c.Kind, c.Epoch, c.Session = hashring.PlaceJoint, part.PlanEpoch(), part.Session
			l.s = must(t, l.s, placesCommand(c))
		}
	}
}

// mixedStores are n stores over zones, every third one of double capacity if mixed.
func mixedStores(n, zones int, mixed bool) []hashring.Store {
	stores := make([]hashring.Store, n)
	for i := range stores {
		stores[i] = storeOf(fmt.Sprintf("n%02d", i), fmt.Sprintf("z%d", i%zones))
		if mixed && i%3 == 0 {
			stores[i].Capacity = 200
		}
	}
	return stores
}

// settledRing skips the intermediate stages, which are slow on large rings.
func settledRing(tb testing.TB, s *hashring.State) (after *hashring.State, moves int) {
	for plan := Balance(s, Aims{}); !plan.Empty(); plan = Balance(s, Aims{}) {
		s = s.AfterMoves(plan.Changes, plan.Grow, func(uint32, hashring.SID, hashring.SID) { moves++ })
		if moves > hashring.MaxReplicas*len(s.Partitions) {
			tb.Fatal("no end")
		}
	}
	return s, moves
}

// On large rings, equal stores end within one place of each other and stores of double capacity get twice
// as many, where zones allow. When three stores join, only the places that they receive move.
func TestPlanOfLargeRings(t *testing.T) {
	for _, partitions := range []int{64, 1024} {
		for _, n := range []int{4, 7, 12, 40} {
			for _, zones := range []int{1, 3} {
				for _, mixed := range []bool{false, true} {
					stores := mixedStores(n, zones, mixed)
					s := roomyRing(t, 64, 3, min(3, n-3), stores)
					s.Partitions = slices.Repeat(s.Partitions, partitions/64)
					s, _ = settledRing(t, s)
					checkEven(t, s, fmt.Sprintf("%d partitions, %d stores, %d zones, mixed %v", partitions, n, zones, mixed))
				}
			}
		}
	}
}

func checkEven(t *testing.T, s *hashring.State, what string) {
	t.Helper()
	load := loadsOf(s)
	alike := map[string][2]int{}
	for i := range s.Stores {
		st := &s.Stores[i]
		kind, n := fmt.Sprint(st.Zone, st.Weight()), load[st.SID]
		if r, ok := alike[kind]; ok {
			alike[kind] = [2]int{min(r[0], n), max(r[1], n)}
		} else {
			alike[kind] = [2]int{n, n}
		}
	}
	for kind, r := range alike {
		if r[1]-r[0] > 1 {
			t.Errorf("%s: stores of kind %s have %d to %d places", what, kind, r[0], r[1])
		}
		if twice, ok := alike[kind[:len(kind)-3]+"200"]; ok && kind[len(kind)-3:] == "100" &&
			twice[1] < len(s.Partitions) && (twice[0] < 2*r[0]-2 || twice[1] > 2*r[1]+2) {
			t.Errorf("%s: %v places at usual stores, %v at double ones", what, r, twice)
		}
	}
}

// The lower bound of a join, where zones do not ask for more: a store gets a place by a move
// only, so as many moves as it has places in the end. First places are shared as well, for
// buckets with a smaller n.
func TestPlanOfAJoin(t *testing.T) {
	s, moves := settledRing(t, roomyRing(t, 240, 3, 1, mixedStores(6, 1, false)))
	if moves != 240*3/6 {
		t.Errorf("%d moves, want %d", moves, 240*3/6)
	}
	for n := 1; n <= 3; n++ {
		if least, most := spread(listsOf(s.Partitions), n, sids(s.Stores)); most-least > 240*n/6/10 {
			t.Errorf("among the first %d: %d to %d", n, least, most)
		}
	}
}

// emptying is s with a store that drains though it may not: others have gone since.
func emptying(s *hashring.State, name string) *hashring.State {
	next := *s
	next.Stores = slices.Clone(next.Stores)
	i, _ := next.StoreIndex(sidOf(name))
	next.Stores[i].State = hashring.StoreDraining
	return &next
}

func TestBalancePlansNothing(t *testing.T) {
	for name, s := range map[string]*hashring.State{
		"no ring":          must(t, nil, initCommand(3)),
		"an even ring":     roomyRing(t, 64, 3, 0, mixedStores(5, 1, false)),
		"nobody to go to":  emptying(roomyRing(t, 8, 3, 0, mixedStores(3, 1, false)), "n01"),
		"the last one":     emptying(roomyRing(t, 8, 3, 0, mixedStores(1, 1, false)), "n00"),
		"even, some alike": roomyRing(t, 64, 3, 0, mixedStores(6, 3, false)),
	} {
		if plan := Balance(s, Aims{}); !plan.Empty() {
			t.Errorf("%s: want an empty plan, got %s", name, plan.Picture(s))
		}
	}
}

// A move waits for a newcomer that is away for a moment, but not where it keeps the
// partition from a majority: a joint place needs both its stores.
func TestPlanGivesUpAJointMoveThatStalls(t *testing.T) {
	s := roomyRing(t, 1, 3, 1, mixedStores(4, 1, false))
	s = must(t, s, stateCommand("n00", hashring.StoreDraining))
	away := map[hashring.SID]bool{}
	aims := Aims{Alive: func(sid hashring.SID) bool { return !away[sid] }}
	kinds := func() (kinds []hashring.PlaceKind) {
		for _, c := range Balance(s, aims).Changes {
			kinds = append(kinds, c.Kind)
		}
		return kinds
	}
	s.Partitions[0].Replicas = []hashring.SID{sidOf("n00"), sidOf("n01"), sidOf("n02")}
	if !slices.Equal(kinds(), []hashring.PlaceKind{hashring.PlaceCopy}) {
		t.Fatalf("got changes %v, want one copy", kinds())
	}
	s = must(t, s, placesCommand(Balance(s, aims).Changes[0]))
	away[sidOf("n03")], away[sidOf("n01")] = true, true
	if len(kinds()) != 0 {
		t.Errorf("%v of a copy", kinds())
	}
	s = must(t, s, placesCommand(nextStage(s, 0, hashring.PlaceJoint)))
	if !slices.Equal(kinds(), []hashring.PlaceKind{hashring.PlaceAbort}) {
		t.Errorf("%v while one of three places answers", kinds())
	}
	delete(away, sidOf("n01"))
	if len(kinds()) != 0 {
		t.Errorf("%v while two of three places answer", kinds())
	}
}

// At rest, after a join, and at rest where zones keep the loads from being even.
func BenchmarkBalance(b *testing.B) {
	rest, _ := settledRing(b, roomyRing(b, hashring.MaxPartitions, 3, 1, mixedStores(41, 1, true)))
	zones, _ := settledRing(b, roomyRing(b, hashring.MaxPartitions, 3, 0, mixedStores(40, 3, false)))
	for name, s := range map[string]*hashring.State{
		"rest":  rest,
		"zones": zones,
		"join":  must(b, rest, registerCommand(storeOf("new", "z0"))),
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				Balance(s, Aims{})
			}
		})
	}
}

// A store that has yet to drop what it held of a partition can have a place there afterwards:
// a drain that is asked for while places move is not refused.
func TestForecastAfterPlacesWereLeft(t *testing.T) {
	s := &hashring.State{
		Version:    9,
		Feature:    hashring.FeatureMin,
		Replicas:   3,
		Partitions: []hashring.Partition{{Replicas: []hashring.SID{{1}, {2}, {3}}, Left: []hashring.SID{{4}}}},
	}
	for i := range 4 {
		s.Stores = append(s.Stores, hashring.Store{
			SID:        hashring.SID{byte(i + 1)},
			Node:       string(rune('a' + i)),
			State:      hashring.StoreUp,
			FeatureMax: hashring.FeatureMax,
			Boot:       1,
		})
	}
	s.Stores[1].State = hashring.StoreDraining
	f := Predict(s, Aims{}, Disks{Bytes: func(uint32) int64 { return 1 }, Free: func(hashring.SID) (int64, bool) { return 0, false }})
	if len(f.Refusals) > 0 || len(f.Moves) != 1 {
		t.Fatalf("%d moves, refused: %v", len(f.Moves), f.Refusals)
	}
	if len(s.Partitions[0].Left) != 1 {
		t.Fatal("the forecast has changed the ring")
	}
}

func TestResizeWaitsForOwnersAndRoom(t *testing.T) {
	s := must(t, onePartition(t), resizeCommand(2))
	for s.Resizing != 0 {
		s = must(t, s, nextResizeStep(s))
	}
	s = must(t, s, resizeCommand(3))
	if plan := Balance(s, Aims{}); len(plan.Changes) != 1 || plan.Changes[0].Kind != hashring.PlaceResize ||
		plan.Changes[0].From != sidOf("c") {
		t.Errorf("got plan %+v, want one resize change from c", plan)
	}
	for _, aims := range []Aims{
		{Alive: func(sid hashring.SID) bool { return sid != sidOf("b") }},
		{DiskFull: func(sid hashring.SID) bool { return sid == sidOf("c") }},
	} {
		if plan := Balance(s, aims); !plan.Empty() {
			t.Errorf("got plan %+v, want none while b is down or the disk of c is full", plan)
		}
	}
}

// In the stage leave a write needs a majority of the owners that stay, even with w=1. The stage
// cannot end while an owner is down, so it must not last.
func TestResizeLeaverStaysWhileAnOwnerIsDown(t *testing.T) {
	s := must(t, onePartition(t), resizeCommand(2))
	s = must(t, s, nextResizeStep(s))
	if plan := Balance(s, Aims{}); len(plan.Changes) > 0 {
		t.Errorf("all answer: %+v", plan)
	}
	down := Aims{Alive: func(sid hashring.SID) bool { return sid != sidOf("b") }}
	plan := Balance(s, down)
	if len(plan.Changes) != 1 || plan.Changes[0].Kind != hashring.PlaceStay {
		t.Fatalf("b is down: %+v", plan)
	}
	s = must(t, s, hashring.Command{Kind: hashring.KindPlaces, Places: &hashring.Places{Changes: plan.Changes}})
	if got := s.Partitions[0].Resize; got != (hashring.Resize{N: 3}) || len(Balance(s, down).Changes) > 0 {
		t.Errorf("got resize %+v and then plan %+v; want n=3 with no stage, and no further changes", got, Balance(s, down))
	}
	if plan := Balance(s, Aims{}); len(plan.Changes) != 1 || plan.Changes[0].Kind != hashring.PlaceResize {
		t.Errorf("b is back: %+v", plan)
	}
}

func TestAListGrowsByOneStoreAtATime(t *testing.T) {
	s := must(t, roomyRing(t, 1, 2, 2, mixedStores(4, 1, false)), hashring.Command{
		Kind:        hashring.KindSetReplicas,
		SetReplicas: &hashring.SetReplicas{Replicas: 4},
	})
	plan := Balance(s, Aims{})
	if len(plan.Grow) != 1 {
		t.Fatalf("after the number of replicas has risen, one store must be added: %s", plan.Picture(s))
	}
	s = must(t, s, growCommand(plan.Grow...))
	if plan := Balance(s, Aims{}); len(plan.Grow) != 0 {
		t.Errorf("a second store is added while the first is building: %s", plan.Picture(s))
	}
}

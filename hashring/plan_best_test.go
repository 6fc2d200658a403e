package hashring

import (
	"math"
	"math/bits"
	"slices"

	"pgregory.net/rapid"
)

// best tries every way to fill the lists with stores that may have places, with as many
// zones in each list as there can be. It gives the least sum of load²/weight, and the
// fewest new places with which that is reached.
func best(s *State) (uneven float64, moves int) {
	type loads [8]uint8
	fewest := map[loads]int{{}: 0}
	for p := range s.Partitions {
		next := map[loads]int{}
		for _, set := range bestSets(s, p) {
			cost := 0
			for i := range s.Stores {
				if set&(1<<i) != 0 && !slices.Contains(s.Partitions[p].Replicas, s.Stores[i].SID) {
					cost++
				}
			}
			for at, n := range fewest {
				for i := range s.Stores {
					at[i] += uint8(set >> i & 1)
				}
				if was, ok := next[at]; !ok || n+cost < was {
					next[at] = n + cost
				}
			}
		}
		fewest = next
	}
	uneven, moves = math.Inf(1), 0
	for at, n := range fewest {
		sum := 0.0
		for i := range s.Stores {
			sum += float64(at[i]) * float64(at[i]) / float64(s.Stores[i].weight())
		}
		if sum < uneven-1e-9 || sum < uneven+1e-9 && n < moves {
			uneven, moves = sum, n
		}
	}
	return uneven, moves
}

// bestSets are the sets of stores, as bits, that list p may have.
func bestSets(s *State, p int) (sets []uint) {
	var may uint
	for i := range s.Stores {
		if s.Stores[i].takesData() {
			may |= 1 << i
		}
	}
	size, most := min(s.Replicas, bits.OnesCount(may)), 0
	for set := uint(1); set <= may; set++ {
		if set&^may != 0 || bits.OnesCount(set) != size {
			continue
		}
		zones := map[string]bool{}
		for i := range s.Stores {
			if set&(1<<i) != 0 {
				zones[s.Stores[i].Zone] = true
			}
		}
		if len(zones) > most {
			sets, most = nil, len(zones)
		}
		if len(zones) == most {
			sets = append(sets, set)
		}
	}
	return sets
}

func unevenOf(s *State) (sum float64) {
	load := s.loads()
	for i := range s.Stores {
		if st := &s.Stores[i]; st.takesData() {
			sum += float64(load[st.SID]*load[st.SID]) / float64(st.weight())
		}
	}
	return sum
}

// apply is how a test or a scenario changes its ring.
type apply func(*State, Command) *State

func mustApply(tb rapid.TB) apply {
	return func(s *State, c Command) *State { tb.Helper(); return must(tb, s, c) }
}

// carryOut brings all changes of a plan to their end.
func (do apply) carryOut(s *State, plan Plan) *State {
	for _, c := range plan.Changes {
		s = do(s, placesCommand(c))
		switch c.Kind {
		case PlaceCopy:
			s = do.finish(s, c.Partition)
		case PlaceRebuild:
			s = do.fill(s, c.Partition, c.To)
		case PlaceLeave:
			part := &s.Partitions[c.Partition]
			s = do(s, placesCommand(PlaceChange{Partition: c.Partition, Epoch: part.PlanEpoch(), Kind: PlaceShorter, From: c.From, Session: part.Session}))
		}
	}
	for _, pl := range plan.Grow {
		s = do.fill(do(s, growCommand(pl)), pl.Partition, pl.SID)
	}
	return s
}

// drop lets the stores that have left partitions drop what they held.
func (do apply) drop(s *State, alive func(SID) bool) *State {
	for p := range s.Partitions {
		for _, sid := range s.Partitions[p].Left {
			if alive(sid) {
				s = do(s, placesCommand(PlaceChange{Partition: uint32(p), Epoch: s.Partitions[p].PlanEpoch(), Kind: PlaceDropped, From: sid}))
			}
		}
	}
	return s
}

func (do apply) fill(s *State, p uint32, sid SID) *State {
	part := &s.Partitions[p]
	return do(s, filledCommand(Place{p, part.PlanEpoch(), sid, part.Session}))
}

// finish ends a move that has begun.
func (do apply) finish(s *State, p uint32) *State {
	for _, kind := range []PlaceKind{PlaceJoint, PlaceGone} {
		if part := &s.Partitions[p]; part.Moving.Joint == (kind == PlaceGone) {
			s = do(s, placesCommand(PlaceChange{p, part.PlanEpoch(), kind, part.Moving.From, part.Moving.To, part.Session}))
		}
	}
	return s
}

func placesCommand(c ...PlaceChange) Command {
	return Command{Kind: KindPlaces, Places: &Places{Changes: c}}
}

// movingStore speaks FeatureMoves.
func movingStore(name, zone string) Store {
	st := storeOf(name, zone)
	return st
}

// roomyRing is a ring at FeatureMoves of which the last stores, idle of them, have nothing.
func roomyRing(tb rapid.TB, partitions, replicas, idle int, stores []Store) *State {
	tb.Helper()
	s := must(tb, nil, Command{Kind: KindInit, Init: &Init{Cluster: sidOf("c"), Replicas: replicas, Feature: FeatureMin}})
	first := &FirstRing{Partitions: partitions}
	for i, st := range stores {
		s = must(tb, s, registerCommand(st))
		if i < len(stores)-idle {
			first.Stores = append(first.Stores, st.SID)
		}
	}
	return must(tb, s, Command{Kind: KindFirstRing, FirstRing: first})
}

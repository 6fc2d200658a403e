package planner

import (
	"cmp"
	"fmt"

	"pgregory.net/rapid"

	"github.com/quoratedb/quorate/hashring"
)

// sidOf makes ids that sort as the names do.
func sidOf(name string) (s hashring.SID) {
	copy(s[:], name)
	return s
}

func storeOf(name, zone string) hashring.Store {
	return hashring.Store{SID: sidOf(name), Node: name, API: name + ":7400", Gossip: name + ":7401", Peer: name + ":7402",
		Zone: zone, Boot: 1, State: hashring.StoreUp, FeatureMax: hashring.FeatureMax}
}

// drawStores draws least to most stores over up to four zones, some without one.
func drawStores(t *rapid.T, least, most int) []hashring.Store {
	n := rapid.IntRange(least, most).Draw(t, "stores")
	zones := rapid.IntRange(1, 4).Draw(t, "zones")
	stores := make([]hashring.Store, n)
	for i := range stores {
		zone := ""
		if z := rapid.IntRange(0, zones-1).Draw(t, "zone"); z > 0 {
			zone = fmt.Sprintf("z%d", z)
		}
		stores[i] = storeOf(fmt.Sprintf("n%02d", i), zone)
	}
	return stores
}

// must applies a command that has to succeed.
func must(tb rapid.TB, s *hashring.State, c hashring.Command) *hashring.State {
	tb.Helper()
	version := uint64(1)
	if s != nil {
		version = s.Version + 1
	}
	next, err := s.Apply(version, c)
	if err != nil {
		tb.Fatalf("command %s was refused: %v", c.Kind, err)
	}
	return next
}

// spread is the least and the greatest number of lists that have a store among
// their first n.
func spread(lists [][]hashring.SID, n int, stores []hashring.SID) (least, most int) {
	load := make(map[hashring.SID]int)
	for _, list := range lists {
		for _, sid := range list[:min(n, len(list))] {
			load[sid]++
		}
	}
	least = len(lists) * n
	for _, sid := range stores {
		least, most = min(least, load[sid]), max(most, load[sid])
	}
	return least, most
}

func sids(stores []hashring.Store) (out []hashring.SID) {
	for _, st := range stores {
		out = append(out, st.SID)
	}
	return out
}

func listsOf(parts []hashring.Partition) (out [][]hashring.SID) {
	for _, p := range parts {
		out = append(out, p.Replicas)
	}
	return out
}

func initCommand(replicas int) hashring.Command {
	return hashring.Command{
		Kind: hashring.KindInit,
		Init: &hashring.Init{Cluster: sidOf("c"), Replicas: replicas, Feature: hashring.FeatureMin},
	}
}

func registerCommand(st hashring.Store) hashring.Command {
	return hashring.Command{Kind: hashring.KindRegister, Register: &hashring.Register{Store: st}}
}

func growCommand(places ...hashring.Place) hashring.Command {
	return hashring.Command{Kind: hashring.KindGrow, Grow: &hashring.Grow{Places: places}}
}

func filledCommand(places ...hashring.Place) hashring.Command {
	return hashring.Command{Kind: hashring.KindFilled, Filled: &hashring.FilledPlaces{Places: places}}
}

func stateCommand(name string, state hashring.StoreState) hashring.Command {
	return hashring.Command{Kind: hashring.KindSetStoreState, SetStoreState: &hashring.SetStoreState{SID: sidOf(name), State: state}}
}

func resizeCommand(n int) hashring.Command {
	return hashring.Command{Kind: hashring.KindUpdateBucket, UpdateBucket: &hashring.UpdateBucket{Name: hashring.DefaultBucket, N: &n}}
}

// nextResizeStep ends the stage of partition 0, or begins one.
func nextResizeStep(s *hashring.State) hashring.Command {
	part := &s.Partitions[0]
	kind := map[hashring.ResizeStage]hashring.PlaceKind{
		"":                   hashring.PlaceResize,
		hashring.ResizeClear: hashring.PlaceCleared,
		hashring.ResizeFill:  hashring.PlaceResized,
		hashring.ResizeLeave: hashring.PlaceResized,
	}[part.Resize.Stage]
	return hashring.Command{
		Kind: hashring.KindPlaces,
		Places: &hashring.Places{Changes: []hashring.PlaceChange{{
			Epoch: part.PlanEpoch(),
			Kind:  kind,
			From:  cmp.Or(part.ResizeStore(), part.Replicas[0]),
		}}},
	}
}

// apply is how a test or a scenario changes its ring.
type apply func(*hashring.State, hashring.Command) *hashring.State

func mustApply(tb rapid.TB) apply {
	return func(s *hashring.State, c hashring.Command) *hashring.State { tb.Helper(); return must(tb, s, c) }
}

// carryOut brings all changes of a plan to their end.
func (do apply) carryOut(s *hashring.State, plan Plan) *hashring.State {
	for _, c := range plan.Changes {
		s = do(s, placesCommand(c))
		switch c.Kind {
		case hashring.PlaceCopy:
			s = do.finish(s, c.Partition)
		case hashring.PlaceRebuild:
			s = do.fill(s, c.Partition, c.To)
		case hashring.PlaceLeave:
			part := &s.Partitions[c.Partition]
			s = do(s, placesCommand(hashring.PlaceChange{
				Partition: c.Partition,
				Epoch:     part.PlanEpoch(),
				Kind:      hashring.PlaceShorter,
				From:      c.From,
				Session:   part.Session,
			}))
		}
	}
	for _, pl := range plan.Grow {
		s = do.fill(do(s, growCommand(pl)), pl.Partition, pl.SID)
	}
	return s
}

// drop lets the stores that have left partitions drop what they held.
func (do apply) drop(s *hashring.State, alive func(hashring.SID) bool) *hashring.State {
	for p := range s.Partitions {
		for _, sid := range s.Partitions[p].Left {
			if alive(sid) {
				s = do(s, placesCommand(hashring.PlaceChange{
					Partition: uint32(p),
					Epoch:     s.Partitions[p].PlanEpoch(),
					Kind:      hashring.PlaceDropped,
					From:      sid,
				}))
			}
		}
	}
	return s
}

func (do apply) fill(s *hashring.State, p uint32, sid hashring.SID) *hashring.State {
	part := &s.Partitions[p]
	return do(s, filledCommand(hashring.Place{Partition: p, Epoch: part.PlanEpoch(), SID: sid, Session: part.Session}))
}

// finish ends a move that has begun.
func (do apply) finish(s *hashring.State, p uint32) *hashring.State {
	for _, kind := range []hashring.PlaceKind{hashring.PlaceJoint, hashring.PlaceGone} {
		if s.Partitions[p].Moving.Joint == (kind == hashring.PlaceGone) {
			s = do(s, placesCommand(nextStage(s, p, kind)))
		}
	}
	return s
}

func placesCommand(c ...hashring.PlaceChange) hashring.Command {
	return hashring.Command{Kind: hashring.KindPlaces, Places: &hashring.Places{Changes: c}}
}

// roomyRing is a ring of which the last stores, idle of them, have nothing.
func roomyRing(tb rapid.TB, partitions, replicas, idle int, stores []hashring.Store) *hashring.State {
	tb.Helper()
	s := must(tb, nil, initCommand(replicas))
	first := &hashring.FirstRing{Partitions: partitions}
	for i, st := range stores {
		s = must(tb, s, registerCommand(st))
		if i < len(stores)-idle {
			first.Stores = append(first.Stores, st.SID)
		}
	}
	return must(tb, s, hashring.Command{Kind: hashring.KindFirstRing, FirstRing: first})
}

// nextStage returns the change that takes the move of partition p to the given stage.
func nextStage(s *hashring.State, p uint32, kind hashring.PlaceKind) hashring.PlaceChange {
	part := &s.Partitions[p]
	return hashring.PlaceChange{
		Partition: p,
		Epoch:     part.PlanEpoch(),
		Kind:      kind,
		From:      part.Moving.From,
		To:        part.Moving.To,
		Session:   part.Session,
	}
}

// onePartition returns a ring whose only list is a, b, c.
func onePartition(tb rapid.TB) *hashring.State {
	s := roomyRing(tb, 1, 3, 0, []hashring.Store{storeOf("a", ""), storeOf("b", ""), storeOf("c", "")})
	s.Partitions[0].Replicas = sids(s.Stores)
	return s
}

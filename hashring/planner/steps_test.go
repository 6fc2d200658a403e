package planner

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/hashring"
)

// A cluster grows from three nodes to ten and shrinks back, one node at a time. After each
// change the places are spread as evenly as whole places can be, and at most 2 % more have
// moved than the newcomer gets or the leaver had: a list has each node once. With -v it prints the table of docs/BENCHMARKS.md.
func TestEvenAfterEachChange(t *testing.T) {
	sizes := []int{64, 256, 1024}
	var table [3][]string
	for i, partitions := range sizes {
		table[i] = steps(t, partitions)
	}
	var b strings.Builder
	for step := range table[0] {
		b.WriteString("\n| " + table[0][step] + " | " +
			strings.Join([]string{strings.SplitN(table[1][step], " | ", 2)[1], strings.SplitN(table[2][step], " | ", 2)[1]}, " | ") + " |")
	}
	t.Log(b.String())
}

// steps returns a line for each change: the nodes, the busiest by the mean, places moved.
func steps(t *testing.T, partitions int) (lines []string) {
	const replicas, least, most = 3, 3, 10
	var stores []hashring.Store
	for i := range most {
		stores = append(stores, storeOf(fmt.Sprintf("n%02d", i), ""))
	}
	s := roomyRing(t, partitions, replicas, 0, stores[:least])
	nodes, was := least, least
	places := replicas * partitions
	next := func() {
		moved := 0
		for plan := Balance(s, Aims{}); !plan.Empty(); plan = Balance(s, Aims{}) {
			moved += len(plan.Changes)
			s = together(t, s, plan.Changes)
		}
		loads := loadsOf(s)
		busiest := 0
		for _, n := range loads { // order-free
			busiest = max(busiest, n)
		}
		bound := (places + nodes - 1) / nodes
		needed := places / max(nodes, was) // of the one that comes or goes
		if busiest != bound || 100*moved > 102*needed+100 {
			t.Errorf("%d partitions, %d to %d nodes: the busiest has %d places, %d are possible; %d moved, %d were needed",
				partitions, was, nodes, busiest, bound, moved, needed)
		}
		mean := float64(places) / float64(nodes)
		lines = append(lines, fmt.Sprintf("%d to %d | %.3f (%.3f) | %d", was, nodes, float64(busiest)/mean, float64(bound)/mean, moved))
		was = nodes
	}
	for nodes = least + 1; nodes <= most; nodes++ {
		s = must(t, s, registerCommand(stores[nodes-1]))
		next()
	}
	for nodes = most - 1; nodes >= least; nodes-- {
		s = must(t, s, hashring.Command{
			Kind:          hashring.KindSetStoreState,
			SetStoreState: &hashring.SetStoreState{SID: stores[nodes].SID, State: hashring.StoreDraining},
		})
		next()
	}
	return lines
}

// together brings moves to their end, many with one command.
func together(t *testing.T, s *hashring.State, moves []hashring.PlaceChange) *hashring.State {
	for some := range slices.Chunk(moves, hashring.MaxMoved) {
		for _, kind := range []hashring.PlaceKind{hashring.PlaceCopy, hashring.PlaceJoint, hashring.PlaceGone, hashring.PlaceDropped} {
			step := slices.Clone(some)
			for i := range step {
				part := &s.Partitions[step[i].Partition]
				step[i].Kind, step[i].Epoch, step[i].Session = kind, part.PlanEpoch(), part.Session
				if kind == hashring.PlaceDropped {
					step[i].To, step[i].Session = hashring.SID{}, 0
				}
			}
			s = must(t, s, placesCommand(step...))
		}
	}
	return s
}

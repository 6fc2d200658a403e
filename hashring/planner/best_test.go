package planner

import (
	"math"
	"math/bits"
	"slices"

	"github.com/quoratedb/quorate/hashring"
)

// best tries every way to fill the lists with stores that may have places, each as evenly
// spread over the zones as it can be, and then with the most places in the home zone. It gives the least sum of load²/weight, and the
// fewest new places with which that is reached.
func best(s *hashring.State) (uneven float64, moves int) {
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
			sum += float64(at[i]) * float64(at[i]) / float64(s.Stores[i].Weight())
		}
		if sum < uneven-1e-9 || sum < uneven+1e-9 && n < moves {
			uneven, moves = sum, n
		}
	}
	return uneven, moves
}

// bestSets are the sets of stores, as bits, that list p may have.
func bestSets(s *hashring.State, p int) (sets []uint) {
	var may uint
	for i := range s.Stores {
		if s.Stores[i].TakesData() {
			may |= 1 << i
		}
	}
	size := min(s.Replicas, bits.OnesCount(may))
	var least []int
	for set := uint(1); set <= may; set++ {
		if set&^may != 0 || bits.OnesCount(set) != size {
			continue
		}
		inZone := map[string]int{}
		for i := range s.Stores {
			inZone[s.Stores[i].Zone] += int(set >> i & 1)
		}
		squares, away := 0, 0
		for zone, n := range inZone {
			squares += n * n
			if s.HomeZone != "" && zone != s.HomeZone {
				away += n
			}
		}
		score := []int{squares, away}
		if least == nil || slices.Compare(score, least) < 0 {
			sets, least = nil, score
		}
		if slices.Equal(score, least) {
			sets = append(sets, set)
		}
	}
	return sets
}

func unevenOf(s *hashring.State) (sum float64) {
	load := loadsOf(s)
	for i := range s.Stores {
		if st := &s.Stores[i]; st.TakesData() {
			sum += float64(load[st.SID]*load[st.SID]) / float64(st.Weight())
		}
	}
	return sum
}

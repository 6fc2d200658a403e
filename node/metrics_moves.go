package node

import "github.com/quoratedb/quorate/hashring"

// moveMetrics describe replica moves, according to the ring state.
var moveMetrics = []metric{
	gauge("replicas_moving", "Replicas that are moving from one store to another.", func(s *snapshot) float64 {
		return partitionsWith(s.ring, func(p *hashring.Partition) bool { return p.Moving != nil })
	}),
	gauge("partitions_absent", "Partitions waiting for a silent store that has lost its place. Their deleted keys use space until it returns or is removed.", func(s *snapshot) float64 {
		return partitionsWith(s.ring, func(p *hashring.Partition) bool { return len(p.Absent) > 0 })
	}),
	gauge("moves_paused", "1 while an operator has paused replica moves.", func(s *snapshot) float64 {
		if s.ring != nil && s.ring.Paused {
			return 1
		}
		return 0
	}),
}

func partitionsWith(r *hashring.Ring, is func(*hashring.Partition) bool) (n float64) {
	if r == nil {
		return 0
	}
	for p := range r.Partitions {
		if is(&r.Partitions[p]) {
			n++
		}
	}
	return n
}

package node

import "github.com/quoratedb/quorate/hashring"

// moveFigures: what is on its way between stores, by the ring state.
var moveFigures = []figure{
	gauge("replicas_moving", "Replicas of partitions that are on their way from one store to another.", func(s *snapshot) float64 {
		return partitionsWith(s.ring, func(p *hashring.Partition) bool { return p.Moving != nil })
	}),
	gauge("partitions_absent", "Partitions that wait for a store that was silent for so long that others took its place: what is deleted takes space until it is back or removed.", func(s *snapshot) float64 {
		return partitionsWith(s.ring, func(p *hashring.Partition) bool { return len(p.Absent) > 0 })
	}),
	gauge("moves_paused", "1: an operator wants no further replica to move.", func(s *snapshot) float64 {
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

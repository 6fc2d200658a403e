package metrics

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/admin"
	"github.com/quoratedb/quorate/protocol"
)

// moveMetrics describe replica moves, according to the ring state.
var moveMetrics = []metric{
	gauge("replicas_moving",
		"Replicas that are moving from one store to another.",
		func(s *Snapshot) float64 { return partitionsWith(s.Ring, isMoving) }),
	gauge("partitions_absent",
		"Partitions waiting for a silent store that has lost its place. Their deleted keys use space until it returns or "+
			"is removed.",
		func(s *Snapshot) float64 { return partitionsWith(s.Ring, hasAbsent) }),
	flag("moves_paused",
		"1 while an operator has paused replica moves.",
		func(s *Snapshot) bool { return s.Ring != nil && s.Ring.Paused }),
}

func isMoving(p *hashring.Partition) bool  { return p.Moving != nil }
func hasAbsent(p *hashring.Partition) bool { return len(p.Absent) > 0 }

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

// lossMetrics count the possible data loss that operators have accepted, according to the ring state.
var lossMetrics = []metric{
	gauge("partitions_possible_loss",
		"Partitions whose last full owner an operator has given up (repair force-full).",
		func(s *Snapshot) float64 { return float64(len(lossOf(s.Ring).Eventual)) }),
	gauge("strong_partitions_possible_loss",
		"Partitions whose strong buckets an operator has recovered without a majority (ring recover).",
		func(s *Snapshot) float64 { return float64(len(lossOf(s.Ring).Strong)) }),
}

func lossOf(r *hashring.Ring) protocol.PossibleLoss {
	if l := admin.PossibleLossOf(r); l != nil {
		return *l
	}
	return protocol.PossibleLoss{}
}

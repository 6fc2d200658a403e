package metrics

// hintMetrics describe hinted handoff.
var hintMetrics = []metric{
	counter("hints_kept_total",
		"Hints written for unreachable owners.",
		func(s *Snapshot) float64 { return float64(s.Shards.HintsKept) }),
	counter("hints_delivered_total",
		"Hints that this store received from other stores.",
		func(s *Snapshot) float64 { return float64(s.Shards.HintsDelivered) }),
	counter("hints_refused_total",
		"Hints refused because their budget was used up.",
		func(s *Snapshot) float64 { return float64(s.Shards.HintsRefused) }),
	counter("hints_dropped_total",
		"Hints dropped because of the size or age limit, after the other owners had their data.",
		func(s *Snapshot) float64 { return float64(s.Shards.HintsDropped) }),
	counter("hints_moved_total",
		"Hints sent to the current owners because their target had left.",
		func(s *Snapshot) float64 { return float64(s.Shards.HintsMoved) }),
	counter("hint_marks_total",
		"Times a partition was marked because one of its owners missed a write.",
		func(s *Snapshot) float64 { return float64(s.Shards.MarksMade) }),
	counter("hint_marks_cleared_total",
		"Marks cleared after a full comparison with the owner.",
		func(s *Snapshot) float64 { return float64(s.Shards.MarksCleared) }),
	gauge("hint_marks",
		"Marks currently set.",
		func(s *Snapshot) float64 { return float64(s.Shards.Marks) }),
	gauge("hints_oldest_seconds",
		"Age of the oldest hint held for other stores.",
		oldestHintSeconds),
	gauge("hints",
		"Hints held for other stores.",
		func(s *Snapshot) float64 { return float64(s.Shards.Hints) }),
	gauge("hints_bytes",
		"Bytes of hints held for other stores.",
		func(s *Snapshot) float64 { return float64(s.Shards.HintBytes) }),
}

func oldestHintSeconds(s *Snapshot) float64 {
	if s.Shards.OldestHintMS == 0 {
		return 0
	}
	return max(0, float64(s.ClusterMS-s.Shards.OldestHintMS)/1000)
}

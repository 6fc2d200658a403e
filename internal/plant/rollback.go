package plant

// Bugs that show when all nodes are rolled back together.
const (
	IncarnationIgnoresClock Bug = "incarnation-ignores-clock" // S16: incarnations only count up, so a rollback sets them back
	IncarnationNotRandom    Bug = "incarnation-not-random"    // S16: incarnations repeat if the clock does
	StrongInheritsEpoch     Bug = "strong-inherits-epoch"     // S16: a process leads an epoch that began before it started
	HistoryUnchecked        Bug = "history-unchecked"         // N5, R2: a position from a lost history is continued
)

func rollbacks() []Bug {
	return []Bug{IncarnationIgnoresClock, IncarnationNotRandom, StrongInheritsEpoch, HistoryUnchecked}
}

package plant

// Bugs in atomic batches.
const (
	AtomicChecksFirst Bug = "atomic-checks-first" // A2: a step other than the first is skipped if its condition fails
	AtomicHalfPending Bug = "atomic-half-pending" // A2: until a batch is applied, conditions see only its first write
)

// atomics lists the bugs in atomic batches.
func atomics() []Bug { return []Bug{AtomicChecksFirst, AtomicHalfPending} }

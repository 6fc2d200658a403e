package plant

// Bugs in the counters of eventual buckets.
const (
	CounterJoinAdds      Bug = "counter-join-adds"      // E14: a merge counts an actor's increments twice
	CounterDeletesUnseen Bug = "counter-deletes-unseen" // E14: a delete covers increments that it has not seen
	CounterResent        Bug = "counter-resent"         // E14b: an increment without an id is forwarded twice
	CounterUnclaimed     Bug = "counter-unclaimed"      // E14b: an owner counts an id that it has not claimed
)

// counters lists the bugs in counters.
func counters() []Bug {
	return []Bug{CounterJoinAdds, CounterDeletesUnseen, CounterResent, CounterUnclaimed}
}

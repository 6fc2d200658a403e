package plant

// Bugs that fail healthy requests where nodes are far apart.
const (
	// G2: a forwarded write counts as late after 200 ms, which is less than a round trip
	ForwardsInOneRoom    Bug = "forwards-in-one-room"
	StrongIndexInOneRoom Bug = "strong-index-in-one-room" // G1: a replica read discards the primary's answer if it takes more than 300 ms
	LateValueSentAgain   Bug = "late-value-sent-again"    // G2: a large forwarded value that came late is sent again, and is late again
	ListSlicesStaySmall  Bug = "list-slices-stay-small"   // G3: a listing spends a round trip on every few keys of a partition
)

// distant lists those bugs.
func distant() []Bug {
	return []Bug{ForwardsInOneRoom, LateValueSentAgain, StrongIndexInOneRoom, ListSlicesStaySmall}
}

package plant

// Bugs in the failover controller (PROTOCOLS.md, 3.5). They affect availability, not safety. The
// controller's own tests find them.
const (
	JudgeOneSet      Bug = "judge-one-set"      // T1: reports from a majority of only one set suffice
	JudgeOldWords    Bug = "judge-old-words"    // 3.5: reports never expire
	JudgeLongestLog  Bug = "judge-longest-log"  // 3.5: the longest log is treated as the most up-to-date
	JudgeNoCoolOff   Bug = "judge-no-cool-off"  // L2: a store whose disk hung becomes primary without a cool-off
	JudgeUnspaced    Bug = "judge-unspaced"     // 3.5: changes to one partition are not rate-limited
	JudgeCalmAlways  Bug = "judge-calm-always"  // 3.5: the back-off resets while the partition is unavailable
	JudgeNeverDoubts Bug = "judge-never-doubts" // 3.5: a slow primary is treated as dead
	JudgeUnready     Bug = "judge-unready"      // T2: learners become members before they catch up
	JudgeSpreadsEven Bug = "judge-spreads-even" // 3.5: primaries move although they are balanced
)

// Judge lists the failover controller's bugs.
func Judge() []Bug {
	return []Bug{JudgeOneSet, JudgeOldWords, JudgeLongestLog, JudgeNoCoolOff, JudgeUnspaced, JudgeCalmAlways, JudgeNeverDoubts, JudgeUnready,
		JudgeSpreadsEven}
}

package plant

// Bugs in the failover controller (PROTOCOLS.md, 3.5). They affect availability, not safety. The
// controller's own tests find them.
const (
	FailoverOneSet      Bug = "failover-one-set"      // T1: reports from a majority of only one set suffice
	FailoverOldReports  Bug = "failover-old-reports"  // 3.5: reports never expire
	FailoverLongestLog  Bug = "failover-longest-log"  // 3.5: the longest log is treated as the most up-to-date
	FailoverNoCoolOff   Bug = "failover-no-cool-off"  // L2: a store whose disk hung becomes primary without a cool-off
	FailoverUnspaced    Bug = "failover-unspaced"     // 3.5: changes to one partition are not rate-limited
	FailoverCalmAlways  Bug = "failover-calm-always"  // 3.5: the back-off resets while the partition is unavailable
	FailoverNeverDoubts Bug = "failover-never-doubts" // 3.5: a slow primary is treated as dead
	FailoverUnready     Bug = "failover-unready"      // T2: learners become members before they catch up
	FailoverSpreadsEven Bug = "failover-spreads-even" // 3.5: primaries move although they are balanced
)

// Failover lists the failover controller's bugs.
func Failover() []Bug {
	return []Bug{FailoverOneSet, FailoverOldReports, FailoverLongestLog, FailoverNoCoolOff, FailoverUnspaced,
		FailoverCalmAlways, FailoverNeverDoubts, FailoverUnready,
		FailoverSpreadsEven}
}

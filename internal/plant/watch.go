package plant

// Bugs in watches.
const (
	WatchScansAhead     Bug = "watch-scans-ahead"      // N2: a scan reports a version that the log has yet to reach
	WatchReadsOneCopy   Bug = "watch-reads-one-copy"   // N3: a source reports its own copy of a key
	WatchSkipsGap       Bug = "watch-skips-gap"        // N4: a new source continues without a scan
	WatchSpareTooNew    Bug = "watch-spare-too-new"    // N4: an exchange that has not brought everything moves a spare on
	WatchMissesPurge    Bug = "watch-misses-purge"     // N5: a scan closes a gap although tombstones were purged
	WatchMissesRecovery Bug = "watch-misses-recovery"  // N5: a watch continues across a forced recovery
	WatchSourceAlone    Bug = "watch-source-alone"     // N7: an eventual source that is cut off goes on serving polls
	WatchPrimaryAlone   Bug = "watch-primary-alone"    // N7: a primary that is cut off lets polls wait
	WatchTrustsCursor   Bug = "watch-trusts-cursor"    // N7: a resumed watch counts a partition as served before it has answered
	WatchIgnoresLag     Bug = "watch-ignores-lag"      // N7: a watch has caught up although its source knows that it is behind
	WatchScansStandIn   Bug = "watch-scans-stand-in"   // N7: a scan ends although an absent store has the only copies
	WatchWaitsForRepair Bug = "watch-waits-for-repair" // N7: a source that one owner cannot reach waits for routine exchanges
)

func watches() []Bug {
	return []Bug{WatchScansAhead, WatchReadsOneCopy, WatchSkipsGap, WatchMissesPurge, WatchMissesRecovery,
		WatchSourceAlone, WatchPrimaryAlone, WatchTrustsCursor, WatchIgnoresLag, WatchWaitsForRepair, WatchSpareTooNew,
		WatchScansStandIn}
}

package plant

// Bugs of the shard that drives strong partitions.
const (
	StrongResends     Bug = "strong-resends"      // 3.3, 1: a write without an id is sent again when it may have been sequenced
	StrongCopyIsNo    Bug = "strong-copy-is-no"   // S14: "not applied" is reported although another attempt may have succeeded
	StrongTakesWrites Bug = "strong-takes-writes" // S15: eventual messages for strong buckets are accepted
	StrongGateIgnored Bug = "strong-gate-ignored" // D1: messages are sent before their batch is durable
	StrongSyncedAhead Bug = "strong-synced-ahead" // D1: syncing one batch also marks the next as durable
	StrongUnconfirmed Bug = "strong-unconfirmed"  // D6: a store with an unconfirmed boot promises and attests
	StrongOverlayGone Bug = "strong-overlay-gone" // D1: reads ignore the overlay
	StrongHeldBehind  Bug = "strong-held-behind"  // S12: the applied index is durable before the applied values
	StrongIDDropped   Bug = "strong-id-dropped"   // S12: a forwarded write loses its request id
	StrongReadsHere   Bug = "strong-reads-here"   // S10: a member answers reads that it should forward to the primary
	// D4, S6: partition state that is unreadable at startup is treated as empty.
	StrongDamageIsBlank Bug = "strong-damage-is-blank"
)

// StrongCore lists the bugs of the strong driver.
func StrongCore() []Bug {
	return []Bug{StrongResends, StrongCopyIsNo, StrongTakesWrites, StrongGateIgnored, StrongSyncedAhead,
		StrongUnconfirmed, StrongOverlayGone,
		StrongHeldBehind, StrongIDDropped, StrongReadsHere, StrongDamageIsBlank}
}

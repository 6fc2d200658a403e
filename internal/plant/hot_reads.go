package plant

// Bugs in the relief of keys that are read often.
const (
	SharedReadTooEarly  Bug = "shared-read-too-early"  // H1: a read shares a round that began before it arrived
	SharedReadNoSession Bug = "shared-read-no-session" // H1: a read accepts a round's reply that does not cover its session token
	HotReplicaStale     Bug = "hot-replica-stale"      // H2: a replica answers leader reads without validation
	CacheOutlivesWrite  Bug = "cache-outlives-write"   // H3: a write that passes a node leaves its cache in place
	CacheFilledLate     Bug = "cache-filled-late"      // H3: a read that began before a write fills the cache after it
)

func hotReads() []Bug {
	return []Bug{SharedReadTooEarly, SharedReadNoSession, HotReplicaStale, CacheOutlivesWrite, CacheFilledLate}
}

package step

import (
	"math/rand/v2"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/bulk"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// Config configures a shard. Zero limits select the defaults.
type Config struct {
	Self   hashring.SID
	Shard  int // this shard handles partitions p with p % Shards == Shard
	Shards int
	Rand   *rand.Rand // actors and request ids; seeded by the caller
	// HLCBound is the greatest durable clock bound of the store (E9).
	HLCBound version.HLC
	// Boot identifies this process. All its shards share it and the monotonic clock. 0: drawn from Rand.
	Boot uint64
	// HintBytes limits this shard's hints. Above it the oldest are evicted; an eighth above it new ones
	// are refused (E3). 0: 256 MiB.
	HintBytes int64
	// HintAge is the age at which hints are evicted. 0: 3 hours; negative: no limit.
	HintAge time.Duration
	// Starts is the store's durable boot count, which purge rounds use to detect restarts (D6). 0: the
	// store takes no part in them.
	Starts uint64
	// Nonce is that of this start of the store (D6). Cursors carry it, to notice a rollback of the cluster (N5).
	Nonce uint64
	// PurgeEvery is the minimum time between two purge rounds of a partition. 0: a minute.
	PurgeEvery time.Duration
	// PurgeRows is how many keys a purge drops in one step. 0: 128.
	PurgeRows int
	// PurgeSortRows is about how many keys a purge sorts before it looks their records up. 0: 32,768.
	PurgeSortRows int
	// RetryWindow is how long an eventual bucket remembers a write with an Idempotency-Key (E16b). 0: RetryWindow.
	RetryWindow time.Duration

	// RepairOff disables hash trees and exchanges, to measure what they cost.
	RepairOff bool
	// RepairTarget is the client p99 latency above which background work slows down. RepairFloor and
	// RepairCeiling bound its bytes per second for the whole store. 0: 25 ms; 4 MiB and 64 MiB for each shard.
	RepairTarget               time.Duration
	RepairFloor, RepairCeiling int64
	// Bulk limits one transfer of a partition. Zero: bulk.DefaultLimits, with a window that depends on Shards.
	Bulk bulk.Limits
	// ScrubEvery is the duration of one full scrub. 0: a day.
	ScrubEvery time.Duration

	Hot HotMode
	// HotRate is the reads or writes per second, from this node's clients, at which a key becomes hot. 0: 200.
	HotRate float64
	// KeyWrites limits the unanswered writes of one key (K2). 0: MaxKeyWrites.
	KeyWrites int

	// StagedBytes limits the writes that are not durable yet; further ones of clients are Overloaded. 0, and at most: 64 MiB.
	StagedBytes int
	// WatchBytes limits the changes that watchers have not pulled yet, over all shards. 0: 64 MiB.
	WatchBytes int

	// Strong configures the replicas of strong partitions.
	Strong strong.Options
	// WaitCount and WaitBytes limit the long-waiting client requests to strong buckets and the total size
	// of their values. 0: 1,024 and 64 MiB.
	WaitCount, WaitBytes int
}

// The pacer counts bytes. Small rows cost far more work than their size suggests, so it adds these for each row, at about
// 64 bytes for a microsecond of processor time.
const (
	ScanCost   = 64  // a row that is read in the order in which it is stored
	LookupCost = 384 // a row that is read by its key
	WriteCost  = 512 // a record that is written or dropped, with its leaf row and their compactions
	// RowCost is for a record that is looked up and then replaced or dropped.
	RowCost = LookupCost + WriteCost
)

// RetryWindow is how long after it was minted a write with an Idempotency-Key is remembered.
const RetryWindow = 10 * time.Minute

// MaxSkew is how far a new write's stamp in a last-write-wins bucket may be ahead of the cluster time
// (E9). Without it, a clock that is an hour fast would hide acked writes to its keys for an hour. Hints,
// repairs and exchanges are exempt, because an acked write must spread whatever its stamp.
const MaxSkew = 500 * time.Millisecond

// HotMode says what a shard does about hot keys.
type HotMode uint8

const (
	HotRelieve HotMode = iota // detect and relieve them
	HotWatch                  // only detect them
	HotOff                    // neither
)

// repairTargetTrips covers the slowest common request, an eventual DELETE at a node that owns nothing, with a
// margin for the histogram's bins.
const repairTargetTrips = 6

// RepairTargetAt returns the clients' p99 above which background work yields, where nodes are that far apart. An
// idle cluster would miss a target below its round trips, and the work would never leave its floor (G1).
func RepairTargetAt(target time.Duration, trip distance.RoundTrip) time.Duration {
	return trip.Stretch(target, repairTargetTrips)
}

// MaxKeyWrites is the default and the greatest Config.KeyWrites.
const MaxKeyWrites = 1024

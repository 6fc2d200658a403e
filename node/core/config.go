package core

import (
	"math/rand/v2"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// Limits of a shard. A test reaches each of them.
const (
	MaxOps         = 16 << 10 // requests in flight; more are Overloaded
	MaxOverlay     = 64 << 20 // bytes staged and not yet durable; more writes are Overloaded
	MaxParked      = 1024     // peer messages waiting for a newer ring
	MaxLoads       = 16 << 10 // slices being read for listings and hand-offs; more are refused
	parkedFor      = 2 * time.Second
	suspectFor     = time.Second            // how long a suspicion lasts
	lateAfter      = 500 * time.Millisecond // an owner that has not acked by then gets a fallback
	finishFor      = 5 * time.Second        // how long an answered write waits for the other owners
	inspectTimeout = time.Second            // how long an inspection waits for a store
	tickEvery      = time.Second

	// defaultHintAge covers a typical outage. After a longer one, exchanges read less than delivering all
	// the hints would.
	defaultHintAge = 3 * time.Hour

	defaultScrub     = 24 * time.Hour
	purgeEvery       = time.Minute
	defaultWaitCount = 1 << 10
	defaultWaitBytes = 64 << 20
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
	// HintAge is the age at which hints are evicted. 0: defaultHintAge; negative: no limit.
	HintAge time.Duration
	// Starts is the store's durable boot count, which purge rounds use to detect restarts (D6). 0: the
	// store takes no part in them.
	Starts uint64
	// Nonce is that of this start of the store (D6). Cursors carry it, to notice a rollback of the cluster (N5).
	Nonce uint64
	// PurgeEvery is the minimum time between two purge rounds of a partition. 0: a minute.
	PurgeEvery time.Duration
	// RetryWindow is how long an eventual bucket remembers a write with an Idempotency-Key (E16b). 0: RetryWindow.
	RetryWindow time.Duration

	// RepairOff disables hash trees and exchanges, to measure what they cost.
	RepairOff bool
	// RepairTarget is the client p99 latency above which background work slows down. RepairFloor and
	// RepairCeiling bound its bytes per second for the whole store. 0: 25 ms, 4 MiB, 128 MiB.
	RepairTarget               time.Duration
	RepairFloor, RepairCeiling int64
	// ScrubEvery is the duration of one full scrub. 0: a day.
	ScrubEvery time.Duration

	Hot HotMode
	// HotRate is the reads or writes per second, from this node's clients, at which a key becomes hot. 0: 200.
	HotRate float64
	// KeyWrites limits the unanswered writes of one key (K2). 0: MaxKeyWrites.
	KeyWrites int

	// Strong configures the replicas of strong partitions.
	Strong strong.Options
	// WaitCount and WaitBytes limit the long-waiting client requests to strong buckets and the total size
	// of their values. 0: 1,024 and 64 MiB.
	WaitCount, WaitBytes int
}

func (cfg *Config) setDefaults() {
	if plant.Is(plant.ClockForgetsBound) {
		cfg.HLCBound = 0
	}
	if cfg.HintBytes == 0 {
		cfg.HintBytes = 256 << 20
	}
	if cfg.HintAge == 0 {
		cfg.HintAge = defaultHintAge
	}
	if cfg.ScrubEvery == 0 {
		cfg.ScrubEvery = defaultScrub
	}
	if cfg.Boot == 0 {
		cfg.Boot = cfg.Rand.Uint64()
	}
	if cfg.PurgeEvery == 0 {
		cfg.PurgeEvery = purgeEvery
	}
	if cfg.RetryWindow == 0 {
		cfg.RetryWindow = RetryWindow
	}
	if cfg.HotRate == 0 {
		cfg.HotRate = defaultHotRate
	}
	if cfg.KeyWrites == 0 {
		cfg.KeyWrites = MaxKeyWrites
	}
	if cfg.WaitCount == 0 {
		cfg.WaitCount = defaultWaitCount
	}
	if cfg.WaitBytes == 0 {
		cfg.WaitBytes = defaultWaitBytes
	}
}

package kernel

import (
	"cmp"
	"time"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
)

// Limits of a shard. A test reaches each of them.
const (
	MaxOps     = 16 << 10 // requests in flight; more are Overloaded
	MaxOverlay = 64 << 20 // bytes staged and not yet durable, however much memory there is
	MaxParked  = 1024     // peer messages waiting for a newer ring
	MaxLoads   = 16 << 10 // slices being read for listings and hand-offs; more are refused
)

// Times that several components must agree on.
const (
	TickEvery = time.Second            // the period of a shard's routine work
	LateAfter = 500 * time.Millisecond // an owner that has not acked by then gets a fallback
	FinishFor = 5 * time.Second        // how long an answered write waits for the other owners
)

// The defaults of step.Config.
const (
	defaultHintBytes = 256 << 20
	// defaultHintAge covers a typical outage. After a longer one, exchanges read less than delivering all
	// the hints would.
	defaultHintAge = 3 * time.Hour

	defaultScrubEvery = 24 * time.Hour
	defaultPurgeEvery = time.Minute
	defaultPurgeRows  = 128
	defaultPurgeSort  = 32 << 10
	defaultWaitCount  = 1 << 10
	defaultWatchBytes = 64 << 20
	defaultWaitBytes  = 64 << 20

	// defaultHotRate is about the rate at which requests for one key begin to overlap.
	defaultHotRate = 200

	defaultRepairTarget = 25 * time.Millisecond

	// The default pace grows with the shards, as a node's data does with its processors. At the floor, background work
	// takes a sixteenth of each, and eight shards receive 600 million keys of 1 KB in eight hours. At the ceiling it may
	// take them all, up to about the capacity of one disk.
	defaultShardFloor   = 4 << 20
	defaultShardCeiling = 64 << 20
	mostDefaultCeiling  = 512 << 20
)

func withDefaults(cfg step.Config) step.Config {
	if plant.Is(plant.ClockForgetsBound) {
		cfg.HLCBound = 0
	}
	if cfg.Boot == 0 {
		cfg.Boot = cfg.Rand.Uint64()
	}
	cfg.HintBytes = cmp.Or(cfg.HintBytes, defaultHintBytes)
	cfg.HintAge = cmp.Or(cfg.HintAge, defaultHintAge)
	cfg.ScrubEvery = cmp.Or(cfg.ScrubEvery, defaultScrubEvery)
	cfg.PurgeEvery = cmp.Or(cfg.PurgeEvery, defaultPurgeEvery)
	cfg.PurgeRows = cmp.Or(cfg.PurgeRows, defaultPurgeRows)
	cfg.PurgeSortRows = cmp.Or(cfg.PurgeSortRows, defaultPurgeSort)
	cfg.RetryWindow = cmp.Or(cfg.RetryWindow, step.RetryWindow)
	cfg.RepairTarget = cmp.Or(cfg.RepairTarget, defaultRepairTarget)
	shards := int64(max(cfg.Shards, 1))
	cfg.RepairCeiling = cmp.Or(cfg.RepairCeiling, max(min(shards*defaultShardCeiling, mostDefaultCeiling), cfg.RepairFloor))
	cfg.RepairFloor = cmp.Or(cfg.RepairFloor, min(shards*defaultShardFloor, cfg.RepairCeiling))
	cfg.HotRate = cmp.Or(cfg.HotRate, defaultHotRate)
	cfg.KeyWrites = cmp.Or(cfg.KeyWrites, step.MaxKeyWrites)
	cfg.StagedBytes = min(cmp.Or(cfg.StagedBytes, MaxOverlay), MaxOverlay)
	cfg.WatchBytes = cmp.Or(cfg.WatchBytes, defaultWatchBytes)
	cfg.WaitCount = cmp.Or(cfg.WaitCount, defaultWaitCount)
	cfg.WaitBytes = cmp.Or(cfg.WaitBytes, defaultWaitBytes)
	return cfg
}

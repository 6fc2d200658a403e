package core

import (
	"time"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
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

func setDefaults(cfg *step.Config) {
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
		cfg.RetryWindow = step.RetryWindow
	}
	if cfg.HotRate == 0 {
		cfg.HotRate = defaultHotRate
	}
	if cfg.KeyWrites == 0 {
		cfg.KeyWrites = step.MaxKeyWrites
	}
	if cfg.WaitCount == 0 {
		cfg.WaitCount = defaultWaitCount
	}
	if cfg.WaitBytes == 0 {
		cfg.WaitBytes = defaultWaitBytes
	}
}

package kernel

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/node/step"
)

// The histogram's p99 is the true one, a quarter too high at most.
func TestLatencies(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var l latencies
		all := make([]time.Duration, 1+rng.IntN(2000))
		top := int64(time.Microsecond) << rng.IntN(24)
		for i := range all {
			all[i] = time.Duration(rng.Int64N(top + 1))
			l.add(all[i])
		}
		slices.Sort(all)
		got, n := l.p99()
		want := all[len(all)-1-len(all)/100]
		if n != uint64(len(all)) || got < want || got > want*5/4+2*time.Microsecond {
			t.Fatalf("p99 of %d up to %v: %v, is %v", n, time.Duration(top), got, want)
		}
	}
	var none latencies
	if p99, n := none.p99(); p99 != 0 || n != 0 {
		t.Errorf("an empty histogram has a p99 of %v and %d samples, want zeros", p99, n)
	}
	none.add(time.Hour)
	none.add(-time.Second)
	if p99, _ := none.p99(); p99 < 30*time.Minute {
		t.Errorf("with a sample of an hour the p99 is %v, want at least half of that", p99)
	}
}

// The round trips between distant nodes do not hold repair at its floor, but what it adds to them does.
func TestPaceDoesNotTakeDistanceForLoad(t *testing.T) {
	const trip = 40 * time.Millisecond
	g := &newBare(step.Config{}).Pacer
	now := time.Second
	rateAfterMinute := func(took time.Duration) int64 {
		for range 60 {
			for range 100 {
				g.took.add(took)
			}
			now += time.Second
			g.Charge(antientropy.ClassRefill, g.Rate())
			g.sample(now, distance.Of(trip))
		}
		return g.Rate()
	}
	if rate := rateAfterMinute(3 * trip); rate != defaultShardCeiling {
		t.Errorf("while requests take three round trips, the rate is %d, want the ceiling", rate)
	}
	if rate := rateAfterMinute(5 * trip); rate != defaultShardFloor {
		t.Errorf("once they take five, the rate is %d, want the floor", rate)
	}
}

// While clients wait longer than the target, repair falls to the floor, and it rises
// again when they do not. What a shard reads and ships keeps to the rate.
func TestPaceFollowsClients(t *testing.T) {
	k := newBare(step.Config{Shards: 2, RepairTarget: 10 * time.Millisecond, RepairFloor: 2 << 20, RepairCeiling: 64 << 20})
	p := &k.Pacer
	now := time.Second
	window := func(took time.Duration, requests int) {
		for range requests {
			p.took.add(took)
		}
		now += time.Second
		p.Charge(antientropy.ClassScrub, p.Rate()) // all of it was used
		p.sample(now, 0)
	}
	window(time.Millisecond, 10)
	if p.Rate() <= 1<<20 {
		t.Error("the rate does not rise while clients are fast")
	}
	for range 100 {
		window(0, 0)
	}
	if rate := p.Rate(); rate != 32<<20 {
		t.Errorf("an idle shard of two has a rate of %d, want half the ceiling", rate)
	}
	for range 100 {
		window(20*time.Millisecond, 10)
	}
	if rate := p.Rate(); rate != 1<<20 {
		t.Errorf("a slow shard of two has a rate of %d, want half the floor", rate)
	}

	now += time.Minute // what was charged is paid off
	began, done := now, 0
	for range 64 {
		p.Pay(antientropy.ClassExchange, 128<<10, func() { done++ })
	}
	for done < 64 {
		now += 10 * time.Millisecond
		k.Begin(step.Now{Mono: now})
		k.Grant()
	}
	if took := now - began; took < 7*time.Second || took > 9*time.Second {
		t.Errorf("8 MiB at 1 MiB a second took %v", took)
	}
}

func TestTheDefaultPaceGrowsWithTheShards(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		given          step.Config
		floor, ceiling int64
	}{
		{step.Config{Shards: 2}, 8 * mib, 128 * mib},
		{step.Config{Shards: 16}, 64 * mib, 512 * mib},
		{step.Config{Shards: 8, RepairCeiling: 10 * mib}, 10 * mib, 10 * mib},
		{step.Config{Shards: 1, RepairFloor: 100 * mib}, 100 * mib, 100 * mib},
	} {
		if got := newBare(c.given).Config(); got.RepairFloor != c.floor || got.RepairCeiling != c.ceiling {
			t.Errorf("%d shards: got %d to %d, want %d to %d", c.given.Shards, got.RepairFloor, got.RepairCeiling, c.floor, c.ceiling)
		}
	}
}

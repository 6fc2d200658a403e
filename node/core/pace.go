package core

import (
	"math/bits"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/node/step"
)

// The default floor fills a store of a few GB within an hour under any load. The default ceiling is below
// the capacity of one disk and link.
const (
	defaultRepairTarget  = 25 * time.Millisecond
	defaultRepairFloor   = 4 << 20
	defaultRepairCeiling = 128 << 20
)

// pacing holds the shard's pacer, the work waiting for it, and its input: the latencies of the client
// requests coordinated here.
type pacing struct {
	pacer   *antientropy.Pacer
	target  time.Duration     // the operator's limit on the clients' p99
	work    map[uint64]func() // by ticket
	tickets uint64
	asked   bool          // work was queued since the last grant
	wake    time.Duration // when the pending timer fires
	took    latencies
	p99     time.Duration // of the last window
}

func newPacing(cfg *step.Config) pacing {
	shards := int64(max(cfg.Shards, 1))
	pick := func(n, or int64) int64 {
		if n == 0 {
			n = or
		}
		return max(n/shards, 1)
	}
	target := cfg.RepairTarget
	if target == 0 {
		target = defaultRepairTarget
	}
	return pacing{pacer: antientropy.NewPacer(antientropy.PaceConfig{Target: target, Floor: pick(cfg.RepairFloor, defaultRepairFloor),
		Ceiling: pick(cfg.RepairCeiling, defaultRepairCeiling)}), target: target, work: map[uint64]func(){}}
}

// pay runs do once the pacer grants the estimated bytes, possibly later in this step. The caller corrects
// the estimate afterwards with charge.
func (k *kernel) pay(class antientropy.Class, bytes int64, do func()) {
	g := &k.pace
	g.tickets++
	if !g.pacer.Ask(class, g.tickets, bytes) {
		do() // the queue is full, though it is hundreds of times larger than the other limits need
		return
	}
	g.work[g.tickets] = do
	g.asked = true
}

func (g *pacing) charge(class antientropy.Class, more int64) { g.pacer.Charge(class, more) }

// grant runs the work that the pacer allows now, and sets a timer for the rest.
func (k *kernel) grant() {
	g := &k.pace
	g.asked = false
	ids, wake := g.pacer.Grants(k.now.Mono)
	for _, id := range ids {
		do := g.work[id]
		delete(g.work, id)
		do()
	}
	if wake > 0 && (g.wake <= k.now.Mono || wake < g.wake) {
		g.wake = wake
		k.timers.add(wake, 0, timerPace)
	}
}

// sample reports the current latency window to the pacer and starts a new one.
func (g *pacing) sample(now time.Duration, trip distance.RoundTrip) {
	p99, n := g.took.p99()
	g.p99 = p99
	g.pacer.SetTarget(step.RepairTargetAt(g.target, trip))
	g.pacer.Sample(now, p99, n)
	g.took = latencies{}
	g.asked = g.asked || len(g.work) > 0
}

// latencies is a histogram of microseconds with four bins per doubling.
type latencies struct {
	counts [4 * 40]uint32
	n      uint64
}

func (l *latencies) add(d time.Duration) {
	us := uint64(max(d, 0) / time.Microsecond)
	at := us
	if us >= 4 {
		top := bits.Len64(us) - 1
		at = uint64(4*(top-1)) + us>>(top-2)&3
	}
	l.counts[min(at, uint64(len(l.counts)-1))]++
	l.n++
}

// p99 returns the upper bound of the bin with the 99th percentile, and the number of samples.
func (l *latencies) p99() (time.Duration, uint64) {
	if l.n == 0 {
		return 0, 0
	}
	rest := l.n / 100 // samples allowed above it
	for at := len(l.counts) - 1; ; at-- {
		if n := uint64(l.counts[at]); n > rest {
			return upperEnd(at), l.n
		} else {
			rest -= n
		}
	}
}

func upperEnd(at int) time.Duration {
	if at < 4 {
		return time.Duration(at+1) * time.Microsecond
	}
	top := at/4 + 1
	return time.Duration(uint64(at%4+5)<<(top-2)) * time.Microsecond
}

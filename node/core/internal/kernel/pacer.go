package kernel

import (
	"math/bits"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/node/step"
)

// Pacer limits the bytes per second of all background work, so that it yields to clients. Its input is the latency
// of the client requests coordinated here.
type Pacer struct {
	rate    *antientropy.Pacer
	target  time.Duration     // the operator's limit on the clients' p99
	waiting map[uint64]func() // by ticket
	tickets uint64
	asked   bool          // something may have changed since the last grant
	wake    time.Duration // when the pending timer fires
	took    latencies
	p99     time.Duration // of the last window
	busyFor int           // windows for which the clients still count as busy
}

func newPacer(cfg *step.Config) Pacer {
	shards := int64(max(cfg.Shards, 1))
	rate := antientropy.NewPacer(antientropy.PaceConfig{
		Target:  cfg.RepairTarget,
		Floor:   max(cfg.RepairFloor/shards, 1),
		Ceiling: max(cfg.RepairCeiling/shards, 1),
	})
	return Pacer{rate: rate, target: cfg.RepairTarget, waiting: map[uint64]func(){}}
}

// Pay runs do once the pacer grants the estimated bytes, possibly later in this step. The caller corrects
// the estimate afterwards with Charge.
func (p *Pacer) Pay(class antientropy.Class, bytes int64, do func()) {
	p.tickets++
	if !p.rate.Ask(class, p.tickets, bytes) {
		do() // the queue is full, though it is hundreds of times larger than the other limits need
		return
	}
	p.waiting[p.tickets] = do
	p.asked = true
}

// Charge adds bytes to what a class has used, or refunds them if they are negative.
func (p *Pacer) Charge(class antientropy.Class, bytes int64) { p.rate.Charge(class, bytes) }

// Rate returns the bytes per second that background work may use now.
func (p *Pacer) Rate() int64 { return p.rate.Rate() }

const (
	// busyRequests a second on one shard are enough for a pause of a few milliseconds to show in the clients' p99.
	busyRequests = 100
	// busyWindows keeps a stall, in which no request ends, from looking like a quiet time.
	busyWindows = 5
)

// ClientsBusy reports whether one of the last seconds had many requests, or a p99 above the operator's target. The
// target alone would let background work raise a p99 of 2 ms tenfold.
func (p *Pacer) ClientsBusy() bool { return p.busyFor > 0 }

// AddStats fills in the pacer's gauges.
func (p *Pacer) AddStats(s *step.RepairStats) {
	s.Rate = p.Rate()
	s.P99 = p.p99
	s.ClientsBusy = p.ClientsBusy()
	s.Granted = p.rate.Granted
}

// GrantDue reports whether Grant may have work to run.
func (c Control) GrantDue() bool { return c.k.Pacer.asked }

// Grant runs the work that the pacer allows now, and sets a timer for the rest.
func (c Control) Grant() {
	p, now := &c.k.Pacer, c.k.now.Mono
	p.asked = false
	tickets, wake := p.rate.Grants(now)
	for _, ticket := range tickets {
		do := p.waiting[ticket]
		delete(p.waiting, ticket)
		do()
	}
	if wake > 0 && (p.wake <= now || wake < p.wake) {
		p.wake = wake
		c.k.SetTimer(wake, 0, timerPace)
	}
}

// sample adjusts the rate to the current window of latencies, and starts a new one.
func (p *Pacer) sample(now time.Duration, trip distance.RoundTrip) {
	p99, requests := p.took.p99()
	target := step.RepairTargetAt(p.target, trip)
	p.p99 = p99
	p.rate.SetTarget(target)
	p.rate.Sample(now, p99, requests)
	p.busyFor = max(p.busyFor-1, 0)
	if requests >= busyRequests || p99 > target {
		p.busyFor = busyWindows
	}
	p.took = latencies{}
	p.asked = p.asked || len(p.waiting) > 0
}

// latencies is a histogram of microseconds with four bins per doubling.
type latencies struct {
	counts [4 * 40]uint32
	n      uint64
}

func (l *latencies) add(d time.Duration) {
	us := uint64(max(d, 0) / time.Microsecond)
	bin := us
	if us >= 4 {
		top := bits.Len64(us) - 1
		quarter := (us >> (top - 2)) & 3
		bin = uint64(4*(top-1)) + quarter
	}
	l.counts[min(bin, uint64(len(l.counts)-1))]++
	l.n++
}

// p99 returns the upper bound of the bin with the 99th percentile, and the number of samples.
func (l *latencies) p99() (time.Duration, uint64) {
	if l.n == 0 {
		return 0, 0
	}
	above := l.n / 100 // samples allowed above it
	for bin := len(l.counts) - 1; ; bin-- {
		n := uint64(l.counts[bin])
		if n > above {
			return upperEnd(bin), l.n
		}
		above -= n
	}
}

func upperEnd(bin int) time.Duration {
	if bin < 4 {
		return time.Duration(bin+1) * time.Microsecond
	}
	top := bin/4 + 1
	return time.Duration(uint64(bin%4+5)<<(top-2)) * time.Microsecond
}

package eventual

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// A read asks R owners. If one takes longer than its p95 latency, the read is hedged: it also asks a spare
// owner and uses the first answer. On average at most one read in twenty is hedged, because extra reads
// only make things worse when all owners are slow.
const (
	HedgeMin   = 2 * time.Millisecond // minimum delay; a hedge costs as much as a read
	HedgeShare = 20                   // reads per hedge
	HedgeBurst = 10                   // hedges that can be saved up
	// An owner is demoted if its p95 exceeds demoteFactor times the next owner's, plus demoteMargin.
	demoteFactor = 2
	demoteMargin = time.Millisecond
	// One read in ProbeEvery ignores demotions, to notice when an owner has recovered.
	ProbeEvery = 16
)

// hedger tracks the other stores' read latencies and the budget for hedges.
type hedger struct {
	p95    map[hashring.SID]*quantile // only stores in the ring
	credit int                        // a hedge costs HedgeShare
	reads  uint64

	roundTrip func(hashring.SID) time.Duration
}

func newHedger(roundTrip func(hashring.SID) time.Duration) hedger {
	return hedger{p95: map[hashring.SID]*quantile{}, credit: HedgeShare * HedgeBurst, roundTrip: roundTrip}
}

// forget drops the stores that are not in the ring.
func (p *hedger) forget(r *hashring.Ring) {
	for s := range p.p95 { // order-free: it only drops
		if _, in := r.Store(s); !in {
			delete(p.p95, s)
		}
	}
}

// observe records that s answered after d, or has not answered for d.
func (p *hedger) observe(s hashring.SID, d time.Duration) {
	q := p.p95[s]
	if q == nil {
		q = &quantile{}
		p.p95[s] = q
	}
	q.add(d)
}

// of returns a store's p95. The estimate needs hundreds of reads to rise from 0, and a far store that is seldom asked would
// look like the quickest. So it is at least the round trip.
func (p *hedger) of(s hashring.SID) time.Duration {
	least := p.roundTrip(s)
	if q := p.p95[s]; q != nil {
		return max(q.estimate, least)
	}
	return least
}

// began counts a read.
func (p *hedger) began() {
	p.reads++
	p.credit = min(p.credit+1, HedgeShare*HedgeBurst)
}

// spend takes one hedge from the budget and reports whether one was available.
func (p *hedger) spend() bool {
	if p.credit < HedgeShare {
		return false
	}
	p.credit -= HedgeShare
	return true
}

// hedgeAfter returns how long to wait for these stores before hedging.
func (p *hedger) hedgeAfter(waiting []hashring.SID) time.Duration {
	d := HedgeMin
	for _, s := range waiting {
		d = max(d, p.of(s))
	}
	return d
}

// demoteSlow swaps each store with the next if it is much slower. The first store keeps its position.
func (p *hedger) demoteSlow(order []hashring.SID) {
	if p.reads%ProbeEvery == 0 {
		return
	}
	for i := len(order) - 2; i > 0; i-- {
		if p.muchSlower(order[i], order[i+1]) {
			order[i], order[i+1] = order[i+1], order[i]
		}
	}
}

// demoteFirst moves the first store behind those that are much quicker. Where stores differ in distance, the same one is
// first in every read, and would otherwise delay them all.
func (p *hedger) demoteFirst(order []hashring.SID) {
	if p.reads%ProbeEvery == 0 {
		return
	}
	for i := 0; i+1 < len(order) && p.muchSlower(order[i], order[i+1]); i++ {
		order[i], order[i+1] = order[i+1], order[i]
	}
}

func (p *hedger) muchSlower(a, than hashring.SID) bool {
	return p.of(a) > demoteFactor*p.of(than)+demoteMargin
}

// quantile estimates a stream's 95th percentile by small steps (Robbins-Monro). It is deterministic and
// stores no samples.
type quantile struct{ estimate time.Duration }

func (q *quantile) add(d time.Duration) {
	step := max(q.estimate/32, 10*time.Microsecond)
	if d > q.estimate {
		q.estimate += step * 19 / 20
	} else {
		q.estimate -= step / 20
	}
	q.estimate = max(q.estimate, 0)
}

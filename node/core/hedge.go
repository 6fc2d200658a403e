package core

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// A read asks R owners. If one takes longer than its p95 latency, the read is hedged: it also asks a spare
// owner and uses the first answer. On average at most one read in twenty is hedged, because extra reads
// only make things worse when all owners are slow.
const (
	hedgeMin   = 2 * time.Millisecond // minimum delay; a hedge costs as much as a read
	hedgeShare = 20                   // reads per hedge
	hedgeBurst = 10                   // hedges that can be saved up
	// An owner is demoted if its p95 exceeds shunFactor times the next owner's, plus shunFrom.
	shunFactor = 2
	shunFrom   = time.Millisecond
	// One read in lookAgain ignores demotions, to notice when an owner has recovered.
	lookAgain = 16
)

// pace tracks the other stores' read latencies and the budget for hedges.
type pace struct {
	p95    map[hashring.SID]*quantile // only stores in the ring
	credit int                        // a hedge costs hedgeShare
	reads  uint64
}

func newPace() pace {
	return pace{p95: map[hashring.SID]*quantile{}, credit: hedgeShare * hedgeBurst}
}

// forget drops the stores that are not in the ring.
func (p *pace) forget(r *hashring.Ring) {
	for s := range p.p95 { // order-free: it only drops
		if _, in := r.Store(s); !in {
			delete(p.p95, s)
		}
	}
}

// took records that s answered after d, or has not answered for d.
func (p *pace) took(s hashring.SID, d time.Duration) {
	q := p.p95[s]
	if q == nil {
		q = &quantile{}
		p.p95[s] = q
	}
	q.add(d)
}

func (p *pace) of(s hashring.SID) time.Duration {
	if q := p.p95[s]; q != nil {
		return q.estimate
	}
	return 0
}

// began counts a read.
func (p *pace) began() {
	p.reads++
	p.credit = min(p.credit+1, hedgeShare*hedgeBurst)
}

// spend takes one hedge from the budget and reports whether one was available.
func (p *pace) spend() bool {
	if p.credit < hedgeShare {
		return false
	}
	p.credit -= hedgeShare
	return true
}

// hedgeAfter returns how long to wait for these stores before hedging.
func (p *pace) hedgeAfter(waiting []hashring.SID) time.Duration {
	d := hedgeMin
	for _, s := range waiting {
		d = max(d, p.of(s))
	}
	return d
}

// shun swaps each store with the next if it is much slower. The first store keeps its position.
func (p *pace) shun(order []hashring.SID) {
	if p.reads%lookAgain == 0 {
		return
	}
	for i := len(order) - 2; i > 0; i-- {
		if p.of(order[i]) > shunFactor*p.of(order[i+1])+shunFrom {
			order[i], order[i+1] = order[i+1], order[i]
		}
	}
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

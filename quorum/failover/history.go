package failover

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum/strong"
)

// partitionHistory is what the controller remembers about a partition.
type partitionHistory struct {
	epoch       uint64        // last seen in the ring state
	since       time.Duration // when that epoch began, as far as known
	joint       time.Duration // when the configuration became joint, across epochs; 0: not joint
	level       int           // doublings of Spacing at the start of the epoch
	activeAt    time.Duration // when the epoch became active; 0: not active
	silentSince time.Duration // when majorities began to report the primary silent; 0: they have not
	silentLast  time.Duration // when they last did
	reports     []storeReport
	active      request // strong.Activate: by
	out         request // strong.AskOut: by, to
	ready       []request
	move        request // an operator's move: to
	spare       request // strong.Spare: by, to
	hot         request // strong.Hot: by, to
	rate        float64 // of that report
	proposed    struct {
		epoch  uint64
		kind   hashring.StrongKind
		at     time.Duration
		spread bool
	}
}

// storeReport is what a store last reported about a partition.
type storeReport struct {
	from     hashring.SID
	at       time.Duration
	last     strong.Position
	full     bool
	lagging  bool   // it is far behind a primary that it hears
	silent   uint64 // the epoch whose primary it reported silent
	silentAt time.Duration
}

// request is a report or an operator's move that asks for a specific change.
type request struct {
	by, to hashring.SID
	epoch  uint64
	at     time.Duration
}

// reportOf returns the slot for a store's reports. If all slots are taken it evicts the oldest.
func (h *partitionHistory) reportOf(from hashring.SID) *storeReport {
	oldest := 0
	for i := range h.reports {
		switch {
		case h.reports[i].from == from:
			return &h.reports[i]
		case h.reports[i].at < h.reports[oldest].at:
			oldest = i
		}
	}
	if len(h.reports) < maxReporters {
		h.reports = append(h.reports, storeReport{})
		oldest = len(h.reports) - 1
	}
	h.reports[oldest] = storeReport{from: from}
	return &h.reports[oldest]
}

func (h *partitionHistory) learned(o request) {
	for i := range h.ready {
		if h.ready[i].to == o.to {
			h.ready[i] = o
			return
		}
	}
	if len(h.ready) >= hashring.MaxReplicas {
		h.ready = slices.Delete(h.ready, 0, 1)
	}
	h.ready = append(h.ready, o)
}

// observe records the configuration in the ring state. It reports whether the epoch has changed for any
// reason other than spreading.
func (h *partitionHistory) observe(now time.Duration, cfg *hashring.StrongConfig, o *Options) (disrupted bool) {
	switch {
	case len(cfg.Sets) == 1:
		h.joint = 0
	case h.joint == 0:
		h.joint = max(now, 1)
	}
	if cfg.Epoch == h.epoch {
		if cfg.Activated && h.activeAt == 0 {
			h.activeAt = max(now, 1)
		}
		return false
	}
	at := now
	if h.epoch != 0 {
		disrupted = h.proposed.epoch != h.epoch || !h.proposed.spread
		ours := h.proposed.epoch == h.epoch && h.proposed.kind != hashring.StrongActivate && h.proposed.kind != hashring.StrongLearners
		if ours {
			at = h.proposed.at
		}
		h.level = h.levelAt(at, o)
		if !ours || h.proposed.kind == hashring.StrongPrimary {
			h.level = min(h.level+1, maxLevel)
		}
	}
	h.epoch = cfg.Epoch
	h.since = at
	h.activeAt = 0
	h.silentSince = 0
	if cfg.Activated {
		h.activeAt = max(now, 1)
	}
	return disrupted
}

// levelAt returns the remaining doublings of Spacing. They decay only while the partition is active.
func (h *partitionHistory) levelAt(now time.Duration, o *Options) int {
	if h.activeAt == 0 && !plant.Is(plant.FailoverCalmAlways) {
		return h.level
	}
	return max(0, h.level-max(0, int((now-max(h.activeAt, h.since))/o.Calm)))
}

// rateLimiter allows a fixed number of events per second, and a burst after an idle period.
type rateLimiter struct {
	each, ahead time.Duration
	at          time.Duration // when the events allowed so far are paid off
}

func newRateLimiter(rate, burst int) rateLimiter {
	each := time.Second / time.Duration(rate)
	return rateLimiter{each: each, ahead: each * time.Duration(burst)}
}

func (p *rateLimiter) take(now time.Duration) bool {
	if p.at < now {
		p.at = now
	}
	if p.at+p.each-now > p.ahead {
		return false
	}
	p.at += p.each
	return true
}

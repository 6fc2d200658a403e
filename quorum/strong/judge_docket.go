package strong

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// partitionHistory is what the controller remembers about a partition.
type docket struct {
	epoch   uint64        // last seen in the ring state
	since   time.Duration // when that epoch began, as far as known
	joint   time.Duration // when the configuration became joint, across epochs; 0: not joint
	level   int           // doublings of Spacing at the start of the epoch
	calm    time.Duration // when the epoch became active; 0: not active
	doubt   time.Duration // when majorities began to report the primary silent; 0: they have not
	doubted time.Duration // when they last did
	heard   []voice
	active  order // Activate: by
	out     order // AskOut: by, to
	ready   []order
	move    order // an operator's move: to
	spare   order // Spare: by, to
	said    struct {
		epoch  uint64
		kind   hashring.StrongKind
		at     time.Duration
		spread bool
	}
}

// storeReport is what a store last reported about a partition.
type voice struct {
	from   hashring.SID
	at     time.Duration
	last   Position
	full   bool
	silent uint64 // the epoch whose primary it reported silent
	said   time.Duration
}

// request is a report or an operator's move that asks for a specific change.
type order struct {
	by, to hashring.SID
	epoch  uint64
	at     time.Duration
}

// reportOf returns the slot for a store's reports. If all slots are taken it evicts the oldest.
func (d *docket) voice(from hashring.SID) *voice {
	oldest := 0
	for i := range d.heard {
		switch {
		case d.heard[i].from == from:
			return &d.heard[i]
		case d.heard[i].at < d.heard[oldest].at:
			oldest = i
		}
	}
	if len(d.heard) < maxVoices {
		d.heard = append(d.heard, voice{})
		oldest = len(d.heard) - 1
	}
	d.heard[oldest] = voice{from: from}
	return &d.heard[oldest]
}

func (d *docket) learned(o order) {
	for i := range d.ready {
		if d.ready[i].to == o.to {
			d.ready[i] = o
			return
		}
	}
	if len(d.ready) >= hashring.MaxReplicas {
		d.ready = slices.Delete(d.ready, 0, 1)
	}
	d.ready = append(d.ready, o)
}

// observe records the configuration in the ring state. It reports whether the epoch has changed for any
// reason other than spreading.
func (d *docket) observe(now time.Duration, cfg *hashring.StrongConfig, o *JudgeOptions) (news bool) {
	switch {
	case len(cfg.Sets) == 1:
		d.joint = 0
	case d.joint == 0:
		d.joint = max(now, 1)
	}
	if cfg.Epoch == d.epoch {
		if cfg.Activated && d.calm == 0 {
			d.calm = max(now, 1)
		}
		return false
	}
	at := now
	if d.epoch != 0 {
		news = d.said.epoch != d.epoch || !d.said.spread
		ours := d.said.epoch == d.epoch && d.said.kind != hashring.StrongActivate && d.said.kind != hashring.StrongLearners
		if ours {
			at = d.said.at
		}
		d.level = d.levelAt(at, o)
		if !ours || d.said.kind == hashring.StrongPrimary {
			d.level = min(d.level+1, maxLevel)
		}
	}
	d.epoch, d.since, d.calm, d.doubt = cfg.Epoch, at, 0, 0
	if cfg.Activated {
		d.calm = max(now, 1)
	}
	return news
}

// levelAt returns the remaining doublings of Spacing. They decay only while the partition is active.
func (d *docket) levelAt(now time.Duration, o *JudgeOptions) int {
	if d.calm == 0 && !plant.Is(plant.JudgeCalmAlways) {
		return d.level
	}
	return max(0, d.level-max(0, int((now-max(d.calm, d.since))/o.Calm)))
}

// rateLimiter allows a fixed number of events per second, and a burst after an idle period.
type pace struct {
	each, ahead time.Duration
	at          time.Duration // when the events allowed so far are paid off
}

func newPace(rate, burst int) pace {
	each := time.Second / time.Duration(rate)
	return pace{each: each, ahead: each * time.Duration(burst)}
}

func (p *pace) take(now time.Duration) bool {
	if p.at < now {
		p.at = now
	}
	if p.at+p.each-now > p.ahead {
		return false
	}
	p.at += p.each
	return true
}

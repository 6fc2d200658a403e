package strong

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// A primary that can send but not receive (F02) would stay primary forever, because its followers still
// hear it. So it asks for a successor when it has not heard a majority of every set for isolationFactor
// times Options.Silence. It keeps leading meanwhile, so that after a total network outage the members
// resume at once, with or without the Raft group.

// isolationFactor lets the followers report first when the network fails in both directions. Their reports
// show which of them has the best log.
const isolationFactor = 2

// contact records when the primary last heard from a store in this epoch.
type contact struct {
	from hashring.SID
	at   time.Duration
}

func (l *lead) hear(from hashring.SID, now time.Duration) {
	for i := range l.heard {
		if l.heard[i].from == from {
			l.heard[i].at = now
			return
		}
	}
	if len(l.heard) < 2*hashring.MaxReplicas {
		l.heard = append(l.heard, contact{from, now})
	}
}

func (r *Replica) checkIsolation() {
	l := r.lead
	if l == nil || len(r.members) == 1 || !r.everyInterval(&l.checkedAt, r.opts.Silence/2) {
		return
	}
	since := r.now.Mono - isolationFactor*r.opts.Silence
	if l.began > since || r.hears(since) {
		return
	}
	if r.everyInterval(&r.reportedAt, r.opts.Silence/2) {
		r.propose(AskOut, hashring.SID{})
	}
}

// hears reports whether the primary has heard a majority of every set since the given time.
func (r *Replica) hears(since time.Duration) bool {
	return r.cfg.majority(func(s hashring.SID) bool { return s == r.self || r.lead.heardSince(s, since) })
}

func (l *lead) heardSince(s hashring.SID, since time.Duration) bool {
	for i := range l.heard {
		if l.heard[i].from == s {
			return l.heard[i].at >= since
		}
	}
	return false
}

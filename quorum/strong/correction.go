package strong

import (
	"slices"

	"github.com/quoratedb/quorate/internal/plant"
)

// When a scrub finds that the values do not match their sum, it corrects the sum (diverge.go), although
// the values may be what is wrong. The store then looks consistent, but if it leads again it must not
// decide which replica is right. So it remembers the correction until a majority shares its sum or its
// values are rebuilt. A follower that still has the uncorrected sum after its own scrub is right.

// noteCorrection records that a scrub changed the sum by off.
func (t *trust) noteCorrection(off uint64) {
	if !plant.Is(plant.StrongStrayForgotten) {
		t.correction += off
	}
}

// correctionPending reports whether snapshots must wait for the followers to confirm a correction. The
// wait is bounded because they may be dead, unless one is heard to be scrubbing.
func (r *Replica) correctionPending() bool {
	l := r.lead
	scrubs := func(p *peer) bool {
		// The receiver of a snapshot cannot finish a scrub before that ends.
		return p.scrubbing && p.snapshot == nil && l.heardSince(p.sid, r.now.Mono-r.opts.Silence)
	}
	inDoubt := r.now.Mono < max(l.began, l.disputedAt)+2*r.opts.Doubt
	return r.trust.correction != 0 && (inDoubt || slices.ContainsFunc(l.peers, scrubs))
}

// checkCorrection checks an unconfirmed correction against a follower's offset.
func (r *Replica) checkCorrection(p *peer) {
	t, l := &r.trust, r.lead
	switch {
	case t.correction == 0 || !p.compared:
	case r.cfg.majority(r.offBy(0)):
		t.correction = 0 // the sum was wrong, not the values
	case p.off != -t.correction:
	case l.disputedAt == 0, p.scrubbing: // however long that takes
		l.disputedAt = max(r.now.Mono, 1)
	case r.now.Mono >= l.disputedAt+r.opts.Doubt: // its scrub has changed nothing
		t.broken = true
	}
}

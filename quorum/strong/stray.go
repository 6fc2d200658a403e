package strong

import "github.com/quoratedb/quorate/internal/plant"

// When a scrub finds that the values do not match their sum, it corrects the sum (diverge.go), although
// the values may be what is wrong. The store then looks consistent, but if it leads again it must not
// decide which replica is right. So it remembers the correction until a majority shares its sum or its
// values are rebuilt. A follower that still has the uncorrected sum after its own scrub is right.

// noteCorrection records that a scrub changed the sum by off.
func (t *trust) stray(off uint64) {
	if !plant.Is(plant.StrongStrayForgotten) {
		t.strayed += off
	}
}

// correctionPending reports whether snapshots must wait for the followers to confirm a correction. The
// wait is bounded because they may be dead.
func (r *Replica) strays() bool {
	return r.trust.strayed != 0 && r.now.Mono < r.lead.began+2*r.opts.Doubt
}

// checkCorrection checks an unconfirmed correction against a follower's offset.
func (r *Replica) weighStray(p *peer) {
	t, l := &r.trust, r.lead
	switch {
	case t.strayed == 0 || !p.compared:
	case r.cfg.majority(r.offBy(0)):
		t.strayed = 0 // the sum was wrong, not the values
	case p.off != -t.strayed:
	case l.strayAt == 0:
		l.strayAt = max(r.now.Mono, 1)
	case r.now.Mono >= l.strayAt+r.opts.Doubt: // the follower has had time to scrub
		t.broken = true
	}
}

package strong

import "time"

// Trusted reports whether the local values may serve reads, however old they are.
func (r *Replica) Trusted() bool { return r.trusted() }

// Current reports whether the applied values are known to have been the partition's newest within the last
// Options.Silence: a primary has heard a majority, and a follower has held all that its primary had committed.
// now is in Now.Mono. Current may be called outside a step.
func (r *Replica) Current(now time.Duration) bool {
	since := now - r.opts.Silence
	// The messages that waited during a pause are as old as the pause, although they have just arrived.
	justWoke := r.wokeAt != 0 && r.wokeAt >= since-r.opts.Silence/2
	applying := r.hard.Commit-r.hard.Applied > uint64(r.opts.Apply)
	switch {
	case !r.trusted(), r.install != nil, justWoke, applying:
		return false
	case r.lead != nil:
		return r.lead.active && r.hears(since)
	}
	return r.caughtUpAt != 0 && r.caughtUpAt >= since
}

// liveDelta returns by how much the change raises the number of live keys: -1, 0 or 1.
func (c Change) liveDelta() int64 {
	delta := countOf(c.Value)
	if c.Old != 0 {
		delta--
	}
	return delta
}

// countOf returns a value's contribution to Hard.Keys.
func countOf(v *Value) int64 {
	if v.Live() {
		return 1
	}
	return 0
}

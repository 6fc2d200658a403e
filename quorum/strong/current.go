package strong

import "time"

// lag is what a follower knows about its distance from the primary. Under constant writes it may never hold all that
// the primary has just announced. So it remembers one announcement, and on reaching that knows how old its log is at most.
type lag struct {
	announced uint64        // the highest commit index heard in this epoch
	target    uint64        // an announced index that is not reached yet; 0: none
	targetAt  time.Duration // when that was announced
	currentAt time.Duration // the log has all that was committed at this time; 0: never
}

// note records that the primary has announced a commit index, and how far the local log is committed.
func (g *lag) note(now time.Duration, announced, own uint64) {
	g.announced = max(g.announced, announced)
	if own >= g.announced {
		g.currentAt = now
		g.target = 0
		return
	}
	if own < g.target {
		return
	}
	if g.target != 0 {
		g.currentAt = g.targetAt
	}
	g.target = g.announced
	g.targetAt = now
}

// farBehind reports whether this follower would keep the partition waiting if it were made the primary.
func (r *Replica) farBehind() bool {
	return r.awaitsSnapshot() || r.lag.announced > r.log.lastIndex()+uint64(r.opts.LogEntries/2)
}

// Trusted reports whether the local values may serve reads, however old they are.
func (r *Replica) Trusted() bool { return r.trusted() }

// Current reports whether the applied values are known to have been the partition's newest within the last
// Options.Silence: a primary has heard a majority, and a follower holds all that its primary had committed then.
// now is in Now.Mono. Current may be called outside a step.
func (r *Replica) Current(now time.Duration) bool {
	since := now - r.opts.Silence
	// The messages that waited during a pause are as old as the pause, although they have just arrived.
	justWoke := r.wokeAt != 0 && r.wokeAt >= since-r.opts.Silence/2
	applying := r.hard.Commit-r.hard.Applied > uint64(r.opts.Apply)
	switch {
	case !r.trusted(), r.hard.Install != nil, justWoke, applying:
		return false
	case r.lead != nil:
		return r.lead.active && r.hears(since)
	}
	return r.lag.currentAt != 0 && r.lag.currentAt >= since
}

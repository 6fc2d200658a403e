package core

import "time"

// strongScrub makes the local replicas recompute the sums over their values, one partition at a time and
// all of them about once per Config.ScrubEvery (D5; see quorum/strong/scrub.go).
type strongScrub struct {
	part   uint32        // the search for the next partition starts here
	next   time.Duration // earliest start of the next walk
	walk   *strongPart
	rounds uint64 // the replica's completed scrubs when this walk began
	slices int    // slices left for this walk
}

// strongScrubSlices limits one walk. A busy partition may have to reread slices indefinitely, which would
// starve the others.
const strongScrubSlices = 1 << 14

// strongScrubTick reads the next slice, once a second.
func (c *Core) strongScrubTick() {
	s := &c.strong.scrub
	if s.walk != nil {
		if s.slices--; s.slices < 0 || s.walk.r == nil || s.walk.r.Status().Scrubs != s.rounds {
			s.walk = nil
		}
	}
	if s.walk == nil && !c.strongScrubNext() {
		return
	}
	c.touchStrong(s.walk)
	if !s.walk.r.Scrub() {
		s.walk = nil
	}
}

// strongScrubNext starts the next partition if it is due, and reports whether it did.
func (c *Core) strongScrubNext() bool {
	s := &c.strong.scrub
	if len(c.strong.parts) == 0 || !c.confirmed || c.now.Mono < s.next {
		return false
	}
	var at *strongPart
	ids := sortedKeys(c.strong.parts)
	for _, id := range ids {
		if sp := c.strong.parts[id]; sp.r != nil && (at == nil || id >= s.part && at.id < s.part) {
			at = sp
		}
	}
	first := s.next == 0
	s.next = c.now.Mono + c.repair.scrub.every/time.Duration(len(ids))
	if at == nil || first { // skip the first turn after a start
		return false
	}
	s.part, s.walk, s.rounds, s.slices = at.id+1, at, at.r.Status().Scrubs, strongScrubSlices
	return true
}

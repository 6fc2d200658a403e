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

// scrubTick reads the next slice, once a second.
func (c *strongDriver) scrubTick() {
	s := &c.scrub
	if s.walk != nil {
		if s.slices--; s.slices < 0 || s.walk.r == nil || s.walk.r.Status().Scrubs != s.rounds {
			s.walk = nil
		}
	}
	if s.walk == nil && !c.scrubNext() {
		return
	}
	c.beginStep(s.walk)
	if !s.walk.r.Scrub() {
		s.walk = nil
	}
}

// scrubNext starts the next partition if it is due, and reports whether it did.
func (c *strongDriver) scrubNext() bool {
	s := &c.scrub
	if len(c.partitions) == 0 || !c.confirmed || c.now.Mono < s.next {
		return false
	}
	var at *strongPart
	ids := sortedKeys(c.partitions)
	for _, id := range ids {
		if sp := c.partitions[id]; sp.r != nil && (at == nil || id >= s.part && at.id < s.part) {
			at = sp
		}
	}
	first := s.next == 0
	s.next = c.now.Mono + c.cfg.ScrubEvery/time.Duration(len(ids))
	if at == nil || first { // skip the first turn after a start
		return false
	}
	s.part, s.walk, s.rounds, s.slices = at.id+1, at, at.r.Status().Scrubs, strongScrubSlices
	return true
}

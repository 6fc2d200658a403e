package strongdriver

import (
	"time"

	"github.com/quoratedb/quorate/node/core/internal/kernel"
)

// scrub makes the local replicas recompute the sums over their values, one partition at a time and
// all of them about once per Config.ScrubEvery (D5; see quorum/strong/scrub.go).
type scrub struct {
	partition uint32        // the search for the next partition starts here
	next      time.Duration // earliest start of the next walk
	walk      *partition
	rounds    uint64 // the replica's completed scrubs when this walk began
	slices    int    // slices left for this walk
}

// maxScrubSlices limits one walk. A busy partition may have to reread slices indefinitely, which would
// starve the others.
const maxScrubSlices = 1 << 14

// scrubTick reads the next slice, once a second.
func (c *Driver) scrubTick() {
	s := &c.scrub
	if s.walk != nil {
		s.slices--
		if s.slices < 0 || s.walk.replica == nil || s.walk.replica.Status().Scrubs != s.rounds {
			s.walk = nil
		}
	}
	if s.walk == nil && !c.scrubNext() {
		return
	}
	c.beginStep(s.walk)
	if !s.walk.replica.Scrub() {
		s.walk = nil
	}
}

// scrubNext starts the next partition if it is due, and reports whether it did.
func (c *Driver) scrubNext() bool {
	s := &c.scrub
	if len(c.partitions) == 0 || !c.Confirmed() || c.Mono() < s.next {
		return false
	}
	var at *partition
	ids := kernel.SortedKeys(c.partitions)
	for _, id := range ids {
		sp := c.partitions[id]
		if sp.replica == nil {
			continue
		}
		if id >= s.partition {
			at = sp
			break
		}
		if at == nil { // in case the search wraps around
			at = sp
		}
	}
	first := s.next == 0
	s.next = c.Mono() + c.Config().ScrubEvery/time.Duration(len(ids))
	if at == nil || first { // skip the first turn after a start
		return false
	}
	s.partition = at.id + 1
	s.walk = at
	s.rounds = at.replica.Status().Scrubs
	s.slices = maxScrubSlices
	return true
}

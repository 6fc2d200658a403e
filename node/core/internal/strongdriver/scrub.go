package strongdriver

import "github.com/quoratedb/quorate/node/step"

// scrubWait is the scrub's wait for a slice that a replica checks (D5; see quorum/strong/scrub.go).
type scrubWait struct {
	partition *partition // nil: the scrub is not waiting
	then      func(*step.Loaded)
}

// Holds reports whether this store has a replica of the strong partition.
func (c *Driver) Holds(p uint32) bool {
	sp := c.partitions[p]
	return sp != nil && sp.replica != nil
}

// ScrubSlice has the replica of p check its next slice, and then calls then with the result, which is empty if it had none.
// Only one call may wait at a time.
func (c *Driver) ScrubSlice(p uint32, then func(*step.Loaded)) {
	if !c.Holds(p) {
		then(&step.Loaded{})
		return
	}
	sp := c.partitions[p]
	c.beginStep(sp)
	if !sp.replica.Scrub() {
		then(&step.Loaded{})
		return
	}
	c.scrub = scrubWait{partition: sp, then: then}
}

// onScrubbed ends the wait for a slice of sp, if there is one.
func (c *Driver) onScrubbed(sp *partition, in *step.Loaded) {
	wait := c.scrub
	if wait.partition != sp {
		return
	}
	c.scrub = scrubWait{}
	wait.then(in)
}

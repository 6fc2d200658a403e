package strongdriver

import "github.com/quoratedb/quorate/node/step"

// scrubWait is the scrub's wait for a slice that a replica checks (D5; see quorum/strong/scrub.go).
type scrubWait struct {
	partition *partition // nil: the scrub is not waiting
	then      func(bytes uint64, more bool)
}

// Holds reports whether this store has a replica of the strong partition.
func (c *Driver) Holds(p uint32) bool {
	sp := c.partitions[p]
	return sp != nil && sp.replica != nil
}

// ScrubSlice has the replica of p check its next slice, and then calls then with the bytes read and whether more follow.
// Only one call may wait at a time.
func (c *Driver) ScrubSlice(p uint32, then func(bytes uint64, more bool)) {
	if !c.Holds(p) {
		then(0, false)
		return
	}
	sp := c.partitions[p]
	c.beginStep(sp)
	if !sp.replica.Scrub() {
		then(0, false)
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
	wait.then(in.Scrub.Bytes, in.More && in.Err == nil)
}

package hashring

// PlaceKind is a kind of change to a place in a replica list (PROTOCOLS.md, 2.2).
type PlaceKind string

// Kinds of place changes. The values are stored in the Raft log. All but the last two begin a stage.
const (
	PlaceCopy     PlaceKind = "copy"     // start moving From's place to To
	PlaceJoint    PlaceKind = "joint"    // To has received one complete pass; reads and writes now need both stores
	PlaceGone     PlaceKind = "gone"     // a second pass, begun in the joint stage, is complete; To owns the place
	PlaceAbort    PlaceKind = "abort"    // cancel the move; From keeps the place
	PlaceRebuild  PlaceKind = "rebuild"  // From is retired or permanently silent; To takes its place and builds (V13)
	PlaceLeave    PlaceKind = "leave"    // start removing From, the last store of a list that is too long (V12)
	PlaceStay     PlaceKind = "stay"     // cancel the removal; From keeps the place
	PlaceShorter  PlaceKind = "shorter"  // all owners have been compared since the removal began; remove the place
	PlaceResize   PlaceKind = "resize"   // start adding From's place to the bucket being resized, or removing it (V15)
	PlaceResized  PlaceKind = "resized"  // all owners have been compared since the resize step began; finish it
	PlaceCleared  PlaceKind = "cleared"  // From holds no records of that bucket
	PlaceReturned PlaceKind = "returned" // From was absent and has handed over all its data
	PlaceDropped  PlaceKind = "dropped"  // From has left and has dropped its data
)

// PlaceChange is a compare-and-swap on the stage of one partition.
type PlaceChange struct {
	Partition uint32    `json:"partition"`
	Epoch     uint64    `json:"epoch"` // the expected PlanEpoch
	Kind      PlaceKind `json:"kind"`
	From      SID       `json:"from"`
	To        SID       `json:"to,omitzero"`       // for copy, joint, gone, abort and rebuild
	Session   uint64    `json:"session,omitempty"` // the session of the completed passes, for joint, gone and shorter
}

// Places is a batch of changes in strictly ascending partition order. Apply skips changes that it refuses,
// usually for a stale epoch. If it refuses all, it returns the first error.
type Places struct {
	Changes []PlaceChange `json:"changes"` // 1..MaxMoved
}

// MaxMoved limits a Places batch so that it always fits MaxCommandBytes.
const MaxMoved = 256

func (c *Places) check() error {
	if len(c.Changes) < 1 || len(c.Changes) > MaxMoved {
		return refuse(ErrInvalid, "%d changes of places, must be 1 to %d", len(c.Changes), MaxMoved)
	}
	for i := range c.Changes {
		if i > 0 && c.Changes[i-1].Partition >= c.Changes[i].Partition {
			return refuse(ErrInvalid, "partition %d out of order", c.Changes[i].Partition)
		}
		if err := c.Changes[i].check(); err != nil {
			return err
		}
	}
	return nil
}

func (c *PlaceChange) check() error {
	proof, alone := false, false
	switch c.Kind {
	case PlaceJoint, PlaceGone:
		proof = true
	case PlaceShorter:
		proof, alone = true, true
	case PlaceLeave, PlaceStay, PlaceResize, PlaceResized, PlaceCleared, PlaceReturned, PlaceDropped:
		alone = true
	case PlaceCopy, PlaceAbort, PlaceRebuild:
	default:
		return refuse(ErrInvalid, "unknown place change %q", clip(string(c.Kind)))
	}
	if c.From.IsZero() || c.To.IsZero() != alone || c.From == c.To || (c.Session != 0) != proof {
		return refuse(ErrInvalid, "partition %d: %s from store %s to %s in session %d",
			c.Partition, c.Kind, c.From.Short(), c.To.Short(), c.Session)
	}
	return nil
}

package hashring

// PlaceKind is one step in the life of a place of a replica list (PROTOCOLS.md, 2.2).
type PlaceKind string

// The kinds, named as they stand in the Raft log. All but the last two begin a stage.
const (
	PlaceCopy     PlaceKind = "copy"     // the place of From begins to move to To
	PlaceJoint    PlaceKind = "joint"    // To has had one complete pass: the place acks and answers with both
	PlaceGone     PlaceKind = "gone"     // and one more, begun since: the place is To's
	PlaceAbort    PlaceKind = "abort"    // the place stays From's
	PlaceRebuild  PlaceKind = "rebuild"  // From is retired or silent for good: its place is To's, which is built (V13)
	PlaceLeave    PlaceKind = "leave"    // From has the last place of a list that is too long: it is being given up (V12)
	PlaceStay     PlaceKind = "stay"     // From keeps it after all
	PlaceShorter  PlaceKind = "shorter"  // all have been compared since, and it is gone
	PlaceResize   PlaceKind = "resize"   // the bucket whose n is being changed begins to get the place of From, or to give it up (V15)
	PlaceResized  PlaceKind = "resized"  // all have been compared since: it has the place, or has it no more
	PlaceCleared  PlaceKind = "cleared"  // From holds no records of that bucket
	PlaceReturned PlaceKind = "returned" // From was absent and has handed over all that it holds
	PlaceDropped  PlaceKind = "dropped"  // From has left, and has dropped what it held
)

// PlaceChange is a compare-and-swap on the stage of one partition.
type PlaceChange struct {
	Partition uint32    `json:"partition"`
	Epoch     uint64    `json:"epoch"` // PlanEpoch that the partition has
	Kind      PlaceKind `json:"kind"`
	From      SID       `json:"from"`
	To        SID       `json:"to,omitzero"`       // of the first five
	Session   uint64    `json:"session,omitempty"` // of the passes that are the proof: joint, gone, shorter
}

// Places is a batch, ascending by partition, each partition at most once. Changes that the
// state refuses, mostly because their epoch has passed, are left out; if all are, the
// command is refused as the first one was.
type Places struct {
	Changes []PlaceChange `json:"changes"` // 1..MaxMoved
}

// MaxMoved changes of one command: so many fit MaxCommandBytes with the longest numbers.
const MaxMoved = 256

func (c *Places) check() error {
	if len(c.Changes) < 1 || len(c.Changes) > MaxMoved {
		return refuse(ErrInvalid, "%d changes of places, not 1 to %d", len(c.Changes), MaxMoved)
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
		return refuse(ErrInvalid, "change of a place %q", clip(string(c.Kind)))
	}
	if c.From.IsZero() || c.To.IsZero() != alone || c.From == c.To || (c.Session != 0) != proof {
		return refuse(ErrInvalid, "partition %d: %s from store %s to %s in session %d", c.Partition, c.Kind, c.From.Short(), c.To.Short(), c.Session)
	}
	return nil
}

package hashring

// Aims is what a plan has to know and the ring does not say.
type Aims struct {
	// Alive tells who answers at present; nil: everybody.
	Alive func(SID) bool
	// Gone tells who has been silent for so long that others take its places; nil: nobody.
	Gone func(SID) bool
	// MaxGone bounds how many stores may be silent, for good or for a while (Store.SilentMS): if
	// there are more, it is the network, and nothing is rebuilt. 0: a quarter of the stores in
	// service, but one in any case.
	MaxGone int
	// Full tells whose disk has no room for more: it keeps what it has and is given nothing;
	// nil: nobody's.
	Full func(SID) bool
}

// Plan is what to do next so that the replica lists become what they should be: at most
// one change for a partition. Carry out any part of it, in any order, and plan again: the
// new plan asks for the rest.
type Plan struct {
	Version uint64 `json:"ring_version"`
	// Changes are copies, rebuilds and aborts, the most urgent first: moves that are not
	// wanted any more, then partitions with the fewest full owners, then stores that drain,
	// then a bucket's new n, then zones and load. Sort what you take by partition for Places.
	Changes []PlaceChange `json:"changes"`
	// Grow are places with which short lists grow, by partition.
	Grow []Place `json:"grow,omitempty"`
	// Long are partitions that have too many places and cannot give one up now, or do already.
	Long []uint32 `json:"long,omitempty"`
	// Moving places are on their way, and right.
	Moving int `json:"moving"`
	// Later places are to move too, but cannot yet: another one of their list comes first,
	// or a store of it does not answer.
	Later int `json:"later"`
	// Stuck places should leave their store, and no other store can have them.
	Stuck int `json:"stuck"`
	// Silent are the stores that Aims.Gone named and that have places. Held: so many are
	// silent, or a whole zone, that nothing of them is rebuilt.
	Silent []SID `json:"silent,omitempty"`
	Held   bool  `json:"held,omitempty"`
}

// Empty tells whether there is nothing to do now.
func (p Plan) Empty() bool { return len(p.Changes)+len(p.Grow) == 0 }

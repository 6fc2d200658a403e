package hashring

// ReplaceStore replaces the lost or damaged store Old with a new store of the same node, which becomes a
// building replica in all of Old's lists at once. Old is retired and records its successor. The same
// command registers Store, because two unretired stores cannot share a node name.
//
// The command is a compare-and-swap on Old's boot count, not on epochs, so it also covers lists that Old
// has entered since it was proposed.
//
// It fails with ErrLastFull if a partition would have no full owner left: a disk that merely failed to
// mount may hold the only copy.
type ReplaceStore struct {
	Old   SID    `json:"old"`
	Boot  uint64 `json:"boot"`  // Old's registered boot count; a mismatch fails with ErrStaleEpoch
	Store Store  `json:"store"` // State is ignored; the store becomes up
}

// Place identifies one store in one partition.
type Place struct {
	Partition uint32 `json:"partition"`
	Epoch     uint64 `json:"epoch"` // the expected PlanEpoch
	SID       SID    `json:"sid"`
	Session   uint64 `json:"session,omitempty"` // the stream's session for Filled; 0 for Grow
}

// Grow atomically appends building replicas to lists that are shorter than State.Replicas.
type Grow struct {
	Places []Place `json:"places"` // 1..MaxPlaces, partitions ascending
}

// FilledPlaces atomically marks building replicas as full. Each needs one complete pass from a full owner that
// began in this session, that is, after the stage's fence took effect and the full owners converged (E13).
type FilledPlaces struct {
	Places []Place `json:"places"` // 1..MaxPlaces, partitions ascending
}

// PurgeRounds atomically commits purge rounds. Rounds are batched because every node saves and recomputes
// the ring after each commit.
type PurgeRounds struct {
	Rounds []PurgeRound `json:"rounds"` // 1..MaxPlaces, partitions ascending, within MaxCommandBytes
}

// PurgeRound is one partition's purge round (PROTOCOLS.md, 2.1). Its clock and time are joined with the
// current ones. It fails with ErrUnsettled while an owner is building, down, suspect or retired.
type PurgeRound struct {
	Partition  uint32 `json:"partition"`
	Epoch      uint64 `json:"epoch"`      // the expected PlanEpoch
	Generation uint64 `json:"generation"` // the current generation + 1
	Clock      Clock  `json:"clock"`      // K, the cut
	TimeMS     int64  `json:"time_ms"`    // T, the minimum of the owners' clocks
	// Stores is the number of stores, including retired ones, that the round's leader knew; all those in
	// service have reported. The round is refused if another store has registered since, because it may
	// hold an uncounted hint. 0 skips the check.
	Stores int `json:"stores,omitempty"`
}

func (c *ReplaceStore) check() error {
	if err := c.Store.checkNew(); err != nil {
		return err
	}
	switch {
	case c.Old.IsZero() || c.Old == c.Store.SID:
		return refuse(ErrInvalid, "store %s cannot be replaced by %s", c.Old.Short(), c.Store.SID.Short())
	case c.Boot == 0:
		return refuse(ErrInvalid, "boot counts begin at 1")
	}
	return nil
}

// checkNew validates a store that is about to be registered.
func (s *Store) checkNew() error {
	if !s.Successor.IsZero() || s.SilentMS != 0 {
		return refuse(ErrInvalid, "store %s is registered with a successor, or as silent", s.SID.Short())
	}
	return s.check()
}

// checkPlaces validates a batch. Strictly ascending order allows only one place per partition and makes
// the encoding canonical.
func checkPlaces(places []Place, session bool) error {
	if len(places) < 1 || len(places) > MaxPlaces {
		return refuse(ErrInvalid, "%d places, must be 1 to %d", len(places), MaxPlaces)
	}
	for i := range places {
		switch pl := &places[i]; {
		case i > 0 && places[i-1].Partition >= pl.Partition:
			return refuse(ErrInvalid, "partition %d out of order", pl.Partition)
		case (pl.Session != 0) != session:
			return refuse(ErrInvalid, "partition %d with session %d", pl.Partition, pl.Session)
		}
	}
	return nil
}

func (c *PurgeRounds) check() error {
	if len(c.Rounds) < 1 || len(c.Rounds) > MaxPlaces {
		return refuse(ErrInvalid, "%d purge rounds, must be 1 to %d", len(c.Rounds), MaxPlaces)
	}
	for i := range c.Rounds {
		if i > 0 && c.Rounds[i-1].Partition >= c.Rounds[i].Partition {
			return refuse(ErrInvalid, "purge of partition %d out of order", c.Rounds[i].Partition)
		}
		if err := c.Rounds[i].check(); err != nil {
			return err
		}
	}
	return nil
}

func (c *PurgeRound) check() error {
	switch {
	case c.Generation == 0:
		return refuse(ErrInvalid, "purge generations begin at 1")
	case c.Stores < 0:
		return refuse(ErrInvalid, "%d stores in a purge round", c.Stores)
	case c.TimeMS < 0:
		return refuse(ErrInvalid, "purge time %d ms is negative", c.TimeMS)
	}
	return c.Clock.check()
}

package hashring

import (
	"slices"

	"github.com/quoratedb/quorate/internal/plant"
)

func (s *State) replaceStore(c *ReplaceStore) error {
	i, ok := s.StoreIndex(c.Old)
	if !ok || s.Stores[i].Node != c.Store.Node {
		return refuse(ErrUnknownStore, "cannot replace store %s: it is not registered for node %s", c.Old.Short(), c.Store.Node)
	}
	old := s.Stores[i]
	switch {
	case old.Successor == c.Store.SID:
		return refuse(ErrSame, "store %s has replaced %s", c.Store.SID.Short(), c.Old.Short())
	case !old.Successor.IsZero():
		return refuse(ErrStaleEpoch, "store %s was replaced by %s", c.Old.Short(), old.Successor.Short())
	case old.Boot != c.Boot:
		return refuse(ErrStaleEpoch, "store %s is at boot %d, but the replacement is for boot %d",
			c.Old.Short(), old.Boot, c.Boot).because(&old)
	}
	if err := s.LastFull(c.Old); err != nil {
		return err
	}
	old.State, old.Successor = StoreRetired, c.Store.SID
	s.setStore(i, old)
	if err := s.admit(c.Store); err != nil {
		return err
	}
	s.takePlaces(c.Old, c.Store.SID)
	return nil
}

// admit registers a replacement store. It also accepts a store already registered at the same boot, which
// can then replace a store that was retired earlier.
func (s *State) admit(st Store) error {
	st.State = StoreUp
	if err := s.checkFeature(&st); err != nil {
		return err
	}
	i, known := s.StoreIndex(st.SID)
	switch {
	case known && s.Stores[i].State != StoreUp:
		return refuse(ErrInvalid, "store %s is %s", st.SID.Short(), s.Stores[i].State).because(&s.Stores[i])
	case known && !sameStart(&s.Stores[i], &st):
		return refuse(ErrStaleEpoch, "store %s is registered at boot %d under node %s",
			st.SID.Short(), s.Stores[i].Boot, s.Stores[i].Node).because(&s.Stores[i])
	case known:
		return nil
	}
	return s.addStore(i, st)
}

// takePlaces transfers every place of one store to another, which becomes a building replica.
func (s *State) takePlaces(from, to SID) {
	s.editPartitions()
	s.forgetRetired(from)
	for p := range s.Partitions {
		part := &s.Partitions[p]
		i := slices.Index(part.Replicas, from)
		if i < 0 {
			if part.concerns(from) {
				s.newStage(p)
			}
			continue
		}
		part.built(from)
		part.Replicas = slices.Clone(part.Replicas)
		if slices.Contains(part.Replicas, to) { // it joined the list between the retirement and this command
			part.Replicas = slices.Delete(part.Replicas, i, i+1)
		} else {
			part.Replicas[i] = to
			part.forget(to)
			part.Left = withoutSID(part.Left, to)
			if !s.hasNoSource(part, i) {
				part.build(to)
			}
		}
		if part.Primary == from && part.Strong == nil { // a strong primary is fixed for its epoch (S1)
			part.Primary = SID{}
		}
		s.newStage(p)
	}
}

// at returns partition p if its plan epoch is the expected one.
func (s *State) at(p uint32, epoch uint64) (*Partition, error) {
	if int(p) >= len(s.Partitions) {
		return nil, refuse(ErrInvalid, "partition %d of %d", p, len(s.Partitions))
	}
	part := &s.Partitions[p]
	if at := part.PlanEpoch(); at != epoch {
		return nil, refuse(ErrStaleEpoch, "partition %d is at epoch %d, %d was expected", p, at, epoch)
	}
	return part, nil
}

func (s *State) grow(c *Grow) error {
	s.editPartitions()
	for _, pl := range c.Places {
		part, err := s.at(pl.Partition, pl.Epoch)
		if err != nil {
			return err
		}
		i, ok := s.StoreIndex(pl.SID)
		switch {
		case !ok:
			return refuse(ErrUnknownStore, "store %s", pl.SID.Short())
		case s.Stores[i].State != StoreUp:
			return refuse(ErrInvalid, "store %s is %s", pl.SID.Short(), s.Stores[i].State)
		case slices.Contains(part.Replicas, pl.SID):
			return refuse(ErrSame, "partition %d already has store %s", pl.Partition, pl.SID.Short())
		case len(part.Replicas) >= s.TargetReplicas():
			return refuse(ErrTooMany, "partition %d has %d replicas", pl.Partition, len(part.Replicas))
		case len(part.Building) > 0:
			return refuse(ErrUnsettled, "partition %d is building %s", pl.Partition, part.Building[0].Short())
		}
		if err := part.MayReturn(pl.Partition, pl.SID); err != nil {
			return err
		}
		part.Replicas = append(slices.Clone(part.Replicas), pl.SID)
		part.build(pl.SID)
		s.newStage(int(pl.Partition))
	}
	return nil
}

func (s *State) filled(c *FilledPlaces) error {
	s.editPartitions()
	widths := s.BucketWidths()
	for _, pl := range c.Places {
		part, err := s.at(pl.Partition, pl.Epoch)
		if err != nil {
			return err
		}
		if !slices.Contains(part.Building, pl.SID) || part.Session != pl.Session && !plant.Is(plant.FilledOldSession) {
			return refuse(ErrStaleEpoch, "store %s is not building partition %d in session %d", pl.SID.Short(), pl.Partition, pl.Session)
		}
		if i, _ := s.StoreIndex(pl.SID); !s.Stores[i].State.serves() {
			return refuse(ErrInvalid, "store %s is %s", pl.SID.Short(), s.Stores[i].State)
		}
		if n, alone := s.Alone(part, slices.Index(part.Replicas, pl.SID), widths); alone {
			return refuse(ErrUnsettled, "partition %d has no full owner with n=%d that could have filled %s",
				pl.Partition, n, pl.SID.Short())
		}
		part.built(pl.SID)
		s.newStage(int(pl.Partition))
	}
	return nil
}

func (s *State) purge(c *PurgeRounds) error {
	s.editPartitions()
	for i := range c.Rounds {
		if err := s.purgeOne(&c.Rounds[i]); err != nil {
			return err
		}
	}
	return nil
}

// purgeOne commits one round. The caller must have called editPartitions.
func (s *State) purgeOne(c *PurgeRound) error {
	part, err := s.at(c.Partition, c.Epoch)
	if err != nil {
		return err
	}
	var was Purge
	if part.Purge != nil {
		was = *part.Purge
	}
	if was.Generation+1 != c.Generation {
		return refuse(ErrStaleEpoch, "partition %d is at purge generation %d, but the round is for generation %d",
			c.Partition, was.Generation, c.Generation)
	}
	if c.Stores != 0 && c.Stores != len(s.Stores) {
		return refuse(ErrStaleEpoch, "partition %d: the purge round covered %d stores, but %d are registered",
			c.Partition, c.Stores, len(s.Stores))
	}
	if sid, how := s.unsettled(part); how != "" {
		return refuse(ErrUnsettled, "partition %d: store %s is %s", c.Partition, sid.Short(), how)
	}
	next := &Purge{Generation: c.Generation, Clock: was.Clock.Join(c.Clock), TimeMS: max(was.TimeMS, c.TimeMS)}
	if n, most := next.Clock.Bytes(), clockLimit(len(s.Partitions)); n > most {
		return refuse(ErrTooMany, "the purge clock of partition %d would have %d actors in %d bytes, the limit is %d",
			c.Partition, len(next.Clock), n, most)
	}
	if next.TimeMS == was.TimeMS && slices.Equal(next.Clock, was.Clock) {
		return refuse(ErrSame, "partition %d is already purged up to that point", c.Partition)
	}
	part.Purge = next
	return nil
}

// unsettled returns the replica that blocks a purge round in part and its condition, or "" if none does. A
// round is safe only while every owner holds all data and can confirm it.
func (s *State) unsettled(part *Partition) (sid SID, how string) {
	switch {
	case len(part.Building) > 0:
		return part.Building[0], Building.String()
	case part.Moving != nil && !plant.Is(plant.PurgeWhileMoving): // V9
		return part.Moving.To, Joining.String()
	case part.Leaving:
		return part.Replicas[len(part.Replicas)-1], "leaving"
	case part.Resize.Stage != "":
		return part.ResizeStore(), "resizing"
	case len(part.Absent) > 0 && !plant.Is(plant.PurgeWhileAbsent):
		return part.Absent[0], "absent"
	}
	for _, sid := range part.Replicas {
		i, _ := s.StoreIndex(sid) // State.Check: every replica is registered
		if state := s.Stores[i].State; state != StoreUp && state != StoreDraining {
			return sid, string(state)
		}
	}
	return SID{}, ""
}

// sameStart reports whether two entries of a store come from the same start, under the same node name.
func sameStart(a, b *Store) bool { return a.Boot == b.Boot && a.Nonce == b.Nonce && a.Node == b.Node }

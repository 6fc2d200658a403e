package hashring

import (
	"slices"

	"github.com/quoratedb/quorate/internal/plant"
)

// places executes a batch of steps. It skips the refused ones, because partitions are independent.
func (s *State) places(c *Places) error {
	s.editPartitions()
	return anyOf(c.Changes, s.placeOne)
}

// placeOne executes one step; on error nothing changes. The caller must have called editPartitions.
func (s *State) placeOne(c *PlaceChange) error {
	part, err := s.at(c.Partition, c.Epoch)
	if err != nil {
		return err
	}
	switch c.Kind { // these stores count toward no quorum, so no new stage is needed
	case PlaceReturned:
		if !slices.Contains(part.Absent, c.From) {
			return refuse(ErrSame, "partition %d is not waiting for data from store %s", c.Partition, c.From.Short())
		}
		part.forget(c.From)
		part.Left = withSID(part.Left, c.From)
		return nil
	case PlaceDropped:
		if !slices.Contains(part.Left, c.From) {
			return refuse(ErrSame, "partition %d has no leftover data on store %s", c.Partition, c.From.Short())
		}
		part.Left = withoutSID(part.Left, c.From)
		return nil
	}
	next := *part
	if err := s.step(&next, c); err != nil {
		return err
	}
	*part = next
	s.newStage(int(c.Partition))
	return nil
}

// step advances part, which is a copy, to its next stage.
func (s *State) step(part *Partition, c *PlaceChange) error {
	switch c.Kind {
	case PlaceCopy:
		if err := s.mayMove(part, c); err != nil {
			return err
		}
		part.Moving = &Moving{From: c.From, To: c.To}
		return nil
	case PlaceRebuild:
		return s.rebuild(part, c)
	case PlaceResize, PlaceResized, PlaceCleared:
		return s.resizeStep(part, c)
	case PlaceLeave:
		return s.leave(part, c)
	case PlaceStay, PlaceShorter:
		if part.Resize.Stage == ResizeLeave { // never together with part.Leaving
			return s.resizeStep(part, c)
		}
		return s.endLeaving(part, c)
	}
	m := part.Moving
	if m == nil || m.From != c.From || m.To != c.To {
		return refuse(ErrStaleEpoch, "partition %d: no place is moving from store %s to %s", c.Partition, c.From.Short(), c.To.Short())
	}
	if c.Kind == PlaceAbort {
		part.Moving, part.Left = nil, withSID(part.Left, m.To)
		return nil
	}
	if c.Session != part.Session && !plant.Is(plant.MoveOldSession) {
		return refuse(ErrStaleEpoch, "partition %d: the pass belongs to session %d, but the current session is %d",
			c.Partition, c.Session, part.Session)
	}
	if joint := c.Kind == PlaceGone; m.Joint != joint && !plant.Is(plant.MoveSkipsJoint) {
		return refuse(ErrUnsettled, "partition %d: step %s is not allowed with joint=%v", c.Partition, c.Kind, m.Joint)
	}
	if c.Kind == PlaceJoint && !plant.Is(plant.MoveSkipsJoint) {
		part.Moving = &Moving{From: m.From, To: m.To, Joint: true}
		return nil
	}
	part.Moving, part.Left = nil, withSID(part.Left, m.From)
	part.give(c.From, c.To)
	return nil
}

// give replaces one store of the replica list with another.
func (part *Partition) give(from, to SID) {
	part.Replicas = slices.Clone(part.Replicas)
	part.Replicas[slices.Index(part.Replicas, from)] = to
	if part.Primary == from && part.Strong == nil {
		part.Primary = SID{}
	}
}

// mayMove checks the preconditions of the copy stage.
func (s *State) mayMove(part *Partition, c *PlaceChange) error {
	if part.Moving != nil {
		return refuse(ErrUnsettled, "partition %d: a place is already moving from store %s to %s",
			c.Partition, part.Moving.From.Short(), part.Moving.To.Short())
	}
	if part.Leaving {
		return refuse(ErrUnsettled, "partition %d is already removing its last place", c.Partition)
	}
	i := slices.Index(part.Replicas, c.From)
	if i < 0 {
		return refuse(ErrStaleEpoch, "partition %d has no store %s", c.Partition, c.From.Short())
	}
	if !s.FullAt(part, i) {
		return refuse(ErrUnsettled, "partition %d: store %s is not full: its place can be rebuilt but not moved",
			c.Partition, c.From.Short())
	}
	return s.mayJoin(part, c)
}

// mayJoin checks that c.To can receive a place in part.
func (s *State) mayJoin(part *Partition, c *PlaceChange) error {
	i, ok := s.StoreIndex(c.To)
	switch {
	case !ok:
		return refuse(ErrUnknownStore, "store %s", c.To.Short())
	case s.Stores[i].State != StoreUp:
		return refuse(ErrInvalid, "store %s is %s", c.To.Short(), s.Stores[i].State)
	case slices.Contains(part.Replicas, c.To):
		return refuse(ErrSame, "partition %d already has store %s", c.Partition, c.To.Short())
	}
	return part.MayReturn(c.Partition, c.To)
}

// MayReturn refuses a store that still holds old data of the partition (V9).
func (part *Partition) MayReturn(p uint32, sid SID) error {
	switch {
	case slices.Contains(part.Absent, sid):
		return refuse(ErrUnsettled, "partition %d: store %s was absent and has not yet handed over its data", p, sid.Short())
	case slices.Contains(part.Left, sid) && !plant.Is(plant.LeftoversKept):
		return refuse(ErrUnsettled, "partition %d: store %s has not yet dropped its old data", p, sid.Short())
	}
	return nil
}

// rebuild reassigns the place of a retired or permanently silent store (V13). It checks what the ring
// state shows: only one replica builds at a time, another owner is full, and in a list of two the store is
// retired. The planner checks that the store is silent and that the others form a majority.
func (s *State) rebuild(part *Partition, c *PlaceChange) error {
	i := slices.Index(part.Replicas, c.From)
	if i < 0 {
		return refuse(ErrStaleEpoch, "partition %d has no store %s", c.Partition, c.From.Short())
	}
	at, _ := s.StoreIndex(c.From)
	retired := s.Stores[at].State == StoreRetired
	for _, sid := range part.Building {
		if sid != c.From {
			return refuse(ErrUnsettled, "partition %d is building %s", c.Partition, sid.Short())
		}
	}
	if !retired && len(part.Replicas) < 3 {
		return refuse(ErrUnsettled, "partition %d has %d replicas: too few to replace a silent one automatically",
			c.Partition, len(part.Replicas))
	}
	if n, alone := s.Alone(part, i, s.BucketWidths()); alone {
		return refuse(ErrLastFull, "partition %d has no other full owner with n=%d", c.Partition, n)
	}
	if err := s.mayJoin(part, c); err != nil {
		return err
	}
	part.built(c.From)
	part.give(c.From, c.To)
	part.build(c.To)
	if !retired && !plant.Is(plant.AbsentUnlisted) {
		s.await(part, i, c.From)
	}
	return nil
}

// await records that part must wait for the data of sid, which had or was receiving place i.
func (s *State) await(part *Partition, i int, sid SID) {
	part.Absent = withSID(part.Absent, sid)
	if i == 0 {
		part.Sole = s.Version
	}
}

// forget stops waiting for the data of sid.
func (part *Partition) forget(sid SID) {
	part.Absent = withoutSID(part.Absent, sid)
	if len(part.Absent) == 0 {
		part.Sole = 0
	}
}

// withSID returns a copy of a sorted list with sid inserted.
func withSID(list []SID, sid SID) []SID {
	at, _ := slices.BinarySearchFunc(list, sid, SID.Compare)
	return slices.Insert(slices.Clone(list), at, sid)
}

// withoutSID returns a copy of list without sid. An empty result is nil, as it is after decoding.
func withoutSID(list []SID, sid SID) (left []SID) {
	for _, at := range list {
		if at != sid {
			left = append(left, at)
		}
	}
	return left
}

// endMove cancels changes that can no longer finish: a move whose From is no longer full or whose To is
// out of service or already in the list, and the removal of the last place while some owner is not full.
//
// To then drops the data it received. If no full owner is left, it may have the only copy, so it first
// hands the data over, like an absent store.
func (s *State) endMove(part *Partition) {
	part.Leaving = part.Leaving && s.mayLeave(part)
	m := part.Moving
	if m == nil {
		return
	}
	i := slices.Index(part.Replicas, m.From)
	serves := s.serves(m.To)
	has := slices.Contains(part.Replicas, m.To)
	if i >= 0 && s.FullAt(part, i) && serves && !has {
		return
	}
	part.Moving = nil
	if !serves || has {
		return
	}
	if s.ownerless(part, s.BucketWidths(), nil) > 0 {
		s.await(part, i, m.To)
	} else {
		part.Left = withSID(part.Left, m.To)
	}
}

// concerns reports whether part needs a new stage when sid goes out of service.
func (part *Partition) concerns(sid SID) bool {
	return slices.Contains(part.Replicas, sid) || part.Moving != nil && part.Moving.To == sid
}

// forgetRetired stops waiting for the data of a retired store. The caller must have called editPartitions.
func (s *State) forgetRetired(sid SID) {
	for p := range s.Partitions {
		part := &s.Partitions[p]
		part.forget(sid)
		part.Left = withoutSID(part.Left, sid)
	}
}

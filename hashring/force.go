package hashring

import (
	"slices"

	"github.com/quoratedb/quorate/internal/plant"
)

// Force lets an operator recover partitions that have lost their last full owner (D2). The remaining
// replicas become full, and the possible data loss is recorded permanently. The batch is atomic.
type Force struct {
	Places []ForcePlace `json:"places"` // 1..MaxForced, partitions ascending
}

// MaxForced limits a Force batch so that it always fits MaxCommandBytes.
const MaxForced = 64

// ForcePlace gives up some owners of a partition. It is refused unless the whole list, or the first n
// owners for some bucket's n, would have no full owner without them.
//
// Stores that are given up become building replicas. They keep their data, and if they return they are
// compared and filled as usual, so no readable data is lost. The other building replicas become full. If
// there are none, the first store that takes a place becomes full while empty, so that the others have a
// source to fill from.
type ForcePlace struct {
	Partition uint32 `json:"partition"`
	Epoch     uint64 `json:"epoch"`             // the expected PlanEpoch
	GiveUp    []SID  `json:"give_up,omitempty"` // owners, distinct
}

func (c *Force) check() error {
	if len(c.Places) < 1 || len(c.Places) > MaxForced {
		return refuse(ErrInvalid, "%d places, must be 1 to %d", len(c.Places), MaxForced)
	}
	for i := range c.Places {
		pl := &c.Places[i]
		switch {
		case i > 0 && c.Places[i-1].Partition >= pl.Partition:
			return refuse(ErrInvalid, "partition %d out of order", pl.Partition)
		case len(pl.GiveUp) > MaxReplicas || !distinct(pl.GiveUp):
			return refuse(ErrInvalid, "partition %d: %d stores to give up: too many, or duplicates", pl.Partition, len(pl.GiveUp))
		}
	}
	return nil
}

func (s *State) force(c *Force) error {
	s.editPartitions()
	for i := range c.Places {
		if err := s.forceOne(&c.Places[i]); err != nil {
			return err
		}
	}
	return nil
}

// forceOne forces one partition. The caller must have called editPartitions.
func (s *State) forceOne(c *ForcePlace) error {
	part, err := s.at(c.Partition, c.Epoch)
	if err != nil {
		return err
	}
	for _, sid := range c.GiveUp {
		if !slices.Contains(part.Replicas, sid) {
			return refuse(ErrInvalid, "partition %d: store %s is not an owner", c.Partition, sid.Short())
		}
	}
	n := s.ownerless(part, s.BucketWidths(), c.GiveUp)
	if n == 0 && !plant.Is(plant.ForceAnyway) {
		return refuse(ErrUnsettled, "partition %d still has full owners that can fill the others", c.Partition)
	}
	was := part.Building
	for _, sid := range c.GiveUp {
		part.build(sid)
	}
	for _, sid := range s.promoted(part, n, c.GiveUp) {
		part.built(sid)
	}
	if slices.Equal(part.Building, was) {
		return refuse(ErrSame, "partition %d: no store is left to give up or to mark as full", c.Partition)
	}
	part.Loss = s.Version
	if plant.Is(plant.ForceForgets) {
		part.Loss = 0
	}
	// Reset the purge clock. Normally, an object that the clock covers and a full owner lacks was deleted
	// (E6). Now it may have been lost instead, and the clock would reject its last copy when a store
	// returns with it.
	if g := part.Purge; g != nil && !plant.Is(plant.ForceKeepsClock) {
		part.Purge = &Purge{Generation: g.Generation + 1, TimeMS: g.TimeMS}
	}
	s.newStage(int(c.Partition))
	return nil
}

// ownerless returns the largest n for which none of the first n owners is full, ignoring those in given,
// or 0 if there is no such n. It tests the same values of n as Alone.
func (s *State) ownerless(part *Partition, widths uint32, given []SID) (most int) {
	full := 0
	for at, sid := range part.Replicas {
		if s.FullAt(part, at) && !slices.Contains(given, sid) {
			full++
		}
		n := at + 1
		used := n == len(part.Replicas) || n > 1 && part.hasWidth(widths, n)
		if full == 0 && used {
			most = n
		}
	}
	return most
}

// promoted returns the stores among the first n owners that become full when those in given are given up: the
// building replicas that are in service.
func (s *State) promoted(part *Partition, n int, given []SID) (out []SID) {
	for _, sid := range part.Replicas[:n] {
		if slices.Contains(part.Building, sid) && s.serves(sid) && !slices.Contains(given, sid) {
			out = append(out, sid)
		}
	}
	return out
}

// hasNoSource reports whether the new store at place i has no source to fill from because an operator has
// given up all others. It is false if a store is out of service but not given up, since that store may
// hold the only copy of some data.
func (s *State) hasNoSource(part *Partition, i int) bool {
	n := s.ownerless(part, s.BucketWidths(), part.Replicas[i:i+1])
	if part.Loss == 0 || n <= i {
		return false
	}
	for at, sid := range part.Replicas[:n] {
		if at != i && !slices.Contains(part.Building, sid) {
			return false
		}
	}
	return true
}

// givenUp reports whether an operator has given up the suspect store sid's replica of part.
func (s *State) givenUp(part *Partition, sid SID) bool {
	return part.Loss != 0 && slices.Contains(part.Building, sid) && !s.serves(sid)
}

// Forced describes a partition that only Force can recover.
type Forced struct {
	ForcePlace
	N      int   // none of the first N owners is both full and reachable
	Become []SID // the stores that become full; if none, the first store to take a place starts empty
}

// PlanForce finds the partitions that have no reachable full owner, in the whole list or for some bucket's
// n. answers reports whether a store is reachable. It omits partitions that Force would not change; they
// need new stores.
func PlanForce(s *State, answers func(SID) bool) (out []Forced) {
	widths := s.BucketWidths()
	for p := range s.Partitions {
		part := &s.Partitions[p]
		f := Forced{ForcePlace: ForcePlace{Partition: uint32(p), Epoch: part.PlanEpoch()}}
		newly := false
		for _, sid := range part.Replicas {
			if !s.serves(sid) || !answers(sid) {
				f.GiveUp = append(f.GiveUp, sid)
				newly = newly || !slices.Contains(part.Building, sid)
			}
		}
		f.N = s.ownerless(part, widths, f.GiveUp)
		if f.N == 0 {
			continue
		}
		f.Become = s.promoted(part, f.N, f.GiveUp)
		if newly || len(f.Become) > 0 {
			out = append(out, f)
		}
	}
	return out
}

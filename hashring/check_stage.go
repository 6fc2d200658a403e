package hashring

import "slices"

// checkStages verifies the stages, purge clocks and moves of the partitions, and the successors of stores.
//  1. Building is a subsequence of the replica list. A session exists exactly while a store is building,
//     moving or leaving, and does not exceed the ring version.
//  2. A purge clock is sorted and within its size limit; generations begin at 1.
//  3. Loss does not exceed the ring version.
//  4. A place moves from a full store in the list to a store in service outside it. Absent and Left are
//     sorted and hold no retired or listed store.
//  5. A successor is another registered store of the same node. Only a retired store that is in no list
//     (checkPartitions) has one. Successors form no cycle.
func (s *State) checkStages() error {
	for p := range s.Partitions {
		if err := s.Partitions[p].checkStage(s, p); err != nil {
			return err
		}
	}
	for i := range s.Stores {
		if err := s.checkSuccessor(&s.Stores[i]); err != nil {
			return err
		}
	}
	return s.checkResize()
}

func (part *Partition) checkStage(s *State, p int) error {
	switch {
	case part.Loss > s.Version:
		return refuse(ErrInvalid, "partition %d records a loss at ring %d, which is invalid at ring %d", p, part.Loss, s.Version)
	case !inOrder(part.Building, part.Replicas):
		return refuse(ErrInvalid, "the building stores of partition %d are not a subsequence of its replicas", p)
	case (part.Session != 0) != part.staged(), part.Session > s.Version:
		return refuse(ErrInvalid, "partition %d has session %d, %d building stores, ring version %d",
			p, part.Session, len(part.Building), s.Version)
	}
	if err := part.checkMove(s, p); err != nil {
		return err
	}
	switch {
	case part.Purge == nil:
		return nil
	case part.Purge.Generation == 0 || part.Purge.TimeMS < 0:
		return refuse(ErrInvalid, "partition %d has purge generation %d, time %d", p, part.Purge.Generation, part.Purge.TimeMS)
	}
	if n, most := part.Purge.Clock.Bytes(), clockLimit(len(s.Partitions)); n > most {
		return refuse(ErrTooMany, "the purge clock of partition %d has %d bytes, the limit is %d", p, n, most)
	}
	return part.Purge.Clock.check()
}

// inOrder reports whether some is a subsequence of list.
func inOrder(some, list []SID) bool {
	for _, sid := range list {
		if len(some) > 0 && some[0] == sid {
			some = some[1:]
		}
	}
	return len(some) == 0
}

func (s *State) checkSuccessor(st *Store) error {
	if st.Successor.IsZero() {
		return nil
	}
	next, ok := s.StoreIndex(st.Successor)
	if !ok || st.State != StoreRetired || s.Stores[next].Node != st.Node {
		return refuse(ErrInvalid, "store %s, %s, has successor %s", st.SID.Short(), st.State, st.Successor.Short())
	}
	for range s.Stores {
		if s.Stores[next].Successor.IsZero() {
			return nil
		}
		next, ok = s.StoreIndex(s.Stores[next].Successor)
		if !ok {
			break
		}
	}
	return refuse(ErrInvalid, "the successor chain of store %s is cyclic or broken", st.SID.Short())
}

func (part *Partition) checkMove(s *State, p int) error {
	if part.Moving == nil && len(part.Absent)+len(part.Left) == 0 && !part.Leaving && part.Sole == 0 {
		return nil
	}
	if part.Leaving && !s.mayLeave(part) {
		return refuse(ErrInvalid, "partition %d cannot give up its last place", p)
	}
	if part.Sole > s.Version || part.Sole != 0 && len(part.Absent) == 0 {
		return refuse(ErrInvalid, "partition %d has sole=%d, which is invalid at ring %d with %d absent stores",
			p, part.Sole, s.Version, len(part.Absent))
	}
	if m := part.Moving; m != nil {
		after := *part
		s.endMove(&after)
		if after.Moving == nil || slices.Contains(part.Absent, m.To) || slices.Contains(part.Left, m.To) {
			return refuse(ErrInvalid, "partition %d: a place cannot move from store %s to %s", p, m.From.Short(), m.To.Short())
		}
	}
	for _, list := range [][]SID{part.Absent, part.Left} {
		for i, sid := range list {
			at, ok := s.StoreIndex(sid)
			inService := ok && s.Stores[at].State != StoreRetired
			inOrder := i == 0 || list[i-1].Compare(sid) < 0
			if !inService || !inOrder || slices.Contains(part.Replicas, sid) {
				return refuse(ErrInvalid, "partition %d: store %s is invalid in the absent or left list", p, sid.Short())
			}
		}
	}
	return nil
}

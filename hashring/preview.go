package hashring

import "slices"

// Previews skip the stages that Apply enforces. Their results are for forecasts only: they have no new version or
// epochs, and must never be committed.

// AfterDrops returns the state after stores have dropped the partitions they left, which makes them eligible
// for those partitions again. It treats a bucket resize as finished.
func (s *State) AfterDrops() *State {
	next := *s
	next.Resizing = 0
	next.editPartitions()
	for p := range next.Partitions {
		next.Partitions[p].Left, next.Partitions[p].Resize = nil, Resize{}
	}
	return &next
}

// AfterMoves returns the state once the given changes, and all current moves and fills, have finished. It calls
// moved for each place that gets a new store; from is zero if the place is added to its list.
func (s *State) AfterMoves(changes []PlaceChange, grow []Place, moved func(p uint32, from, to SID)) *State {
	next := *s
	next.editPartitions()
	give := func(p uint32, from, to SID) {
		next.Partitions[p].Moving = nil
		next.Partitions[p].give(from, to)
		moved(p, from, to)
	}
	for _, c := range changes {
		switch part := &next.Partitions[c.Partition]; c.Kind {
		case PlaceAbort:
			part.Moving = nil
		case PlaceStay:
			part.Leaving = false
		case PlaceLeave:
			part.Replicas = withoutSID(part.Replicas, c.From)
		default:
			give(c.Partition, c.From, c.To)
		}
	}
	for _, pl := range grow {
		part := &next.Partitions[pl.Partition]
		part.Replicas = append(slices.Clone(part.Replicas), pl.SID)
		moved(pl.Partition, SID{}, pl.SID)
	}
	for p := range next.Partitions {
		part := &next.Partitions[p]
		if m := part.Moving; m != nil {
			give(uint32(p), m.From, m.To)
		}
		if part.Leaving {
			part.Replicas, part.Leaving = part.Replicas[:len(part.Replicas)-1], false
		}
		part.Building, part.Session = nil, 0
	}
	next.shorten()
	return &next
}

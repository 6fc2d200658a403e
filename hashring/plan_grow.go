package hashring

// PlanGrow returns one new place for each replica list that is shorter than State.Replicas and has no
// building replica. Submit the result as Grow commands of at most MaxPlaces. From FeatureMoves on,
// PlanBalance plans this together with the moves.
//
// It picks a store that is up, alive and not yet in the list, preferring a new zone and then balanced
// loads. The new place comes last, so buckets with a smaller n keep their owners. A list stays unchanged
// if no store qualifies.
//
// The result is deterministic. It is empty below FeatureBuilding.
func PlanGrow(s *State, alive func(SID) bool) []Place {
	if s.Feature < FeatureBuilding || len(s.Partitions) == 0 {
		return nil
	}
	l := newLayout(s, func(st *Store) (takes, now bool) { return true, st.State == StoreUp && alive(st.SID) })
	for p := range s.Partitions {
		for i := range l.lists[p] {
			l.lists[p][i].held = true
		}
		if part := &s.Partitions[p]; len(part.Building) == 0 {
			l.lengthen(p, min(s.Replicas, len(part.Replicas)+1))
		}
	}
	l.seatAll()
	l.even()
	var places []Place
	for p, list := range l.lists {
		if last := list[len(list)-1]; last.was == noIndex && last.at != noIndex {
			places = append(places, Place{Partition: uint32(p), Epoch: s.Partitions[p].PlanEpoch(), SID: l.stores[last.at].sid})
		}
	}
	return places
}

// lengthen pads list p to length n with empty places.
func (l *layout) lengthen(p, n int) {
	for len(l.lists[p]) < n {
		l.lists[p] = append(l.lists[p], placePlan{was: noIndex, home: noIndex, way: noIndex, at: noIndex})
	}
}

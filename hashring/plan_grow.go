package hashring

// PlanGrow gives the places with which replica lists that are shorter than
// State.Replicas grow, one a list; a list that is building somebody waits until that
// one is full. Cut the result into batches of MaxPlaces for Grow. From FeatureMoves on
// PlanBalance plans this too, together with the moves.
//
// A list takes a store that is up, alive and not in it, from a zone that it lacks if
// there is one, and the loads come out as even as these rules allow. The new place is
// the last one, so buckets with a smaller n keep their owners. Where no store is left
// the list stays as it is.
//
// Equal calls have equal answers. Nothing is planned below FeatureBuilding.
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
		if last := list[len(list)-1]; last.was == nobody && last.at != nobody {
			places = append(places, Place{Partition: uint32(p), Epoch: s.Partitions[p].PlanEpoch(), SID: l.stores[last.at].sid})
		}
	}
	return places
}

// lengthen gives list p empty places until it has n.
func (l *layout) lengthen(p, n int) {
	for len(l.lists[p]) < n {
		l.lists[p] = append(l.lists[p], seat{was: nobody, home: nobody, way: nobody, at: nobody})
	}
}

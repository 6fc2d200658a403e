package hashring

import "github.com/quoratedb/quorate/internal/plant"

// PlanBalance compares the replica lists with what they should be: no places on stores
// that drain, are retired or gone, as many zones in each list as there can be, loads even
// by capacity, State.Replicas places in a list. See layout for how the aim is chosen and
// why plans end.
//
// Stores that are silent, but not for good, count as if they were there, so a restart
// moves nothing; what would move to or from them waits. Equal calls have equal answers.
// Nothing is planned below FeatureMoves.
func PlanBalance(s *State, aims Aims) Plan {
	plan := Plan{Version: s.Version, Changes: []PlaceChange{}}
	if s.Feature < FeatureMoves || len(s.Partitions) == 0 {
		return plan
	}
	resizing, _ := s.ResizingBucket()
	b := &balance{plan: &plan, alive: aims.Alive, widths: s.widths(), resizeTo: resizing.N}
	b.room = func(sid SID) bool { return aims.Full == nil || !aims.Full(sid) }
	if b.alive == nil {
		b.alive = func(SID) bool { return true }
	}
	b.findGone(s, aims)
	b.layout = newLayout(s, func(st *Store) (takes, now bool) {
		return st.takesData() && !b.gone[st.SID], st.State == StoreUp && b.alive(st.SID) && b.room(st.SID)
	})
	for p := range s.Partitions {
		b.lengthen(p, s.aim())
	}
	b.seatAll()
	b.spreadZones()
	b.even()
	b.changes()
	return plan
}

// findGone bounds the stores that are replaced: when many fall silent together, a switch
// or a rack is cut off and comes back, and copying what it holds would only load the rest.
// Those that the ring says are silent count as well as those that are so for good: of a rack
// one store reaches that age some seconds before the others.
func (b *balance) findGone(s *State, aims Aims) {
	if aims.Gone == nil {
		return
	}
	var owns []bool
	inService, away := 0, 0
	zone, silent := map[string]int{}, map[string]int{}
	for i := range s.Stores {
		st := &s.Stores[i]
		if st.State == StoreRetired {
			continue
		}
		inService++
		zone[st.Zone]++
		gone := aims.Gone(st.SID)
		if b.alive(st.SID) || !gone && st.SilentMS == 0 {
			continue
		}
		silent[st.Zone]++
		if owns == nil {
			owns = s.owning()
		}
		if !owns[i] { // its places have been rebuilt
			continue
		}
		away++
		if gone {
			b.plan.Silent = append(b.plan.Silent, st.SID)
		}
	}
	most := aims.MaxGone
	if most == 0 {
		most = max(1, inService/4)
	}
	b.plan.Held = len(b.plan.Silent) > 0 && away > most
	for name, n := range silent {
		if n > 1 && n == zone[name] && len(b.plan.Silent) > 0 {
			b.plan.Held = true // all of a zone
		}
	}
	if b.plan.Held && !plant.Is(plant.PlanStorm) {
		return
	}
	b.gone = make(map[SID]bool, len(b.plan.Silent))
	for _, sid := range b.plan.Silent {
		b.gone[sid] = true
	}
}

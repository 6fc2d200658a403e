package planner

import (
	"slices"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// Balance plans the next steps toward the target replica lists: State.Replicas places per list, none
// on draining, retired or gone stores, each list spread evenly over the zones, and loads proportional to
// capacity. See layout for how the target is chosen and why plans converge.
//
// Briefly silent stores keep their share, so a restart moves nothing; moves to or from them wait. The
// result is deterministic.
func Balance(s *hashring.State, aims Aims) Plan {
	plan := Plan{Version: s.Version, Changes: []hashring.PlaceChange{}}
	if len(s.Partitions) == 0 {
		return plan
	}
	resizing, _ := s.ResizingBucket()
	b := &balancer{plan: &plan, alive: aims.Alive, widths: s.BucketWidths(), resizeTo: resizing.N}
	b.room = func(sid hashring.SID) bool { return aims.DiskFull == nil || !aims.DiskFull(sid) }
	if b.alive == nil {
		b.alive = func(hashring.SID) bool { return true }
	}
	b.findGone(s, aims)
	b.layout = newLayout(s, func(st *hashring.Store) (takes, now bool) {
		takes = st.TakesData() && !b.gone[st.SID] && !slices.Contains(b.replaced, st.SID)
		now = st.State == hashring.StoreUp && b.alive(st.SID) && b.room(st.SID)
		return takes, now
	})
	for p := range s.Partitions {
		b.lengthen(p, s.TargetReplicas())
	}
	b.seatAll()
	b.spreadZones()
	b.even()
	b.changes()
	return plan
}

// findGone decides which silent stores to replace. When many fall silent together, a switch or rack is
// probably cut off and will return, and rebuilding would only load the rest. Stores recorded as silent
// count toward the limit too, because the stores of a rack reach the timeout a few seconds apart.
func (b *balancer) findGone(s *hashring.State, aims Aims) {
	if aims.Gone == nil {
		return
	}
	var owns []bool
	inService, away := 0, 0
	zone, silent := map[string]int{}, map[string]int{}
	for i := range s.Stores {
		st := &s.Stores[i]
		if st.State == hashring.StoreRetired {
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
			owns = owning(s)
		}
		if !owns[i] { // its places have been rebuilt
			if gone {
				b.replaced = append(b.replaced, st.SID)
			}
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
			b.plan.Held = true // a whole zone is silent
		}
	}
	if b.plan.Held && !plant.Is(plant.PlanStorm) {
		return
	}
	b.gone = make(map[hashring.SID]bool, len(b.plan.Silent))
	for _, sid := range b.plan.Silent {
		b.gone[sid] = true
	}
}

package hashring

import "slices"

// A newer state shares its unchanged parts with its predecessor, so most of these comparisons only compare
// pointers.

// same reports whether two partitions are equal. It must compare every field, or nodes would miss changes
// (TestSameSeesEveryMember).
func (part *Partition) same(as *Partition) bool {
	sameEpochs := part.Epoch == as.Epoch && part.Placed == as.Placed && part.Session == as.Session
	sameOwners := part.Primary == as.Primary && sameList(part.Replicas, as.Replicas) && sameList(part.Building, as.Building)
	sameStage := part.Moving.same(as.Moving) && part.Leaving == as.Leaving && part.Resize == as.Resize
	sameFormerOwners := sameList(part.Absent, as.Absent) && sameList(part.Left, as.Left) && part.Sole == as.Sole
	sameHistory := part.Loss == as.Loss && part.Purge.same(as.Purge)
	return sameEpochs && sameOwners && sameStage && sameFormerOwners && sameHistory && part.Strong.same(as.Strong)
}

func (g *Purge) same(as *Purge) bool {
	if g == as || g == nil || as == nil {
		return g == as
	}
	return g.Generation == as.Generation && g.TimeMS == as.TimeMS && slices.Equal(g.Clock, as.Clock)
}

func (c *StrongConfig) same(as *StrongConfig) bool {
	if c == as || c == nil || as == nil {
		return c == as
	}
	sameEpoch := c.Epoch == as.Epoch && c.Incarnation == as.Incarnation && c.Activated == as.Activated && c.Boot == as.Boot
	sameStores := slices.EqualFunc(c.Sets, as.Sets, sameList) && sameList(c.Learners, as.Learners)
	sameRecoveries := c.Recoveries == as.Recoveries && c.PossibleLoss == as.PossibleLoss && sameList(c.Lost, as.Lost)
	return sameEpoch && sameStores && sameRecoveries
}

func (m *Moving) same(as *Moving) bool {
	if m == nil || as == nil {
		return m == as
	}
	return *m == *as
}

func sameList(a, b []SID) bool {
	shared := len(a) == len(b) && len(a) > 0 && &a[0] == &b[0]
	return shared || slices.Equal(a, b)
}

// sameStates reports whether every store of s has the same StoreState in newer.
func (s *State) sameStates(newer *State) bool {
	if len(s.Stores) > 0 && len(s.Stores) == len(newer.Stores) && &s.Stores[0] == &newer.Stores[0] {
		return true
	}
	for i := range s.Stores {
		at, ok := newer.StoreIndex(s.Stores[i].SID)
		if !ok || newer.Stores[at].State != s.Stores[i].State {
			return false
		}
	}
	return true
}

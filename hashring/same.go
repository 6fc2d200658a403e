package hashring

import "slices"

// A newer state shares its unchanged parts with its predecessor, so most of these comparisons only compare
// pointers.

// same reports whether two partitions are equal. It must compare every field, or nodes would miss changes
// (TestSameSeesEveryMember).
func (part *Partition) same(as *Partition) bool {
	return part.Epoch == as.Epoch && part.Primary == as.Primary && part.Session == as.Session && part.Placed == as.Placed && part.Loss == as.Loss &&
		part.Leaving == as.Leaving && part.Sole == as.Sole && sameList(part.Replicas, as.Replicas) && sameList(part.Building, as.Building) && part.Purge.same(as.Purge) && part.Strong.same(as.Strong) &&
		part.Moving.same(as.Moving) && sameList(part.Absent, as.Absent) && sameList(part.Left, as.Left) && part.Resize == as.Resize
}

func (g *Purge) same(as *Purge) bool {
	return g == as || g != nil && as != nil && g.Generation == as.Generation && g.TimeMS == as.TimeMS && slices.Equal(g.Clock, as.Clock)
}

func (c *StrongConfig) same(as *StrongConfig) bool {
	return c == as || c != nil && as != nil && c.Epoch == as.Epoch && c.Incarnation == as.Incarnation && c.Activated == as.Activated &&
		c.Boot == as.Boot && c.Recoveries == as.Recoveries &&
		c.PossibleLoss == as.PossibleLoss && slices.EqualFunc(c.Sets, as.Sets, sameList) && sameList(c.Learners, as.Learners) && sameList(c.Lost, as.Lost)
}

func (m *Moving) same(as *Moving) bool { return m == as || m != nil && as != nil && *m == *as }

func sameList(a, b []SID) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0] || slices.Equal(a, b))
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

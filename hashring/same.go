package hashring

import "slices"

// Comparisons of what two states have. A newer state shares what has not changed with the
// one it was made from, so most comparisons end at a pointer.

// same tells whether two states have a partition alike. Each member has its place here: one
// that was left out would change without anybody following (TestSameSeesEveryMember).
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
		c.PossibleLoss == as.PossibleLoss && slices.EqualFunc(c.Sets, as.Sets, sameList) && sameList(c.Learners, as.Learners) && sameList(c.Lost, as.Lost)
}

func (m *Moving) same(as *Moving) bool { return m == as || m != nil && as != nil && *m == *as }

func sameList(a, b []SID) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0] || slices.Equal(a, b))
}

// sameStates tells whether each store of s is in the same state in a newer one.
func (s *State) sameStates(newer *State) bool {
	if len(s.Stores) > 0 && len(s.Stores) == len(newer.Stores) && &s.Stores[0] == &newer.Stores[0] {
		return true
	}
	for i := range s.Stores {
		at, ok := newer.find(s.Stores[i].SID)
		if !ok || newer.Stores[at].State != s.Stores[i].State {
			return false
		}
	}
	return true
}

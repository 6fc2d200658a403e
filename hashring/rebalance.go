package hashring

import "slices"

// Rebalance sets State.Paused and State.Accepted. Nil fields leave the setting unchanged.
type Rebalance struct {
	Paused   *bool `json:"paused,omitempty"`
	Accepted *bool `json:"accepted,omitempty"`
}

func (s *State) rebalance(c *Rebalance) error {
	paused, accepted := s.Paused, s.Accepted
	set(&s.Paused, c.Paused)
	set(&s.Accepted, c.Accepted)
	if paused == s.Paused && accepted == s.Accepted {
		return refuse(ErrSame, "moves already have paused=%v, accepted=%v", paused, accepted)
	}
	return nil
}

// mayDrain refuses a drain that would leave too few stores. It runs when the command is applied, so the
// second of two concurrent drains sees the first.
func (s *State) mayDrain(sid SID) error {
	longest, left := 0, 0
	for p := range s.Partitions {
		longest = max(longest, min(len(s.Partitions[p].Replicas), s.TargetReplicas()))
	}
	for i := range s.Stores {
		if st := &s.Stores[i]; st.SID != sid && st.canBeFallback() {
			left++
		}
	}
	if left < max(longest, 1) {
		return refuse(ErrNoRoom, "without store %s there are %d stores that take data, and partitions have %d replicas",
			sid.Short(), left, longest)
	}
	return nil
}

// OtherDrain returns a refusal if partitions still depend on a draining store other than sid, and nil
// otherwise.
func (s *State) OtherDrain(sid SID) *Refusal {
	for i := range s.Stores {
		st := &s.Stores[i]
		if st.SID == sid || st.State != StoreDraining {
			continue
		}
		if n := s.Holding(st.SID).Counted; n > 0 {
			return refuse(ErrUnsettled,
				"node %s is draining and %d of %d partitions still count on it: nodes drain one at a time, so wait for it or undrain it",
				st.Node, n, len(s.Partitions))
		}
	}
	return nil
}

// Holding counts the partitions in which a store has a role.
type Holding struct {
	Places  int // it is in the replica list
	Coming  int // a place is moving to it
	Members int // it is a member or learner of the strong configuration
	Absent  int // the partition waits for its data
	Counted int // any of the first three applies
}

// Drained reports whether the store holds nothing that is still needed.
func (h Holding) Drained() bool { return h.Places+h.Coming+h.Members+h.Absent == 0 }

// Holding counts the roles of the store sid.
func (s *State) Holding(sid SID) (h Holding) {
	for p := range s.Partitions {
		part, before := &s.Partitions[p], h
		if slices.Contains(part.Replicas, sid) {
			h.Places++
		}
		if part.Moving != nil && part.Moving.To == sid {
			h.Coming++
		}
		if c := part.Strong; c != nil && (c.IsMember(sid) || slices.Contains(c.Learners, sid)) {
			h.Members++
		}
		if h != before {
			h.Counted++
		}
		if slices.Contains(part.Absent, sid) {
			h.Absent++
		}
	}
	return h
}

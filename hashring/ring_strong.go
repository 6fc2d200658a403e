package hashring

import "slices"

// Strong returns the strong configuration of p, or nil. The caller must not modify the result.
func (r *Ring) Strong(p uint32) *StrongConfig {
	if int(p) >= len(r.Partitions) {
		return nil
	}
	return r.Partitions[p].Strong
}

// StrongPrimary returns the primary of p in the current strong epoch, whether activated or not, or zero if
// there is none.
func (r *Ring) StrongPrimary(p uint32) SID {
	if r.Strong(p) == nil {
		return SID{}
	}
	return r.Partitions[p].Primary
}

// StrongMembers returns the union of p's sets. The caller must not modify the result.
func (r *Ring) StrongMembers(p uint32) []SID {
	c := r.Strong(p)
	switch {
	case c == nil:
		return nil
	case len(c.Sets) == 1:
		return c.Sets[0]
	}
	return r.joint[p]
}

// HasStrong reports whether partitions have strong configurations, that is, whether a strong bucket has
// ever existed.
func (r *Ring) HasStrong() bool { return len(r.Partitions) > 0 && r.Partitions[0].Strong != nil }

// IsStrong reports whether id belongs to a known strong bucket.
func (r *Ring) IsStrong(id BucketID) bool {
	b, ok := r.ids[id]
	return ok && b.Mode == Strong
}

// Members returns the union of the sets, in order.
func (c *StrongConfig) Members() []SID {
	if len(c.Sets) == 1 {
		return c.Sets[0]
	}
	var out []SID
	for _, set := range c.Sets {
		for _, sid := range set {
			if !slices.Contains(out, sid) {
				out = append(out, sid)
			}
		}
	}
	return out
}

// IsMember reports whether sid is in a set.
func (c *StrongConfig) IsMember(sid SID) bool {
	return slices.ContainsFunc(c.Sets, func(set []SID) bool { return slices.Contains(set, sid) })
}

// awaits reports whether an owner has yet to become a member of every set. A lost one never will. c may be nil.
func (c *StrongConfig) awaits(owner SID) bool {
	lacksOwner := func(set []SID) bool { return !slices.Contains(set, owner) }
	return c != nil && !slices.Contains(c.Lost, owner) && slices.ContainsFunc(c.Sets, lacksOwner)
}

// Holds reports whether sid receives the log, as a member or a learner.
func (c *StrongConfig) Holds(sid SID) bool {
	return c.IsMember(sid) || slices.Contains(c.Learners, sid)
}

package strong

import (
	"slices"

	"github.com/quoratedb/quorate/hashring"
)

// Members returns the stores of all sets, in order and without duplicates.
func (c *Config) Members() []hashring.SID {
	var out []hashring.SID
	for _, set := range c.Sets {
		for _, s := range set {
			if !slices.Contains(out, s) {
				out = append(out, s)
			}
		}
	}
	return out
}

// IsMember reports whether s is in a set.
func (c *Config) IsMember(s hashring.SID) bool {
	return slices.ContainsFunc(c.Sets, func(set []hashring.SID) bool { return slices.Contains(set, s) })
}

// Holds reports whether s receives the log, as a member or a learner.
func (c *Config) Holds(s hashring.SID) bool { return c.IsMember(s) || slices.Contains(c.Learners, s) }

// majority reports whether has is true for a majority of every set.
func (c *Config) majority(has func(hashring.SID) bool) bool {
	for _, set := range c.Sets {
		n := 0
		for _, s := range set {
			if has(s) {
				n++
			}
		}
		if 2*n <= len(set) {
			return false
		}
	}
	return len(c.Sets) > 0
}

// majorityOfOne reports whether has is true for a majority of at least one set.
func (c *Config) majorityOfOne(has func(hashring.SID) bool) bool {
	return slices.ContainsFunc(c.Sets, func(set []hashring.SID) bool { return (&Config{Sets: [][]hashring.SID{set}}).majority(has) })
}

// agreed returns the highest index that a majority of every set has reached.
func (c *Config) agreed(reached func(hashring.SID) uint64) uint64 {
	least := ^uint64(0)
	var buf [16]uint64
	for _, set := range c.Sets {
		all := buf[:0]
		for _, s := range set {
			all = append(all, reached(s))
		}
		slices.Sort(all)
		if len(all) == 0 {
			return 0
		}
		least = min(least, all[(len(all)-1)/2])
	}
	if len(c.Sets) == 0 {
		return 0
	}
	return least
}

// same reports whether two configurations agree on the fields that are fixed within an epoch (S1).
func (c *Config) same(o *Config) bool {
	return c.Primary == o.Primary && c.Incarnation == o.Incarnation && slices.EqualFunc(c.Sets, o.Sets, slices.Equal[[]hashring.SID])
}

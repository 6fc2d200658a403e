package strong

import "github.com/quoratedb/quorate/hashring"

// ConfigOf returns a partition's configuration from the ring state, or false if it has none. The slices
// are shared with the state and must not be modified.
func ConfigOf(p *hashring.Partition) (Config, bool) {
	c := p.Strong
	if c == nil {
		return Config{}, false
	}
	return Config{
		Epoch:       c.Epoch,
		Incarnation: c.Incarnation,
		Recoveries:  c.Recoveries,
		Primary:     p.Primary,
		Sets:        c.Sets,
		Activated:   c.Activated,
		Learners:    c.Learners,
	}, true
}

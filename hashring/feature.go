package hashring

// A feature level names a set of ring commands, peer messages and stored rows. It lets two builds run side by side
// during an upgrade:
//
//  1. Each store registers the highest level that its build supports (Store.FeatureMax).
//  2. The Raft leader raises State.Feature once every unretired store supports a higher level.
//  3. Nodes use what a level adds only when the ring has reached it.
//  4. The level never falls, and a store that lacks it cannot register. Its node stops when it sees such a ring.
//
// Two nodes connect only if they have a level in common. There is one level so far. The numbers below it were used by
// development builds, which this rule keeps out.
const (
	// FeatureMin is the lowest level that this build supports. A new cluster begins at it.
	FeatureMin uint16 = 15
	// FeatureMax is the highest level that this build supports.
	FeatureMax uint16 = 15
)

// SetFeature raises the feature level. All unretired stores must support it.
type SetFeature struct {
	Feature uint16 `json:"feature"`
}

func (s *State) setFeature(level uint16) error {
	switch {
	case level == s.Feature:
		return refuse(ErrSame, "feature level %d", level)
	case level < s.Feature:
		return refuse(ErrInvalid, "feature level %d is below %d: data in the newer form may exist", level, s.Feature)
	}
	for i := range s.Stores {
		st := &s.Stores[i]
		if st.State != StoreRetired && st.FeatureMax < level {
			return refuse(ErrInvalid, "node %s supports only feature level %d", st.Node, st.FeatureMax).because(st)
		}
	}
	s.Feature = level
	return nil
}

// checkFeature refuses a store whose build lacks the cluster's feature level.
func (s *State) checkFeature(st *Store) error {
	if st.FeatureMax < s.Feature {
		return refuse(ErrInvalid, "store %s supports only feature level %d, the cluster uses %d", st.SID.Short(), st.FeatureMax, s.Feature)
	}
	return nil
}

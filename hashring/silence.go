package hashring

// Silence says since when a store is silent. The leader of the Raft group has it recorded when
// a store has been silent for a while, so that the next leader goes on counting and does not
// begin anew. It ends when the store is heard again, and with its next start.
type Silence struct {
	SID     SID    `json:"sid"`
	Boot    uint64 `json:"boot"`               // registered boot count that the proposer saw
	SinceMS int64  `json:"since_ms,omitempty"` // the cluster's time (E8) in unix ms; 0: it is heard again
}

func (s *State) silence(c *Silence) error {
	i, ok := s.find(c.SID)
	switch {
	case s.Feature < FeatureMoves:
		return refuse(ErrNotSupported, "%s needs feature level %d, the cluster is at %d", KindSilence, FeatureMoves, s.Feature)
	case !ok:
		return refuse(ErrUnknownStore, "store %s", c.SID.Short())
	case s.Stores[i].State == StoreRetired:
		return refuse(ErrRetired, "store %s of node %s", c.SID.Short(), s.Stores[i].Node)
	case s.Stores[i].Boot != c.Boot:
		return refuse(ErrStaleEpoch, "store %s is at boot %d, %d was expected", c.SID.Short(), s.Stores[i].Boot, c.Boot)
	case s.Stores[i].SilentMS == c.SinceMS:
		return refuse(ErrSame, "store %s is silent since %d", c.SID.Short(), c.SinceMS)
	}
	st := s.Stores[i]
	st.SilentMS = c.SinceMS
	s.setStore(i, st)
	return nil
}

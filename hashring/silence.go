package hashring

// Silence records when a store fell silent. The Raft leader proposes it after a while, so that a new
// leader does not restart the timeout. It is cleared when the store responds again or restarts.
type Silence struct {
	SID     SID    `json:"sid"`
	Boot    uint64 `json:"boot"`               // registered boot count that the proposer saw
	SinceMS int64  `json:"since_ms,omitempty"` // cluster time (E8) in Unix ms; 0 clears the record
}

func (s *State) silence(c *Silence) error {
	i, ok := s.StoreIndex(c.SID)
	switch {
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

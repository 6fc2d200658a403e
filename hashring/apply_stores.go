package hashring

import "slices"

func (s *State) register(c *Register) error {
	st := c.Store
	st.State = StoreUp
	if err := s.checkFeature(&st); err != nil {
		return err
	}
	i, known := s.StoreIndex(st.SID)
	if known {
		if err := s.Stores[i].reboot(&st, c); err != nil {
			return err
		}
	} else if c.Expects != 0 || c.ExpectsNonce != 0 {
		return refuse(ErrStaleEpoch, "store %s is not registered, boot %d was expected", st.SID.Short(), c.Expects)
	}
	if known {
		if err := s.checkNameFree(&st); err != nil {
			return err
		}
		s.rememberStart(s.Stores[i].Nonce)
		s.setStore(i, st)
		return nil
	}
	return s.addStore(i, st)
}

// addStore inserts a new store at index i, unless its node name is taken.
func (s *State) addStore(i int, st Store) error {
	if err := s.checkNameFree(&st); err != nil {
		return err
	}
	if len(s.Stores) >= MaxStores {
		return refuse(ErrTooMany, "a cluster can admit at most %d stores in its life, those that were removed included; "+
			"back it up and restore it into a new cluster", MaxStores)
	}
	s.Stores = slices.Insert(slices.Clone(s.Stores), i, st)
	s.Accepted = false // the accepted plan did not include this store
	return nil
}

// reboot validates a restart of the store old and carries its state over to st.
func (old *Store) reboot(st *Store, c *Register) error {
	switch {
	case old.State == StoreRetired:
		return refuse(ErrRetired, "store %s of node %s", old.SID.Short(), old.Node).because(old)
	case c.Expects != 0 && c.Expects != old.Boot:
		return refuse(ErrStaleEpoch, "store %s is at boot %d, %d was expected", old.SID.Short(), old.Boot, c.Expects).because(old)
	case st.Boot <= old.Boot:
		return refuse(ErrBootNotNewer, "boot %d of store %s is not above the registered boot %d: the store was rolled back or cloned",
			st.Boot, old.SID.Short(), old.Boot).because(old)
	case c.ExpectsNonce != old.Nonce:
		return refuse(ErrStaleEpoch, "boot %d of store %s is registered with a different nonce", old.Boot, old.SID.Short()).because(old)
	case old.Nonce != 0 && st.Nonce == 0:
		return refuse(ErrInvalid, "boot %d of store %s has no nonce, but boot %d had one", st.Boot, old.SID.Short(), old.Boot).because(old)
	case old.State != StoreDown:
		st.State = old.State
	}
	return nil
}

// checkNameFree checks that no other unretired store has the node name of st.
func (s *State) checkNameFree(st *Store) error {
	for i := range s.Stores {
		other := &s.Stores[i]
		if other.Node == st.Node && other.SID != st.SID && other.State != StoreRetired {
			return refuse(ErrNameTaken, "node %s is store %s at %s", other.Node, other.SID.Short(), other.Peer).because(other)
		}
	}
	return nil
}

// setStore replaces one store in a copy of the list.
func (s *State) setStore(i int, st Store) {
	s.Stores = slices.Clone(s.Stores)
	s.Stores[i] = st
}

func (s *State) setStoreState(c *SetStoreState) error {
	i, ok := s.StoreIndex(c.SID)
	if !ok {
		return refuse(ErrUnknownStore, "store %s", c.SID.Short())
	}
	st := s.Stores[i]
	switch {
	case c.Boot != 0 && c.Boot != st.Boot:
		return refuse(ErrStaleEpoch, "store %s is at boot %d, %d was expected", c.SID.Short(), st.Boot, c.Boot)
	case st.State == c.State:
		return refuse(ErrSame, "store %s is %s", c.SID.Short(), c.State)
	case st.State == StoreRetired:
		return refuse(ErrRetired, "store %s of node %s", c.SID.Short(), st.Node)
	}
	if c.Alone {
		if why := s.OtherDrain(c.SID); why != nil {
			return why
		}
	}
	was := st.State
	st.State = c.State
	if err := s.mayChange(&st, was); err != nil {
		return err
	}
	s.setStore(i, st)
	s.serviceChange(&st, was)
	return nil
}

// mayChange checks that st may enter its new state from the state was.
func (s *State) mayChange(st *Store, was StoreState) error {
	switch {
	case was == StoreSuspect && st.State != StoreRetired:
		return refuse(ErrInvalid, "store %s is suspect and can only be replaced or retired", st.SID.Short()).because(st)
	case st.State == StoreRetired:
		return s.LastFull(st.SID)
	case st.State == StoreDraining:
		return s.mayDrain(st.SID)
	}
	return nil
}

// serviceChange begins a new stage in every partition where st no longer counts as an owner.
func (s *State) serviceChange(st *Store, was StoreState) {
	if was.serves() == st.State.serves() && st.State != StoreRetired {
		return
	}
	s.editPartitions()
	if st.State == StoreRetired {
		s.forgetRetired(st.SID)
	}
	for p := range s.Partitions {
		if was.serves() != st.State.serves() && s.Partitions[p].concerns(st.SID) {
			s.newStage(p)
		}
	}
}

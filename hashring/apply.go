package hashring

import (
	"maps"
	"slices"
)

// Apply executes one command and returns the new state with the given version, which must exceed the old
// one (normally it is the Raft log index). An error is always a *Refusal and means that nothing changed.
// Apply never modifies s; the new state shares the unchanged parts. A nil s is the empty state.
//
// Apply is the Raft group's state machine and must return the same result on every node, so changing the
// effect of a command requires a new feature level.
func (s *State) Apply(version uint64, c Command) (*State, error) {
	if s == nil {
		s = &State{}
	}
	if err := c.check(); err != nil {
		return nil, err
	}
	if version <= s.Version {
		return nil, refuse(ErrInvalid, "ring version %d is not above %d", version, s.Version)
	}
	if s.Cluster.IsZero() != (c.Kind == KindInit) {
		return nil, s.refuseInitOrder(c)
	}
	next := *s
	next.Version = version
	if err := next.apply(c); err != nil {
		return nil, err
	}
	next.incarnateEpochs(s, c.Seed)
	next.shorten()
	next.endResize()
	return &next, nil
}

// refuseInitOrder returns the error for a second init, or for any other command before init.
func (s *State) refuseInitOrder(c Command) error {
	switch {
	case c.Kind != KindInit:
		return refuse(ErrNoCluster, "%s arrived before the cluster was initialised", c.Kind)
	case *c.Init == Init{Cluster: s.Cluster, Replicas: s.Replicas, Feature: s.Feature, TrustRequired: s.TrustRequired}:
		return refuse(ErrSame, "cluster %s is already initialised", s.Cluster.Short())
	default:
		return refuse(ErrExists, "this is already cluster %s", s.Cluster.Short())
	}
}

// apply modifies s, which is a shallow copy. Handlers must clone a slice or map before they change it.
func (s *State) apply(c Command) error {
	switch c.Kind {
	case KindInit:
		return s.init(c.Init)
	case KindRegister:
		return s.register(c.Register)
	case KindFirstRing:
		return s.firstRing(c.FirstRing)
	case KindCreateBucket:
		return s.createBucket(*c.CreateBucket, c.Seed)
	case KindUpdateBucket:
		return s.updateBucket(c.UpdateBucket, c.Seed)
	case KindDeleteBucket:
		return s.deleteBucket(c.DeleteBucket.Name)
	case KindCreateToken:
		return s.createToken(c.CreateToken)
	case KindRevokeToken:
		return s.revokeToken(c.RevokeToken.Name)
	case KindSetStoreState:
		return s.setStoreState(c.SetStoreState)
	case KindSetFeature:
		return s.setFeature(c.SetFeature.Feature)
	case KindReplaceStore:
		return s.replaceStore(c.ReplaceStore)
	case KindGrow:
		return s.grow(c.Grow)
	case KindFilled:
		return s.filled(c.Filled)
	case KindPurge:
		return s.purge(c.Purge)
	case KindStrong:
		return s.strong(c.Strong)
	case KindForce:
		return s.force(c.Force)
	case KindPlaces:
		return s.places(c.Places)
	case KindSetReplicas:
		return s.setReplicas(c.SetReplicas)
	case KindRebalance:
		return s.rebalance(c.Rebalance)
	case KindSetHomeZone:
		return s.setHomeZone(c.SetHomeZone.Zone)
	case KindRequireTrust:
		return s.requireTrust()
	case KindSilence:
		return s.silence(c.Silence)
	}
	return refuse(ErrInvalid, "unknown command %q", clip(string(c.Kind)))
}

func (s *State) init(c *Init) error {
	s.Cluster = c.Cluster
	s.Replicas = c.Replicas
	s.Feature = c.Feature
	s.TrustRequired = c.TrustRequired
	s.Buckets = nil
	return s.createBucket(Bucket{Name: DefaultBucket, Sloppy: true}, Seed{})
}

func (s *State) firstRing(c *FirstRing) error {
	if len(s.Partitions) > 0 {
		return refuse(ErrStaleEpoch, "the first ring already exists: %d partitions", len(s.Partitions))
	}
	stores := make([]Store, 0, len(c.Stores))
	for _, sid := range c.Stores {
		i, ok := s.StoreIndex(sid)
		if !ok {
			return refuse(ErrUnknownStore, "store %s", sid.Short())
		}
		if !s.Stores[i].TakesData() {
			return refuse(ErrInvalid, "store %s is %s", sid.Short(), s.Stores[i].State)
		}
		stores = append(stores, s.Stores[i])
	}
	s.Partitions = Claim(c.Partitions, stores, s.Replicas)
	if s.hasStrongBucket() {
		return s.beginStrong()
	}
	return nil
}

func (s *State) createBucket(b Bucket, seed Seed) error {
	b.fill(s.Replicas)
	if err := b.check(s.Replicas); err != nil {
		return err
	}
	if old, ok := s.Buckets[b.Name]; ok {
		b.ID = old.ID
		b.Incarnation = old.Incarnation
		if b.Restore == (Restore{}) { // an application may create its buckets at every start
			b.Restore = old.Restore
		}
		if b == old {
			return refuse(ErrSame, "bucket %s", b.Name)
		}
		return refuse(ErrExists, "bucket %s exists with different properties", b.Name)
	}
	if len(s.Buckets) >= MaxBuckets {
		return refuse(ErrTooMany,
			"a cluster can have at most %d buckets: delete one, or let users share a bucket and prefix each key with its user", MaxBuckets)
	}
	if b.Mode == Strong && !s.hasStrongBucket() {
		if err := s.beginStrong(); err != nil {
			return err
		}
	}
	b.ID = BucketID(s.Version)
	s.incarnateBucket(&b, seed)
	return s.setBucket(b)
}

func (s *State) updateBucket(c *UpdateBucket, seed Seed) error {
	b, ok := s.Buckets[c.Name]
	if !ok {
		return refuse(ErrUnknownBucket, "bucket %s", c.Name)
	}
	old := b
	set(&b.N, c.N)
	set(&b.R, c.R)
	set(&b.W, c.W)
	set(&b.Sloppy, c.Sloppy)
	set(&b.TTL, c.TTL)
	set(&b.Cache, c.Cache)
	set(&b.Restore, c.Restore)
	if b.Restore.Incarnation < old.Restore.Incarnation {
		return refuse(ErrExists, "a later restore into bucket %s has begun", c.Name)
	}
	if b == old {
		return refuse(ErrSame, "bucket %s", c.Name)
	}
	if err := b.check(s.Replicas); err != nil {
		return err
	}
	if b.Restore.Incarnation != old.Restore.Incarnation {
		s.incarnateBucket(&b, seed)
	}
	if b.N != old.N {
		if err := s.beginResize(old, b.N); err != nil {
			return err
		}
	}
	if err := s.quorumsFit(&b); err != nil {
		return err
	}
	return s.setBucket(b)
}

func set[T any](to, from *T) {
	if from != nil {
		*to = *from
	}
}

func (s *State) setBucket(b Bucket) error {
	if err := s.mayHave(&b, s.TargetReplicas()); err != nil {
		return err
	}
	next := make(map[string]Bucket, len(s.Buckets)+1)
	maps.Copy(next, s.Buckets)
	next[b.Name] = b
	s.Buckets = next
	return nil
}

func (s *State) deleteBucket(name string) error {
	if _, ok := s.Buckets[name]; !ok {
		return refuse(ErrUnknownBucket, "bucket %s", name)
	}
	next := maps.Clone(s.Buckets)
	delete(next, name)
	s.Buckets = next
	return nil
}

// StoreIndex returns the index of a store in Stores, or the index at which to insert it.
func (s *State) StoreIndex(sid SID) (int, bool) {
	return slices.BinarySearchFunc(s.Stores, sid, func(st Store, sid SID) int { return st.SID.Compare(sid) })
}

// Store finds a registered store, retired ones included.
func (s *State) Store(sid SID) (*Store, bool) {
	i, ok := s.StoreIndex(sid)
	if !ok {
		return nil, false
	}
	return &s.Stores[i], true
}

package hashring

import (
	"bytes"
	"slices"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

// Compare orders store ids by their bytes.
func (s SID) Compare(t SID) int { return bytes.Compare(s[:], t[:]) }

// ValidNodeName reports whether name is a valid node or zone name: 1 to MaxName printable ASCII characters
// without spaces, quotes, commas or slashes. Such a name needs no escaping in logs, headers or lists.
func ValidNodeName(name string) bool {
	return name != "" && len(name) <= MaxName && plain(name) && !bytes.ContainsAny([]byte(name), `"',/\`)
}

func plain(text string) bool {
	for i := range len(text) {
		if c := text[i]; c <= ' ' || c > '~' {
			return false
		}
	}
	return true
}

// check refuses a command that no state could accept.
func (c *Command) check() error {
	set := 0
	for _, member := range []bool{c.Init != nil, c.Register != nil, c.FirstRing != nil, c.CreateBucket != nil,
		c.UpdateBucket != nil, c.DeleteBucket != nil, c.SetStoreState != nil, c.SetFeature != nil,
		c.ReplaceStore != nil, c.Grow != nil, c.Filled != nil, c.Purge != nil, c.Strong != nil, c.Force != nil,
		c.Places != nil, c.SetReplicas != nil, c.Rebalance != nil, c.SetHomeZone != nil, c.Silence != nil,
		c.CreateToken != nil, c.RevokeToken != nil, c.RequireTrust != nil} {
		if member {
			set++
		}
	}
	if set != 1 {
		return refuse(ErrInvalid, "a command must have one field set, not %d", set)
	}
	switch {
	case c.Kind == KindInit && c.Init != nil:
		return c.Init.check()
	case c.Kind == KindRegister && c.Register != nil:
		return c.Register.Store.checkNew()
	case c.Kind == KindFirstRing && c.FirstRing != nil:
		return c.FirstRing.check()
	case c.Kind == KindCreateBucket && c.CreateBucket != nil:
		if c.CreateBucket.ID != 0 {
			return refuse(ErrInvalid, "a new bucket must not have an id")
		}
		return nil
	case c.Kind == KindSetStoreState && c.SetStoreState != nil:
		return c.SetStoreState.State.check()
	case c.Kind == KindUpdateBucket && c.UpdateBucket != nil,
		c.Kind == KindDeleteBucket && c.DeleteBucket != nil,
		c.Kind == KindSetFeature && c.SetFeature != nil:
		return nil
	case c.Kind == KindReplaceStore && c.ReplaceStore != nil:
		return c.ReplaceStore.check()
	case c.Kind == KindGrow && c.Grow != nil:
		return checkPlaces(c.Grow.Places, false)
	case c.Kind == KindFilled && c.Filled != nil:
		return checkPlaces(c.Filled.Places, true)
	case c.Kind == KindPurge && c.Purge != nil:
		return c.Purge.check()
	case c.Kind == KindStrong && c.Strong != nil:
		return c.Strong.check()
	case c.Kind == KindForce && c.Force != nil:
		return c.Force.check()
	case c.Kind == KindPlaces && c.Places != nil:
		return c.Places.check()
	case c.Kind == KindSetReplicas && c.SetReplicas != nil:
		return checkReplicas(c.SetReplicas.Replicas)
	case c.Kind == KindCreateToken && c.CreateToken != nil:
		return CheckToken(c.CreateToken)
	case c.Kind == KindRebalance && c.Rebalance != nil, c.Kind == KindRevokeToken && c.RevokeToken != nil,
		c.Kind == KindRequireTrust && c.RequireTrust != nil, c.Kind == KindSetHomeZone && c.SetHomeZone != nil:
		return nil
	case c.Kind == KindSilence && c.Silence != nil:
		if c.Silence.SinceMS < 0 {
			return refuse(ErrInvalid, "silent since %d", c.Silence.SinceMS)
		}
		return nil
	}
	return refuse(ErrInvalid, "unknown command %q, or the wrong field is set", clip(string(c.Kind)))
}

func (c *Init) check() error {
	if c.Cluster.IsZero() {
		return refuse(ErrInvalid, "a cluster needs an id")
	}
	return checkReplicas(c.Replicas)
}

func checkReplicas(n int) error {
	if n < 1 || n > MaxReplicas {
		return refuse(ErrInvalid, "%d replicas, must be 1 to %d", n, MaxReplicas)
	}
	return nil
}

func (c *FirstRing) check() error {
	if c.Partitions < 1 || c.Partitions > MaxPartitions {
		return refuse(ErrInvalid, "%d partitions, must be 1 to %d", c.Partitions, MaxPartitions)
	}
	if len(c.Stores) < 1 || len(c.Stores) > MaxStores {
		return refuse(ErrInvalid, "%d stores, must be 1 to %d", len(c.Stores), MaxStores)
	}
	if !distinct(c.Stores) {
		return refuse(ErrInvalid, "a store is named twice")
	}
	return nil
}

func distinct(sids []SID) bool {
	sorted := slices.Clone(sids)
	slices.SortFunc(sorted, SID.Compare)
	return len(slices.Compact(sorted)) == len(sids)
}

// check validates a registered store, except for its state.
func (s *Store) check() error {
	switch {
	case s.SID.IsZero():
		return refuse(ErrInvalid, "a store needs an id")
	case !ValidNodeName(s.Node):
		return refuse(ErrInvalid, "node name %q", clip(s.Node))
	case s.Zone != "" && !ValidNodeName(s.Zone):
		return refuse(ErrInvalid, "zone name %q", clip(s.Zone))
	case s.Boot == 0:
		return refuse(ErrInvalid, "boot counts begin at 1")
	case s.Capacity > MaxCapacity:
		return refuse(ErrInvalid, "a capacity of %d hundredths, the limit is %d", s.Capacity, MaxCapacity)
	}
	for _, address := range []string{s.API, s.Gossip, s.Peer, s.Frames} {
		if len(address) > MaxAddress || !plain(address) {
			return refuse(ErrInvalid, "address %q", clip(address))
		}
	}
	return nil
}

func (s StoreState) check() error {
	switch s {
	case StoreUp, StoreSuspect, StoreDown, StoreDraining, StoreRetired:
		return nil
	}
	return refuse(ErrInvalid, "store state %q", clip(string(s)))
}

// fill sets the defaults.
func (b *Bucket) fill(replicas int) {
	if b.N == 0 {
		b.N = replicas
	}
	if b.Mode == "" {
		b.Mode = Eventual
	}
	switch {
	case b.Mode == Strong: // no siblings and no fallbacks
		b.Sloppy = false
		if b.Conflict == Siblings {
			b.Conflict = ""
		}
	case b.Conflict == "":
		b.Conflict = Siblings
	}
}

// check validates a bucket, except for its id.
func (b *Bucket) check(replicas int) error {
	switch {
	case !protocol.ValidBucketName(b.Name):
		return refuse(ErrInvalid, "bucket name %q does not match [a-z0-9][a-z0-9._-]{0,%d}", clip(b.Name), MaxName-1)
	case len(b.Restore.Source) > MaxRestoreSource || b.Restore.Incarnation > MaxIncarnation:
		return refuse(ErrInvalid, "a restore has a source of at most %d bytes and an incarnation of at most 2^53", MaxRestoreSource)
	case b.TTL < 0:
		return refuse(ErrInvalid, "ttl %v is negative", b.TTL)
	case b.Mode == Strong:
		return b.checkStrong(replicas)
	case b.Mode != Eventual:
		return refuse(ErrInvalid, "mode %q", clip(string(b.Mode)))
	case b.Tags:
		return refuse(ErrNotSupported, "only strong buckets can have tags")
	case b.Conflict != Siblings && b.Conflict != LWW:
		return refuse(ErrInvalid, "conflict %q", clip(string(b.Conflict)))
	case b.N < 1 || b.N > replicas:
		return refuse(ErrInvalid, "n is %d, must be 1 to %d", b.N, replicas)
	case b.R < 0 || b.R > b.N:
		return refuse(ErrInvalid, "r is %d, must be 0 to n=%d", b.R, b.N)
	case b.W < 0 || b.W > b.N:
		return refuse(ErrInvalid, "w is %d, must be 0 to n=%d", b.W, b.N)
	case b.Cache < 0 || b.Cache > MaxCache || b.Cache%time.Millisecond != 0:
		return refuse(ErrInvalid, "cache is %v, must be whole milliseconds from 0 to %v", b.Cache, MaxCache)
	}
	return nil
}

// checkStrong validates a strong bucket, which always uses all replicas and majority quorums.
func (b *Bucket) checkStrong(replicas int) error {
	switch {
	case b.N != replicas:
		return refuse(ErrNotSupported, "n is %d, strong buckets have the ring's %d replicas", b.N, replicas)
	case b.Cache != 0:
		return refuse(ErrNotSupported, "cache is %v, but strong buckets have no cache", b.Cache)
	case b.R != 0 || b.W != 0:
		return refuse(ErrInvalid, "r is %d, w is %d, but strong buckets always use majorities", b.R, b.W)
	case b.Sloppy || b.Conflict != "":
		return refuse(ErrInvalid, "sloppy is %v and conflict is %q, but strong buckets support neither", b.Sloppy, clip(string(b.Conflict)))
	}
	return nil
}

// clip truncates an invalid name for use in an error message.
func clip(text string) string {
	if len(text) <= MaxName+1 {
		return text
	}
	return text[:MaxName+1] + "..."
}

// Check verifies the invariants of a whole state. It runs on every state decoded from disk, a snapshot or
// a peer.
func (s *State) Check() error {
	if s == nil {
		return refuse(ErrInvalid, "no state")
	}
	if s.Cluster.IsZero() {
		if s.Version != 0 || s.Feature != 0 || s.Replicas != 0 || len(s.Stores)+len(s.Partitions)+len(s.Buckets)+len(s.Tokens) > 0 {
			return refuse(ErrInvalid, "a state without a cluster")
		}
		return nil
	}
	if err := (&Init{Cluster: s.Cluster, Replicas: s.Replicas, Feature: s.Feature}).check(); err != nil {
		return err
	}
	if s.Version == 0 || s.Group > s.Version {
		return refuse(ErrInvalid, "ring version %d, Raft group %d", s.Version, s.Group)
	}
	if s.RecoveredFrom != 0 && s.RecoveredFrom >= s.Group {
		return refuse(ErrInvalid, "Raft group %d was recovered from ring version %d", s.Group, s.RecoveredFrom)
	}
	if s.Fewer < 0 || s.Fewer >= s.Replicas {
		return refuse(ErrInvalid, "cannot reduce %d replicas to %d", s.Replicas, s.Fewer)
	}
	if err := s.checkStores(); err != nil {
		return err
	}
	if err := s.checkPartitions(); err != nil {
		return err
	}
	if err := s.checkStages(); err != nil {
		return err
	}
	if err := s.checkStrong(); err != nil {
		return err
	}
	if err := s.checkTokens(); err != nil {
		return err
	}
	return s.checkBuckets()
}

func (s *State) checkStores() error {
	if len(s.Stores) > MaxStores {
		return refuse(ErrTooMany, "%d stores, the limit is %d", len(s.Stores), MaxStores)
	}
	names := make(map[string]bool, len(s.Stores))
	for i := range s.Stores {
		st := &s.Stores[i]
		if err := st.check(); err != nil {
			return err
		}
		if err := st.State.check(); err != nil {
			return err
		}
		if i > 0 && s.Stores[i-1].SID.Compare(st.SID) >= 0 {
			return refuse(ErrInvalid, "store %s out of order", st.SID.Short())
		}
		if st.SilentMS < 0 {
			return refuse(ErrInvalid, "store %s is silent since %d", st.SID.Short(), st.SilentMS)
		}
		if st.State == StoreRetired {
			continue
		}
		if err := s.checkFeature(st); err != nil {
			return err
		}
		if names[st.Node] {
			return refuse(ErrInvalid, "two stores have the node name %s", st.Node)
		}
		names[st.Node] = true
	}
	return nil
}

func (s *State) checkPartitions() error {
	if len(s.Partitions) > MaxPartitions {
		return refuse(ErrTooMany, "%d partitions, the limit is %d", len(s.Partitions), MaxPartitions)
	}
	for p := range s.Partitions {
		part := &s.Partitions[p]
		switch n := len(part.Replicas); {
		case part.Epoch == 0:
			return refuse(ErrInvalid, "partition %d has epoch 0", p)
		case n < 1 || n > s.Replicas:
			return refuse(ErrInvalid, "partition %d has %d replicas, must be 1 to %d", p, n, s.Replicas)
		case !distinct(part.Replicas):
			return refuse(ErrInvalid, "partition %d names a store twice", p)
		case part.Strong == nil && !part.Primary.IsZero() && !slices.Contains(part.Replicas, part.Primary):
			return refuse(ErrInvalid, "partition %d has a primary outside its list", p)
		}
		for _, sid := range part.Replicas {
			i, ok := s.StoreIndex(sid)
			if !ok {
				return refuse(ErrUnknownStore, "partition %d names store %s", p, sid.Short())
			}
			if !s.Stores[i].Successor.IsZero() {
				return refuse(ErrInvalid, "partition %d names store %s, which has a successor", p, sid.Short())
			}
		}
	}
	return nil
}

func (s *State) checkBuckets() error {
	if len(s.Buckets) > MaxBuckets {
		return refuse(ErrTooMany, "%d buckets, the limit is %d", len(s.Buckets), MaxBuckets)
	}
	ids := make(map[BucketID]bool, len(s.Buckets))
	for name, b := range s.Buckets {
		if err := b.check(s.Replicas); err != nil {
			return err
		}
		if name != b.Name || b.ID == 0 || uint64(b.ID) > s.Version || ids[b.ID] {
			return refuse(ErrInvalid, "bucket %s with id %d", clip(name), b.ID)
		}
		ids[b.ID] = true
	}
	return nil
}

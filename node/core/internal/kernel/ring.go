package kernel

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// InstallRing replaces the ring state.
func (c Control) InstallRing(r *hashring.Ring) {
	old := c.k.ring
	c.k.ring = r
	self, known := r.Store(c.k.cfg.Self)
	c.k.excluded = known && (self.State == hashring.StoreSuspect || self.State == hashring.StoreRetired)
	c.k.Near.rank()
	if old != nil {
		c.k.renewActors(old)
	}
	if old == nil || !old.HasRing() && r.HasRing() {
		c.k.loadPartitions()
	}
}

// loadPartitions loads the counters of this shard's partitions and starts the tick, so that hints from before a
// restart are handed off without waiting for a write.
func (k *Kernel) loadPartitions() {
	for p := k.cfg.Shard; p < len(k.ring.Partitions); p += k.cfg.Shards {
		k.Partition(uint32(p))
	}
	if k.ring.HasRing() {
		k.SetTimer(k.now.Mono+TickEvery, 0, TimerTick)
	}
}

// HasPartitions reports whether the shard has a ring that places keys.
func (k *Kernel) HasPartitions() bool { return k.ring != nil && k.ring.HasRing() }

// NoteRingOf has the sender's ring state fetched if it is newer than this shard's.
func (c Control) NoteRingOf(m step.Message) {
	h := m.Head()
	if c.k.ring == nil || h.RingVersion > c.k.ring.Version {
		c.k.newestRing = max(c.k.newestRing, h.RingVersion)
		c.k.wantRing(h.RingVersion, h.From)
	}
}

// RingIsStale reports whether a message has revealed a newer ring state than this shard's.
func (k *Kernel) RingIsStale() bool { return k.newestRing > k.ring.Version }

// WantNewerRing asks the driver to fetch a newer ring state from a store, or from any if that is zero.
func (k *Kernel) WantNewerRing(from hashring.SID) { k.wantRing(k.ring.Version+1, from) }

func (k *Kernel) wantRing(version uint64, from hashring.SID) {
	if version > k.ready.WantRing {
		k.ready.WantRing = version
		k.ready.WantRingFrom = from
	}
}

type parkedMessage struct {
	m     step.Message
	until time.Duration
}

// Park holds a message until the next ring state arrives, for at most ParkedFor.
func (k *Kernel) Park(m step.Message) {
	if len(k.parked) >= MaxParked {
		k.stats.ParkedDropped++
		return // the sender will time out
	}
	k.parked = append(k.parked, parkedMessage{m: m, until: k.now.Mono + k.ParkedFor()})
}

func (k *Kernel) expireParked() {
	n := 0
	for n < len(k.parked) && k.parked[n].until <= k.now.Mono {
		n++
	}
	k.stats.ParkedDropped += uint64(n)
	k.parked = k.parked[n:]
}

// ReleaseParked passes the parked messages that the ring has caught up with to dispatch.
func (c Control) ReleaseParked(dispatch func(step.Message)) {
	parked := c.k.parked
	c.k.parked = nil
	for _, p := range parked {
		switch {
		case c.IsAhead(p.m):
			c.k.parked = append(c.k.parked, p)
		case int(p.m.Head().Partition) < len(c.k.ring.Partitions):
			dispatch(p.m)
		}
	}
}

// IsAhead reports whether m was planned with ring state that this shard does not have yet.
func (c Control) IsAhead(m step.Message) bool {
	h := m.Head()
	if h.RingVersion <= c.k.ring.Version {
		return false
	}
	if int(h.Partition) < len(c.k.ring.Partitions) && h.Epoch > c.k.ring.Partitions[h.Partition].PlanEpoch() {
		return true
	}
	if forward, ok := m.(*step.Forward); ok {
		_, known := c.k.ring.Bucket(forward.Request.Bucket)
		return !known
	}
	bucket := step.BucketOf(m)
	_, known := c.k.ring.BucketByID(bucket)
	return !known && bucket != 0
}

// OwnRole returns this store's role in p for buckets with n owners, or false if it has none. A store whose
// place was reassigned while it was down is Absent, and keeps its data until it has handed it over.
func (k *Kernel) OwnRole(p uint32, n int) (hashring.Role, bool) {
	owners, roles := k.ring.Owners(p, n), k.ring.Roles(p, n)
	for i := range owners {
		if owners[i] == k.cfg.Self {
			return roles[i], true
		}
	}
	return hashring.Absent, Contains(k.ring.Partitions[p].Absent, k.cfg.Self)
}

// MustClear reports whether this store must drop its records in p of the bucket being resized.
func (k *Kernel) MustClear(p uint32) bool {
	partition := &k.ring.Partitions[p]
	return partition.Resize.Stage == hashring.ResizeClear && partition.ResizeStore() == k.cfg.Self
}

// StrongOwners returns the members of a strong partition, the primary first.
func (k *Kernel) StrongOwners(p uint32) []hashring.SID {
	primary, members := k.ring.Partitions[p].Primary, k.ring.StrongMembers(p)
	out := make([]hashring.SID, 0, len(members))
	if !primary.IsZero() {
		out = append(out, primary)
	}
	for _, s := range members {
		if s != primary {
			out = append(out, s)
		}
	}
	return out
}

// Contains is slices.Contains without the generic comparison, for the hot path.
func Contains(stores []hashring.SID, s hashring.SID) bool {
	for i := range stores {
		if stores[i] == s {
			return true
		}
	}
	return false
}

package core

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
)

type parkedMessage struct {
	m     *step.Message
	until time.Duration
}

// renewActors discards actors where ownership has changed. A write must see every dot that its actor has
// minted for the key (E1). After a change, those dots may be in hints for a former owner, or this store
// may switch between records and hints and drop the old ones.
func (k *kernel) renewActors(old *hashring.Ring) {
	for id := uint32(k.cfg.Shard); int(id) < len(old.Partitions); id += uint32(k.cfg.Shards) {
		p := k.parts[id]
		if k.ring.Kept(id, old) || p == nil || len(p.actors) == 0 || old.Partitions[id].PlanEpoch() == k.ring.Partitions[id].PlanEpoch() {
			continue
		}
		was, is := slices.Index(old.Partitions[id].Replicas, k.cfg.Self), slices.Index(k.ring.Partitions[id].Replicas, k.cfg.Self)
		if p.wasFallback || (was != is || k.clears(id)) && !plant.Is(plant.LeaverKeepsActor) {
			p.forgetActors()
		}
	}
}

// loadPartitions loads the counters of this shard's partitions and starts the tick, so that hints from before a
// restart are handed off without waiting for a write.
func (k *kernel) loadPartitions(r *hashring.Ring) {
	for p := range r.Partitions {
		if p%k.cfg.Shards == k.cfg.Shard {
			k.part(uint32(p))
		}
	}
	if r.HasRing() {
		k.timers.add(k.now.Mono+tickEvery, 0, 0)
	}
}

// wantRing asks the driver to fetch ring state of at least this version.
func (k *kernel) wantRing(version uint64, from hashring.SID) {
	if version > k.ready.WantRing {
		k.ready.WantRing, k.ready.WantRingFrom = version, from
	}
}

// park holds a message until the newer ring state that it needs arrives.
func (k *kernel) park(m *step.Message) {
	if len(k.parked) >= MaxParked {
		k.stats.ParkedDropped++
		return // the sender will time out
	}
	k.parked = append(k.parked, parkedMessage{m, k.now.Mono + k.parkedFor()})
}

func (k *kernel) expireParked() {
	n := 0
	for n < len(k.parked) && k.parked[n].until <= k.now.Mono {
		n++
	}
	k.stats.ParkedDropped += uint64(n)
	k.parked = k.parked[n:]
}

// ahead reports whether m was planned with ring state that this shard does not have yet.
func (k *kernel) ahead(m *step.Message) bool {
	if m.RingVersion <= k.ring.Version {
		return false
	}
	if int(m.Partition) < len(k.ring.Partitions) && m.Epoch > k.ring.Partitions[m.Partition].PlanEpoch() {
		return true
	}
	if m.Kind == step.MsgForward {
		b, ok := k.ring.Bucket(m.Request.Bucket)
		return !ok || k.ring.Feature < hashring.FeatureHot && (m.Request.Stripes != 0 || b.Mode != hashring.Strong && onCounter(m.Request, nil))
	}
	_, ok := k.ring.BucketByID(m.Bucket)
	return !ok && m.Bucket != 0
}

// ownRole returns this store's role in p for buckets with n owners, or false if it has none. A store whose
// place was reassigned while it was down is Absent, and keeps its data until it has handed it over.
func (k *kernel) ownRole(p uint32, n int) (hashring.Role, bool) {
	owners, roles := k.ring.Owners(p, n), k.ring.Roles(p, n)
	for i := range owners {
		if owners[i] == k.cfg.Self {
			return roles[i], true
		}
	}
	return hashring.Absent, isIn(k.ring.Partitions[p].Absent, k.cfg.Self)
}

// isIn is slices.Contains without the generic comparison, for the hot path.
func isIn(list []hashring.SID, s hashring.SID) bool {
	for i := range list {
		if list[i] == s {
			return true
		}
	}
	return false
}

// clears reports whether this store must drop its records of the bucket being resized.
func (k *kernel) clears(p uint32) bool {
	part := &k.ring.Partitions[p]
	return part.Resize.Stage == hashring.ResizeClear && part.ResizeStore() == k.cfg.Self
}

// strongOwners returns the members of a strong partition, the primary first.
func (k *kernel) strongOwners(p uint32) []hashring.SID {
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

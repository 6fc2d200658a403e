package sharing

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// A round of leader reads asks a validated replica in place of the primary (H2). Both levels are
// linearizable, and the primary then sends an index instead of a value. A member asks its own replica, and
// other nodes ask the members in turn. But a replica may lag or be cut off while the primary is well, so it
// gets little time, and after a failure the key's reads go to the primary for a while.
const (
	replicaPatience = 100 * time.Millisecond
	replicaPause    = 5 * time.Second
)

// replicasMayServe reports whether a round should ask a replica first.
func (s *Sharer) replicasMayServe(kind readKind, r *step.Request) bool {
	if kind.level != protocol.LevelDefault || kind.ownerOnly || s.Mono() < kind.key.primaryUntil {
		return false
	}
	bucket, ok := s.Ring().Bucket(r.Bucket)
	if !ok || bucket.Mode != hashring.Strong {
		return false
	}
	return s.Ring().StrongPrimary(s.Ring().PartitionOf(kind.key.Hash())) != s.Self()
}

// askReplica leaves most of the time until the readers' first deadline for the primary.
func (o *round) askReplica(first time.Duration) {
	r, now := o.req, o.s.Mono()
	r.Level = protocol.LevelReplica
	if plant.Is(plant.HotReplicaStale) {
		r.Level = protocol.LevelStale
	}
	// One round trip to a member, one from there to the primary, two for the primary's confirmation, and one to spare.
	patience := o.s.Stretch(replicaPatience, 5)
	o.s.start(kernel.FromRound(o), r, now+min(patience, (first-now)/4))
}

// replicaAnswered reports whether r answers the round. If not, it asks the primary.
func (o *round) replicaAnswered(r *step.Reply) bool {
	s := o.s
	o.replicas = false
	if !r.Answered() || r.Strong == nil { // without Strong, the bucket was recreated in the other mode
		o.kind.key.primaryUntil = s.Mono() + replicaPause
		s.start(kernel.FromRound(o), o.req, o.deadline)
		return false
	}
	r.Strong.Level = protocol.LevelLeader // the level that was asked for, and whose promise holds
	if r.ServedBy != s.Ring().StrongPrimary(r.Partition) {
		s.Hot.Relieved(o.kind.key.HotKey, step.ReliefReplicaReads, len(o.readers))
	}
	return true
}

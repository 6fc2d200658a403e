package core

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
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
func (s *readSharer) replicasMayServe(kind readKind, r *step.Request) bool {
	if kind.level != protocol.LevelDefault || kind.ownerOnly || s.now.Mono < kind.key.primaryUntil {
		return false
	}
	bucket, ok := s.ring.Bucket(r.Bucket)
	return ok && bucket.Mode == hashring.Strong && s.ring.StrongPrimary(s.ring.PartitionOf(kind.key.Hash)) != s.cfg.Self
}

// askReplica leaves most of the time until the readers' first deadline for the primary.
func (o *readRound) askReplica(first time.Duration) {
	r, now := o.req, o.s.now.Mono
	if r.Level = protocol.LevelReplica; plant.Is(plant.HotReplicaStale) {
		r.Level = protocol.LevelStale
	}
	// One round trip to a member, one from there to the primary, two for the primary's confirmation, and one to spare.
	patience := o.s.now.RoundTrip.Stretch(replicaPatience, 5)
	o.s.start(origin{round: o}, r, now+min(patience, (first-now)/4))
}

// replicaAnswered reports whether r answers the round. If not, it asks the primary.
func (o *readRound) replicaAnswered(r *step.Reply) bool {
	s := o.s
	o.replicas = false
	if !r.Answered() || r.Strong == nil { // without Strong, the bucket was recreated in the other mode
		o.kind.key.primaryUntil = s.now.Mono + replicaPause
		s.start(origin{round: o}, o.req, o.deadline)
		return false
	}
	r.Strong.Level = protocol.LevelLeader // the level that was asked for, and whose promise holds
	if r.ServedBy != s.ring.StrongPrimary(r.Partition) {
		s.relieved(o.kind.key, step.ReliefReplicaReads, len(o.readers))
	}
	return true
}

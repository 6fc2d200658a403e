package eventual

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// OnWrite merges a coordinator's object into the record and acks once it is synced.
func (c *Requests) OnWrite(m *step.Write) {
	seq, why := c.takeWrite(m)
	c.ack(&m.Header, hashring.SID{}, seq, why)
}

// takeWrite merges a write, and returns the batch that must be durable before it is acked.
func (c *Requests) takeWrite(m *step.Write) (seq uint64, why quorum.Reason) {
	bucket, why := c.admit(&m.Header, m.Bucket, false)
	if why == quorum.ReasonNone && !c.Confirmed() && !plant.Is(plant.UnconfirmedOwner) {
		why = quorum.ReasonStarting // not confirmed yet (D6); the coordinator uses a fallback
	}
	if why == quorum.ReasonNone {
		why = c.checkSkew(m, bucket)
	}
	if why != quorum.ReasonNone {
		return 0, why
	}
	return c.Records.Merge(m.Partition, bucket, m.Key, m.Hash, m.Object)
}

// ack answers a write or hint once seq is durable. An ID of 0 requests no ack.
func (c *Requests) ack(m *step.Header, target hashring.SID, seq uint64, why quorum.Reason) {
	if plant.Is(plant.AckBeforeSync) {
		seq = 0
	}
	if m.ID != 0 {
		c.SendAfter(seq, &step.WriteAck{Header: m.ReplyHeader(), Target: target, Reason: why})
	}
}

// admit checks that a replica request's plan is current, that the bucket exists, and that this store owns
// the key (or, for a fallback request, does not).
func (c *Requests) admit(m *step.Header, id hashring.BucketID, fallback bool) (*hashring.Bucket, quorum.Reason) {
	if c.stale(m) {
		return nil, quorum.ReasonStaleEpoch
	}
	bucket, ok := c.Ring().BucketByID(id)
	if !ok {
		return nil, quorum.ReasonStaleEpoch // deleted: ids are never reused
	}
	if c.RefusesAsStrong(bucket) {
		return nil, quorum.ReasonNotOwner
	}
	if owns := c.Ring().Owns(m.Partition, c.Ring().N(bucket, m.Partition), c.Self()); owns == fallback {
		return nil, quorum.ReasonNotOwner
	}
	if c.Excluded() {
		return nil, quorum.ReasonSuspect // none of its answers count
	}
	return bucket, quorum.ReasonNone
}

// checkOwner returns why this store cannot answer as an owner, or ReasonNone if it is full and confirmed
// (D6).
func (c *Requests) checkOwner(p uint32, b *hashring.Bucket) quorum.Reason {
	role, owns := c.OwnRole(p, c.Ring().N(b, p))
	switch {
	case !owns, role == hashring.Absent:
		return quorum.ReasonNotOwner
	case role == hashring.Out:
		return quorum.ReasonSuspect
	case (role == hashring.Building || c.Ring().Filling(b, p, c.Self())) && !plant.Is(plant.BuildingAnswers):
		return quorum.ReasonBuilding
	case !c.Confirmed() && !plant.Is(plant.UnconfirmedOwner):
		return quorum.ReasonStarting
	}
	return quorum.ReasonNone
}

// OnRead replies with this store's copy of the key, as an owner or a fallback.
func (c *Requests) OnRead(m *step.Read) {
	reply := &step.ReadReply{Header: m.ReplyHeader(), Fallback: m.Fallback}
	bucket, why := c.admit(&m.Header, m.Bucket, m.Fallback)
	var seq uint64
	if why == quorum.ReasonNone {
		reply.Object, seq, why = c.replicaRead(m.Partition, bucket, m.Key, m.Fallback, m.KnownVersion)
	}
	if m.KnownVersion != 0 && reply.Object.Hash() == m.KnownVersion {
		reply.Object = nil
		reply.Same = true
	}
	reply.Reason = why
	if plant.Is(plant.ReadBeforeSync) {
		seq = 0
	}
	c.SendAfter(seq, reply)
}

// replicaRead returns an owner's record or a fallback's hints. If the record's hash equals knownVersion, the
// result may be a summary.
func (c *Requests) replicaRead(
	p uint32,
	b *hashring.Bucket,
	key []byte,
	fallback bool,
	knownVersion uint64,
) (*version.Object, uint64, quorum.Reason) {
	if fallback {
		return orCorrupt(c.Hints.Joined(p, b, key))
	}
	if why := c.checkOwner(p, b); why != quorum.ReasonNone {
		return nil, 0, why
	}
	if knownVersion == 0 {
		return orCorrupt(c.Records.Get(p, b.ID, key))
	}
	return orCorrupt(c.Records.SummaryIf(p, b.ID, key, func(o *version.Object) bool { return o.Hash() == knownVersion }))
}

func orCorrupt(o *version.Object, seq uint64, err error) (*version.Object, uint64, quorum.Reason) {
	if err != nil {
		return nil, 0, quorum.ReasonCorrupt
	}
	return o, seq, quorum.ReasonNone
}

// OnHint keeps an object for an owner that cannot be reached, and acks once it is synced.
func (c *Requests) OnHint(m *step.Hint) {
	bucket, why := c.admit(&m.Header, m.Bucket, true)
	var seq uint64
	if why == quorum.ReasonNone {
		seq, why = c.Hints.Merge(m.Partition, bucket, m.Key, m.Target, m.Object, c.convergence.SweepHints)
	}
	c.ack(&m.Header, m.Target, seq, why)
}

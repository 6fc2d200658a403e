package kernel

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
)

// RetryAfter is the delay suggested to clients: about as long as a suspicion lasts.
const RetryAfter = time.Second

// Details of refusals that read the same in both modes.
const (
	DetailNotCounter    = "the key holds a value that is not a counter"
	DetailOverflow      = "the counter would overflow 64 bits"
	DetailStriped       = "the key holds a striped counter, which can only be deleted, without a context or condition"
	DetailTooManyWrites = "too many writes of this key are waiting"
	DetailNoTurn        = "this node has reached its limit on concurrent reads of large values"
	DetailReadTimeout   = "not enough replicas had answered by the deadline"
)

// Answer sends a reply to the request's origin. Everything in it must already be durable.
func (k *Kernel) Answer(to Origin, r *step.Reply) {
	if to.done != nil {
		to.done(r)
		return
	}
	if to.MaybeApplied && r.Outcome == protocol.NotApplied && !plant.Is(plant.NotAppliedForgets) {
		r.Outcome = protocol.Unknown
		if r.Code == protocol.QuorumUnavailable || r.Code == protocol.HotKeyThrottled {
			r.Code = protocol.ReplicaFailure
		}
	}
	k.sign(r)
	if to.began != 0 {
		k.Pacer.took.add(k.now.Mono - to.began)
	}
	k.KeyQueues.dequeue(to.queued)
	if to.IsPeer() {
		k.Send(&step.Forwarded{Header: step.Header{To: to.from, ID: to.id, Partition: r.Partition}, Reply: r, Echo: k.echo()})
		return
	}
	k.answerLocal(&to, r)
}

// sign says in a reply who gave it, and with which ring.
func (k *Kernel) sign(r *step.Reply) {
	if r.ServedBy.IsZero() {
		r.ServedBy = k.cfg.Self
	}
	if k.ring == nil {
		return
	}
	r.RingVersion = k.ring.Version
	if int(r.Partition) >= len(k.ring.Partitions) {
		return
	}
	p := &k.ring.Partitions[r.Partition]
	switch {
	case r.Strong == nil:
		r.Epoch = p.Epoch
	case r.Epoch == 0 && p.Strong != nil: // otherwise the strong replica has set it
		r.Epoch = p.Strong.Epoch
	}
}

func (k *Kernel) answerLocal(to *Origin, r *step.Reply) {
	r.AtMS = k.now.Cluster.EarliestMS
	r.LatestMS = k.now.Cluster.LatestMS
	k.Turns.end(to, r)
	if to.round != nil {
		to.round.Answered(r)
		return
	}
	if to.req.IsWrite() { // it may have been forwarded, and staged nothing here
		k.Hot.written(to.req.Key)
	}
	if k.cfg.Hot != step.HotOff {
		k.Hot.count(to.req, r)
		k.Hot.countWriteRelief(to.req, r)
	}
	k.ready.Now = append(k.ready.Now, step.Out{Reply: r, Waiter: to.waiter})
}

// CountZones returns what a receipt says of the zones of some stores (Z3). It calls appendStores only if the cluster has zones.
func (k *Kernel) CountZones(appendStores func([]hashring.SID) []hashring.SID) int {
	if !k.ring.HasZones() {
		return 0
	}
	k.counted = appendStores(k.counted[:0])
	if plant.Is(plant.StoresCountAsZones) {
		return len(k.counted)
	}
	return k.ring.CountZones(k.counted)
}

// Refuse answers a request that has changed nothing.
func (k *Kernel) Refuse(to Origin, r *step.Request, p uint32, code protocol.Code, detail string) {
	k.stats.Refused++
	k.Answer(to, Refusal(r, p, code, detail))
}

// Refusal returns the reply to a request for partition p that has changed nothing.
func Refusal(r *step.Request, p uint32, code protocol.Code, detail string) *step.Reply {
	reply := &step.Reply{Code: code, Detail: detail, Partition: p}
	if r.IsWrite() {
		reply.Outcome = protocol.NotApplied
	}
	switch code {
	case protocol.Overloaded, protocol.QuorumUnavailable, protocol.Starting, protocol.Draining, protocol.ClockSkew,
		protocol.PrimaryUnavailable:
		reply.RetryAfter = RetryAfter
	}
	return reply
}

// Decline tells a forwarding node why its request had no effect here, so that it can try the next owner.
func (k *Kernel) Decline(to Origin, p uint32, why quorum.Reason) {
	k.KeyQueues.dequeue(to.queued)
	k.Send(&step.Forwarded{Header: step.Header{To: to.from, ID: to.id, Partition: p}, Reason: why, Echo: k.echo()})
}

func (k *Kernel) echo() step.Echo { return step.Echo{Boot: k.cfg.Boot, At: k.now.Mono} }

// Send queues a message that depends only on durable state.
func (k *Kernel) Send(m step.Message) { k.SendAfter(0, m) }

// SendAfter queues a message to be sent once batch seq is durable. It fills in the ring version and the epoch.
func (k *Kernel) SendAfter(seq uint64, m step.Message) {
	h := m.Head()
	if k.ring != nil {
		h.RingVersion = k.ring.Version
		if int(h.Partition) < len(k.ring.Partitions) {
			h.Epoch = k.ring.Partitions[h.Partition].PlanEpoch()
		}
	}
	if seq <= k.batches.durable {
		k.ready.Now = append(k.ready.Now, step.Out{Message: m})
		return
	}
	k.ready.AfterSync = append(k.ready.AfterSync, step.Gated{Seq: seq, Out: step.Out{Message: m}})
}

// A bucket can be deleted and recreated under the same name, and nodes learn of this at different times.
// Forwarded requests carry only the name, so two nodes may mean different buckets. A bucket's id is the
// ring version that created it, so a sender with an older ring cannot know the bucket.

// PredatesBucket reports whether m's sender had not yet seen this bucket. If so, m refers to an earlier bucket of
// the same name.
func PredatesBucket(m step.Message, id hashring.BucketID) bool {
	return m.Head().RingVersion < uint64(id)
}

// OutlivedBucket reports whether the bucket of a forwarded request has since been deleted. The forwarder could
// mistake the answer for one about a new bucket of the same name.
func (k *Kernel) OutlivedBucket(to Origin, id hashring.BucketID) bool {
	if !to.IsPeer() {
		return false
	}
	_, exists := k.ring.BucketByID(id)
	return !exists
}

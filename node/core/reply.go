package core

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
)

// origin identifies the source of a request: a local client or a forwarding node.
type origin struct {
	from   hashring.SID // zero: a local client
	id     uint64
	waiter any
	req    *step.Request // as the local client sent it
	// maybeApplied is set if an earlier forward may have applied the write, which rules out not_applied.
	maybeApplied bool
	began        time.Duration // 0: the pacer ignores this request's latency
	reserved     reservation   // a local read's share of the memory budget (turns.go)
	queued       queuedWrite   // a write's place among those of its key (key_queue.go)
	round        *readRound    // not nil: the read is on behalf of this round's local clients (hot_reads.go)
	// done receives the reply to a request that the shard has made itself, for a counter's claim (E14b).
	done      func(*step.Reply)
	claimUpTo int64 // of an increment: how far to claim if it needs another claim
}

// clients returns how many clients wait for the request.
func (to *origin) clients() int {
	if to.round != nil {
		return to.round.weight
	}
	return 1
}

// startedAs records the op that carries out a read.
func (to *origin) startedAs(read timeoutReplier) {
	if to.round != nil {
		to.round.read = read
	}
}

// answer sends a reply to the request's origin. Everything in it must already be durable.
func (k *kernel) answer(to origin, r *step.Reply) {
	if to.done != nil {
		to.done(r)
		return
	}
	if to.maybeApplied && r.Outcome == protocol.NotApplied && !plant.Is(plant.NotAppliedForgets) {
		r.Outcome = protocol.Unknown
		if r.Code == protocol.QuorumUnavailable || r.Code == protocol.HotKeyThrottled {
			r.Code = protocol.ReplicaFailure
		}
	}
	if k.ring != nil {
		r.RingVersion = k.ring.Version
		if int(r.Partition) < len(k.ring.Partitions) {
			k.replyEpoch(r)
		}
	}
	if r.ServedBy.IsZero() {
		r.ServedBy = k.cfg.Self
	}
	if to.began != 0 {
		k.pace.took.add(k.now.Mono - to.began)
	}
	k.dequeue(to.queued)
	if to.from.IsZero() {
		r.AtMS = k.now.Cluster.EarliestMS
		r.LatestMS = k.now.Cluster.LatestMS
		k.endTurn(&to, r)
		if to.round != nil {
			to.round.answered(r)
			return
		}
		if to.req.IsWrite() { // it may have been forwarded, and staged nothing here
			k.hot.written(to.req.Key)
		}
		if k.cfg.Hot != step.HotOff {
			k.hot.count(to.req, r)
			k.countWriteRelief(to.req, r)
		}
		k.ready.Now = append(k.ready.Now, step.Out{Reply: r, Waiter: to.waiter})
		return
	}
	r.Shared = r.Shared && k.ring.Feature >= hashring.FeatureHot
	k.send(&step.Message{Kind: step.MsgForwarded, To: to.from, ID: to.id, Partition: r.Partition, Reply: r, Echo: k.echo()})
}

// decline tells a forwarding node why its request had no effect here, so that it can try the next owner.
func (k *kernel) decline(to origin, p uint32, why quorum.Reason) {
	k.dequeue(to.queued)
	k.send(&step.Message{Kind: step.MsgForwarded, To: to.from, ID: to.id, Partition: p, Reason: why, Echo: k.echo()})
}

// send queues a message that depends only on durable state.
func (k *kernel) send(m *step.Message) { k.sendAfter(0, m) }

// sendAfter queues a message to be sent once batch seq is durable.
func (k *kernel) sendAfter(seq uint64, m *step.Message) {
	if k.ring != nil {
		m.RingVersion = k.ring.Version
		if int(m.Partition) < len(k.ring.Partitions) {
			m.Epoch = k.ring.Partitions[m.Partition].PlanEpoch()
		}
	}
	if seq <= k.durable {
		k.ready.Now = append(k.ready.Now, step.Out{Message: m})
		return
	}
	k.ready.AfterSync = append(k.ready.AfterSync, step.Gated{Seq: seq, Out: step.Out{Message: m}})
}

// refuse answers a request that has changed nothing.
func (k *kernel) refuse(to origin, r *step.Request, p uint32, code protocol.Code, detail string) {
	k.stats.Refused++
	k.answer(to, refusal(r, p, code, detail))
}

func refusal(r *step.Request, p uint32, code protocol.Code, detail string) *step.Reply {
	reply := &step.Reply{Code: code, Detail: detail, Partition: p}
	if r.IsWrite() {
		reply.Outcome = protocol.NotApplied
	}
	switch code {
	case protocol.Overloaded, protocol.QuorumUnavailable, protocol.Starting, protocol.Draining, protocol.ClockSkew, protocol.PrimaryUnavailable:
		reply.RetryAfter = retryAfter
	}
	return reply
}

// retryAfter is the delay suggested to clients: about as long as a suspicion lasts.
const retryAfter = time.Second

// replyEpoch sets the reply's epoch from the ring, unless a strong replica has already set it.
func (k *kernel) replyEpoch(r *step.Reply) {
	p := &k.ring.Partitions[r.Partition]
	switch {
	case r.Strong == nil:
		r.Epoch = p.Epoch
	case r.Epoch == 0 && p.Strong != nil:
		r.Epoch = p.Strong.Epoch
	}
}

// A bucket can be deleted and recreated under the same name, and nodes learn of this at different times.
// Forwarded requests carry only the name, so two nodes may mean different buckets. A bucket's id is the
// ring version that created it, so a sender with an older ring cannot know the bucket.

// predatesBucket reports whether m's sender had not yet seen this bucket. If so, m refers to an earlier bucket of
// the same name.
func predatesBucket(m *step.Message, id hashring.BucketID) bool { return m.RingVersion < uint64(id) }

// outlivedBucket reports whether the bucket of a forwarded request has since been deleted. The forwarder could
// mistake the answer for one about a new bucket of the same name.
func (k *kernel) outlivedBucket(to origin, id hashring.BucketID) bool {
	if to.from.IsZero() {
		return false
	}
	_, there := k.ring.BucketByID(id)
	return !there
}

func (k *kernel) echo() step.Echo { return step.Echo{Boot: k.cfg.Boot, At: k.now.Mono} }

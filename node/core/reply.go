package core

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// origin identifies the source of a request: a local client or a forwarding node.
type origin struct {
	from   hashring.SID // zero: a local client
	id     uint64
	waiter any
	// maybe is set if an earlier forward may have applied the write, which rules out not_applied.
	maybe bool
	began time.Duration // 0: the pacer ignores this request's latency
	place place         // a local read's share of the memory budget (turns.go)
}

// answer sends a reply to the request's origin. Everything in it must already be durable.
func (c *Core) answer(to origin, r *Reply) {
	if to.maybe && r.Outcome == NotApplied && !plant.Is(plant.NotAppliedForgets) {
		r.Outcome = Unknown
		if r.Code == QuorumUnavailable {
			r.Code = ReplicaFailure
		}
	}
	if c.ring != nil {
		r.RingVersion = c.ring.Version
		if int(r.Partition) < len(c.ring.Partitions) {
			c.replyEpoch(r)
		}
	}
	if r.ServedBy.IsZero() {
		r.ServedBy = c.cfg.Self
	}
	if to.began != 0 {
		c.repair.pace.took.add(c.now.Mono - to.began)
	}
	if to.from.IsZero() {
		r.AtMS = c.now.ClusterMS
		c.endTurn(&to, r)
		c.ready.Now = append(c.ready.Now, Out{Reply: r, Waiter: to.waiter})
		return
	}
	c.send(&Message{Kind: MsgForwarded, To: to.from, ID: to.id, Partition: r.Partition, Reply: r, Echo: c.echo()})
}

// decline tells a forwarding node why its request had no effect here, so that it can try the next owner.
func (c *Core) decline(to origin, p uint32, why quorum.Reason) {
	c.send(&Message{Kind: MsgForwarded, To: to.from, ID: to.id, Partition: p, Reason: why, Echo: c.echo()})
}

// send queues a message that depends only on durable state.
func (c *Core) send(m *Message) { c.sendAfter(0, m) }

// sendAfter queues a message to be sent once batch seq is durable.
func (c *Core) sendAfter(seq uint64, m *Message) {
	if c.ring != nil {
		m.RingVersion = c.ring.Version
		if int(m.Partition) < len(c.ring.Partitions) {
			m.Epoch = c.ring.Partitions[m.Partition].PlanEpoch()
		}
	}
	if seq <= c.durable {
		c.ready.Now = append(c.ready.Now, Out{Message: m})
		return
	}
	c.ready.AfterSync = append(c.ready.AfterSync, Gated{Seq: seq, Out: Out{Message: m}})
}

// refuse answers a request that has changed nothing.
func (c *Core) refuse(to origin, r *Request, p uint32, code Code, detail string) {
	c.stats.Refused++
	c.answer(to, refusal(r, p, code, detail))
}

func refusal(r *Request, p uint32, code Code, detail string) *Reply {
	reply := &Reply{Code: code, Detail: detail, Partition: p}
	if r.isWrite() {
		reply.Outcome = NotApplied
	}
	switch code {
	case Overloaded, QuorumUnavailable, Starting, Draining, ClockSkew, PrimaryUnavailable:
		reply.RetryAfter = retryAfter
	}
	return reply
}

// retryAfter is the delay suggested to clients: about as long as a suspicion lasts.
const retryAfter = time.Second

func contextOf(pl *plan, h version.HLC, seen version.Vector) version.Context {
	return version.Context{Bucket: uint64(pl.bucket.ID), KeyHash: pl.hash, HLC: h, Seen: seen}
}

// replyEpoch sets the reply's epoch from the ring, unless a strong replica has already set it.
func (c *Core) replyEpoch(r *Reply) {
	p := &c.ring.Partitions[r.Partition]
	switch {
	case r.Strong == nil:
		r.Epoch = p.Epoch
	case r.Epoch == 0 && p.Strong != nil:
		r.Epoch = p.Strong.Epoch
	}
}

package core

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/strong"
)

// forward sends the request to a store.
func (o *strongOp) forward(to hashring.SID) {
	o.register()
	o.c.stats.Forwards++
	r := *o.req
	if r.Hops, r.Level = r.Hops+1, o.level; plant.Is(plant.StrongIDDropped) {
		r.StrongID = strong.RequestID{}
	}
	if r.Level == protocol.LevelLease && o.c.ring.Feature < hashring.FeatureLease {
		r.Level = protocol.LevelLeader // equivalent without leases
	}
	left := o.deadline - o.c.now.Mono
	id := o.c.addOp(o)
	resendAt := o.c.now.Mono + o.c.strongResendAfter(o.req)
	o.copies = append(o.copies, strongCopy{id, to, resendAt})
	o.c.send(&step.Message{Kind: step.MsgForward, To: to, ID: id, Partition: o.sp.id, Request: &r, Timeout: left - o.c.strongMargin(left)})
	if o.repeatable() {
		o.c.timers.add(resendAt, o.id, timerLate)
	}
}

// maySend reports whether the request may be sent now: no store has it, or it is idempotent and its recipient
// is silent or no longer the primary.
func (o *strongOp) maySend() bool {
	if o.waits() {
		return true
	}
	n := len(o.copies)
	return o.repeatable() && !o.here && o.q == nil && n < strongCopies &&
		(o.c.now.Mono >= o.copies[n-1].resendAt || o.needsPrimary() && o.missesPrimary())
}

// retryWaiting retries a partition's waiting requests after its configuration or this store's role changed.
func (c *strongDriver) retryWaiting(sp *strongPart) {
	if len(sp.ops) == 0 {
		return
	}
	for _, o := range append([]*strongOp(nil), sp.ops...) {
		if o.id == 0 {
			continue
		}
		o.tries = 0
		switch {
		case o.waits():
			o.try()
		case o.q != nil:
			o.restartRead()
		case o.needsPrimary() && !o.here && o.missesPrimary():
			o.onPrimaryChanged()
		}
	}
}

// missesPrimary reports whether no copy was sent to the current primary.
func (o *strongOp) missesPrimary() bool {
	primary := o.c.ring.Partitions[o.sp.id].Primary
	for i := range o.copies {
		if o.copies[i].to == primary {
			return false
		}
	}
	return true
}

// onPrimaryChanged handles a forward whose recipient is no longer the primary. It may have been applied there, so
// only idempotent requests are resent. Others wait briefly for the old primary's reply.
func (o *strongOp) onPrimaryChanged() {
	if o.repeatable() {
		o.maybeApplied = o.maybeApplied || o.req.IsWrite()
		o.try()
		return
	}
	o.c.timers.add(o.c.now.Mono+o.c.now.RoundTrip.Stretch(deposedGrace, 3), o.id, timerOver)
}

// deposedGrace is how long a deposed primary has to report a write's outcome.
const deposedGrace = 300 * time.Millisecond

func (o *strongOp) onMessage(m *step.Message) {
	if m.Kind != step.MsgForwarded || !o.take(m.ID, m.From) {
		return
	}
	if m.Reply == nil || predatesBucket(m, o.bucket) { // it had no effect on this bucket
		if o.level == protocol.LevelReplica || o.level == protocol.LevelStale {
			o.declined(m.Reason)
			return
		}
		if o.waits() {
			o.wait()
		}
		return
	}
	m.Reply.ServedBy = m.From
	o.answered(m.Reply)
}

// declined retries a read that a member declined: at the primary if the member could not validate its
// copy, and otherwise at another member.
func (o *strongOp) declined(why quorum.Reason) {
	if o.level == protocol.LevelReplica && why == quorum.ReasonStarting {
		o.level = protocol.LevelLeader
	}
	if o.tries++; o.tries > len(o.c.ring.StrongMembers(o.sp.id)) {
		o.wait()
		return
	}
	o.try()
}

// take removes the copy that a reply belongs to, and reports whether it existed.
func (o *strongOp) take(id uint64, from hashring.SID) bool {
	for i := range o.copies {
		if o.copies[i].id == id && o.copies[i].to == from {
			delete(o.c.ops, id)
			o.copies = append(o.copies[:i], o.copies[i+1:]...)
			return true
		}
	}
	return false
}

// onDown gives up on the copies sent to store, which may have been applied.
func (o *strongOp) onDown(store hashring.SID) {
	lost := false
	for i := 0; i < len(o.copies); {
		if f := o.copies[i]; f.to == store {
			o.take(f.id, store)
			lost = true
			continue
		}
		i++
	}
	if !lost {
		return
	}
	o.maybeApplied = o.maybeApplied || o.req.IsWrite()
	switch {
	case len(o.copies) > 0:
	case o.repeatable():
		o.wait()
	default:
		o.end(&step.Reply{Code: protocol.PrimaryChanged, Outcome: protocol.Unknown, Detail: "the connection to the primary was lost before it answered"})
	}
}

func (o *strongOp) onTimer(k timerKind) {
	switch {
	case k == timerDeadline && o.here: // the replica enforces the deadline
	case k == timerDeadline:
		o.end(o.timeoutReply())
	case k == timerHedge && o.q != nil:
		o.stepRead()
	case (k == timerRetry || k == timerLate) && o.maySend():
		o.maybeApplied = o.maybeApplied || len(o.copies) > 0 && o.req.IsWrite()
		o.try()
	case k == timerOver && o.needsPrimary() && !o.here && o.missesPrimary():
		o.end(&step.Reply{Code: protocol.PrimaryChanged, Outcome: protocol.Unknown, Detail: "another store became the primary before the write was answered"})
	}
}

// strongDownFor is how long non-idempotent writes avoid a store that has been silent since its connection
// was lost. It covers a typical failover. A write lost on the way would have an unknown fate.
const strongDownFor = 3 * time.Second

// strongCopies limits the unanswered copies of a request.
const strongCopies = 8

func (o *strongOp) onDurable() {}

// strongResendAfter returns how long a primary has to answer a forward, which may wait for a running
// confirmation round and then for its own.
func (c *strongDriver) strongResendAfter(r *step.Request) time.Duration {
	return c.now.RoundTrip.Stretch(strongResendAfter, 6+2*distance.TripsToSend(r.Carried()))
}

// strongMargin returns by how much a forward's deadline precedes the request's, given the time that is left.
// The forward's way there and the way back of the primary's own timeout reply must both fit.
func (c *strongDriver) strongMargin(left time.Duration) time.Duration {
	return min(left/8, c.now.RoundTrip.Stretch(strongMargin, 2))
}

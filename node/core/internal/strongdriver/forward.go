package strongdriver

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/strong"
)

// forward sends the request to a store.
func (o *clientOp) forward(to hashring.SID) {
	o.register()
	o.c.Stats().Forwards++
	r := *o.req
	r.Hops++
	r.Level = o.level
	if plant.Is(plant.StrongIDDropped) {
		r.StrongID = strong.RequestID{}
	}

	left := o.deadline - o.c.Mono()
	id := o.c.Ops.Add(o)
	resendAt := o.c.Mono() + o.c.resendAfter(o.req)
	o.copies = append(o.copies, forwardCopy{id, to, resendAt})
	o.c.Send(&step.Forward{Header: step.Header{To: to, ID: id, Partition: o.sp.id}, Request: &r, Timeout: left - o.c.margin(left)})
	if o.repeatable() {
		o.c.SetTimer(resendAt, o.id, kernel.TimerLate)
	}
}

// maySend reports whether the request may be sent now: no store has it, or it is idempotent and its recipient
// is silent or no longer the primary.
func (o *clientOp) maySend() bool {
	if o.waits() {
		return true
	}
	n := len(o.copies)
	if !o.repeatable() || o.atReplica || o.quorumRead != nil || n >= maxCopies {
		return false
	}
	silent := o.c.Mono() >= o.copies[n-1].resendAt
	deposed := o.needsPrimary() && o.missesPrimary()
	return silent || deposed
}

// retryWaiting retries a partition's waiting requests after its configuration or this store's role changed.
func (c *Driver) retryWaiting(sp *partition) {
	if len(sp.ops) == 0 {
		return
	}
	for _, o := range append([]*clientOp(nil), sp.ops...) {
		if o.id == 0 {
			continue
		}
		o.tries = 0
		switch {
		case o.waits():
			o.try()
		case o.quorumRead != nil:
			o.restartRead()
		case o.needsPrimary() && !o.atReplica && o.missesPrimary():
			o.onPrimaryChanged()
		}
	}
}

// missesPrimary reports whether no copy was sent to the current primary.
func (o *clientOp) missesPrimary() bool {
	primary := o.c.Ring().Partitions[o.sp.id].Primary
	for i := range o.copies {
		if o.copies[i].to == primary {
			return false
		}
	}
	return true
}

// onPrimaryChanged handles a forward whose recipient is no longer the primary. It may have been applied there, so
// only idempotent requests are resent. Others wait briefly for the old primary's reply.
func (o *clientOp) onPrimaryChanged() {
	if o.repeatable() {
		o.maybeApplied = o.maybeApplied || o.req.IsWrite()
		o.try()
		return
	}
	o.c.SetTimer(o.c.Mono()+o.c.Stretch(deposedGrace, 3), o.id, kernel.TimerOver)
}

// deposedGrace is how long a deposed primary has to report a write's outcome.
const deposedGrace = 300 * time.Millisecond

func (o *clientOp) OnMessage(message step.Message) {
	m, ok := message.(*step.Forwarded)
	if !ok || !o.take(m.ID, m.From) {
		return
	}
	if m.Reply == nil || kernel.PredatesBucket(m, o.bucket) { // it had no effect on this bucket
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
func (o *clientOp) declined(why quorum.Reason) {
	if o.level == protocol.LevelReplica && why == quorum.ReasonStarting {
		o.level = protocol.LevelLeader
	}
	o.tries++
	if o.tries > len(o.c.Ring().StrongMembers(o.sp.id)) {
		o.wait()
		return
	}
	o.try()
}

// take removes the copy that a reply belongs to, and reports whether it existed.
func (o *clientOp) take(id uint64, from hashring.SID) bool {
	for i := range o.copies {
		if o.copies[i].id == id && o.copies[i].to == from {
			o.c.Ops.Remove(id)
			o.copies = append(o.copies[:i], o.copies[i+1:]...)
			return true
		}
	}
	return false
}

// OnDown gives up on the copies sent to store, which may have been applied.
func (o *clientOp) OnDown(store hashring.SID) {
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
		o.end(&step.Reply{
			Code:    protocol.PrimaryChanged,
			Outcome: protocol.Unknown,
			Detail:  "the connection to the primary was lost before it answered",
		})
	}
}

func (o *clientOp) OnTimer(k kernel.TimerKind) {
	switch {
	case k == kernel.TimerDeadline && o.atReplica: // the replica enforces the deadline
	case k == kernel.TimerDeadline:
		o.end(o.TimeoutReply())
	case k == kernel.TimerHedge && o.quorumRead != nil:
		o.stepRead()
	case (k == kernel.TimerRetry || k == kernel.TimerLate) && o.maySend():
		o.maybeApplied = o.maybeApplied || len(o.copies) > 0 && o.req.IsWrite()
		o.try()
	case k == kernel.TimerOver && o.needsPrimary() && !o.atReplica && o.missesPrimary():
		o.end(&step.Reply{
			Code:    protocol.PrimaryChanged,
			Outcome: protocol.Unknown,
			Detail:  "another store became the primary before the write was answered",
		})
	}
}

// downFor is how long non-idempotent writes avoid a store that has been silent since its connection
// was lost. It covers a typical failover. A write lost on the way would have an unknown fate.
const downFor = 3 * time.Second

// maxCopies limits the unanswered copies of a request.
const maxCopies = 8

func (o *clientOp) Activity() string { return "requests to strong buckets" }

func (o *clientOp) OnDurable() {}

// resendAfter returns how long a primary has to answer a forward, which may wait for a running
// confirmation round and then for its own.
func (c *Driver) resendAfter(r *step.Request) time.Duration {
	return c.Stretch(resendAfter, 6+2*distance.TripsToSend(r.Carried()))
}

// margin returns by how much a forward's deadline precedes the request's, given the time that is left.
// The forward's way there and the way back of the primary's own timeout reply must both fit.
func (c *Driver) margin(left time.Duration) time.Duration {
	return min(left/8, c.Stretch(maxMargin, 2))
}

package eventual

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
)

// ForwardAfter is how long to wait for an owner before trying the next. It exceeds lateAfter, so that an
// owner has time to use a fallback. The request id (E16) and the rules in late.go make resending safe.
const ForwardAfter = 800 * time.Millisecond

// forwardOp offers a write to each owner in turn. If none accepts it and the quorum is sloppy, this store
// coordinates it as a fallback.
type forwardOp struct {
	c         *Requests
	id        uint64
	origin    kernel.Origin
	req       *step.Request
	plan      plan
	untried   []hashring.SID // owners not tried
	to        hashring.SID   // the current owner; zero: waiting for outstanding copies to expire
	copies    []forwardCopy  // at most one for each owner
	reply     *step.Reply    // an owner's reply, held until no copy is outstanding
	unclaimed *step.Reply    // an owner's reply that it may not count the increment
	deadline  time.Duration
	// patientUntil is when the current owner has had enough time to answer.
	patientUntil time.Duration
	// maybeApplied is set if an earlier owner may have applied the write, which rules out not_applied.
	maybeApplied bool
	why          []quorum.Failure
	stalled      bool // waiting for a newer ring; no copy is outstanding
}

func (c *Requests) startForward(to kernel.Origin, r *step.Request, pl plan) {
	c.Stats().Forwards++
	o := &forwardOp{c: c, origin: to, maybeApplied: to.MaybeApplied, req: r, plan: pl, deadline: c.DeadlineOf(r)}
	for _, s := range pl.filled {
		if s != c.Self() || identified(r) { // this store may hold the claim (E14b)
			o.untried = append(o.untried, s)
		}
	}
	if !identified(r) { // all nodes must send those to the same owner, or the owners take each other's claims
		c.Near.Sort(o.untried)
	}
	o.id = c.Ops.Add(o)
	c.SetTimer(o.deadline, o.id, kernel.TimerDeadline)
	o.next()
}

// next tries the next owner.
func (o *forwardOp) next() {
	assert.That(o.over(), "E16", "a forwarded write goes on while a copy of it may still be minted: %v", o.copies)
	if sentOnce(o.req) && o.maybeApplied {
		o.fail(protocol.QuorumUnavailable, "the connection to the owner was lost before it answered")
		return
	}
	if i := o.c.Peers.Pick(o.untried); i >= 0 {
		s := o.untried[i]
		o.untried = slices.Delete(o.untried, i, i+1)
		f := o.copyTo(s)
		if f == nil {
			o.copies = append(o.copies, forwardCopy{to: s})
			f = &o.copies[len(o.copies)-1]
		}
		o.send(f, false)
		return
	}
	for _, s := range o.untried {
		o.why = append(o.why, quorum.Failure{Store: s, Reason: quorum.ReasonUnreachable})
	}
	o.untried = nil
	o.exhausted()
}

// send sends a copy. A repeat leaves out the value, which the owner has kept.
func (o *forwardOp) send(f *forwardCopy, repeat bool) {
	o.to = f.to
	f.sent = o.c.Mono()
	f.echo = o.c.echoes[f.to]
	f.done = false
	f.lost = false
	r := *o.req
	r.Hops++
	m := &step.Forward{
		Header:  step.Header{To: f.to, ID: o.id, Partition: o.plan.partition},
		Request: &r,
		Timeout: o.deadline - o.c.Mono(),
		Echo:    f.echo,
	}
	f.repeat = repeat
	if repeat {
		m.Repeat = true
		m.Request = withoutValues(&r)
	}
	o.c.Send(m)
	o.patientUntil = o.c.Mono() + o.c.forwardAfter(o.req)
	o.c.SetTimer(o.patientUntil, o.id, kernel.TimerLate)
}

// over reports whether no copy can still be minted.
func (o *forwardOp) over() bool {
	for i := range o.copies {
		if !o.copies[i].over(o.c.Mono()) {
			return false
		}
	}
	return true
}

const noOwner = "no owner of the key can be reached"

// exhausted handles a write that no owner accepted.
func (o *forwardOp) exhausted() {
	if o.stalled {
		return
	}
	if refusedAsStale(o.why) || o.c.outdated(&o.plan) {
		o.stalled = true
		o.c.stall(o, o.id, &o.plan)
		return
	}
	policy, err := o.c.writePolicy(&o.plan, o.req)
	if err != nil {
		o.c.Ops.Remove(o.id)
		o.origin.MaybeApplied = o.maybeApplied
		o.c.impossible(o.origin, o.req, &o.plan, err)
		return
	}
	acceptsFallback := policy.Sloppy && policy.PW <= 0 && o.req.Op != protocol.OpIncrement
	canStandIn := !o.plan.owns(o.c.Self()) && !o.c.Excluded()
	if !acceptsFallback || !canStandIn {
		o.retryOwners()
		return
	}
	o.c.Ops.Remove(o.id)
	r := *o.req
	r.Timeout = o.c.TimeLeft(o.deadline)
	o.origin.MaybeApplied = o.maybeApplied
	o.c.coordinateWrite(o.origin, &r, o.plan, false)
}

// retryOwners keeps trying when no fallback is allowed: a slow owner may still answer by the deadline.
func (o *forwardOp) retryOwners() {
	waits := false
	for i := range o.copies {
		f := &o.copies[i]
		waits = waits || !f.done && !f.lost
		if f.done && f.lateTwice {
			f.lateTwice = false
			f.lateOnce = false
			o.untried = append(o.untried, f.to)
		}
	}
	switch {
	case plant.Is(plant.LateIsGone):
		o.fail(protocol.QuorumUnavailable, noOwner)
	case len(o.untried) > 0:
		o.next()
	case !waits:
		o.fail(protocol.QuorumUnavailable, noOwner)
	}
}

func (o *forwardOp) OnMessage(message step.Message) {
	m, ok := message.(*step.Forwarded)
	if !ok {
		return
	}
	o.c.echoes[m.From] = m.Echo
	f := o.copyTo(m.From)
	switch {
	case f == nil:
	case m.Reply != nil && kernel.PredatesBucket(m, o.plan.bucket.ID):
		f.done = true
		o.giveUp(f.to, quorum.ReasonStaleEpoch)
	case m.Reply != nil && m.Reply.Code == protocol.IdempotencyExpired: // another owner may hold the claim (E14b)
		f.done = true
		o.maybeApplied = true
		o.unclaimed = m.Reply
		o.giveUp(f.to, quorum.ReasonNotOwner)
	case m.Reply != nil: // any owner's reply counts, even after giving up on it
		f.done = true
		if o.reply == nil || m.Reply.Outcome == protocol.Applied {
			o.reply = m.Reply
			o.reply.ServedBy = m.From
		}
		o.finish()
	case f.done, f.before(m.Echo):
	case m.Reason == quorum.ReasonLate && !f.lateOnce && o.to == f.to:
		f.lateOnce = true
		o.send(f, worthKeeping(o.req))
	case m.Reason == quorum.ReasonLate && f.repeat && o.to == f.to: // the owner may have had no room for the value
		o.send(f, false)
	default:
		f.done = true
		f.lateTwice = m.Reason == quorum.ReasonLate
		o.giveUp(f.to, m.Reason)
	}
}

func (o *forwardOp) copyTo(s hashring.SID) *forwardCopy {
	for i := range o.copies {
		if o.copies[i].to == s {
			return &o.copies[i]
		}
	}
	return nil
}

// giveUp stops waiting for owner s.
func (o *forwardOp) giveUp(s hashring.SID, why quorum.Reason) {
	if s == o.to && o.reply == nil {
		o.why = append(o.why, quorum.Failure{Store: s, Reason: why})
		o.to = hashring.SID{}
	}
	o.finish()
}

// finish answers the client or tries the next owner, once no copy can still be minted.
func (o *forwardOp) finish() {
	switch {
	case !o.over():
		for i := range o.copies {
			if f := &o.copies[i]; !f.over(o.c.Mono()) {
				o.c.SetTimer(f.sent+ForwardOver, o.id, kernel.TimerOver)
			}
		}
	case o.reply != nil:
		o.c.Ops.Remove(o.id)
		o.origin.MaybeApplied = o.maybeApplied
		o.c.Answer(o.origin, o.reply)
	case o.to.IsZero():
		o.next()
	}
}

func (o *forwardOp) OnDown(store hashring.SID) {
	if f := o.copyTo(store); f != nil && !f.done {
		o.maybeApplied = true
		f.lost = true
		o.giveUp(store, quorum.ReasonUnreachable)
	}
}

func (o *forwardOp) OnTimer(k kernel.TimerKind) {
	switch {
	case k == kernel.TimerDeadline && o.reply != nil: // copies expire before the request does
		o.copies = nil
		o.finish()
	case k == kernel.TimerDeadline && o.stalled:
		o.fail(protocol.QuorumUnavailable, noOwner)
	case k == kernel.TimerDeadline:
		o.maybeApplied = true
		o.fail(protocol.WriteQuorumTimeout, "the owner had not answered by the deadline")
	case k == kernel.TimerOver:
		o.finish()
	case o.shouldTryNext():
		o.maybeApplied = true
		o.c.Peers.Suspect(o.to)
		o.giveUp(o.to, quorum.ReasonTimeout)
	}
}

// shouldTryNext reports whether the current owner has had its time, and another may get a copy.
func (o *forwardOp) shouldTryNext() bool {
	waitedOut := o.reply == nil && !o.to.IsZero() && o.c.Mono() >= o.patientUntil
	return waitedOut && len(o.untried) > 0 && !sentOnce(o.req)
}

func (o *forwardOp) fail(code protocol.Code, detail string) {
	o.c.Ops.Remove(o.id)
	o.origin.MaybeApplied = o.maybeApplied
	if o.unclaimed != nil && code == protocol.QuorumUnavailable {
		o.c.Answer(o.origin, o.unclaimed)
		return
	}
	o.c.Answer(o.origin, &step.Reply{
		Code:       code,
		Outcome:    protocol.NotApplied,
		Detail:     detail,
		Partition:  o.plan.partition,
		Failed:     o.why,
		Receipt:    protocol.Receipt{N: len(o.plan.filled)},
		RetryAfter: kernel.RetryAfter,
	})
}

func (o *forwardOp) Activity() string { return "forwards" }

func (o *forwardOp) OnDurable() {}

// ForwardAfter returns how long an owner has to answer a forwarded write before the next one is tried.
func (c *Requests) forwardAfter(r *step.Request) time.Duration {
	if identified(r) { // it may wait for a running claim and then for its own, and two owners would spoil each other's
		return c.Stretch(ForwardAfter, 10)
	}
	// Its own round trip, lateAfter, and one to a fallback. The value travels to the owner, and from there on.
	return c.Stretch(ForwardAfter, 6+2*distance.TripsToSend(r.Carried()))
}

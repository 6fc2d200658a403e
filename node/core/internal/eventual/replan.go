package eventual

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
)

// A request is planned against one ring. If its partition enters a new stage, owners that know this refuse
// the plan, and the others may not form a quorum. No replica is missing, so the request waits for the
// newer ring and is planned again within its deadline. It waits at most ParkedFor, like a parked message.

// replanner is an op that can be planned again with the current ring.
type replanner interface{ replan() }

// stalled is a request waiting for a ring that outdates its plan or reaches a given version.
type stalled struct {
	id      uint64
	plan    *plan  // within the op, and valid only while that is in progress
	version uint64 // 0: any that outdates the plan
}

// refusedAsStale reports whether a store refused the plan as stale.
func refusedAsStale(failed []quorum.Failure) bool {
	return slices.ContainsFunc(failed, func(f quorum.Failure) bool { return f.Reason == quorum.ReasonStaleEpoch })
}

// stall plans an op again as soon as the ring outdates its plan, which may be immediately.
func (c *Requests) stall(o replanner, id uint64, pl *plan) {
	if c.outdated(pl) {
		c.Stats().Replans++
		o.replan()
		return
	}
	c.wait(stalled{id: id, plan: pl})
}

// wait parks an op until the ring it needs arrives. Its deadline timer fires if that takes too long.
func (c *Requests) wait(s stalled) {
	c.stalled = append(c.stalled, s)
	c.SetTimer(c.Mono()+c.ParkedFor(), s.id, kernel.TimerDeadline)
}

// outdated reports whether pl's partition has entered a new stage or its bucket was deleted.
func (c *Requests) outdated(pl *plan) bool {
	_, there := c.Ring().BucketByID(pl.bucket.ID)
	return !there || c.Ring().Partitions[pl.partition].PlanEpoch() > pl.epoch
}

// ResumeStalled resumes the requests that waited for this ring, and forgets those that have ended.
func (c *Requests) ResumeStalled() {
	waiting := c.stalled
	c.stalled = nil
	for _, s := range waiting {
		switch o, ok := c.Ops.Get(s.id).(replanner); {
		case !ok:
		case c.outdated(s.plan), s.version != 0 && c.Ring().Version >= s.version:
			c.Stats().Replans++
			o.replan()
		default:
			c.stalled = append(c.stalled, s)
		}
	}
}

// restart restarts a request with its remaining time. Nothing may have been minted for it here.
func (c *Requests) restart(to kernel.Origin, r *step.Request, deadline time.Duration) {
	again := *r
	again.Timeout = c.TimeLeft(deadline)
	c.route(to, &again)
}

// replan restarts the read and discards the replies so far.
func (g *getOp) replan() {
	g.c.Ops.Remove(g.id)
	g.c.restart(g.origin, g.req, g.deadline)
}

// replan restarts the forward. No copy of it can still be minted.
func (o *forwardOp) replan() {
	o.c.Ops.Remove(o.id)
	o.origin.MaybeApplied = o.maybeApplied
	o.c.restart(o.origin, o.req, o.deadline)
}

// replan sends the already minted object to the current owners and discards earlier acks. If this store
// has lost its place, its copy is about to be dropped and no longer counts. If it has regained the place,
// its copy counts only if it still exists.
func (o *putOp) replan() {
	bucket, ok := o.c.Ring().BucketByID(o.plan.bucket.ID)
	if !ok {
		o.fail(protocol.ReplicaFailure, "the bucket was deleted meanwhile")
		o.settle()
		return
	}
	pl := o.c.plan(bucket, o.key)
	policy, err := o.c.writePolicy(&pl, o.req)
	own, seq, _ := o.c.Records.Get(pl.partition, bucket.ID, o.key)
	leads, holds := pl.leads(o.c.Self()), own != nil && own.Context.Dominates(o.object.Context)
	copyLost := leads && !holds
	unfit := !leads && (o.c.Excluded() || pl.owns(o.c.Self())) // it is suspect, or is being filled
	if err != nil || copyLost || unfit {
		o.fail(protocol.ReplicaFailure, "too few replicas accepted the write before the key's owners changed; it may still spread")
		o.settle()
		return
	}
	o.c.Ops.Remove(o.id)
	o.id = o.c.Ops.Add(o)
	o.plan = pl
	o.stalled = false
	o.shared = nil
	o.tally = o.c.planTally(new(quorum.Put), policy, &pl, true, o.patient)
	o.local = o.local[:0]
	if leads {
		o.local = append(o.local, localCopy{seq: seq})
	}
	o.c.SetTimer(o.c.Mono()+o.c.lateAfter(o.object.Size()), o.id, kernel.TimerLate)
	o.c.SetTimer(o.deadline, o.id, kernel.TimerDeadline)
	o.pump()
}

package strongdriver

import (
	"time"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/strong"
)

// waiter receives the reply to a write that the shard itself has submitted.
type waiter interface{ replied(*strong.Reply) }

// deliver delivers a replica's replies to their requests.
func (c *Driver) deliver(replies []strong.Reply) {
	for i := range replies {
		switch o := replies[i].Waiter.(type) {
		case *clientOp:
			c.running--
			o.atReplica = false
			if !o.ended { // another store may have answered a copy
				o.replied(&replies[i])
			}
		case waiter:
			o.replied(&replies[i])
		}
	}
}

// replied handles the local replica's reply, and retries elsewhere if the replica refused the request.
func (o *clientOp) replied(r *strong.Reply) {
	again := false
	if o.mayBeOverdue(r) {
		r.Code = strong.Redirect
	}
	switch r.Code {
	case strong.NotPrimary, strong.Corrupt:
		again = true // a damaged replica no longer leads
	case strong.Redirect:
		again = true
		if o.origin.IsPeer() && o.level == protocol.LevelReplica {
			o.drop()
			o.c.Decline(o.origin, o.sp.id, quorum.ReasonStarting)
			return
		}
		o.level = protocol.LevelLeader
	case strong.PrimaryChanged:
		again = r.Outcome == strong.No || o.repeatable()
		if r.Outcome == strong.Unknown {
			o.maybeApplied = true
		}
	}
	switch {
	case again && o.c.Mono() >= o.deadline:
		o.end(o.TimeoutReply())
	case again && (r.Code == strong.Corrupt || o.level == protocol.LevelStale):
		o.wait()
	case again && o.maybeApplied && o.origin.IsPeer():
		o.end(o.outcome(r)) // the forwarder retries it
	case again:
		o.try()
	default:
		o.end(o.outcome(r))
	}
}

// answered handles the reply to a forward.
func (o *clientOp) answered(r *step.Reply) {
	if r.Code == protocol.PrimaryChanged && r.Outcome == protocol.Unknown && o.repeatable() && o.c.Mono() < o.deadline {
		o.maybeApplied = true
		if o.waits() {
			o.wait()
		}
		return
	}
	o.end(r)
}

// TimeoutReply returns the reply for a request that has timed out.
func (o *clientOp) TimeoutReply() *step.Reply {
	switch {
	case !o.req.IsWrite() && o.waits():
		return &step.Reply{
			Code:       protocol.PrimaryUnavailable,
			Detail:     "the partition had no primary that could be reached by the deadline",
			RetryAfter: kernel.RetryAfter,
		}
	case !o.req.IsWrite():
		return &step.Reply{Code: protocol.ReadQuorumTimeout, Detail: kernel.DetailReadTimeout}
	case o.maybeApplied, !o.waits():
		return &step.Reply{
			Code:    protocol.WriteQuorumTimeout,
			Outcome: protocol.Unknown,
			Detail:  "the primary had not answered by the deadline",
		}
	}
	return &step.Reply{
		Code:       protocol.PrimaryUnavailable,
		Outcome:    protocol.NotApplied,
		Detail:     "the partition had no primary that could be reached by the deadline",
		RetryAfter: kernel.RetryAfter,
	}
}

// end answers the request. A refusal applies to one copy only, unless the primary has logged it.
func (o *clientOp) end(r *step.Reply) {
	otherCopies := (o.maybeApplied || len(o.copies) > 0) && !plant.Is(plant.StrongCopyIsNo)
	if r.Outcome == protocol.NotApplied && otherCopies && !refusesAllCopies(r.Code) {
		r = &step.Reply{
			Code:     protocol.PrimaryChanged,
			Outcome:  protocol.Unknown,
			Detail:   "an earlier attempt of the write may have been applied: " + r.Detail,
			ServedBy: r.ServedBy,
		}
	}
	if o.ended {
		return
	}
	o.drop()
	if o.c.OutlivedBucket(o.origin, o.bucket) {
		if r.Outcome != protocol.Applied && r.Outcome != protocol.Unknown {
			o.c.Decline(o.origin, o.sp.id, quorum.ReasonStaleEpoch)
			return
		}
		r = &step.Reply{
			Code:     protocol.PrimaryChanged,
			Outcome:  protocol.Unknown,
			Detail:   "the bucket was deleted before the write was answered",
			ServedBy: r.ServedBy,
		}
	}
	r.Partition = o.sp.id
	if r.Code == protocol.OK || r.Code == protocol.KeyNotFound {
		if o.req.IsWrite() {
			o.c.Stats().Writes++
		} else {
			o.c.Stats().Reads++
		}
	}
	o.c.Answer(o.origin, r)
}

// refusesAllCopies reports whether a refusal is logged, and so applies to every copy of the request (3.5).
func refusesAllCopies(code protocol.Code) bool {
	return code == protocol.PreconditionFailed || code == protocol.KeyNotFound || code == protocol.Conflict ||
		code == protocol.IdempotencyMismatch || code == protocol.ValueTooLarge
}

// verdicts maps the replica's final codes to API codes.
var verdicts = [strong.CodeCount]struct {
	code   protocol.Code
	detail string
}{
	strong.Done:               {protocol.OK, ""},
	strong.NotPrimary:         {protocol.PrimaryUnavailable, "the store that was asked does not lead the partition"},
	strong.PreconditionFailed: {protocol.PreconditionFailed, "the key does not match the condition"},
	strong.NotCounter:         {protocol.Conflict, kernel.DetailNotCounter},
	strong.CounterRange:       {protocol.Conflict, kernel.DetailOverflow},
	strong.Striped:            {protocol.Conflict, kernel.DetailStriped},
	strong.StripesExpire:      {protocol.Conflict, "a striped counter cannot expire, but the counter or its bucket has a ttl"},
	strong.TooLarge:           {protocol.ValueTooLarge, "the batch reads more than 4 MiB, or its keys hold more than 8 MiB"},
	strong.IDMismatch:         {protocol.IdempotencyMismatch, "the request id was used for another request"},
	strong.IDStamp:            {protocol.InvalidArgument, "the request id's time is too far in the future"},
	strong.IDExpired:          {protocol.IdempotencyExpired, "the request id has expired"},
	strong.Contention:         {protocol.HotKeyThrottled, kernel.DetailTooManyWrites},
	strong.Overloaded:         {protocol.Overloaded, "too many requests are waiting for this partition"},
	strong.Timeout:            {protocol.WriteQuorumTimeout, "no majority had synced the write by the deadline"},
	strong.PrimaryChanged:     {protocol.PrimaryChanged, "another store became the primary before the write was committed"},
	strong.Corrupt:            {protocol.PrimaryUnavailable, "the primary's copy of the key is damaged"},
	strong.Redirect:           {protocol.PrimaryUnavailable, "no replica could answer"},
}

// outcome converts a replica's final reply to an API reply. A write's outcome is unknown only if the
// replica says so (3.5).
func (o *clientOp) outcome(r *strong.Reply) *step.Reply {
	v := verdicts[r.Code]
	out := &step.Reply{Code: v.code, Detail: v.detail, Epoch: r.Epoch}
	c := o.c
	switch {
	case !o.req.IsWrite():
		return o.readOutcome(out, r)
	case o.req.Op == protocol.OpExpire && o.req.If.IsZero() && r.Code == strong.PreconditionFailed:
		out.Code = protocol.KeyNotFound
		out.Outcome = protocol.NotApplied
		out.Detail = "the key has no value"
	case r.Outcome == strong.OK:
		out.Outcome = protocol.Applied
		out.Shared = o.shared && !r.Again
		c.countCommit(o)
	case r.Outcome == strong.Unknown:
		out.Outcome = protocol.Unknown
	default:
		out.Outcome = protocol.NotApplied
		if out.Code == protocol.WriteQuorumTimeout || out.Code == protocol.PrimaryChanged {
			out.Code = protocol.PrimaryUnavailable
			out.Detail = "the write had not started by the deadline"
		}
	}
	if out.Code == protocol.Overloaded || out.Code == protocol.HotKeyThrottled || out.Code == protocol.PrimaryUnavailable {
		out.RetryAfter = kernel.RetryAfter
	}
	n := len(c.Ring().StrongMembers(o.sp.id))
	if r.Members > 0 {
		n = r.Members
	}
	out.Receipt = protocol.Receipt{N: n, Need: n/2 + 1, Acks: r.Acks, Owners: r.Acks, Synced: r.Acks}
	out.Receipt.Zones = c.CountZones(r.AckedBy.AppendTo)
	if o.req.Op == protocol.OpAtomic {
		atomicOutcome(out, r)
	} else if r.Outcome == strong.OK || r.Code == strong.PreconditionFailed {
		out.Strong = &step.StrongReply{Version: r.Version, Value: r.Value, Count: r.Count, Again: r.Again}
	}
	return out
}

// readOutcome completes the answer to a read.
func (o *clientOp) readOutcome(out *step.Reply, r *strong.Reply) *step.Reply {
	n := len(o.c.Ring().StrongMembers(o.sp.id))
	out.Receipt = protocol.Receipt{N: n, Need: n/2 + 1}
	level := o.level
	switch {
	case level == protocol.LevelStale, r.Lease:
		out.Receipt.Need = 1
	case level == protocol.LevelLease:
		level = protocol.LevelLeader
	}
	if o.req.Op == protocol.OpAtomic {
		atomicOutcome(out, r)
	}
	if r.Code != strong.Done {
		if out.Code == protocol.WriteQuorumTimeout {
			out.Code = protocol.ReadQuorumTimeout
			out.Detail = kernel.DetailReadTimeout
		}
		return out
	}
	out.Receipt.Acks = out.Receipt.Need
	out.Receipt.Owners = out.Receipt.Need
	if o.req.Op == protocol.OpAtomic {
		return out
	}
	out.Strong = &step.StrongReply{
		Version: r.Version,
		Value:   r.Value,
		Level:   level,
		Applied: r.Applied,
		TTL:     step.Remaining(r.Value.Expiry(), o.c.Now().Cluster.LatestMS),
	}
	if !r.Value.Live() {
		out.Code = protocol.KeyNotFound
		out.Detail = "the key has no value"
	}
	return out
}

// countCommit counts a write that was committed here.
func (c *Driver) countCommit(o *clientOp) {
	c.Stats().Strong.Commits++
	c.Stats().Strong.CommitTime += max(c.Mono()-o.started, time.Duration(0))
}

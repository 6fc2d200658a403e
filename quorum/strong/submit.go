package strong

import (
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
)

// pending is an operation that waits for its entry to be applied.
type pending struct {
	index    uint64
	reply    Reply
	deadline time.Duration
}

// Submit submits a write. This or a later Finish returns its Reply.
func (r *Replica) Submit(op *Op) {
	reply := Reply{Waiter: op.Waiter, Outcome: No}
	l := r.lead
	switch {
	case l == nil || l.phase != leading:
		reply.Code, reply.Primary = NotPrimary, r.cfg.Primary
		r.reply(reply)
		return
	case op.Deadline <= r.now.Mono:
		reply.Code = Timeout
		r.reply(reply)
		return
	}
	r.log.buildIndex(r.hard.Applied)
	// Check for retries first: a write that was applied must never be answered with "no".
	if !op.ID.IsZero() && r.repeat(op, reply) {
		return
	}
	reply.Code = r.admit(op)
	if reply.Code != Done {
		r.reply(reply)
		return
	}
	if op.Kind == OpAtomic {
		r.evaluateAtomic(op, reply)
		return
	}
	r.evaluate(op, reply)
}

// repeat answers an operation whose id is already known, expired (3.5), or too far ahead of all known
// clocks. It checks the last case only after the lookup, because an earlier primary with other clocks may
// have executed the operation.
func (r *Replica) repeat(op *Op, reply Reply) (done bool) {
	stamp := op.ID.StampMS
	if stamp < r.logTime()-r.opts.Window.Milliseconds() && !plant.Is(plant.StrongExpiredRuns) {
		reply.Outcome, reply.Code = Unknown, IDExpired
		r.reply(reply)
		return true
	}
	index, waits := r.log.ids[op.ID]
	var c *Completion
	var err error
	if waits {
		c = r.log.cached(index).Done
	} else {
		c, err = r.store.Completion(r.hard.Generation, op.ID)
	}
	if err != nil {
		r.damaged(err)
		reply.Code = Corrupt
		r.reply(reply)
		return true
	}
	if c == nil && stamp > r.latest()+stampAhead.Milliseconds() {
		reply.Code = IDStamp
		r.reply(reply)
		return true
	}
	plantedWaiting := waits && plant.Is(plant.StrongDedupeApplied)
	if c == nil || plant.Is(plant.StrongNoDedupe) || plantedWaiting {
		return false
	}
	if c.Digest != op.digest() {
		reply.Code = IDMismatch
	} else {
		reply.completed(c)
		reply.Again = true
	}
	if reply.Outcome == OK && op.Kind == OpAtomic {
		reply.Values = r.reread(op, c.Version.Index)
	}
	if !waits {
		// The entry is applied. Once the barrier is committed, a majority is known to have synced it.
		index = max(r.hard.Applied, r.lead.barrier)
	}
	r.await(index, reply, op.Deadline)
	return true
}

// completed fills in the reply from a completion record.
func (reply *Reply) completed(c *Completion) {
	reply.Code = c.Code
	reply.Version = c.Version
	reply.Count = c.Count
	reply.Outcome = No
	if c.Code == Done {
		reply.Outcome = OK
	}
}

// admit returns Done if op is within the limits, or else the reason to refuse it.
func (r *Replica) admit(op *Op) Code {
	l, open := r.lead, r.log.open+len(op.Data)
	for i := range op.Steps {
		step := &op.Steps[i]
		if k, _ := r.log.of(op.Bucket, step.Key); step.Kind.Writes() && k.count >= r.opts.KeyInFlight {
			return Contention
		}
		open += len(step.Data)
	}
	queueFull := len(l.pend)+len(l.waits) >= r.opts.Pending || open > r.opts.PendingBytes
	tooMuchAlone := open > r.opts.AloneBytes && !r.hears(r.now.Mono-r.opts.Silence)
	if queueFull || tooMuchAlone {
		return Overloaded
	}
	if k, _ := r.log.of(op.Bucket, op.Key); op.Kind.Writes() && k.count >= r.opts.KeyInFlight {
		return Contention
	}
	return Done
}

// evaluate runs an operation against the key's newest value, committed or not, and appends the effect to
// the log. A refusal reveals state too. Without an id it waits for commit and confirmation, like a read.
// With an id it is logged, so that a delayed copy of the request cannot succeed later.
func (r *Replica) evaluate(op *Op, reply Reply) {
	old, index, err := r.unexpired(op.Bucket, op.Key)
	if err != nil {
		r.damaged(err)
		reply.Code = Corrupt
		r.reply(reply)
		return
	}
	value, count, code := op.effect(old, r.expiryOf(op, old))
	e := effectOn(op.Bucket, op.Key, old, value)
	if code != Done {
		reply.Code, reply.Value = code, old
		if old.Live() { // a condition cannot match a tombstone's version
			reply.Version = old.Version
		}
		if op.ID.IsZero() || plant.Is(plant.StrongRefusalUnlogged) {
			r.refuse(op, reply, index)
			return
		}
		e = &Entry{Kind: Refusal}
	} else {
		value.Version.Incarnation = op.Incarnation // sequence completes it
	}
	if !op.ID.IsZero() {
		e.Done = &Completion{ID: op.ID, Digest: op.digest(), Code: code, Version: reply.Version, Count: count}
	}
	r.sequence(e)
	if code == Done {
		reply.Outcome = OK
		reply.Version = e.Value.Version
		reply.Count = count
	}
	r.await(e.Index, reply, op.Deadline)
}

// effect returns the new value, which is nil for a get or a check, or the reason to refuse the operation.
func (o *Op) effect(old *Value, expiryMS int64) (v *Value, count int64, code Code) {
	conditionFails := !o.If.Holds(old) || o.IfNew && old != nil
	if conditionFails && !plant.Is(plant.StrongNoCondition) {
		return nil, 0, PreconditionFailed
	}
	if o.Kind == OpExpire && !old.Live() {
		return nil, 0, PreconditionFailed
	}
	if o.Kind != OpIncrement && old.Live() && old.Stripes > o.Stripes {
		return nil, 0, Striped
	}
	switch o.Kind {
	case OpGet, OpCheck:
		return nil, 0, Done
	case OpDelete:
		return &Value{Tombstone: true}, 0, Done
	case OpIncrement:
		return o.increment(old, expiryMS)
	case OpExpire:
		again := *old
		again.ExpiryMS = expiryMS
		return &again, 0, Done
	}
	return &Value{Data: o.Data, ContentType: o.ContentType, Sum: o.Sum, ExpiryMS: expiryMS}, 0, Done
}

// increment adds to a counter; an absent counter is 0. Followers receive only the result, so nothing is
// added twice.
func (o *Op) increment(old *Value, expiryMS int64) (*Value, int64, Code) {
	var n int64
	stripes := o.Stripes
	if old.Live() {
		stripes = max(stripes, old.Stripes)
		var err error
		n, err = strconv.ParseInt(string(old.Data), 10, 64)
		if err != nil || !old.Counter && old.ContentType != TypeInteger {
			return nil, 0, NotCounter
		}
	}
	overflows := o.Delta > 0 && n > math.MaxInt64-o.Delta
	underflows := o.Delta < 0 && n < math.MinInt64-o.Delta
	if overflows || underflows {
		return nil, 0, CounterRange
	}
	if stripes != 0 && expiryMS != 0 { // the stripes are in other partitions, and could not expire with it
		return nil, 0, StripesExpire
	}
	n += o.Delta
	return &Value{Counter: true, Stripes: stripes, Data: strconv.AppendInt(nil, n, 10), ExpiryMS: expiryMS}, n, Done
}

// await keeps a reply until its entry is applied.
func (r *Replica) await(index uint64, reply Reply, deadline time.Duration) {
	l := r.lead
	i := len(l.pend)
	for i > 0 && l.pend[i-1].index > index {
		i--
	}
	l.pend = slices.Insert(l.pend, i, pending{index, reply, deadline})
	if plant.Is(plant.StrongReplyEarly) {
		l.pend = slices.Delete(l.pend, i, i+1)
		r.reply(reply)
	}
}

func (r *Replica) reply(reply Reply) {
	reply.Epoch = r.cfg.Epoch
	r.out.Replies = append(r.out.Replies, reply)
}

// settle answers the requests that are complete or have timed out.
func (r *Replica) settle() {
	if l := r.lead; l != nil {
		n := 0
		for n < len(l.pend) && l.pend[n].index <= r.hard.Applied {
			reply := l.pend[n].reply
			reply.Members = len(r.members)
			reply.AckedBy = r.ackedBy(l.pend[n].index)
			reply.Acks = reply.AckedBy.Len()
			r.reply(reply)
			n++
		}
		l.pend = slices.Delete(l.pend, 0, n)
		l.pend = slices.DeleteFunc(l.pend, func(p pending) bool {
			if !r.due(p.deadline, 0) {
				return false
			}
			r.giveUp(p.reply, Timeout, true)
			return true
		})
		r.settleWaits()
	}
	r.settleOrphans()
	r.settleValidated()
}

// ackedBy returns the members that have synced entry i.
func (r *Replica) ackedBy(i uint64) Subset {
	match := r.lead.match(r)
	return r.membersWhere(func(s hashring.SID) bool { return match(s) >= i })
}

// giveUp fails a request. If it was sequenced it may still be applied, so the outcome is Unknown.
func (r *Replica) giveUp(reply Reply, code Code, sequenced bool) {
	out := Reply{Waiter: reply.Waiter, Outcome: No, Code: code, Primary: r.cfg.Primary}
	if sequenced && !plant.Is(plant.StrongUnknownIsNo) {
		out.Outcome = Unknown
	}
	r.reply(out)
}

// stepDown ends the primary role. Pending writes get Unknown, since a successor may still commit them.
func (r *Replica) stepDown() {
	l := r.lead
	r.release()
	r.lead = nil
	r.log.dropIndex()
	for _, p := range l.pend {
		r.giveUp(p.reply, PrimaryChanged, true)
	}
	for _, w := range l.waits {
		r.giveUpWait(w, PrimaryChanged)
	}
	for _, p := range l.peers {
		r.endSnapshot(p)
	}
}

package eventual

import (
	"fmt"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// putOp is a write at its coordinator. The write is minted, staged locally, sent to the other owners and
// acknowledged once W stores have synced it. The op continues after that, until every owner has the write
// or a fallback holds a hint for it.
//
// Its memory is reused after the step in which it ends (sparePuts). Whatever outlives a step must find it by its id.
type putOp struct {
	c        *Requests
	id       uint64
	origin   kernel.Origin
	plan     plan
	req      *step.Request // valid until the client is answered
	key      []byte
	object   *version.Object // the object to replicate
	shown    *version.Object // for the client, if that is not object: see retryReply
	context  version.Context // for the client
	tally    *quorum.Put
	shared   *sharedPut // carries its first messages; nil: it sends its own
	local    []localCopy
	localBuf [1]localCopy // backs local; most writes have one copy
	started  time.Duration
	deadline time.Duration
	owner    bool // this store owns the key; otherwise it is a fallback
	patient  bool // late stores are asked too, because the quorum needs them
	stalled  bool // waits for a newer ring
	answered bool

	largeBytes int // its share of largeWrites.bytes

	firstTally quorum.Put // backs tally, until the write is planned again
	wasShared  bool       // a sharedPut may point to it, even after its end
}

// localCopy is a copy staged in this store: as an owner, or as a hint.
type localCopy struct {
	target hashring.SID
	seq    uint64
	acked  bool
}

// coordinateWrite mints and replicates a write here, as a full owner or as a fallback.
func (c *Requests) coordinateWrite(to kernel.Origin, r *step.Request, pl plan, owner bool) {
	policy, err := c.writePolicy(&pl, r)
	if err != nil {
		c.impossible(to, r, &pl, err)
		return
	}
	if code, why := c.CheckRoom(r.Op != protocol.OpDelete); code != protocol.OK {
		c.Refuse(to, r, pl.partition, code, why)
		return
	}
	if c.congested(len(r.Value)) {
		c.Refuse(to, r, pl.partition, protocol.Overloaded, "too many large writes are waiting for other replicas")
		return
	}
	o := c.sparePuts.take()
	tally, patient := c.planTally(&o.firstTally, policy, &pl, owner, false), false
	if tally.Verdict() == quorum.Lost && c.patienceHelps(&pl, tally.Failures()) {
		tally = c.planTally(&o.firstTally, policy, &pl, owner, true)
		patient = true
	}
	if tally.Verdict() == quorum.Lost {
		c.noQuorum(to, r, &pl, tally)
		return
	}
	tally.PreferOwners(c.Ring().HasZones() && !plant.Is(plant.NeighbourSuffices))
	if owner && r.Earlier != nil && !c.mergeEarlier(&pl, r) {
		c.Refuse(to, r, pl.partition, protocol.Overloaded, "this node cannot store the result of the write's earlier attempt now")
		return
	}
	local, err := c.localObject(&pl, r, owner)
	if err != nil {
		c.cannotMint(to, r, &pl)
		return
	}
	o.c = c
	o.origin = to
	o.plan = pl
	o.req = r
	o.key = r.Key
	o.tally = tally
	o.owner = owner
	o.patient = patient
	o.started = c.Mono()
	o.deadline = c.DeadlineOf(r)
	first, retry := earlierAttempt(r, local)
	switch {
	case retry && local == nil: // a purge has dropped the earlier attempt since it was read, so every owner had it
		c.Answer(to, &step.Reply{Outcome: protocol.Applied, NothingWritten: true, Context: contextOf(&pl, 0, nil), Partition: pl.partition})
		return
	case retry:
		o.object = local
		o.shown, o.context = retryReply(&pl, r, local, first)
	default:
		code, why := o.mint(local)
		if code != protocol.OK {
			c.Refuse(to, r, pl.partition, code, why)
			return
		}
	}
	o.replicate(local)
}

// replicate stages the write's object in place of local, and sends it to the other stores.
func (o *putOp) replicate(local *version.Object) {
	c := o.c
	o.id = c.Ops.Add(o)
	o.local = o.localBuf[:0]
	size := o.object.Size()
	o.countLarge(size)
	waiting := c.KeyQueues.BeginReplication(&o.origin, size)
	if o.owner {
		o.stageOwn(local)
		c.share(o, waiting)
	} else {
		c.Partition(o.plan.partition).MintedAsFallback()
	}
	c.SetTimer(o.started+c.lateAfter(o.req.Carried()), o.id, kernel.TimerLate)
	c.SetTimer(o.deadline, o.id, kernel.TimerDeadline)
	o.pump()
}

// mint sets the object and the context of a new write, or returns why the write is refused.
func (o *putOp) mint(local *version.Object) (code protocol.Code, why string) {
	code, why = o.c.checkCounter(&o.plan, o.req, local)
	if code != protocol.OK {
		return code, why
	}
	why = o.c.skewed(&o.plan, o.req, local)
	if why != "" {
		return protocol.ClockSkew, why
	}
	o.object, o.context, code = o.c.mintWrite(&o.plan, o.req, local)
	if code != protocol.OK {
		return code, limitDetail(code)
	}
	return protocol.OK, ""
}

// MaxSeenActors limits how far client contexts can grow a key's context. Clients cannot send back more
// than protocol.MaxContextActors; the other half is reserved for the actors of future starts.
const MaxSeenActors = protocol.MaxContextActors / 2

// limitDetail says which limit of a key a write has met.
func limitDetail(code protocol.Code) string {
	if code == protocol.ContextInvalid {
		return "the context is too large for this key; read the key again and write with the new context"
	}
	if code == protocol.SiblingLimit {
		return fmt.Sprintf("the key has %d concurrent values; read it and write with the returned context", protocol.MaxSiblings)
	}
	return fmt.Sprintf("the key's concurrent values together would exceed %d bytes", protocol.MaxObject)
}

// planTally makes t the write's quorum tracker. A fallback coordinates only when no owner is available. It
// lists itself first, because it must hold what it mints (E1).
func (c *Requests) planTally(t *quorum.Put, policy quorum.Policy, pl *plan, owner, patient bool) *quorum.Put {
	if owner {
		return t.Reset(policy, pl.owners, pl.roles, c.fallbacks(pl, patient), c.askable(patient))
	}
	fallbacks := []hashring.SID{c.Self()}
	for _, s := range only(c.fallbackOrder.Of(pl.partition, pl.n), c.askable(patient)) {
		if s != c.Self() {
			fallbacks = append(fallbacks, s)
		}
	}
	return t.Reset(policy, pl.owners, pl.roles, fallbacks, func(hashring.SID) bool { return false })
}

// localObject returns an owner's record of the key, or the join of a fallback's hints.
func (c *Requests) localObject(pl *plan, r *step.Request, owner bool) (*version.Object, error) {
	if owner {
		o, _, err := c.Records.SummaryIf(pl.partition, pl.bucket.ID, r.Key, func(local *version.Object) bool {
			return replacesAll(r, local)
		})
		return o, err
	}
	o, _, err := c.Hints.Joined(pl.partition, pl.bucket, r.Key)
	o = version.Join(o, r.Earlier)
	o = c.Records.Resolve(pl.bucket, o)
	return o, err
}

// mintWrite returns the object that results from the request, and the context for the client.
func (c *Requests) mintWrite(pl *plan, r *step.Request, local *version.Object) (*version.Object, version.Context, protocol.Code) {
	if r.Restore != nil {
		return c.mintRestored(pl, r, local)
	}
	if onCounter(r, local) {
		return c.mintCounter(pl, r, local)
	}
	seen := r.Context.Seen
	whole := local == nil && len(seen) == 0 // the writer has seen the whole object
	blind := !r.HasContext || plant.Is(plant.EmptyContext) && len(seen) == 0
	if blind && r.Op == protocol.OpPut && local != nil { // it replaces what this store holds
		seen = local.Context
		whole = true
	}
	stamp := c.Stamp(max(local.MaxHLC(), r.Context.HLC))
	s := version.Sibling{HLC: stamp, Tombstone: r.Op == protocol.OpDelete, Request: r.ID, RetryUntilMS: c.retryUntilMS(r)}
	if r.Op == protocol.OpPut {
		s.Value = r.Value
		s.ContentType = r.ContentType
		s.Sum = r.Sum
		if ttl := ttlOf(pl.bucket, r); ttl > 0 {
			s.ExpiryMS = c.Now().Cluster.LatestMS + ttl.Milliseconds()
		}
	}
	s.Dot = c.Partition(pl.partition).Mint(local, seen)
	object := version.Write(local, seen, s)
	switch {
	case pl.bucket.Conflict == hashring.LWW:
		object = c.Records.Resolve(pl.bucket, object)
	case plant.Is(plant.SiblingDropped) && len(object.Siblings) > protocol.MaxSiblings:
		object.Siblings = object.Siblings[1:]
	case len(object.Siblings) > protocol.MaxSiblings && len(object.Siblings) > len(local.Siblings):
		return nil, version.Context{}, protocol.SiblingLimit
	}
	object = c.Records.ForgetOld(object)
	if object.Size() > protocol.MaxObject && r.Op == protocol.OpPut {
		return nil, version.Context{}, protocol.ValueTooLarge
	}
	if len(object.Context) > MaxSeenActors && (local == nil || !local.Context.Dominates(seen)) {
		return nil, version.Context{}, protocol.ContextInvalid
	}
	if plant.Is(plant.ContextTooWide) {
		seen = object.Context
	}
	if whole {
		return object, contextOf(pl, stamp, object.Context), protocol.OK
	}
	return object, contextOf(pl, stamp, seen.With(s.Dot)), protocol.OK
}

func ttlOf(b *hashring.Bucket, r *step.Request) time.Duration {
	switch r.TTL {
	case 0:
		return b.TTL
	case step.Forever:
		return 0
	}
	return r.TTL
}

// stageOwn puts the object into this owner's record.
func (o *putOp) stageOwn(local *version.Object) {
	if version.Same(local, o.object) { // a re-sent write: it may be durable, or staged
		_, seq, _ := o.c.Records.Summary(o.plan.partition, o.plan.bucket.ID, o.key)
		o.local = append(o.local, localCopy{seq: seq})
		return
	}
	seq := o.c.Records.Stage(o.c.Partition(o.plan.partition), o.plan.bucket.ID, o.key, o.plan.hash, local, o.object)
	o.local = append(o.local, localCopy{seq: seq})
}

// pump sends everything the tally asks for, then answers the client if there is a verdict.
func (o *putOp) pump() {
	for {
		asks := o.tally.Take()
		if len(asks) == 0 {
			break
		}
		for _, a := range asks {
			o.ask(a)
		}
	}
	o.markSkipped(false)
	o.settle()
}

// markSkipped marks, in this batch, the owners that will get neither the write nor a hint (E3).
func (o *putOp) markSkipped(over bool) {
	for _, owner := range o.tally.Unhinted(over) {
		if owner != o.c.Self() { // this store has the write; it is merely unconfirmed
			o.c.Hints.MarkMissed(o.c.Partition(o.plan.partition), owner)
		}
	}
}

func (o *putOp) ask(a quorum.Ask) {
	switch {
	case a.To == o.c.Self() && !a.Target.IsZero():
		o.keepHint(a.Target)
	case a.To == o.c.Self() && !o.c.Confirmed() && !plant.Is(plant.UnconfirmedSelf):
		o.tally.Fail(a.To, a.Target, quorum.ReasonStarting) // an unconfirmed store's ack does not count (D6)
	case a.To == o.c.Self() && plant.Is(plant.OwnAckBeforeSync):
		o.tally.Ack(a.To, a.Target)
	case a.To == o.c.Self():
		o.c.AwaitSync(o.local[0].seq, o.id)
	case !o.c.mayAsk(a.To, o.patient):
		o.tally.Fail(a.To, a.Target, quorum.ReasonUnreachable)
	case o.shared.hold(a, o.id):
	default:
		// The message need not wait for the local sync, since a crash ends the actor (E1). But its stamp must never be
		// issued again, so it waits for the clock's bound (E9).
		o.c.SendAfter(o.c.StampBound(), o.message(a, o.c.Mono()))
	}
}

func (o *putOp) message(a quorum.Ask, now time.Duration) step.Message {
	h := step.Header{To: a.To, ID: o.id, Partition: o.plan.partition}
	if !a.Target.IsZero() {
		return &step.Hint{Header: h, Bucket: o.plan.bucket.ID, Key: o.key, Hash: o.plan.hash, Object: o.object, Target: a.Target}
	}
	m := &step.Write{Header: h, Bucket: o.plan.bucket.ID, Key: o.key, Hash: o.plan.hash, Object: o.object}
	if o.plan.bucket.Conflict == hashring.LWW { // flags a new write (E9)
		m.Timeout = max(o.deadline-now, time.Millisecond)
	}
	return m
}

// keepHint stores a hint for target locally.
func (o *putOp) keepHint(target hashring.SID) {
	seq, why := o.c.Hints.Merge(o.plan.partition, o.plan.bucket, o.key, target, o.object, o.c.convergence.SweepHints)
	if why != quorum.ReasonNone {
		if !plant.Is(plant.ActorAfterLostHint) {
			o.c.Partition(o.plan.partition).ForgetActors() // it may have minted what it does not hold (E1)
		}
		o.tally.Fail(o.c.Self(), target, why)
		return
	}
	o.local = append(o.local, localCopy{target: target, seq: seq})
	o.c.AwaitSync(seq, o.id)
}

func (o *putOp) Activity() string { return "writes" }

func (o *putOp) OnDurable() {
	for i := range o.local {
		if l := &o.local[i]; !l.acked && l.seq <= o.c.Durable() {
			l.acked = true
			o.tally.Ack(o.c.Self(), l.target)
		}
	}
	o.settle()
}

func (o *putOp) OnMessage(message step.Message) {
	m, ok := message.(*step.WriteAck)
	if !ok {
		return
	}
	if m.Reason == quorum.ReasonNone {
		o.tally.Ack(m.From, m.Target)
	} else {
		o.tally.Fail(m.From, m.Target, m.Reason)
	}
	o.pump()
}

func (o *putOp) OnDown(store hashring.SID) {
	for _, owner := range o.plan.owners {
		o.tally.Fail(store, owner, quorum.ReasonUnreachable)
	}
	o.tally.Fail(store, hashring.SID{}, quorum.ReasonUnreachable)
	o.pump()
}

func (o *putOp) OnTimer(k kernel.TimerKind) {
	if o.tally.PreferOwners(false) { // they have had their time
		o.settle()
	}
	switch {
	case k == kernel.TimerLate:
		o.noteLate()
		for _, s := range o.tally.Waiting() {
			if s != o.c.Self() {
				o.c.Peers.Suspect(s)
				o.tally.Late(s)
			}
		}
		o.pump()
	case !o.answered && o.stalled:
		o.fail(protocol.ReplicaFailure, tooFewTook)
		o.c.SetTimer(o.started+kernel.FinishFor, o.id, kernel.TimerDeadline)
	case !o.answered:
		o.fail(protocol.WriteQuorumTimeout, "not enough replicas had synced the write by the deadline")
		o.c.SetTimer(o.started+kernel.FinishFor, o.id, kernel.TimerDeadline)
	case o.c.Mono() >= o.started+kernel.FinishFor:
		o.markSkipped(true)
		o.end()
	default:
		o.c.SetTimer(o.started+kernel.FinishFor, o.id, kernel.TimerDeadline)
	}
}

// settle answers the client once there is a verdict: this is where a PUT or DELETE is acknowledged. It
// ends the op when no ack is outstanding.
func (o *putOp) settle() {
	if !o.answered {
		switch o.tally.Verdict() {
		case quorum.Won:
			if o.c.OutlivedBucket(o.origin, o.plan.bucket.ID) {
				o.fail(protocol.ReplicaFailure, "the bucket was deleted before the write was answered")
				break
			}
			o.answered = true
			o.uncountLarge()
			o.c.Stats().Writes++
			if o.shown == nil {
				o.shown = o.object.Brief()
			}
			o.c.Answer(o.origin, &step.Reply{
				Outcome:   protocol.Applied,
				Object:    o.shown,
				Context:   o.context,
				Receipt:   o.receipt(),
				Partition: o.plan.partition,
				Shared:    o.shared != nil && o.shared.writes > 1,
			})
		case quorum.Lost:
			o.lost()
		}
	}
	if o.answered && o.tally.Done() {
		o.end()
	}
}

func (o *putOp) receipt() protocol.Receipt {
	receipt := o.tally.Receipt()
	receipt.Zones = o.c.CountZones(o.tally.AppendSynced)
	return receipt
}

// end forgets the op. Calling it again does nothing.
func (o *putOp) end() {
	if !o.wasShared && o.c.Ops.Has(o.id) {
		o.c.sparePuts.retire(o)
	}
	o.uncountLarge()
	o.c.Ops.Remove(o.id)
	o.c.KeyQueues.EndReplication(&o.origin)
}

const tooFewTook = "too few replicas accepted the write; it may still spread"

// lost handles a write that cannot reach its quorum. It is planned again if its plan was refused as stale,
// or if late stores could complete the quorum.
func (o *putOp) lost() {
	switch {
	case o.stalled:
	case o.owner && refusedAsStale(o.tally.Failures()):
		o.stalled = true
		o.c.stall(o, o.id, &o.plan)
	case o.owner && !o.patient && o.c.patienceHelps(&o.plan, o.tally.Failures()):
		o.patient = true
		o.replan()
	default:
		o.fail(protocol.ReplicaFailure, tooFewTook)
	}
}

// fail answers a write that was minted but missed its quorum. It is staged here and may be on other
// stores, so its fate is unknown. The reply has no context. A write without a context adopts the local
// object's, and if the write is then lost, that context would let the client overwrite values it never
// saw.
func (o *putOp) fail(code protocol.Code, detail string) {
	o.answered = true
	o.uncountLarge()
	o.c.Answer(o.origin, &step.Reply{
		Code:      code,
		Outcome:   protocol.Unknown,
		Detail:    withBuilding(detail, o.tally),
		Receipt:   o.receipt(),
		Failed:    o.tally.Failures(),
		Partition: o.plan.partition,
	})
}

// withBuilding explains a failure whose receipt may show enough acks.
func withBuilding(detail string, tally *quorum.Put) string {
	if tally.LacksBuilding() {
		return detail + " (w=all also needs the owners that are building, which the receipt does not count)"
	}
	return detail
}

// noQuorum refuses a write before anything was staged.
func (c *Requests) noQuorum(to kernel.Origin, r *step.Request, pl *plan, tally *quorum.Put) {
	c.Stats().Refused++
	// The others were not asked, so they have not failed.
	failed := slices.DeleteFunc(tally.Failures(), func(f quorum.Failure) bool { return f.Reason == quorum.ReasonTimeout })
	c.Answer(to, &step.Reply{
		Code:       protocol.QuorumUnavailable,
		Outcome:    protocol.NotApplied,
		Detail:     withBuilding("too few replicas can be reached", tally),
		Receipt:    tally.Receipt(),
		Failed:     failed,
		Partition:  pl.partition,
		RetryAfter: kernel.RetryAfter,
	})
}

// cannotMint passes a write to another owner, because the local copy is quarantined (E1).
func (c *Requests) cannotMint(to kernel.Origin, r *step.Request, pl *plan) {
	switch {
	case to.IsPeer():
		c.Decline(to, pl.partition, quorum.ReasonCorrupt)
	case !pl.owns(c.Self()): // a fallback has already tried every owner
		c.Refuse(to, r, pl.partition, protocol.QuorumUnavailable,
			"no owner of the key can be reached, and this node's hint for it is quarantined")
	default:
		c.startForward(to, r, *pl)
	}
}

// replacesAll reports whether the write keeps no sibling of local.
func replacesAll(r *step.Request, local *version.Object) bool {
	seen := version.Object{Context: r.Context.Seen}
	_, retry := earlierAttempt(r, local)
	if r.Restore != nil || retry {
		return false
	}
	blindPut := r.Op == protocol.OpPut && !r.HasContext
	return blindPut || seen.Replaces(local)
}

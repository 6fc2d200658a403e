package strongdriver

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/strong"
)

const (
	// Retries back off from retryMin to retryMax. A change of configuration or local role triggers
	// one immediately.
	retryMin = 20 * time.Millisecond
	retryMax = 160 * time.Millisecond
	// resendAfter is the delay before resending an idempotent forward: well above a commit, below Tfail.
	resendAfter = 800 * time.Millisecond
	// maxMargin is the most by which a forward's deadline precedes the request's, so that even the
	// primary's timeout reply arrives in time.
	maxMargin = 100 * time.Millisecond
)

// clientOp is a request to a strong bucket, from a local client or forwarded. It is with the local
// replica, forwarded to another store, running as a quorum read, or waiting for a store to be available.
type clientOp struct {
	c        *Driver
	id       uint64 // key in ops; 0 as long as only the local replica has had it
	index    int    // index in sp.ops, if id is not 0
	origin   kernel.Origin
	req      *step.Request
	sp       *partition
	bucket   hashring.BucketID
	level    protocol.Level // of a read
	started  time.Duration
	deadline time.Duration

	read       strong.Read
	quorumRead *strong.QuorumRead
	peek       uint64 // id of the outstanding peek

	shared    bool           // a write whose entry shares a batch with another of its key
	atReplica bool           // submitted to the local replica
	copies    []forwardCopy  // unanswered forwards
	tries     int            // attempts since the last configuration or role change
	rotation  uint64         // rotates the choice of member
	tried     []hashring.SID // the members that have been asked to read
	// maybeApplied is set if a copy may have been applied without a reply.
	maybeApplied bool
	ended        bool          // answered or declined
	wake         time.Duration // when quorumRead next needs a step

	prev, next *clientOp // links in the waitQueue
}

// forwardCopy is one forward. Each has its own id, so that a duplicate reply cannot match another copy.
type forwardCopy struct {
	id       uint64
	to       hashring.SID
	resendAt time.Duration // when its recipient counts as silent
}

// repeatable reports whether the request can safely be sent more than once.
func (o *clientOp) repeatable() bool {
	return !o.req.IsWrite() || !o.req.StrongID.IsZero() || plant.Is(plant.StrongResends)
}

// Begin validates and starts a client's request to a strong bucket.
func (c *Driver) Begin(to kernel.Origin, r *step.Request, bucket *hashring.Bucket) {
	p := c.Ring().PartitionOf(bucket.Placement(r.Key))
	sp := c.partitions[p]
	switch {
	case r.HasContext || r.HasAfter:
		c.Refuse(to, r, p, protocol.InvalidArgument, "a strong bucket has no contexts: its versions are ETags")
	case r.R != 0 || r.W != 0 || r.PW != 0 || r.Sloppy != protocol.Unset:
		c.Refuse(to, r, p, protocol.InvalidArgument, "r, w, pw and sloppy have no meaning in a strong bucket")
	case sp == nil:
		c.Refuse(to, r, p, protocol.PrimaryUnavailable, "the partition has no strong configuration yet")
	case r.OwnerOnly && !c.servesLocally(sp, r):
		reply := kernel.Refusal(r, p, protocol.NotOwner, "this node cannot serve the request without forwarding it")
		reply.Owners = c.StrongOwners(p)
		c.Answer(to, reply)
	case r.Op == protocol.OpInspect:
		c.startInspect(to, r, sp, bucket)
	default:
		c.start(to, r, sp, bucket)
	}
}

// OnForward handles a request forwarded to this store as the primary or, for replica reads, as a
// member.
func (c *Driver) OnForward(m *step.Forward, bucket *hashring.Bucket) {
	to, r := kernel.FromPeer(m), m.Request
	sp := c.partitions[m.Partition]
	switch {
	case c.Ring().PartitionOf(bucket.Placement(r.Key)) != m.Partition, sp == nil:
		c.Decline(to, m.Partition, quorum.ReasonStaleEpoch)
	case c.Ops.Len()+c.running >= kernel.MaxOps:
		c.Decline(to, m.Partition, quorum.ReasonOverloaded)
	case r.Op != protocol.OpGet && r.Op != protocol.OpAtomic && !r.IsWrite():
		c.Decline(to, m.Partition, quorum.ReasonNotOwner)
	default:
		r.Timeout = m.Timeout
		if c.KeyQueues.Enqueue(&to, r) {
			c.start(to, r, sp, bucket)
		}
	}
}

func (c *Driver) start(to kernel.Origin, r *step.Request, sp *partition, bucket *hashring.Bucket) {
	o := &clientOp{
		c:        c,
		origin:   to,
		req:      r,
		sp:       sp,
		bucket:   bucket.ID,
		level:    r.Level,
		started:  c.Mono(),
		deadline: c.DeadlineOf(r),
		rotation: c.Ops.Rotation(),
	}
	if o.level == protocol.LevelDefault {
		o.level = protocol.LevelLeader
	}
	if plant.Is(plant.StrongReadsHere) && o.level == protocol.LevelLeader && sp.replica != nil &&
		c.Ring().Strong(sp.id).IsMember(c.Self()) {
		o.level = protocol.LevelStale
	}
	if r.IsWrite() {
		o.level = protocol.LevelLeader
	}
	to.StartedAs(o)
	if round := to.Round(); round != nil {
		o.rotation = round.Number()
	}
	c.countLed(o, bucket)
	if !to.IsPeer() {
		c.queue.push(o)
	}
	o.try()
	c.Shed()
}

// needsPrimary reports whether only the primary can serve the request.
func (o *clientOp) needsPrimary() bool {
	return o.level == protocol.LevelLeader || o.level == protocol.LevelLease
}

// checkWrite returns why this store cannot take a write, or OK.
func (c *Driver) checkWrite(r *step.Request) (protocol.Code, string) {
	if !r.IsWrite() {
		return protocol.OK, ""
	}
	return c.CheckRoom(needsSpace(r))
}

func kindOf(op protocol.Op) strong.OpKind {
	switch op {
	case protocol.OpDelete:
		return strong.OpDelete
	case protocol.OpIncrement:
		return strong.OpIncrement
	case protocol.OpExpire:
		return strong.OpExpire
	case protocol.OpAtomic:
		return strong.OpAtomic
	case protocol.OpGet:
		return strong.OpGet
	case protocol.OpCheck:
		return strong.OpCheck
	}
	return strong.OpPut
}

// writeOf returns the part of a request, or of one of its steps, that says what to write.
func writeOf(r *step.Request, b *hashring.Bucket) strong.Op {
	op := strong.Op{
		Kind:        kindOf(r.Op),
		Key:         r.Key,
		Data:        r.Value,
		ContentType: r.ContentType,
		Sum:         r.Sum,
		Delta:       r.Delta,
		Stripes:     r.Stripes,
		TTL:         r.TTL,
		DefaultTTL:  b.TTL,
		If:          r.If,
	}
	if step.IsStripe(r.Key) { // it lasts as long as its counter
		op.DefaultTTL = 0
	}
	for i := range r.Steps {
		op.Steps = append(op.Steps, writeOf(&r.Steps[i], b))
	}
	return op
}

// try routes the request to a store that can serve it. It fails if the bucket was deleted, since a new
// bucket of that name may have another mode.
func (o *clientOp) try() {
	if !o.c.Ring().IsStrong(o.bucket) {
		o.end(kernel.Refusal(o.req, o.sp.id, protocol.BucketNotFound, "the bucket was deleted meanwhile"))
		return
	}
	switch o.level {
	case protocol.LevelQuorum:
		o.ask()
	case protocol.LevelReplica, protocol.LevelStale:
		o.tryMember()
	default:
		o.tryPrimary()
	}
}

// tryPrimary routes the request to the primary. A forwarded request is never forwarded again; it waits
// here as long as the ring names this store.
func (o *clientOp) tryPrimary() {
	primary := o.c.Ring().Partitions[o.sp.id].Primary
	switch {
	case primary == o.c.Self() && o.sp.replica != nil && o.sp.replica.Leads():
		o.submit()
	case primary == o.c.Self():
		o.wait()
	case o.origin.IsPeer():
		o.drop()
		o.c.Decline(o.origin, o.sp.id, quorum.ReasonNotOwner)
	case primary.IsZero() || !o.mayForwardTo(primary):
		o.wait()
	default:
		o.forward(primary)
	}
}

// mayForwardTo reports whether the primary is worth a try. A write that can be sent only once is not risked on a
// connection that has just failed.
func (o *clientOp) mayForwardTo(primary hashring.SID) bool {
	if !o.c.Peers.NotGone(primary) {
		return false
	}
	return o.repeatable() || o.c.Mono() >= o.c.downs[primary]
}

// tryMember reads at this store if it is a member, else at the nearest that can be reached.
func (o *clientOp) tryMember() {
	if conf := o.c.Ring().Partitions[o.sp.id].Strong; o.sp.replica != nil && conf.Holds(o.c.Self()) {
		o.submit()
		return
	}
	if o.origin.IsPeer() {
		o.drop()
		o.c.Decline(o.origin, o.sp.id, quorum.ReasonNotOwner)
		return
	}
	members := o.untriedMembers()
	if len(members) == 0 { // all have had their turn
		o.tried = o.tried[:0]
		members = o.untriedMembers()
	}
	i := o.c.Peers.Pick(members)
	if i < 0 {
		o.wait()
		return
	}
	o.tried = append(o.tried, members[i])
	o.forward(members[i])
}

// untriedMembers returns the other members that are neither gone nor tried, nearest first. Equally near ones take turns.
func (o *clientOp) untriedMembers() []hashring.SID {
	all := o.c.Ring().StrongMembers(o.sp.id)
	members := make([]hashring.SID, 0, len(all))
	for i := range all {
		s := all[(o.rotation+uint64(i)+1)%uint64(len(all))]
		if s != o.c.Self() && o.c.Peers.NotGone(s) && !kernel.Contains(o.tried, s) {
			members = append(members, s)
		}
	}
	o.c.Near.Sort(members)
	return members
}

// submit gives the request to the replica of this store.
func (o *clientOp) submit() {
	bucket, _ := o.c.Ring().BucketByID(o.bucket) // try has found it
	if code, why := o.c.checkWrite(o.req); code != protocol.OK {
		o.c.Stats().Refused++
		o.end(kernel.Refusal(o.req, o.sp.id, code, why))
		return
	}
	o.c.beginStep(o.sp)
	o.atReplica = true
	o.c.running++
	if r := o.req; r.IsWrite() || r.Op == protocol.OpAtomic {
		o.shared = o.c.KeyQueues.SharesStep(&o.origin)
		op := writeOf(r, bucket)
		op.Bucket = o.bucket
		op.ID = r.StrongID.In(o.bucket)
		op.Incarnation = bucket.Incarnation
		op.Deadline = o.deadline
		op.Waiter = o
		o.sp.replica.Submit(&op)
		return
	}
	o.read = strong.Read{Level: strong.Leader, Bucket: o.bucket, Key: o.req.Key, Deadline: o.deadline, Waiter: o}
	switch o.level {
	case protocol.LevelReplica:
		o.read.Level = strong.Validated
	case protocol.LevelStale:
		o.read.Level = strong.Stale
	case protocol.LevelLease:
		o.read.Level = strong.Lease
	}
	o.sp.replica.Read(&o.read)
}

// wait keeps the request until it can be tried again.
func (o *clientOp) wait() {
	o.register()
	pause := min(retryMin<<min(o.tries, 10), retryMax)
	o.tries++
	o.c.SetTimer(o.c.Mono()+pause, o.id, kernel.TimerRetry)
}

// register registers the op and its deadline timer. Requests that only the local replica handles need
// neither.
func (o *clientOp) register() {
	if o.id != 0 {
		return
	}
	o.id = o.c.Ops.Add(o)
	o.index = len(o.sp.ops)
	o.sp.ops = append(o.sp.ops, o)
	o.c.SetTimer(o.deadline, o.id, kernel.TimerDeadline)
}

// drop unregisters a finished request.
func (o *clientOp) drop() {
	o.ended = true
	o.c.queue.remove(o)
	for i := range o.copies {
		o.c.Ops.Remove(o.copies[i].id)
	}
	o.copies = nil
	if o.quorumRead != nil {
		o.c.forgetPeeks(o)
	}
	if o.id == 0 {
		return
	}
	o.c.Ops.Remove(o.id)
	list := o.sp.ops
	last := list[len(list)-1]
	list[o.index] = last
	last.index = o.index
	list[len(list)-1] = nil
	o.sp.ops = list[:len(list)-1]
	o.id = 0
}

// waits reports whether no store is working on the request.
func (o *clientOp) waits() bool { return !o.atReplica && o.quorumRead == nil && len(o.copies) == 0 }

// needsSpace reports whether a write needs disk space, as a delete does not.
func needsSpace(r *step.Request) bool {
	if r.Op == protocol.OpAtomic {
		return slices.ContainsFunc(r.Steps, func(step step.Request) bool { return step.Op == protocol.OpPut })
	}
	return r.Op != protocol.OpDelete
}

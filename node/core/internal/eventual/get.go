package eventual

import (
	"cmp"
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

// getOp is a read in progress. It joins R replies and repairs stale replicas; a strict read repairs them
// before it answers (E11).
type getOp struct {
	c          *Requests
	id         uint64
	origin     kernel.Origin
	plan       plan
	req        *step.Request
	key        []byte
	policy     quorum.Policy
	tally      *quorum.Get
	patient    bool // late stores are asked too, because the quorum needs them
	stalled    bool // waits for a newer ring
	strict     bool
	round      uint64          // purge generation when the read was planned
	newestRing uint64          // highest ring version among the replies
	own        *version.Object // the local copy; it counts once its batch is durable
	known      *version.Object // the first copy that has arrived; owners with the same version do not send it (E17)
	nearFirst  nearFirst
	started    time.Duration
	deadline   time.Duration
	hedged     bool
	spare      hashring.SID // the store asked by the hedge
	repair     *quorum.Put  // the write-back that a strict read waits for (E11)
	repairAt   uint64       // the batch that holds the local write-back
	object     *version.Object
	done       func(g *getOp, code protocol.Code)
}

func (c *Requests) startGet(to kernel.Origin, r *step.Request, pl plan) {
	policy, err := c.readPolicy(&pl, r)
	if err != nil {
		c.impossible(to, r, &pl, err)
		return
	}
	if policy.Need == 1 && !r.HasAfter && c.readLocal(to, r, &pl, policy) {
		return
	}
	c.Stats().Reads++
	c.read(to, r, pl, policy, nil)
}

// readLocal is the fast path for R=1 at an owner whose copy is durable. It reports whether it answered.
func (c *Requests) readLocal(to kernel.Origin, r *step.Request, pl *plan, policy quorum.Policy) bool {
	sharesPlace := pl.joint.From == c.Self() && !plant.Is(plant.JointHalfAnswers) // its copy is only half an answer
	if !c.Confirmed() || len(pl.missing) > 0 || !pl.leads(c.Self()) || sharesPlace {
		return false
	}
	o, seq, err := c.Records.Get(pl.partition, pl.bucket.ID, r.Key)
	if err != nil || seq > c.Durable() {
		return false
	}
	c.Stats().Reads++
	reply := c.readReply(pl, o)
	reply.Receipt = protocol.Receipt{N: policy.N, Need: 1, Acks: 1, Owners: 1}
	if c.Ring().HasZones() {
		reply.Receipt.Zones = 1
	}
	c.Answer(to, reply)
	return true
}

// read starts a quorum read. It calls done once, with an error code or with OK and the joined object in
// the op. If done is nil, it answers the client instead.
func (c *Requests) read(to kernel.Origin, r *step.Request, pl plan, policy quorum.Policy, done func(*getOp, protocol.Code)) {
	g := &getOp{c: c, origin: to, plan: pl, req: r, key: r.Key, policy: policy, deadline: c.DeadlineOf(r), done: done}
	w := pl.bucket.W
	if w == 0 {
		w = pl.write
	}
	quorumsOverlap := !policy.Sloppy && policy.Need+w > policy.N
	g.strict = quorumsOverlap || to.IsShard() || needsMajority(r)
	c.hedger.began()
	to.StartedAs(g)
	g.gather()
}

// gather sends the read to the replicas.
func (g *getOp) gather() {
	pl, r := &g.plan, g.req
	g.own = nil
	g.known = nil
	g.nearFirst = nearFirst{}
	g.started = g.c.Mono()
	g.round = g.c.Ring().Purge(pl.partition).Generation
	var after version.Vector
	if r.HasAfter {
		after = r.After.Seen
	}
	purged := g.c.Records.PurgeClock(pl.partition)
	if plant.Is(plant.NoReadGuard) {
		purged = nil
	}
	g.tally = quorum.NewGet(g.policy, g.c.readOrder(pl), g.c.fallbacks(pl, g.patient), g.c.askable(g.patient), after, purged)
	g.id = g.c.Ops.Add(g)
	g.c.SetTimer(g.deadline, g.id, kernel.TimerDeadline)
	if len(pl.filled) > g.policy.Need {
		g.c.SetTimer(g.c.Mono()+g.c.hedger.hedgeAfter(g.waiting()), g.id, kernel.TimerHedge)
		g.c.SetTimer(g.c.Mono()+g.c.lateAfter(g.c.Turns.ValueSize()), g.id, kernel.TimerLate)
	} else {
		g.c.SetTimer(g.c.Mono()+g.c.lateAfter(g.c.Turns.ValueSize()), g.id, kernel.TimerRetry)
	}
	g.pump()
}

// readOrder returns the full owners in the order to ask them. The list is rotated to start at this store,
// which spreads different coordinators' reads over the replicas. Far and slow stores move back, and a joint
// place, which costs two messages, goes last. The result is valid until the next call.
func (c *Requests) readOrder(pl *plan) []hashring.SID {
	n := len(pl.filled)
	at := int(c.Ops.Rotation()) % n
	for i, s := range pl.filled {
		if s == c.Self() {
			at = i
		}
	}
	c.order = append(append(c.order[:0], pl.filled[at:]...), pl.filled[:at]...)
	c.Near.Sort(c.order)
	c.hedger.demoteSlow(c.order)
	if !c.Near.AllNear() && c.order[0] != c.Self() {
		c.hedger.demoteFirst(c.order)
	}
	if from := pl.joint.From; !from.IsZero() { // rare
		if i := slices.Index(c.order, from); i >= 0 {
			c.order = append(slices.Delete(c.order, i, i+1), from)
		}
	}
	return c.order
}

func (g *getOp) pump() {
	for {
		asks := g.tally.Take()
		if len(asks) == 0 {
			break
		}
		for _, a := range asks {
			g.ask(a)
		}
	}
	g.settle()
}

func (g *getOp) ask(a quorum.Ask) {
	fallback := !a.Target.IsZero()
	if g.hedged && g.spare.IsZero() {
		g.spare = a.To
	}
	switch {
	case a.To == g.c.Self():
		g.readOwn(fallback)
	case !g.c.mayAsk(a.To, g.patient):
		g.tally.Fail(a.To, quorum.ReasonUnreachable)
	case !fallback && g.waitsForNearCopy(a.To):
	default:
		g.send(a.To, fallback)
	}
}

func (g *getOp) send(to hashring.SID, fallback bool) {
	g.c.Send(&step.Read{
		Header:       step.Header{To: to, ID: g.id, Partition: g.plan.partition},
		Bucket:       g.plan.bucket.ID,
		Key:          g.key,
		Hash:         g.plan.hash,
		Fallback:     fallback,
		KnownVersion: g.knownVersion(fallback),
	})
}

// knownVersion returns the hash of the version that other owners need not send, or 0 (E17).
func (g *getOp) knownVersion(fallback bool) uint64 {
	if fallback || g.needsWholeObjects() {
		return 0
	}
	return g.known.Hash()
}

// needsWholeObjects reports whether the read is that of a delete which may be a retry. Owners with the same version may
// remember different request ids, and it must find its own (E16b).
func (g *getOp) needsWholeObjects() bool {
	return g.req.Op == protocol.OpDelete && g.req.Idempotent && !plant.Is(plant.SameHidesRetry)
}

// readOwn reads this store's copy, which counts only once it is durable.
func (g *getOp) readOwn(fallback bool) {
	o, seq, why := g.c.replicaRead(g.plan.partition, g.plan.bucket, g.key, fallback, 0)
	g.own = o
	g.known = cmp.Or(g.known, o)
	g.c.Turns.Observe(o.Size()) // record the size before more reads are admitted
	switch {
	case why != quorum.ReasonNone:
		g.tally.Fail(g.c.Self(), why)
	case seq > g.c.Durable() && !plant.Is(plant.OwnReadBeforeSync):
		g.c.AwaitSync(seq, g.id)
	default:
		g.tally.Reply(g.c.Self(), o)
	}
}

func (g *getOp) Activity() string { return "reads" }

func (g *getOp) OnDurable() {
	switch {
	case g.repair == nil:
		g.tally.Reply(g.c.Self(), g.own)
	case g.repairAt != 0 && g.repairAt <= g.c.Durable(): // the write-back is durable, not just the copy read earlier
		g.repair.Ack(g.c.Self(), hashring.SID{})
	}
	g.pump()
}

func (g *getOp) OnMessage(m step.Message) {
	switch m := m.(type) {
	case *step.ReadReply:
		g.onReadReply(m)
		g.nearCopyEnded(m.From)
	case *step.WriteAck:
		if g.repair == nil {
			return
		}
		g.onRepairAck(m)
	default:
		return
	}
	g.pump()
}

func (g *getOp) onReadReply(m *step.ReadReply) {
	if m.Reason != quorum.ReasonNone {
		g.tally.Fail(m.From, m.Reason)
		return
	}
	g.newestRing = max(g.newestRing, m.RingVersion)
	if m.From != g.spare { // the spare was asked later, so its latency is unknown
		g.c.hedger.observe(m.From, g.c.Mono()-g.started)
	}
	if m.Same {
		g.tally.Reply(m.From, g.known)
	} else {
		g.known = cmp.Or(g.known, m.Object)
		g.tally.Reply(m.From, m.Object)
	}
}

func (g *getOp) onRepairAck(m *step.WriteAck) {
	if m.Reason != quorum.ReasonNone {
		g.repair.Fail(m.From, hashring.SID{}, m.Reason)
		return
	}
	g.repair.Ack(m.From, hashring.SID{})
}

func (g *getOp) OnDown(store hashring.SID) {
	g.tally.Fail(store, quorum.ReasonUnreachable)
	g.nearCopyEnded(store)
	if g.repair != nil {
		g.repair.Fail(store, hashring.SID{}, quorum.ReasonUnreachable)
	}
	g.pump()
}

func (g *getOp) OnTimer(k kernel.TimerKind) {
	switch k {
	case kernel.TimerOver:
		g.askFarOwners()
	case kernel.TimerHedge:
		if g.repair == nil {
			g.hedge()
		}
	case kernel.TimerLate:
		if g.repair != nil {
			return
		}
		for _, s := range g.tally.Waiting() {
			if s != g.c.Self() {
				g.c.Peers.Suspect(s)
				g.tally.More()
			}
		}
		g.c.SetTimer(g.c.Mono()+g.c.lateAfter(g.c.Turns.ValueSize()), g.id, kernel.TimerRetry)
		g.pump()
	case kernel.TimerRetry: // a large reply is dropped when its outbox is full
		if g.repair == nil && !g.stalled {
			g.c.SetTimer(2*g.c.Mono()-g.started, g.id, kernel.TimerRetry)
			g.tally.Again(g.c.Self())
			g.pump()
		}
	case kernel.TimerDeadline:
		if plant.Is(plant.DeadlineForgotten) {
			return
		}
		g.finish(g.timeoutCode())
	}
}

func (g *getOp) timeoutCode() protocol.Code {
	switch {
	case g.tally.Stale():
		return protocol.StaleReplica
	case g.stalled:
		return protocol.QuorumUnavailable
	}
	return protocol.ReadQuorumTimeout
}

func (g *getOp) TimeoutReply() *step.Reply { return g.reply(g.timeoutCode()) }

// hedge asks one more store because a reply is slow.
func (g *getOp) hedge() {
	waiting := g.waiting()
	for _, s := range waiting {
		if s != g.c.Self() {
			g.c.hedger.observe(s, g.c.Mono()-g.started+1) // a lower bound: the read may end before s replies
		}
	}
	if len(waiting) == 0 || !g.c.hedger.spend() {
		return
	}
	g.hedged = true
	if g.tally.More() {
		g.c.Stats().Hedges++
	}
	g.pump()
}

// waiting lists the stores that this read waits for; valid until the next call.
func (g *getOp) waiting() []hashring.SID {
	g.c.waiting = g.tally.AppendWaiting(g.c.waiting[:0])
	return g.c.waiting
}

func (g *getOp) settle() {
	if !g.c.Ops.Has(g.id) {
		return // already answered during pump
	}
	if g.repair != nil {
		switch g.repair.Verdict() {
		case quorum.Won:
			g.finish(protocol.OK)
		case quorum.Lost:
			g.lost(protocol.QuorumUnavailable, g.repair.Failures())
		}
		return
	}
	switch g.tally.Verdict() {
	case quorum.Won:
		g.won()
	case quorum.Lost:
		code := protocol.QuorumUnavailable
		if g.tally.Stale() {
			code = protocol.StaleReplica
		}
		g.lost(code, g.tally.Failures())
	}
}

// lost handles a read that cannot reach its quorum. If its plan was refused as stale, it is planned again.
// If late stores could complete the quorum, all stores are asked again.
func (g *getOp) lost(code protocol.Code, failed []quorum.Failure) {
	switch {
	case g.stalled:
	case refusedAsStale(failed):
		g.stalled = true
		g.c.stall(g, g.id, &g.plan)
	case !g.patient && g.c.patienceHelps(&g.plan, failed):
		g.c.Ops.Remove(g.id)
		g.patient = true
		g.hedged = false
		g.spare = hashring.SID{}
		g.repair = nil
		g.gather()
	default:
		g.finish(code)
	}
}

// won joins the replies and sends the result to stale replicas. A strict read waits until a write quorum
// has it.
func (g *getOp) won() {
	if g.c.Ring().Purge(g.plan.partition).Generation != g.round {
		// A reply from before the purge may hold a deleted value, and a reply from after it no longer has
		// the tombstone (E6).
		g.c.Stats().Replans++
		g.replan()
		return
	}
	if g.strict && g.newestRing > g.c.Ring().Version { // the newer ring may contain such a purge
		if !g.stalled {
			g.stalled = true
			g.c.wait(stalled{g.id, &g.plan, g.newestRing})
		}
		return
	}
	g.object = g.tally.Object()
	g.object = g.c.Records.Resolve(g.plan.bucket, g.object)
	behind := g.tally.Behind(g.object)
	if len(behind) == 0 {
		g.finish(protocol.OK)
		return
	}
	g.c.Stats().ReadRepairs += uint64(len(behind))
	if !g.strict || plant.Is(plant.NoWriteBack) {
		for _, s := range behind {
			g.repairOne(s, 0)
		}
		for i, role := range g.plan.roles { // stores being filled get every repair too
			if (role == hashring.Building || role == hashring.Joining) && g.c.Peers.Reachable(g.plan.owners[i]) {
				g.repairOne(g.plan.owners[i], 0)
			}
		}
		g.finish(protocol.OK)
		return
	}
	n := len(g.plan.filled)
	policy := quorum.Policy{N: n, Need: min(n, max(g.plan.write, g.plan.bucket.W)), Joint: g.plan.joint, Leaving: g.plan.leaving}
	g.repair = quorum.NewPut(policy, g.plan.owners, g.plan.roles, nil, g.c.askable(g.patient))
	for _, s := range g.tally.UpToDate(g.object) {
		g.repair.Ack(s, hashring.SID{})
	}
	for _, s := range g.repair.Waiting() {
		g.repairOne(s, g.id)
	}
	g.settle()
}

// repairOne sends the joined object to one owner. An id of 0 requests no ack.
func (g *getOp) repairOne(s hashring.SID, id uint64) {
	if s != g.c.Self() {
		g.c.Send(&step.Write{
			Header: step.Header{To: s, ID: id, Partition: g.plan.partition},
			Bucket: g.plan.bucket.ID,
			Key:    g.key,
			Hash:   g.plan.hash,
			Object: g.object,
		})
		return
	}
	seq, why := g.c.Records.Merge(g.plan.partition, g.plan.bucket, g.key, g.plan.hash, g.object)
	switch {
	case id == 0:
	case why != quorum.ReasonNone:
		g.repair.Fail(s, hashring.SID{}, why)
	case seq <= g.c.Durable():
		g.repair.Ack(s, hashring.SID{})
	default:
		g.repairAt = seq
		g.c.AwaitSync(seq, g.id)
	}
}

func (g *getOp) finish(code protocol.Code) {
	if code == protocol.OK && len(g.plan.missing) > 0 && !g.object.IsLive(g.c.Now().Cluster.EarliestMS) {
		code = protocol.QuorumUnavailable // the absent store may still hold the key
	}
	g.c.Ops.Remove(g.id)
	if g.done == nil {
		g.c.Answer(g.origin, g.reply(code))
		return
	}
	g.done(g, code)
}

// reply builds the answer to a client's read.
func (g *getOp) reply(code protocol.Code) *step.Reply {
	if code == protocol.OK {
		r := g.c.readReply(&g.plan, g.object)
		r.Receipt = g.receipt()
		r.Failed = g.tally.Failures()
		return r
	}
	r := &step.Reply{
		Code:       code,
		Partition:  g.plan.partition,
		Receipt:    g.receipt(),
		Failed:     g.tally.Failures(),
		RetryAfter: kernel.RetryAfter,
	}
	switch {
	case len(g.plan.missing) > 0:
		r.Detail = g.c.missing(&g.plan).Error()
	case code == protocol.ReadQuorumTimeout:
		r.Detail = kernel.DetailReadTimeout
	case code == protocol.StaleReplica:
		r.Detail = "no replica that answered has what Quorate-Read-After asks for"
	default:
		r.Detail = "too few eligible replicas can be reached"
	}
	return r
}

func (g *getOp) receipt() protocol.Receipt {
	receipt := g.tally.Receipt()
	receipt.Zones = g.c.CountZones(g.tally.AppendReplied)
	return receipt
}

// readReply builds the reply for object o at the current time.
func (c *Requests) readReply(pl *plan, o *version.Object) *step.Reply {
	r := &step.Reply{Code: protocol.OK, Object: o, Partition: pl.partition}
	if !o.IsLive(c.Now().Cluster.EarliestMS) {
		r.Code = protocol.KeyNotFound
		r.Detail = "the key does not exist"
	}
	r.Context = seenOf(pl, o)
	return r
}

// seenOf returns the context of a client that has seen o. If o is nil, the context covers nothing.
func seenOf(pl *plan, o *version.Object) version.Context {
	if o == nil {
		return contextOf(pl, 0, nil)
	}
	seen := contextOf(pl, o.MaxHLC(), o.Context)
	seen.Counter = o.Counter()
	return seen
}

// readThenWrite handles a delete without a context. It deletes what R owners hold, and writes nothing if
// they hold nothing, unless it has an Idempotency-Key: its retry must not delete what is written next (E16b).
// In a last-write-wins bucket it writes too, because it must win over an earlier write that its read has missed (E9).
// A restore that merges does the opposite: it writes nothing if they hold a value.
// The client's node does the read, so that a forwarded write can always be minted immediately (late.go).
func (c *Requests) readThenWrite(to kernel.Origin, r *step.Request, pl plan) {
	policy, err := c.readPolicy(&pl, r)
	if err == nil {
		_, err = c.writePolicy(&pl, r)
	}
	if err != nil {
		c.impossible(to, r, &pl, err)
		return
	}
	c.read(to, r, pl, policy, (*getOp).writeAfterRead)
}

// writeAfterRead continues readThenWrite once its read has ended.
func (g *getOp) writeAfterRead(code protocol.Code) {
	c := g.c
	if code != protocol.OK {
		reply := g.reply(code)
		reply.Outcome = protocol.NotApplied
		if code == protocol.ReadQuorumTimeout {
			reply.Code = protocol.QuorumUnavailable
		}
		c.Answer(g.origin, reply)
		return
	}
	if g.leavesNothingToWrite() {
		reply := g.reply(protocol.OK)
		reply.Code = protocol.OK
		reply.Detail = ""
		reply.Outcome = protocol.Applied
		reply.NothingWritten = true
		c.Answer(g.origin, reply)
		return
	}

	write := *g.req
	write.HasContext = true
	write.ReadFirst = true
	write.Context = seenOf(&g.plan, g.object) // with its stamp, so that the tombstone is newer than what it deletes (E9)
	write.Timeout = c.TimeLeft(g.deadline)
	if _, retry := earlierAttempt(g.req, g.object); retry { // the coordinator may not have been among those that were read
		write.Earlier = g.object
	}
	if c.outdated(&g.plan) { // this store may no longer be an owner
		c.route(g.origin, &write)
		return
	}
	c.beginWrite(g.origin, &write, g.plan)
}

// leavesNothingToWrite reports whether the read has found a key that a restore must keep, or none for a delete.
func (g *getOp) leavesNothingToWrite() bool {
	r := g.req
	if r.Restore != nil {
		return g.object.IsLive(g.c.Now().Cluster.EarliestMS)
	}
	lastWriteWins := g.plan.bucket.Conflict == hashring.LWW && !step.IsStripe(r.Key)
	return g.object == nil && !r.Idempotent && !lastWriteWins
}

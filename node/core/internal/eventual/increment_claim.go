package eventual

import (
	"container/heap"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// Why an increment with a request id is counted once (E14b).
//
// A process counts an id only if it has claimed the id's timestamp for that counter: it wrote the claim to
// a majority, then read a majority, and found no other process's claim that reaches as high. Of two
// processes that do this for one timestamp, at least one reads the other's claim. The process that counts
// an id remembers it, so it recognizes a retry. Every other process refuses the retry.

const (
	// claimAhead is how far a busy counter claims beyond the ids at hand. It saves most claims. If the
	// process dies, ids in that span cannot be counted by anyone.
	claimAhead = 100 * time.Millisecond
	// idAhead limits how far a timestamp may be ahead of cluster time, and with that how long one client's
	// wrong clock can keep the next process from counting other clients' ids.
	idAhead = 10 * time.Second
	// maxIDs limits the ids that a shard remembers, to about 20 MiB.
	maxIDs = 1 << 17
	// maxGrants limits the counters whose claims a shard remembers. Forgetting one costs only a new claim.
	maxGrants = 4096
)

// claims is what a shard knows about the request ids of increments.
type claims struct {
	holder  uint64 // this shard's name in claims; drawn at first use
	grants  map[counterKey]grant
	running map[counterKey]*claimRun

	ids       map[countedID]*countedAs
	byStamp   idHeap
	forgotten int64 // the highest timestamp of an id that was dropped
}

type counterKey struct {
	bucket hashring.BucketID
	key    string
}

// grant is the span of timestamps (after, upTo] that no other process can count.
type grant struct{ after, upTo int64 }

type countedID struct {
	id     strong.RequestID
	bucket hashring.BucketID
	hash   uint64 // of the key
}

type countedAs struct {
	countedID
	delta int64
	dot   version.Dot
}

// idHeap has the lowest timestamp on top, so that one client's fast clock cannot expire the others' ids.
type idHeap []*countedAs

func (h idHeap) Len() int           { return len(h) }
func (h idHeap) Less(i, j int) bool { return h[i].id.StampMS < h[j].id.StampMS }
func (h idHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *idHeap) Push(x any)        { *h = append(*h, x.(*countedAs)) }
func (h *idHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

func newClaims() claims {
	return claims{grants: map[counterKey]grant{}, running: map[counterKey]*claimRun{}, ids: map[countedID]*countedAs{}}
}

// counted returns how this process has counted an increment before, or nil.
func (m *claims) counted(pl *plan, r *step.Request) *countedAs {
	return m.ids[countedID{r.StrongID, pl.bucket.ID, pl.hash}]
}

func (m *claims) remember(pl *plan, r *step.Request, dot version.Dot) {
	if !identified(r) {
		return
	}
	as := &countedAs{countedID{r.StrongID, pl.bucket.ID, pl.hash}, r.Delta, dot}
	m.ids[as.countedID] = as
	heap.Push(&m.byStamp, as)
	if len(m.byStamp) > maxIDs {
		oldest := heap.Pop(&m.byStamp).(*countedAs)
		delete(m.ids, oldest.countedID)
		m.forgotten = max(m.forgotten, oldest.id.StampMS)
	}
}

// beginIncrement starts a client's increment. Those with an id all go to the first owner that can be
// reached, so that the owners do not take each other's claims.
func (c *Requests) beginIncrement(to kernel.Origin, r *step.Request, pl plan) {
	switch first := c.Peers.Pick(pl.filled); {
	case !identified(r):
		c.beginWrite(to, r, pl)
	case pl.leads(c.Self()) && pl.filled[first] == c.Self():
		c.countOnce(to, r, pl)
	default:
		c.startForward(to, r, pl)
	}
}

// countOnce coordinates an increment with an id at a full owner.
func (c *Requests) countOnce(to kernel.Origin, r *step.Request, pl plan) {
	local, _, err := c.Records.Summary(pl.partition, pl.bucket.ID, r.Key)
	if err != nil {
		c.cannotMint(to, r, &pl)
		return
	}
	m, stamp := &c.claims, r.StrongID.StampMS
	for m.holder == 0 {
		m.holder = c.Config().Rand.Uint64()
	}
	before, g := m.counted(&pl, r), m.grants[counterKey{pl.bucket.ID, string(r.Key)}]
	switch {
	case before != nil && before.delta != r.Delta:
		c.Refuse(to, r, pl.partition, protocol.IdempotencyMismatch, "the request id was used for another request")
	case before != nil && local != nil && local.Context.Covers(before.dot):
		c.coordinateWrite(to, r, pl, true)
	case before != nil, stamp <= max(m.forgotten, g.after):
		c.cannotCount(to, r, pl)
	case stamp <= g.upTo, plant.Is(plant.CounterUnclaimed):
		c.coordinateWrite(to, r, pl, true)
	case stamp <= local.Counter().ClaimedByOthers(m.holder):
		c.cannotCount(to, r, pl)
	case stamp > c.Now().Cluster.LatestMS+idAhead.Milliseconds():
		c.Refuse(to, r, pl.partition, protocol.InvalidArgument, "the request id's time is more than "+idAhead.String()+" in the future")
	default:
		c.awaitClaim(to, r, pl, local)
	}
}

// cannotCount passes on an increment that another process may have counted.
func (c *Requests) cannotCount(to kernel.Origin, r *step.Request, pl plan) {
	if !to.IsPeer() {
		c.startForward(to, r, pl)
		return
	}
	c.Answer(to, &step.Reply{
		Code:      protocol.IdempotencyExpired,
		Outcome:   protocol.Unknown,
		Partition: pl.partition,
		Detail:    "no owner can tell whether this request id was counted: it is too old, or the process that may have counted it is gone",
	})
}

// claimRun is a claim in progress: its write, then its read.
type claimRun struct {
	c       *Requests
	plan    plan
	req     *step.Request
	waiting []*claimWaiter
}

// claimWaiter is an increment that waits for a claim.
type claimWaiter struct {
	c         *Requests
	id        uint64
	origin    kernel.Origin
	req       *step.Request
	partition uint32
	deadline  time.Duration
}

// awaitClaim holds an increment until a claim has ended, and starts one if none is running.
func (c *Requests) awaitClaim(to kernel.Origin, r *step.Request, pl plan, local *version.Object) {
	if code, why := c.checkCounter(&pl, r, local); code != protocol.OK { // a refused increment leaves no claim behind
		c.Refuse(to, r, pl.partition, code, why)
		return
	}
	w := &claimWaiter{c: c, origin: to, req: r, partition: pl.partition, deadline: c.DeadlineOf(r)}
	w.id = c.Ops.Add(w)
	c.SetTimer(w.deadline, w.id, kernel.TimerDeadline)
	key := counterKey{pl.bucket.ID, string(r.Key)}
	if run := c.claims.running[key]; run != nil {
		run.waiting = append(run.waiting, w)
		return
	}
	run := &claimRun{c: c, plan: pl, waiting: []*claimWaiter{w}}
	run.req = &step.Request{
		Request: protocol.Request{
			Op:      opClaim,
			Bucket:  r.Bucket,
			Key:     r.Key,
			W:       protocol.Count(pl.write),
			Sloppy:  protocol.No,
			Timeout: max(r.Timeout, c.DefaultTimeout()),
		},
	}
	run.req.StrongID.StampMS = max(r.StrongID.StampMS, to.ClaimUpToMS)
	c.claims.running[key] = run
	c.coordinateWrite(kernel.FromShard(run.written), run.req, pl, true)
}

func (run *claimRun) written(reply *step.Reply) {
	if reply.Code != protocol.OK || run.c.outdated(&run.plan) {
		run.end(reply)
		return
	}
	r, pl := run.req, run.plan
	run.c.startGet(kernel.FromShard(run.end), &step.Request{
		Request: protocol.Request{
			Op:      protocol.OpGet,
			Bucket:  r.Bucket,
			Key:     r.Key,
			R:       protocol.Count(max(pl.read, pl.write)),
			Sloppy:  protocol.No,
			Timeout: r.Timeout,
		},
	}, pl)
}

// end records what the claim has won and resumes the increments. If the owners have changed meanwhile,
// its quorums prove nothing, and the increments claim again.
func (run *claimRun) end(reply *step.Reply) {
	c, key := run.c, counterKey{run.plan.bucket.ID, string(run.req.Key)}
	delete(c.claims.running, key)
	failed := false
	switch {
	case c.outdated(&run.plan):
	case reply.Code == protocol.OK || reply.Code == protocol.KeyNotFound:
		if len(c.claims.grants) >= maxGrants {
			clear(c.claims.grants)
		}
		after := max(reply.Object.Counter().ClaimedByOthers(c.claims.holder), c.Records.ClaimsPurgedMS(run.plan.partition))
		c.claims.grants[key] = grant{after, run.req.StrongID.StampMS}
	default:
		failed = true
	}
	// The next claim must outlast its own round trips, or a busy counter would never stop claiming.
	ahead := c.Stretch(claimAhead, 8)
	var upTo int64
	for _, w := range run.waiting {
		upTo = max(upTo, w.req.StrongID.StampMS+ahead.Milliseconds())
	}
	for _, w := range run.waiting {
		if !c.Ops.Has(w.id) {
			continue // its deadline has passed
		}
		c.Ops.Remove(w.id)
		if failed {
			w.fail(reply)
		} else {
			w.origin.ClaimUpToMS = upTo
			w.resume(key.bucket)
		}
	}
}

func (w *claimWaiter) resume(id hashring.BucketID) {
	c, r := w.c, *w.req
	r.Timeout = c.TimeLeft(w.deadline)
	if bucket, ok := c.Ring().BucketByID(id); ok {
		if pl := c.plan(bucket, r.Key); pl.leads(c.Self()) {
			c.countOnce(w.origin, &r, pl)
			return
		}
	}
	if !w.origin.IsPeer() {
		c.route(w.origin, &r)
	} else {
		c.Decline(w.origin, w.partition, quorum.ReasonStaleEpoch)
	}
}

// fail refuses the increment because its claim has failed with the given reply.
func (w *claimWaiter) fail(claim *step.Reply) {
	reply := kernel.Refusal(w.req, w.partition, protocol.QuorumUnavailable,
		"an increment with an Idempotency-Key needs a majority of the key's owners")
	if claim.Code == protocol.Overloaded || claim.Code == protocol.InsufficientStorage || claim.Code == protocol.ClockSkew {
		reply = kernel.Refusal(w.req, w.partition, claim.Code, claim.Detail)
	}
	reply.Failed = claim.Failed
	w.c.Stats().Refused++
	w.c.Answer(w.origin, reply)
}

func (w *claimWaiter) OnTimer(kernel.TimerKind) {
	w.c.Ops.Remove(w.id)
	w.fail(&step.Reply{})
}

func (w *claimWaiter) OnMessage(step.Message) {}
func (w *claimWaiter) Activity() string       { return "increments that wait for a claim" }

func (w *claimWaiter) OnDurable()          {}
func (w *claimWaiter) OnDown(hashring.SID) {}

// identified reports whether r is an increment that can safely be sent more than once.
func identified(r *step.Request) bool { return r.Op == protocol.OpIncrement && !r.StrongID.IsZero() }

// sentOnce reports whether r is a write that must not be resent if a copy may have been applied.
func sentOnce(r *step.Request) bool {
	return r.Op == protocol.OpIncrement && r.StrongID.IsZero() && !plant.Is(plant.CounterResent)
}

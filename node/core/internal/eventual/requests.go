package eventual

import (
	"fmt"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
	"github.com/quoratedb/quorate/quorum/version"
)

// Convergence is what requests need of the shard's background work.
type Convergence interface {
	// IsBehind reports whether this store may lack acknowledged writes of a partition (E18).
	IsBehind(p uint32) bool
	// Hurry has a partition compared with another owner soon.
	Hurry(p uint32, peer hashring.SID)
	// Received returns a position in peer's history up to which this store has its changes, of the buckets with n owners in
	// a partition. They are in this store's history up to the stamp ours. theirs is zero if that is not known.
	Received(p uint32, n int, peer hashring.SID) (theirs step.HistoryPosition, ours uint64)
	// Refresh keeps what Received returns from growing old. Call it about once a second while that matters.
	Refresh(p uint32, n int, peer hashring.SID)
	// SweepHints starts evicting hints, which have outgrown their budget.
	SweepHints()
}

// Requests serves eventual buckets, both as coordinator and as replica.
type Requests struct {
	*kernel.Kernel
	route       func(kernel.Origin, *step.Request) // restarts a request, whose bucket may have another mode by now
	convergence Convergence

	fallbackOrder fallbackOrder
	echoes        map[hashring.SID]step.Echo // the last clock reading from each store
	kept          keptForwards
	hedger        hedger
	sparePuts     sparePuts
	held          []*sharedPut // their messages are not sent yet
	large         largeWrites
	claims        claims
	stalled       []stalled             // at most one per op
	missedSlice   map[hashring.SID]bool // stores that have let a backup's slice time out, and have sent none since

	order   []hashring.SID // scratch for readOrder
	waiting []hashring.SID // scratch for getOp.waiting
}

// NewRequests returns the component for a shard's eventual buckets. A client's request that must start again is
// passed to route.
func NewRequests(k *kernel.Kernel, route func(kernel.Origin, *step.Request), convergence Convergence) *Requests {
	return &Requests{
		Kernel:      k,
		route:       route,
		convergence: convergence,
		echoes:      map[hashring.SID]step.Echo{},
		hedger:      newHedger(k.Near.RoundTrip),
		claims:      newClaims(),
		missedSlice: map[hashring.SID]bool{},
	}
}

// Tick drops the late forwards whose repeat has not come.
func (c *Requests) Tick() { c.kept.expire(c.Mono()) }

// Pending describes the requests that wait outside their ops, for debugging a cluster that should be idle.
func (c *Requests) Pending() []string {
	if len(c.stalled)+len(c.held)+c.kept.bytes == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%d requests wait for a ring, %d shared writes are held, %d bytes of late forwards are kept",
		len(c.stalled), len(c.held), c.kept.bytes)}
}

// lateAfter returns how long an owner has to answer before a spare or a fallback is asked, if so many
// bytes must travel to it or from it.
func (c *Requests) lateAfter(bytes int) time.Duration {
	return c.Stretch(kernel.LateAfter, 3+distance.TripsToSend(bytes))
}

// ResetPeers refreshes the per-store state after a ring change.
func (c *Requests) ResetPeers() {
	c.fallbackOrder = fallbackOrder{near: &c.Near, clockwise: c.Ring().FallbackCache()}
	clear(c.echoes)
	c.hedger.forget(c.Ring())
}

// OnDistances must follow a change of the measured round trips.
func (c *Requests) OnDistances() { c.fallbackOrder.sorted = nil }

// OnForward coordinates a forwarded write. bucket is nil if it does not exist.
func (c *Requests) OnForward(m *step.Forward, bucket *hashring.Bucket) {
	to := kernel.FromPeer(m)
	to.Measure(c.Mono()) // a client is waiting, so its latency counts
	r := m.Request
	if m.Repeat {
		r = c.kept.take(forwardID{m.From, m.ID})
	}
	switch {
	case r == nil: // there was no room for it, so the forwarder must send it again
		c.Decline(to, m.Partition, quorum.ReasonLate)
	case r.Op == protocol.OpDelete && !r.HasContext: // the forwarder must first read what it deletes
		c.Decline(to, m.Partition, quorum.ReasonNotOwner)
	case bucket == nil || c.stale(&m.Header):
		c.Decline(to, m.Partition, quorum.ReasonStaleEpoch)
	case !identified(r) && c.late(m): // a late copy of an identified increment is no different from a retry (E14b)
		c.kept.keep(m, c.Mono(), c.Config().StagedBytes/keptShare)
		c.Decline(to, m.Partition, quorum.ReasonLate)
	case c.Ops.Len() >= kernel.MaxOps, c.Draining():
		c.Decline(to, m.Partition, quorum.ReasonOverloaded)
	default:
		pl := c.plan(bucket, r.Key)
		if !pl.leads(c.Self()) {
			c.Decline(to, m.Partition, c.notLeading(&pl))
			return
		}
		r.Timeout = m.Timeout
		if !c.KeyQueues.Enqueue(&to, r) {
			return
		}
		if identified(r) {
			c.countOnce(to, r, pl)
		} else {
			c.coordinateWrite(to, r, pl, true)
		}
	}
}

// notLeading returns the reason why this store cannot coordinate writes of a key.
func (c *Requests) notLeading(pl *plan) quorum.Reason {
	switch {
	case c.Excluded():
		return quorum.ReasonSuspect
	case pl.owns(c.Self()):
		return quorum.ReasonBuilding
	}
	return quorum.ReasonNotOwner
}

// Begin plans a client's request and dispatches it by kind.
func (c *Requests) Begin(to kernel.Origin, r *step.Request, bucket *hashring.Bucket) {
	pl := c.plan(bucket, r.Key)
	owner := pl.leads(c.Self())
	foreignContext := r.HasContext && !fits(&r.Context, &pl) || r.HasAfter && !fits(&r.After, &pl)
	switch {
	case foreignContext:
		c.Refuse(to, r, pl.partition, protocol.ContextInvalid, "the context belongs to another bucket or key")
	case needsStrongTTL(r):
		c.Refuse(to, r, pl.partition, protocol.NotSupported, "only a strong bucket can change or keep a key's ttl, or let a counter expire")
	case r.OwnerOnly && !owner:
		reply := kernel.Refusal(r, pl.partition, protocol.NotOwner, "this node does not own the key's partition")
		reply.Owners = pl.filled
		c.Answer(to, reply)
	case r.Op == protocol.OpGet:
		c.startGet(to, r, pl)
	case r.Op == protocol.OpIncrement:
		c.beginIncrement(to, r, pl)
	case r.Op == protocol.OpInspect:
		c.startInspect(to, r, pl)
	case r.Restore != nil:
		c.beginRestore(to, r, pl)
	case r.Op == protocol.OpDelete && !r.HasContext:
		c.readThenWrite(to, r, pl)
	default:
		c.beginWrite(to, r, pl)
	}
}

// beginWrite coordinates a write if this store is a full owner, and forwards it otherwise.
func (c *Requests) beginWrite(to kernel.Origin, r *step.Request, pl plan) {
	if pl.leads(c.Self()) {
		c.coordinateWrite(to, r, pl, true)
		return
	}
	c.startForward(to, r, pl)
}

// fits reports whether a context is one of the planned key.
func fits(context *version.Context, pl *plan) bool {
	return hashring.BucketID(context.Bucket) == pl.bucket.ID && context.KeyHash == pl.hash
}

// needsStrongTTL reports whether a request does something with a ttl that takes an order of the key's writes.
func needsStrongTTL(r *step.Request) bool {
	counterExpires := r.Op == protocol.OpIncrement && r.TTL != 0 && r.TTL != step.Forever
	return r.Op == protocol.OpExpire || r.TTL == step.KeepTTL || counterExpires
}

// stale reports whether m was planned under an older epoch of its partition.
func (c *Requests) stale(m *step.Header) bool {
	return m.Epoch < c.Ring().Partitions[m.Partition].PlanEpoch() && !plant.Is(plant.OldEpoch)
}

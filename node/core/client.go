package core

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
)

// requests serves eventual buckets, both as coordinator and as replica, and coordinates all listings.
type requests struct {
	*kernel
	route      func(origin, *step.Request) // restarts a request, whose bucket may have another mode by now
	overBudget func()                      // called when the hints exceed their budget
	behind     func(partition uint32) bool // whether this store may lack writes of an eventual partition
	hurry      func(uint32, hashring.SID)  // has a partition compared with another owner soon

	fallbackOrder  *hashring.FallbackCache    // derived from the ring
	echoes         map[hashring.SID]step.Echo // the last clock reading from each store
	contacts       map[hashring.SID]contact   // with the other owners of watched partitions
	kept           keptForwards
	hedger         hedger
	held           []*sharedPut // their messages are not sent yet
	claims         claims
	stalled        []stalled      // at most one per op
	order, waiting []hashring.SID // scratch for readOrder and getOp.waiting
}

// resetPeers refreshes the per-store state after a ring change.
func (c *requests) resetPeers() {
	c.fallbackOrder = c.ring.FallbackCache()
	clear(c.echoes)
	c.hedger.forget(c.ring)
}

// onForward coordinates a forwarded write. bucket is nil if it does not exist.
func (c *requests) onForward(m *step.Message, bucket *hashring.Bucket) {
	to := origin{from: m.From, id: m.ID, began: c.now.Mono} // a client is waiting, so its latency counts
	r := m.Request
	if isRepeat(m) {
		r = c.kept.take(forwardID{m.From, m.ID})
	}
	switch {
	case r == nil: // there was no room for it, so the forwarder must send it again
		c.decline(to, m.Partition, quorum.ReasonLate)
	case r.Op == protocol.OpDelete && !r.HasContext: // the forwarder must first read what it deletes
		c.decline(to, m.Partition, quorum.ReasonNotOwner)
	case bucket == nil || c.stale(m):
		c.decline(to, m.Partition, quorum.ReasonStaleEpoch)
	case c.late(m):
		c.kept.keep(m, c.now.Mono)
		c.decline(to, m.Partition, quorum.ReasonLate)
	case len(c.ops) >= MaxOps, c.draining:
		c.decline(to, m.Partition, quorum.ReasonOverloaded)
	default:
		pl := c.plan(bucket, r.Key)
		if !pl.leads(c.cfg.Self) {
			c.decline(to, m.Partition, c.notLeading(&pl))
			return
		}
		if r.Timeout = m.Timeout; !c.enqueue(&to, r) {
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
func (c *requests) notLeading(pl *plan) quorum.Reason {
	switch {
	case c.out:
		return quorum.ReasonSuspect
	case pl.owns(c.cfg.Self):
		return quorum.ReasonBuilding
	}
	return quorum.ReasonNotOwner
}

// begin plans a client's request and dispatches it by kind.
func (c *requests) begin(to origin, r *step.Request, bucket *hashring.Bucket) {
	pl := c.plan(bucket, r.Key)
	owner := pl.leads(c.cfg.Self)
	switch {
	case r.HasContext && !fits(r.Context.Bucket, r.Context.KeyHash, &pl), r.HasAfter && !fits(r.After.Bucket, r.After.KeyHash, &pl):
		c.refuse(to, r, pl.partition, protocol.ContextInvalid, "the context belongs to another bucket or key")
	case r.Context.Counter != nil && c.ring.Feature < hashring.FeatureHot: // older owners could not decode it
		c.refuse(to, r, pl.partition, protocol.ContextInvalid, "the context is a counter's, and this node does not know of counters in eventual buckets yet")
	case r.Op == protocol.OpExpire, r.TTL == step.KeepTTL, r.Op == protocol.OpIncrement && r.TTL != 0 && r.TTL != step.Forever:
		c.refuse(to, r, pl.partition, protocol.NotSupported, "only a strong bucket can change or keep a key's ttl, or let a counter expire")
	case r.OwnerOnly && !owner:
		reply := refusal(r, pl.partition, protocol.NotOwner, "this node does not own the key's partition")
		reply.Owners = pl.full
		c.answer(to, reply)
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
func (c *requests) beginWrite(to origin, r *step.Request, pl plan) {
	if pl.leads(c.cfg.Self) {
		c.coordinateWrite(to, r, pl, true)
		return
	}
	c.startForward(to, r, pl)
}

func fits(bucket, hash uint64, pl *plan) bool {
	return hashring.BucketID(bucket) == pl.bucket.ID && hash == pl.hash
}

// stale reports whether m was planned under an older epoch of its partition.
func (c *requests) stale(m *step.Message) bool {
	return m.Epoch < c.ring.Partitions[m.Partition].PlanEpoch() && !plant.Is(plant.OldEpoch)
}

// nextTurns starts the queued reads that fit the budget.
func (c *requests) nextTurns() {
	for q := &c.turns.waiting; q.len() > 0; q.pop() {
		t := *q.first()
		if c.ops[t.id] == nil {
			continue // its deadline has passed
		}
		p, ok := c.turns.take(t.keys)
		if !ok {
			return
		}
		delete(c.ops, t.id)
		t.origin.reserved = p
		c.restart(t.origin, t.req, t.deadline)
	}
}

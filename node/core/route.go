package core

import (
	"fmt"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/eventual"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/core/internal/strongdriver"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
)

// onClient handles a request from one of this node's ports.
func (c *Core) onClient(r *step.Request) {
	k := c.kernel
	to := kernel.FromClient(r)
	if setsPace(r) {
		to.Measure(k.Mono())
	}
	switch {
	case k.Draining():
		k.Refuse(to, r, 0, protocol.Draining, "this node is stopping")
	case !k.HasPartitions():
		k.Refuse(to, r, 0, protocol.Starting, "this node has just started and is not serving yet")
	case r.Op == protocol.OpWatch: // the port limits watches
		c.watches.OnPull(to, r)
	case c.inFlight() >= kernel.MaxOps:
		k.Refuse(to, r, 0, protocol.Overloaded, fmt.Sprintf("%d requests are in flight", c.inFlight()))
	default:
		c.admit(to, r)
	}
}

// setsPace reports whether background work must yield if the request is slow. A backup must not slow down for its
// own reads.
func setsPace(r *step.Request) bool {
	switch r.Op {
	case protocol.OpGet:
		return !r.Backup
	case protocol.OpPut, protocol.OpDelete, protocol.OpAtomic:
		return true
	}
	return false
}

// inFlight counts the operations that kernel.MaxOps limits.
func (c *Core) inFlight() int {
	return c.kernel.Ops.Len() - c.watches.Len() + c.strong.Running() + c.sharing.Readers()
}

// admit routes a client's request, unless it shares another's read, is throttled, or must wait for memory.
func (c *Core) admit(to kernel.Origin, r *step.Request) {
	if c.sharing.Take(to, r) {
		return
	}
	if !c.kernel.KeyQueues.Enqueue(&to, r) {
		return
	}
	if !c.kernel.Turns.Take(&to, r) {
		return
	}
	c.route(to, r)
}

// route passes a client's request to the component for its bucket's mode. Listings, scans and restores begin the same
// way in both modes. A request that starts again comes here too, since its bucket may have another mode by then.
func (c *Core) route(to kernel.Origin, r *step.Request) {
	k := c.kernel
	bucket, ok := k.Ring().Bucket(r.Bucket)
	switch {
	case !ok:
		k.Refuse(to, r, 0, protocol.BucketNotFound, "there is no such bucket")
	case r.Op == protocol.OpList:
		c.listings.Begin(to, r, bucket)
	case r.Op == protocol.OpScan:
		c.eventual.BeginScan(to, r, bucket)
	case r.Op == protocol.OpRestore:
		c.restores.Begin(to, r, bucket)
	case c.meantForAnotherBucket(r, bucket):
		k.Refuse(to, r, 0, protocol.QuorumUnavailable, "this node is learning that the bucket was created or replaced")
	case r.Op == protocol.OpAtomic:
		if code, why := strongdriver.CheckAtomic(r, bucket); code != protocol.OK {
			k.Refuse(to, r, 0, code, why)
			return
		}
		c.strong.Begin(to, r, bucket)
	case bucket.Mode == hashring.Strong:
		c.strong.Begin(to, r, bucket)
	default:
		c.eventual.Begin(to, r, bucket)
	}
}

// meantForAnotherBucket reports whether the port has used a ring in which the bucket of this name places keys
// otherwise, or is strong.
func (c *Core) meantForAnotherBucket(r *step.Request, bucket *hashring.Bucket) bool {
	if bucket.Mode != hashring.Strong && !r.If.IsZero() {
		return true
	}
	if bucket.Mode == hashring.Strong && r.Restore != nil {
		return true
	}
	return protocol.Tag(r.Key) != nil && !c.kernel.InShard(c.kernel.Ring().Locate(r.Bucket, r.Key))
}

// routeForward is like route, for a request that another node could not coordinate itself.
func (c *Core) routeForward(m *step.Forward) {
	bucket, ok := c.kernel.Ring().Bucket(m.Request.Bucket)
	switch {
	case !ok:
		c.eventual.OnForward(m, nil)
	case !c.meansSameBucket(m, bucket):
		c.kernel.Decline(kernel.FromPeer(m), m.Partition, quorum.ReasonStaleEpoch)
	case bucket.Mode == hashring.Strong:
		c.strong.OnForward(m, bucket)
	default:
		c.eventual.OnForward(m, bucket)
	}
}

// meansSameBucket reports whether the sender of a forward means this bucket. An earlier one of the same name may have
// had another mode, or other tags.
func (c *Core) meansSameBucket(m *step.Forward, bucket *hashring.Bucket) bool {
	r := m.Request
	if kernel.PredatesBucket(m, bucket.ID) {
		return false
	}
	if bucket.Mode == hashring.Strong && (m.Repeat || r.Restore != nil) {
		return false // it lacks its value, so it must not pass for a write
	}
	if r.Op == protocol.OpAtomic {
		if code, _ := strongdriver.CheckAtomic(r, bucket); code != protocol.OK {
			return false
		}
	}
	return protocol.Tag(r.Key) == nil || c.kernel.Ring().Locate(r.Bucket, r.Key) == m.Partition
}

// onMessage checks the header that all messages share, then routes the message.
func (c *Core) onMessage(m step.Message) {
	h := m.Head()
	k := c.kernel
	c.control.MarkHeard(h.From)
	c.strong.OnHeard(h.From)
	c.converge.OnHeard(h.From)
	c.control.NoteRingOf(m)
	switch m := m.(type) {
	case *step.StrongParcel:
		c.strong.OnParcel(m)
		return
	case *step.Beats:
		c.strong.OnBeats(m)
		return
	}
	switch {
	case m.Kind().IsReply():
		if o := k.Ops.Get(h.ID); o != nil {
			o.OnMessage(m)
		}
	case !k.HasPartitions() || c.control.IsAhead(m):
		k.Park(m)
	case int(h.Partition) < len(k.Ring().Partitions):
		c.dispatch(m)
	}
}

// dispatch passes a request of another shard, whose ring is no newer in what matters, to its component.
func (c *Core) dispatch(m step.Message) {
	switch m := m.(type) {
	case *step.Write:
		c.eventual.OnWrite(m)
	case *step.Hint:
		c.eventual.OnHint(m)
	case *step.Read:
		c.eventual.OnRead(m)
	case *step.Forward:
		c.routeForward(m)
	case *step.Scan:
		if c.kernel.Ring().IsStrong(m.Bucket) {
			c.strong.OnScan(m)
		} else {
			c.eventual.OnScan(m)
		}
	case *step.SliceRead:
		if c.kernel.Ring().IsStrong(m.Bucket) {
			c.strong.OnSlice(m)
		} else {
			c.eventual.OnSlice(m)
		}
	case *step.Replay:
		c.replayer.OnQuestion(m)
	case *step.ReplayReply:
		c.replayer.OnReply(m)
	case *step.RestoreRows:
		c.restores.OnRows(m)
	case *step.WriteRows:
		c.eventual.OnWriteRows(m)
	case *step.Poll:
		c.routePoll(m)
	case *step.RoundAsk:
		c.purge.OnAsk(m)
	case *step.RoundAnswer:
		c.purge.OnAnswer(m)
	case *step.Copy:
		c.copier.OnMessage(m)
	default:
		c.converge.OnMessage(m)
	}
}

// routePoll separates the pings between owners from the polls of watches.
func (c *Core) routePoll(m *step.Poll) {
	switch m.Purpose {
	case step.PollPing:
		c.sources.OnPing(m)
	case step.PollPong, step.PollPongLowSpace:
		c.sources.OnPong(m)
	default:
		c.control.OnPoll(m)
	}
}

// servePolls passes the polls that are due to the component for their bucket's mode, and reports whether there
// were any.
func (c *Core) servePolls() bool {
	due := c.control.TakeDuePolls()
	if len(due) == 0 {
		return false
	}
	followers := eventual.Followers{}
	for _, q := range due {
		if c.kernel.Ring().IsStrong(q.Bucket) {
			c.strong.ServePoll(q)
		} else {
			c.sources.ServePoll(q, followers)
		}
	}
	return true
}

package core

import (
	"fmt"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum"
)

// onClient handles a request from one of this node's front ends.
func (c *Core) onClient(r *step.Request) {
	to := origin{waiter: r.Waiter, req: r}
	if r.Op == protocol.OpGet && !r.Backup || r.Op == protocol.OpPut || r.Op == protocol.OpDelete || r.Op == protocol.OpAtomic { // a backup must not slow down for its own reads
		to.began = c.now.Mono
	}
	switch {
	case c.draining:
		c.refuse(to, r, 0, protocol.Draining, "this node is stopping")
	case c.ring == nil || !c.ring.HasRing():
		c.refuse(to, r, 0, protocol.Starting, "this node has just started and is not serving yet")
	case r.Op == protocol.OpWatch: // the front end limits watches
		c.watches.onPull(to, r)
	case c.inFlight() >= MaxOps:
		c.refuse(to, r, 0, protocol.Overloaded, fmt.Sprintf("%d requests are in flight", c.inFlight()))
	case c.sharer.take(to, r):
	case c.enqueue(&to, r) && c.takeTurn(&to, r):
		c.route(to, r)
	}
}

// route passes a client's request to the component for its bucket's mode. Listings and scans work the same way
// in both modes.
func (c *Core) route(to origin, r *step.Request) {
	switch bucket, ok := c.ring.Bucket(r.Bucket); {
	case !ok:
		c.refuse(to, r, 0, protocol.BucketNotFound, "there is no such bucket")
	case r.Op == protocol.OpList:
		c.requests.startList(to, r, bucket)
	case r.Op == protocol.OpScan:
		c.requests.startScan(to, r, bucket)
	case protocol.Tag(r.Key) != nil && int(c.ring.Locate(r.Bucket, r.Key))%c.cfg.Shards != c.cfg.Shard,
		bucket.Mode != hashring.Strong && !r.If.IsZero():
		// The front end has used a ring in which the bucket places keys otherwise, or is strong.
		c.refuse(to, r, 0, protocol.QuorumUnavailable, "this node is learning that the bucket was created or replaced")
	case r.Op == protocol.OpAtomic:
		if code, why := checkAtomic(r, bucket); code != protocol.OK {
			c.refuse(to, r, 0, code, why)
			return
		}
		c.strong.begin(to, r, bucket)
	case bucket.Mode == hashring.Strong:
		c.strong.begin(to, r, bucket)
	default:
		c.requests.begin(to, r, bucket)
	}
}

// routeForward is like route, for a request that another node could not coordinate itself.
func (c *Core) routeForward(m *step.Message) {
	switch bucket, ok := c.ring.Bucket(m.Request.Bucket); {
	case ok && predatesBucket(m, bucket.ID), // the earlier bucket may have had another mode
		ok && !c.placesAlike(m, bucket),
		ok && bucket.Mode == hashring.Strong && isRepeat(m): // it lacks its value, so it must not pass for a write
		c.decline(origin{from: m.From, id: m.ID}, m.Partition, quorum.ReasonStaleEpoch)
	case ok && bucket.Mode == hashring.Strong:
		c.strong.onForward(m, bucket)
	default:
		c.requests.onForward(m, bucket)
	}
}

// placesAlike reports whether the sender of a forward knows the bucket's tags as this node does. If not, the
// two mean different buckets of one name.
func (c *Core) placesAlike(m *step.Message, bucket *hashring.Bucket) bool {
	r := m.Request
	if r.Op == protocol.OpAtomic {
		if code, _ := checkAtomic(r, bucket); code != protocol.OK {
			return false
		}
	}
	return protocol.Tag(r.Key) == nil || c.ring.Locate(r.Bucket, r.Key) == m.Partition
}

// onMessage checks the header that all messages share, then routes the message.
func (c *Core) onMessage(m *step.Message) {
	delete(c.suspects, m.From)
	delete(c.strong.downs, m.From)
	c.lag.onHeard(m.From)
	if c.ring == nil || m.RingVersion > c.ring.Version {
		c.newestRing = max(c.newestRing, m.RingVersion)
		c.wantRing(m.RingVersion, m.From)
	}
	switch m.Kind {
	case step.MsgStrong:
		c.strong.onMessage(m)
		return
	case step.MsgBeats:
		c.strong.onBeats(m)
		return
	}
	if m.Kind.IsReply() {
		if o := c.ops[m.ID]; o != nil {
			o.onMessage(m)
		}
		return
	}
	if c.ring == nil || !c.ring.HasRing() || c.ahead(m) {
		c.park(m)
		return
	}
	if int(m.Partition) >= len(c.ring.Partitions) {
		return
	}
	c.dispatch(m)
}

// routePoll separates the pings between owners from the polls of watches.
func (c *Core) routePoll(m *step.Message) {
	switch m.Poll {
	case step.PollPing:
		c.requests.onPing(m)
	case step.PollPong, step.PollPongLowSpace:
		c.requests.onPong(m)
	default:
		c.onPoll(m)
	}
}

// servePolls passes the polls that are due to the component for their bucket's mode, and reports whether there
// were any.
func (c *Core) servePolls() bool {
	due := c.feeds.due
	if len(due) == 0 {
		return false
	}
	c.feeds.due = nil
	reads := changeReads{}
	for _, q := range due {
		if c.ring.IsStrong(q.bucket) {
			c.strong.servePoll(q)
		} else if q.kind != step.PollRetain {
			c.requests.servePoll(q, reads)
		}
	}
	return true
}

func (c *Core) dispatch(m *step.Message) {
	switch m.Kind {
	case step.MsgWrite:
		c.requests.onWrite(m)
	case step.MsgHint:
		c.requests.onHint(m)
	case step.MsgRead:
		c.requests.onRead(m)
	case step.MsgForward:
		c.routeForward(m)
	case step.MsgScan:
		if b, ok := c.ring.BucketByID(m.Bucket); ok && b.Mode == hashring.Strong {
			c.strong.onScan(m)
		} else {
			c.requests.onScan(m)
		}
	case step.MsgSlice:
		if c.ring.IsStrong(m.Bucket) {
			c.strong.onSlice(m)
		} else {
			c.requests.onSlice(m)
		}
	case step.MsgPoll:
		c.routePoll(m)
	case step.MsgHintNotice:
		c.handoff.onHintNotice(m)
	case step.MsgHintPull:
		c.handoff.onHintPull(m)
	case step.MsgHintDone:
		c.handoff.onHintDone(m)
	case step.MsgExchange:
		c.repair.onExchange(m)
	case step.MsgRoundAsk:
		c.purge.onRoundAsk(m)
	case step.MsgRoundAnswer:
		c.purge.onRoundAnswer(m)
	case step.MsgMark:
		c.handoff.onMark(m)
	case step.MsgMarkMet:
		c.handoff.onMarkMet(m)
	}
}

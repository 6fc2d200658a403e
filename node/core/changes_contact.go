package core

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum"
)

// An empty journal means either that nothing was written, or that the writes do not reach this store. So the source of
// an eventual partition serves polls only while a majority of the owners answers its pings (N7).
//
// Gossip's view would not do: it calls a store alive that any node can reach. A read in each watched partition would,
// but costs thousands of messages a second. A ping speaks for all the partitions that a shard shares with a store.

// confirmFor is how long a poll may wait for the answers to pings. It is refused at the next tick after that.
const confirmFor = time.Second

// contact is what a shard knows from its pings to one store. The times are those at which pings were sent; 0: none.
type contact struct {
	pinged   time.Duration // the newest
	answered time.Duration // the newest that was answered
	waiting  time.Duration // the first since the last answer
	lowSpace bool          // the store refuses writes (D3)
}

// silent reports whether a ping has gone unanswered for contactFor.
func (k contact) silent(now time.Duration) bool { return k.waiting != 0 && now >= k.waiting+contactFor }

// ownersHeard is a partition's owners, as their answers to pings show them. The counts include this store.
type ownersHeard struct {
	need     int  // for a strict read
	answered int  // those that have answered in time
	possible int  // those, and the ones that still may
	hasRoom  bool // another owner that has answered accepts writes
}

// hearOwners counts the owners that have answered a ping sent at since or later. It pings the ones that have not been
// sent such a ping yet.
func (c *requests) hearOwners(bucket *hashring.Bucket, p uint32, since time.Duration) ownersHeard {
	n := c.ring.Counted(bucket, p)
	heard := ownersHeard{answered: 1, possible: 1}
	heard.need, _ = c.ring.Quorum(p, n)
	for _, s := range c.ring.Full(p, n) {
		if s == c.cfg.Self {
			continue
		}
		known := c.ping(s, p, since)
		switch {
		case known.answered != 0 && known.answered >= since:
			heard.answered++
			heard.possible++
			heard.hasRoom = heard.hasRoom || !known.lowSpace
		case c.notGone(s) && !known.silent(c.now.Mono):
			heard.possible++
		}
	}
	return heard
}

// ping pings a store, unless that was done at since or later. The partition routes the answer back to this shard.
func (c *requests) ping(s hashring.SID, p uint32, since time.Duration) contact {
	known, now := c.contacts[s], max(c.now.Mono, 1)
	if known.pinged != 0 && known.pinged >= since {
		return known
	}
	if known.waiting == 0 {
		known.waiting = now
	}
	known.pinged = now
	c.contacts[s] = known
	c.send(&step.Message{Kind: step.MsgPoll, To: s, ID: c.cfg.Boot, Gen: uint64(now), Partition: p, Poll: step.PollPing, Position: &step.Position{}})
	return known
}

// onPing answers if this store could answer a read.
func (c *requests) onPing(m *step.Message) {
	if c.out || !c.confirmed {
		return
	}
	pong := &step.Message{Kind: step.MsgPoll, To: m.From, ID: m.ID, Gen: m.Gen, Partition: m.Partition, Poll: step.PollPong, Position: &step.Position{}}
	if c.lowSpace {
		pong.Poll = step.PollPongLowSpace
	}
	c.send(pong)
}

// onPong records an answer, and serves the polls that have waited for one.
func (c *requests) onPong(m *step.Message) {
	known, sent := c.contacts[m.From], time.Duration(m.Gen)
	if m.ID != c.cfg.Boot || sent > known.pinged || sent <= known.answered {
		return
	}
	c.contacts[m.From] = contact{pinged: known.pinged, answered: sent, lowSpace: m.Poll == step.PollPongLowSpace}
	c.feeds.wakeConfirming()
}

// receivesWrites reports whether a partition's writes are known to reach this store. Without space, it misses those that
// other owners accept.
func (c *requests) receivesWrites(heard ownersHeard) bool {
	if plant.Is(plant.WatchSourceAlone) {
		return true
	}
	return heard.answered >= heard.need && !(c.lowSpace && heard.hasRoom)
}

// confirmSource reports whether this store may serve the poll now. Otherwise it refuses the poll, or lets it wait for
// the answers to pings. A watch that begins, resumes or recovers sends a PollNow, which needs pings that followed it.
func (c *requests) confirmSource(q *poll, bucket *hashring.Bucket) bool {
	since := c.now.Mono - contactFor
	if q.kind == step.PollNow {
		since = q.arrived
	}
	heard := c.hearOwners(bucket, q.partition, since)
	if c.receivesWrites(heard) {
		return true
	}
	// The journal goes on meanwhile, so that a short interruption costs no scan.
	c.feed(q.partition).journal.keep(q.bucket, c.part(q.partition).staged, c.now.Mono)
	undecided := heard.answered < heard.need && heard.possible >= heard.need
	switch {
	case !undecided, c.now.Mono >= q.arrived+confirmFor:
		c.refusePoll(q, quorum.ReasonUnreachable)
	case c.feeds.waiting >= maxWaitingBytes/c.cfg.Shards:
		c.refusePoll(q, quorum.ReasonOverloaded)
	default:
		c.feeds.confirming = append(c.feeds.confirming, q)
		c.feeds.waiting += q.size()
	}
	return false
}

// fetchAroundCuts keeps comparing a partition with the owners that answer, while another one runs but does not reach
// this store. The writes which that one coordinates are acknowledged without this store, and neither a hint nor a mark
// may get through. A routine exchange would bring them only after up to 40 s.
func (c *requests) fetchAroundCuts(bucket *hashring.Bucket, p uint32) {
	owners := c.ring.Full(p, c.ring.Counted(bucket, p))
	unheard := func(s hashring.SID) bool { return c.contacts[s].silent(c.now.Mono) && c.alive(s) }
	if !slices.ContainsFunc(owners, unheard) || plant.Is(plant.WatchWaitsForRepair) {
		return
	}
	for _, s := range owners {
		if s != c.cfg.Self && !c.contacts[s].silent(c.now.Mono) {
			c.hurry(p, s)
		}
	}
}

// checkContacts runs at each tick. It pings the other owners of the watched partitions, and ends the wait of polls that
// this store may no longer serve, or that must be told that it is behind.
func (c *requests) checkContacts() {
	for s, known := range c.contacts { // order-free: entries are independent
		if c.now.Mono >= known.pinged+contactFor { // no watched partition is shared with it any more
			delete(c.contacts, s)
		}
	}
	c.feeds.wakeConfirming()
	for _, p := range sortedKeys(c.feeds.of) {
		f := c.feeds.of[p]
		for _, b := range sortedKeys(f.journal.buckets) {
			bucket := c.sourceOf(b, p)
			if bucket == nil {
				continue
			}
			c.hearOwners(bucket, p, c.now.Mono) // only to ping them
			c.fetchAroundCuts(bucket, p)
			if !c.receivesWrites(c.hearOwners(bucket, p, c.now.Mono-contactFor)) || c.behind(p) {
				c.feeds.wake(f)
			}
		}
	}
}

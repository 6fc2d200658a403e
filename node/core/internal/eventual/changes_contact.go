package eventual

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum"
)

// A history without news means either that nothing was written, or that the writes do not reach this store. So the source of
// an eventual partition serves polls only while a majority of the owners answers its pings (N7).
//
// Gossip's view would not do: it calls a store alive that any node can reach. A read in each watched partition would,
// but costs thousands of messages a second. A ping speaks for all the partitions that a shard shares with a store.

// confirmFor is how long a poll may wait for the answers to pings. It is refused at the next tick after that.
const confirmFor = time.Second

// contact is what a shard knows from its pings to one store. The times are those at which pings were sent; 0: none.
type contact struct {
	pinged   time.Duration        // the newest
	answered time.Duration        // the newest that was answered
	waiting  time.Duration        // the first since the last answer
	lowSpace bool                 // the store refuses writes (D3)
	history  step.HistoryPosition // the end of its history, in its newest answer
}

// silent reports whether a ping has gone unanswered for kernel.ContactFor.
func (k contact) silent(now time.Duration) bool {
	return k.waiting != 0 && now >= k.waiting+kernel.ContactFor
}

// ownersHeard is a partition's owners, as their answers to pings show them. The counts include this store.
type ownersHeard struct {
	need     int  // for a strict read
	answered int  // those that have answered in time
	possible int  // those, and the ones that still may
	hasRoom  bool // another owner that has answered accepts writes
}

// hearOwners counts the owners that have answered a ping sent at since or later. It pings the ones that have not been
// sent such a ping yet.
func (c *Source) hearOwners(bucket *hashring.Bucket, p uint32, since time.Duration) ownersHeard {
	n := c.Ring().Counted(bucket, p)
	heard := ownersHeard{answered: 1, possible: 1}
	heard.need, _ = c.Ring().Quorum(p, n)
	for _, s := range c.Ring().Filled(p, n) {
		if s == c.Self() {
			continue
		}
		known := c.ping(s, p, since)
		switch {
		case known.answered != 0 && known.answered >= since:
			heard.answered++
			heard.possible++
			heard.hasRoom = heard.hasRoom || !known.lowSpace
		case c.Peers.NotGone(s) && !known.silent(c.Mono()):
			heard.possible++
		}
	}
	return heard
}

// ping pings a store, unless that was done at since or later. The partition routes the answer back to this shard.
func (c *Source) ping(s hashring.SID, p uint32, since time.Duration) contact {
	known, now := c.contacts[s], max(c.Mono(), 1)
	if known.pinged != 0 && known.pinged >= since {
		return known
	}
	if known.waiting == 0 {
		known.waiting = now
	}
	known.pinged = now
	c.contacts[s] = known
	c.Send(&step.Poll{
		Header:   step.Header{To: s, ID: c.Config().Boot, Partition: p},
		Seq:      uint64(now),
		Purpose:  step.PollPing,
		Position: &step.Position{},
	})
	return known
}

// OnPing answers if this store could answer a read.
func (c *Source) OnPing(m *step.Poll) {
	if c.Excluded() || !c.Confirmed() {
		return
	}
	end := c.HistoryEnd()
	pong := &step.Poll{
		Header:   m.ReplyHeader(),
		Seq:      m.Seq,
		Purpose:  step.PollPong,
		Position: &step.Position{Store: c.Self(), Run: end.Run, Index: end.Stamp},
	}
	if c.LowSpace() {
		pong.Purpose = step.PollPongLowSpace
	}
	c.Send(pong)
}

// OnPong records an answer, and serves the polls that have waited for one.
func (c *Source) OnPong(m *step.Poll) {
	known, sent := c.contacts[m.From], time.Duration(m.Seq)
	if m.ID != c.Config().Boot || sent > known.pinged || sent <= known.answered {
		return
	}
	c.contacts[m.From] = contact{
		pinged:   known.pinged,
		answered: sent,
		lowSpace: m.Purpose == step.PollPongLowSpace,
		history:  m.Position.InHistory(),
	}
	c.Feeds.WakeConfirming()
}

// receivesWrites reports whether a partition's writes are known to reach this store. Without space, it misses those that
// other owners accept.
func (c *Source) receivesWrites(heard ownersHeard) bool {
	if plant.Is(plant.WatchSourceAlone) {
		return true
	}
	return heard.answered >= heard.need && !(c.LowSpace() && heard.hasRoom)
}

// confirmSource reports whether this store may serve the poll now. Otherwise it refuses the poll, or lets it wait for
// the answers to pings. A watch that begins, resumes or recovers sends a PollNow, which needs pings that followed it.
func (c *Source) confirmSource(q *kernel.Poll, bucket *hashring.Bucket) bool {
	since := c.Mono() - kernel.ContactFor
	if q.Kind == step.PollNow {
		since = q.Arrived
	}
	heard := c.hearOwners(bucket, q.Partition, since)
	if c.receivesWrites(heard) {
		return true
	}
	c.Feeds.KeepBucket(q.Partition, q.Bucket) // so that the pings go on
	undecided := heard.answered < heard.need && heard.possible >= heard.need
	if undecided && c.Mono() < q.Arrived+confirmFor {
		c.Feeds.AwaitPings(q)
	} else {
		c.Feeds.Refuse(q, quorum.ReasonUnreachable)
	}
	return false
}

// fetchAroundCuts keeps comparing a partition with the owners that answer, while another one runs but does not reach
// this store. The writes which that one coordinates are acknowledged without this store, and neither a hint nor a mark
// may get through. A routine exchange would bring them only after up to 40 s.
func (c *Source) fetchAroundCuts(bucket *hashring.Bucket, p uint32) {
	owners := c.Ring().Filled(p, c.Ring().Counted(bucket, p))
	unheard := func(s hashring.SID) bool { return c.contacts[s].silent(c.Mono()) && c.Peers.Alive(s) }
	if !slices.ContainsFunc(owners, unheard) || plant.Is(plant.WatchWaitsForRepair) {
		return
	}
	for _, s := range owners {
		if s != c.Self() && !c.contacts[s].silent(c.Mono()) {
			c.requests.convergence.Hurry(p, s)
		}
	}
}

// CheckContacts runs at each tick. It pings the other owners of the watched partitions, and ends the wait of polls that
// this store may no longer serve, or that must be told that it is behind.
func (c *Source) CheckContacts() {
	for s, known := range c.contacts { // order-free: entries are independent
		if c.Mono() >= known.pinged+kernel.ContactFor { // no watched partition is shared with it any more
			delete(c.contacts, s)
		}
	}
	c.Feeds.WakeConfirming()
	for _, p := range c.Feeds.Partitions() {
		f := c.Feeds.Watched(p)
		for _, b := range f.Buckets() {
			bucket := c.sourceOf(b, p)
			if bucket == nil {
				continue
			}
			c.hearOwners(bucket, p, c.Mono()) // only to ping them
			c.fetchAroundCuts(bucket, p)
			c.refreshSpares(bucket, p)
			if !c.receivesWrites(c.hearOwners(bucket, p, c.Mono()-kernel.ContactFor)) || c.requests.convergence.IsBehind(p) {
				c.Feeds.Wake(f)
			}
		}
	}
}

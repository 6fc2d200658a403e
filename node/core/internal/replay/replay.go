package replay

import (
	"fmt"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/bulk"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/progress"
	"github.com/quoratedb/quorate/node/step"
)

const (
	// maxRunning is how many partitions a shard replays at a time. Each has one question in flight.
	maxRunning = 8
	// leastPages is the size of the smallest partition that is worth a replay, in pages. With the default page, that is one
	// key for each leaf, so that an exchange reads hardly more than what differs.
	leastPages = 4
	// hungAfter is how long one read may take before the store that waits for it is sent to another owner.
	hungAfter = time.Minute
)

// Exchanges is what a replay needs to know of the shard's exchanges.
type Exchanges interface {
	// Sent returns the position in this store's history up to which peer is known to have the changes of p, or zero.
	Sent(p uint32, peer hashring.SID) step.HistoryPosition
	// Sum returns a hash of the records of p that this store shares with peer.
	Sum(p uint32, peer hashring.SID) uint64
	// IsBehind reports whether this store may itself lack writes of p.
	IsBehind(p uint32) bool
}

// Replayer runs and serves the replays of one shard.
type Replayer struct {
	*kernel.Kernel
	exchanges Exchanges
	limits    bulk.Limits

	replays []*replay // in the order in which they were asked for; the first maxRunning run
	// reached has where the last replay from each owner has ended. That owner learns it only from the next exchange.
	reached map[pair]step.HistoryPosition
	// serving has the stores whose questions are being answered, and when the running read began; 0: it waits for the pacer.
	serving map[pair]time.Duration
}

// pair is a partition and its other owner.
type pair struct {
	partition uint32
	peer      hashring.SID
}

// New returns a Replayer without work.
func New(k *kernel.Kernel, exchanges Exchanges) *Replayer {
	return &Replayer{
		Kernel:    k,
		exchanges: exchanges,
		limits:    k.Transfers.Limits(),
		reached:   map[pair]step.HistoryPosition{},
		serving:   map[pair]time.Duration{},
	}
}

// Pays reports whether p is large enough for a replay to cost less than an exchange.
func (c *Replayer) Pays(p uint32) bool {
	totals := c.Partition(p).Totals()
	return totals.Keys+totals.Tombstones > uint64(leastPages*c.limits.BatchRows)
}

// Begin replays p from the first of the owners that can serve that, and then calls done, possibly at once. A partition has
// one replay at a time.
func (c *Replayer) Begin(p uint32, owners []hashring.SID, done func()) {
	c.replays = append(c.replays, &replay{c: c, partition: p, owners: owners, done: done})
	c.startWaiting()
}

func (c *Replayer) running() []*replay { return c.replays[:min(len(c.replays), maxRunning)] }

func (c *Replayer) startWaiting() {
	for {
		i := slices.IndexFunc(c.running(), func(r *replay) bool { return !r.started })
		if i < 0 {
			return
		}
		r := c.replays[i]
		r.started = true
		r.turnToNextOwner()
	}
}

// OnReply handles an owner's answer.
func (c *Replayer) OnReply(m *step.ReplayReply) {
	i := slices.IndexFunc(c.running(), func(r *replay) bool { return r.awaits(m) })
	if i >= 0 {
		c.replays[i].onReply(m)
	}
}

// OnDown turns away from a store whose connection was lost.
func (c *Replayer) OnDown(store hashring.SID) {
	c.askLast(store)
	for _, r := range slices.Clone(c.running()) {
		if r.question != nil && r.peer == store {
			r.turnToNextOwner()
		}
	}
}

// askLast moves a silent owner to the end of every replay's list, so that those in the queue do not each wait for it.
func (c *Replayer) askLast(silent hashring.SID) {
	for _, r := range c.replays {
		if i := slices.Index(r.owners, silent); i >= 0 {
			r.owners = slices.Concat(r.owners[:i], r.owners[i+1:], r.owners[i:i+1])
		}
	}
}

// Tick repeats the questions that are unanswered, and turns away from silent owners.
func (c *Replayer) Tick() {
	for _, r := range slices.Clone(c.running()) {
		r.tick()
	}
	c.startWaiting()
}

// Jobs lists the unfinished replays. They count keys.
func (c *Replayer) Jobs() (jobs []progress.Job) {
	for _, r := range c.replays {
		jobs = append(jobs, progress.Job{
			Task:      progress.Repair,
			Partition: int(r.partition),
			Peer:      c.Self(), // the others are taken by the exchanges
			Done:      r.worked,
			Queued:    !r.started,
			WaitsFor:  r.peer,
		})
	}
	return jobs
}

// Pending describes the unfinished replays, for debugging a cluster that should be idle.
func (c *Replayer) Pending() (out []string) {
	for _, r := range c.replays {
		out = append(out, fmt.Sprintf("partition %d is replayed from %s", r.partition, r.peer.Short()))
	}
	return out
}

package node

import (
	"runtime"
	"sync"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store"
)

// committer does group commit for all shards: batches staged during one sync go into the next write. There
// is no timer, so an idle disk is used at once. A committer per shard would need several syncs for the
// same work.
type committer struct {
	store backing
	out   outlet
	fatal func(error)

	mu     sync.Mutex
	lanes  []lane // by shard
	busy   bool   // run will check for more batches without a signal
	signal chan struct{}

	// Used only by run.
	turn []store.Staged
	free []step.Gated
}

// lane holds one shard's staged batches and the messages that wait for them.
type lane struct {
	mailbox *queue[step.Event]
	batches []*step.Batch
	gated   []step.Gated
	durable uint64
	spare   []*step.Batch // reusable array for batches; used only by run
}

func newCommitter(shards int, s backing, out outlet, fatal func(error)) *committer {
	return &committer{store: s, out: out, fatal: fatal, lanes: make([]lane, shards), signal: make(chan struct{}, 1)}
}

// serve sets the mailbox that receives a shard's Synced events. Call it before run.
func (c *committer) serve(shard int, mailbox *queue[step.Event]) { c.lanes[shard].mailbox = mailbox }

// add queues a step's batch, which may be nil, and the messages that wait for it or for an earlier batch.
func (c *committer) add(shard int, b *step.Batch, after []step.Gated) {
	l := &c.lanes[shard]
	c.mu.Lock()
	first := b != nil && !c.busy
	if b != nil {
		l.batches = append(l.batches, b)
		c.busy = true
	}
	var free []step.Gated
	for _, g := range after {
		if g.Seq <= l.durable {
			free = append(free, g)
		} else {
			l.gated = append(l.gated, g)
		}
	}
	c.mu.Unlock()
	if first {
		select {
		case c.signal <- struct{}{}:
		default:
		}
	}
	for i := range free {
		emit(c.out, &free[i].Out)
	}
}

// run commits until stop is closed and all queued batches are durable. A failed write is fatal (D2), and
// the messages that wait for it are never sent.
func (c *committer) run(stop <-chan struct{}) {
	for stopping := false; !stopping; {
		select {
		case <-c.signal:
		case <-stop:
			stopping = true
		}
		// Let runnable shards stage their batches first: a sync costs as much for one row as for fifty.
		// Yielding is free if nothing else can run.
		for runtime.Gosched(); c.take(); runtime.Gosched() {
			if err := c.store.CommitAll(c.turn); err != nil {
				c.fatal(err)
				return
			}
			c.release()
		}
	}
}

// take moves the queued batches to c.turn and reports whether there were any.
func (c *committer) take() bool {
	c.turn = c.turn[:0]
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.lanes {
		if l := &c.lanes[i]; len(l.batches) > 0 {
			c.turn = append(c.turn, store.Staged{Shard: i, Batches: l.batches})
			l.batches, l.spare = l.spare[:0], nil
		}
	}
	c.busy = len(c.turn) > 0
	return c.busy
}

// release tells the shards that c.turn is durable and sends the messages that waited for it.
func (c *committer) release() {
	c.mu.Lock()
	for i := range c.turn {
		t := &c.turn[i]
		l := &c.lanes[t.Shard]
		l.durable = t.Batches[len(t.Batches)-1].Seq
		kept := l.gated[:0]
		for _, g := range l.gated {
			if g.Seq <= l.durable {
				c.free = append(c.free, g)
			} else {
				kept = append(kept, g)
			}
		}
		clear(l.gated[len(kept):])
		l.gated = kept
	}
	c.mu.Unlock()
	for i := range c.turn {
		t := &c.turn[i]
		l := &c.lanes[t.Shard]
		l.mailbox.put(step.Synced{Batch: t.Batches[len(t.Batches)-1]}, 0)
		clear(t.Batches)
		l.spare = t.Batches[:0]
	}
	for i := range c.free {
		emit(c.out, &c.free[i].Out)
	}
	clear(c.free)
	c.free = c.free[:0]
}

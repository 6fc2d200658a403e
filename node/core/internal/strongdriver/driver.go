package strongdriver

import (
	"fmt"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/internal/topk"
	"github.com/quoratedb/quorate/node/core/internal/fifo"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Driver drives the shard's replicas of strong partitions (PROTOCOLS.md, 3). In a step, each touched
// replica gets Begin, its inputs and Finish. Its writes go into the step's batch, and its messages to the
// same store are combined. An ordinary step does not visit the other partitions.
type Driver struct {
	*kernel.Kernel
	partitions    map[uint32]*partition
	ids           []uint32     // of partitions, in order
	stepping      []*partition // touched in this step and not finished
	unsynced      []*partition // have staged writes that are not durable
	staged        stagedRows
	wakes         wakes
	parcels       []step.Gated // scratch for outgoing messages
	distrusted    bool         // the replicas have been told that this store is suspect
	scrub         scrubWait
	spread        spread
	served        *topk.Sketch // the requests that it serves as primary, by key (hot.go)
	beats         beats
	sweeps        sweeps
	catchUps      catchUps
	dropped       int                      // tombstones dropped in this step
	flushes       fifo.Queue[pendingFlush] // partitions with deferred rows, oldest first
	deferredBytes int                      // total size of those rows

	peeks    map[uint64]peeker // outstanding peeks, by id
	lastPeek uint64
	downs    map[hashring.SID]time.Duration // stores whose connection was lost, and when that expires
	running  int                            // requests submitted to local replicas
	queue    waitQueue
}

// New returns a Driver that waits for its first ring.
func New(k *kernel.Kernel) *Driver {
	return &Driver{
		Kernel:     k,
		partitions: map[uint32]*partition{},
		served:     topk.New(kernel.HotSketchSize),
		beats:      newBeats(&k.Config().Strong),
		peeks:      map[uint64]peeker{},
		lastPeek:   k.Config().Starts << bootShift,
		downs:      map[hashring.SID]time.Duration{},
	}
}

// Running returns the number of requests that the local replicas are working on.
func (c *Driver) Running() int { return c.running }

// Stepping reports whether a replica has had input since the last FinishSteps.
func (c *Driver) Stepping() bool { return len(c.stepping) > 0 }

// Deadline returns when a replica, a flush or the heartbeats next need a step, or 0.
func (c *Driver) Deadline() time.Duration {
	next := kernel.Soonest(c.wakes.next(), c.beats.by)
	if c.flushes.Len() > 0 {
		next = kernel.Soonest(next, c.flushes.First().by)
	}
	return next
}

// Tick reports the partitions that another member should lead.
func (c *Driver) Tick() {
	c.spreadTick()
	c.hotTick()
}

// OnDown records that the connection to a store was lost.
func (c *Driver) OnDown(store hashring.SID) { c.downs[store] = c.Mono() + downFor }

// OnHeard records that a store has sent a message.
func (c *Driver) OnHeard(store hashring.SID) { delete(c.downs, store) }

// partition is a strong partition as this shard sees it.
type partition struct {
	c       *Driver
	id      uint32
	seen    *hashring.StrongConfig // the configuration that waiting requests last saw
	conf    *hashring.StrongConfig // the configuration last given to the replica
	replica *strong.Replica        // nil: this store has no replica
	ops     []*clientOp            // requests that have had to wait or ask another store
	// broken is set if the saved state, including the promise, is damaged. The store then sends nothing
	// for the partition (D4).
	broken   bool
	reported bool           // damage was reported to the driver
	open     bool           // touched in this step, not finished
	staged   uint64         // the newest batch with one of its writes
	listed   bool           // in unsynced
	leads    bool           // as of its last step
	wake     time.Duration  // when it next needs a step; 0: never
	at       int            // index in wakes
	deferred deferredWrites // applied, but not in a batch yet

	historyInFlight int // as of its last step

	leftovers kernel.Leftovers
}

// OnRing applies the configurations that changed since old. An unconfirmed store may have been rolled
// back, so it makes no promises and answers nothing (D6).
func (c *Driver) OnRing(old *hashring.Ring) {
	if !c.HasPartitions() {
		return
	}
	for id := c.Config().Shard; id < len(c.Ring().Partitions); id += c.Config().Shards {
		p := &c.Ring().Partitions[id]
		if p.Strong == nil || c.Ring().Kept(uint32(id), old) {
			continue
		}
		sp := c.partitions[uint32(id)]
		if sp == nil {
			sp = &partition{c: c, id: uint32(id)}
			sp.leftovers.Flag() // an earlier process may not have finished
			c.partitions[sp.id] = sp
			at, _ := slices.BinarySearch(c.ids, sp.id)
			c.ids = slices.Insert(c.ids, at, sp.id)
		}
		if (c.Confirmed() || plant.Is(plant.StrongUnconfirmed)) && !sameStrong(sp.conf, p.Strong) {
			c.configure(sp, p)
		}
		if !sameStrong(sp.seen, p.Strong) {
			sp.seen = p.Strong
			c.retryWaiting(sp)
		}
	}
	if c.Excluded() && !c.distrusted {
		c.distrusted = true
		c.distrustAll()
	}
}

// sameStrong reports whether two configurations of a partition are equal. The epoch determines the fields
// not compared here. Pointers are not enough, since a ring state from the network shares no memory with
// the previous one.
func sameStrong(a, b *hashring.StrongConfig) bool {
	if a == b {
		return true
	}
	if a == nil || b == nil {
		return false
	}
	return a.Epoch == b.Epoch && a.Activated == b.Activated && slices.Equal(a.Learners, b.Learners)
}

// configure passes a partition's newest configuration to its replica.
func (c *Driver) configure(sp *partition, p *hashring.Partition) {
	if sp.conf != nil && sp.conf.Epoch != p.Strong.Epoch {
		c.Stats().Strong.EpochChanges++
	}
	sp.conf = p.Strong
	cfg, _ := strong.ConfigOf(p)
	cfg.Inherited = p.Primary == c.Self() && p.Strong.Boot != 0 && p.Strong.Boot < c.Config().Starts
	if sp.replica == nil && !sp.broken {
		c.openReplica(sp, &cfg)
	}
	if sp.replica != nil {
		c.beginStep(sp)
		sp.replica.Configure(cfg)
		if c.Draining() {
			sp.replica.HandOver(hashring.SID{})
		}
	}
}

// openReplica creates the replica if this store should hold the partition or has saved state for it. A
// former member must still keep its promises (3.5).
func (c *Driver) openReplica(sp *partition, cfg *strong.Config) {
	saved, err := c.StrongEngine().StrongSaved(sp.id)
	if plant.Is(plant.StrongDamageIsBlank) && err != nil {
		saved = strong.Saved{}
		err = nil
	}
	if err == nil && saved.Hard.Equal(&strong.Hard{}) && !cfg.Holds(c.Self()) {
		return
	}
	saved.Suspect = saved.Suspect || c.Excluded()
	if err == nil {
		opts := c.Config().Strong
		opts.Bulk = c.Transfers.Limits()
		sp.replica, err = strong.New(c.Self(), opts, sp, saved, c.Config().Starts<<bootShift, c.replicaNow())
	}
	if err != nil {
		sp.replica = nil
		sp.broken = true
		c.reportDamage(sp, err)
	}
}

// reportDamage reports that a partition's promise or log is damaged.
func (c *Driver) reportDamage(sp *partition, err error) {
	c.Stats().Corrupt++
	c.Stats().Strong.Broken++
	if !sp.reported {
		sp.reported = true
		c.ReportDamage(fmt.Errorf("strong partition %d: %w", sp.id, err))
	}
}

// bootShift is the bit position of the boot count in request numbers, which leaves a trillion per start.
const bootShift = 40

func (c *Driver) replicaNow() strong.Now {
	return strong.Now{
		Mono:      c.Mono(),
		WallMS:    c.Now().WallMS,
		Boot:      c.Now().Boot,
		LatestMS:  c.Now().Cluster.LatestMS,
		RoundTrip: c.Now().RoundTrip,
	}
}

// distrustAll tells all replicas that the ring marks this store as suspect, which is permanent (D2).
func (c *Driver) distrustAll() {
	for _, id := range c.ids {
		if sp := c.partitions[id]; sp.replica != nil {
			c.beginStep(sp)
			sp.replica.Distrust()
		}
	}
}

// beginStep begins a replica's step. Call it before giving the replica any input.
func (c *Driver) beginStep(sp *partition) {
	if sp.open {
		return
	}
	sp.open = true
	c.stepping = append(c.stepping, sp)
	sp.replica.Begin(c.replicaNow(), c.NextSeq())
}

// WakeDue touches the replicas whose timers are due.
func (c *Driver) WakeDue() {
	w := &c.wakes
	for len(w.heap) > 0 && w.heap[0].wake <= c.Mono() {
		sp := w.heap[0]
		w.remove(sp)
		c.beginStep(sp)
	}
}

// OnSynced reports the durable batch to the replicas that have staged writes.
func (c *Driver) OnSynced() {
	list := c.unsynced
	kept := list[:0]
	for _, sp := range list {
		c.beginStep(sp)
		sp.replica.Synced(c.Durable())
		if plant.Is(plant.StrongSyncedAhead) {
			sp.replica.Synced(c.LastSeq())
		}
		if sp.staged > c.Durable() {
			kept = append(kept, sp)
		} else {
			sp.listed = false
		}
	}
	clear(list[len(kept):])
	c.unsynced = kept
}

// MaxDropped is the number of dropped tombstones after which a step cuts no more logs. One message of heartbeats
// can allow a cut in hundreds of partitions, and each tombstone costs a read.
const MaxDropped = 1024

// FinishSteps ends the step of every touched replica, including those touched along the way.
func (c *Driver) FinishSteps() {
	c.dropped = 0
	for i := 0; i < len(c.stepping); i++ {
		sp := c.stepping[i]
		sp.open = false
		if c.dropped >= MaxDropped {
			sp.replica.PostponeCut()
		}
		out := sp.replica.Finish()
		c.handleOutput(sp, &out)
		sp.replica.Recycle(out)
	}
	clear(c.stepping)
	c.stepping = c.stepping[:0]
}

// handleOutput handles the output of a replica's step.
func (c *Driver) handleOutput(sp *partition, out *strong.Out) {
	if out.Staged {
		sp.staged = c.LastSeq()
		if !sp.listed {
			sp.listed = true
			c.unsynced = append(c.unsynced, sp)
		}
	}
	if sp.full() {
		sp.flush()
	}
	c.sendAll(sp.id, out.Sends)
	c.catchUps.inFlight += out.HistoryInFlight - sp.historyInFlight
	sp.historyInFlight = out.HistoryInFlight
	c.startLoads(sp, out.Loads)
	c.pay(sp, out.Charges)
	c.report(sp, out.Proposals)
	if out.WantRing != 0 { // this is an epoch; its ring version is unknown
		c.WantNewerRing(hashring.SID{})
	}
	if out.Err != nil {
		if len(c.Ring().StrongMembers(sp.id)) > 1 {
			c.reportDamage(sp, out.Err)
			c.beginStep(sp)
			sp.replica.Distrust()
		} else { // no other copy exists, so serve what is readable
			c.Stats().Corrupt++
			c.Stats().Strong.Broken++
		}
	}
	c.wakes.set(sp, out.Wake)
	c.deliver(out.Replies)
	c.wakePolls(sp)
	if leads := sp.replica.Leads(); leads != sp.leads {
		sp.leads = leads
		if leads {
			c.retryWaiting(sp)
		}
	}
}

// startLoads starts or queues a replica's loads, and starts those of others whose turn has come.
func (c *Driver) startLoads(sp *partition, loads []strong.Load) {
	for i := range loads {
		switch l := &loads[i]; l.Part {
		case strong.PartExpiries:
			c.sweeps.waiting.Push(waitingLoad{sp, *l})
		case strong.PartLog:
			c.catchUps.waiting.Push(waitingLoad{sp, *l})
		default:
			c.loadSlice(sp, l)
		}
	}
	c.startSweeps()
	c.startCatchUps()
}

// report passes a replica's proposals to the failover controller.
func (c *Driver) report(sp *partition, proposals []strong.Proposal) {
	for i := range proposals {
		p := &proposals[i]
		c.Report(strong.Report{
			Partition: sp.id,
			From:      c.Self(),
			Kind:      p.Kind,
			Epoch:     p.Epoch,
			Prefer:    p.Prefer,
			Last:      p.Last,
			LogIntact: p.LogIntact,
			Rate:      p.Rate,
		})
	}
}

// loadSlice reads a slice for a replica. MaxLoads does not apply: the replica limits these loads itself, and
// waits for each.
func (c *Driver) loadSlice(sp *partition, l *strong.Load) {
	token, part, scrubs := l.Token, l.Part, l.Scrub
	load := step.Load{
		Partition: sp.id,
		MaxRows:   l.Rows,
		MaxBytes:  l.Bytes,
		Query:     step.StrongPartQuery{Part: l.Part, Generation: l.Generation, After: l.After, Scrub: l.Scrub},
	}
	sp.flush()
	c.WhenAllDurable(func() {
		c.Load(load, func(in *step.Loaded) {
			if part == strong.PartExpiries {
				c.sweeps.loading--
				c.sweeps.applying = append(c.sweeps.applying, loadedSweep{sp, c.Mono()})
			}
			c.beginStep(sp)
			sp.replica.Loaded(token, in.Strong.Rows, in.Strong.Next, in.More, in.Err)
			if scrubs {
				c.onScrubbed(sp, in)
			}
		})
	})
}

// Drain starts handing over all local primaries. They lead until successors are named, so a graceful
// stop needs no failover.
func (c *Driver) Drain() {
	for _, id := range c.ids {
		if sp := c.partitions[id]; sp.replica != nil && sp.replica.Leads() {
			c.beginStep(sp)
			sp.replica.HandOver(hashring.SID{})
		}
	}
}

package core

import (
	"fmt"
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/internal/topk"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
)

// strongDriver drives the shard's replicas of strong partitions (PROTOCOLS.md, 3). In a step, each touched
// replica gets Begin, its inputs and Finish. Its writes go into the step's batch, and its messages to the
// same store are combined. An ordinary step does not visit the other partitions.
type strongDriver struct {
	*kernel
	partitions    map[uint32]*strongPart
	stepping      []*strongPart // touched in this step and not finished
	unsynced      []*strongPart // have staged writes that are not durable
	wakes         wakes
	parcels       []step.Gated // scratch for outgoing messages
	distrusted    bool         // the replicas have been told that this store is suspect
	scrub         strongScrub
	spread        strongSpread
	led           *topk.Sketch // the requests that it serves as primary, by key (strong_hot.go)
	beats         beats
	sweeps        sweeps
	dropped       int                // tombstones dropped in this step
	flushes       fifo[pendingFlush] // partitions with deferred rows, oldest first
	deferredBytes int                // total size of those rows

	peeks    map[uint64]peeker // outstanding peeks, by id
	lastPeek uint64
	downs    map[hashring.SID]time.Duration // stores whose connection was lost, and when that expires
	running  int                            // requests submitted to local replicas
	queue    strongQueue
}

func newStrongDriver(k *kernel) strongDriver {
	return strongDriver{kernel: k, led: topk.New(hotSketchSize), partitions: map[uint32]*strongPart{}, peeks: map[uint64]peeker{}, downs: map[hashring.SID]time.Duration{}, lastPeek: k.cfg.Starts << strongBootShift, beats: newBeats(&k.cfg.Strong)}
}

// strongPart is a strong partition as this shard sees it.
type strongPart struct {
	c    *strongDriver
	id   uint32
	seen *hashring.StrongConfig // the configuration that waiting requests last saw
	conf *hashring.StrongConfig // the configuration last given to the replica
	r    *strong.Replica        // nil: this store has no replica
	ops  []*strongOp            // requests that have had to wait or ask another store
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

	leftovers leftovers
}

// onRing applies the configurations that changed since old. An unconfirmed store may have been rolled
// back, so it makes no promises and answers nothing (D6).
func (c *strongDriver) onRing(old *hashring.Ring) {
	if c.ring == nil || !c.ring.HasRing() {
		return
	}
	for id := c.cfg.Shard; id < len(c.ring.Partitions); id += c.cfg.Shards {
		p := &c.ring.Partitions[id]
		if p.Strong == nil || c.ring.Kept(uint32(id), old) {
			continue
		}
		sp := c.partitions[uint32(id)]
		if sp == nil {
			sp = &strongPart{c: c, id: uint32(id), leftovers: leftovers{maybe: true}}
			c.partitions[sp.id] = sp
		}
		if (c.confirmed || plant.Is(plant.StrongUnconfirmed)) && !sameStrong(sp.conf, p.Strong) {
			c.configure(sp, p)
		}
		if !sameStrong(sp.seen, p.Strong) {
			sp.seen = p.Strong
			c.retryWaiting(sp)
		}
	}
	if c.out && !c.distrusted {
		c.distrusted = true
		c.distrustAll()
	}
}

// sameStrong reports whether two configurations of a partition are equal. The epoch determines the fields
// not compared here. Pointers are not enough, since a ring state from the network shares no memory with
// the previous one.
func sameStrong(a, b *hashring.StrongConfig) bool {
	return a == b || a != nil && b != nil && a.Epoch == b.Epoch && a.Activated == b.Activated && slices.Equal(a.Learners, b.Learners)
}

// configure passes a partition's newest configuration to its replica.
func (c *strongDriver) configure(sp *strongPart, p *hashring.Partition) {
	if sp.conf != nil && sp.conf.Epoch != p.Strong.Epoch {
		c.stats.Strong.EpochChanges++
	}
	sp.conf = p.Strong
	cfg, _ := strong.ConfigOf(p)
	cfg.Inherited = p.Primary == c.cfg.Self && p.Strong.Boot != 0 && p.Strong.Boot < c.cfg.Starts
	if sp.r == nil && !sp.broken {
		c.openReplica(sp, &cfg)
	}
	if sp.r != nil {
		c.beginStep(sp)
		sp.r.Configure(cfg)
		if c.draining {
			sp.r.HandOver(hashring.SID{})
		}
	}
}

// openReplica creates the replica if this store should hold the partition or has saved state for it. A
// former member must still keep its promises (3.5).
func (c *strongDriver) openReplica(sp *strongPart, cfg *strong.Config) {
	saved, err := c.eng.StrongSaved(sp.id)
	if plant.Is(plant.StrongDamageIsBlank) && err != nil {
		saved, err = strong.Saved{}, nil
	}
	if err == nil && saved.Hard == (strong.Hard{}) && !cfg.Holds(c.cfg.Self) {
		return
	}
	saved.Suspect = saved.Suspect || c.out
	if err == nil {
		sp.r, err = strong.New(c.cfg.Self, c.cfg.Strong, sp, saved, c.cfg.Starts<<strongBootShift, c.replicaNow())
	}
	if err != nil {
		sp.r, sp.broken = nil, true
		c.reportDamage(sp, err)
	}
}

// reportDamage reports that a partition's promise or log is damaged.
func (c *strongDriver) reportDamage(sp *strongPart, err error) {
	c.stats.Corrupt++
	c.stats.Strong.Broken++
	if !sp.reported {
		sp.reported = true
		c.ready.Damage = fmt.Errorf("strong partition %d: %w", sp.id, err)
	}
}

// strongBootShift is the bit position of the boot count in request numbers, which leaves a trillion per start.
const strongBootShift = 40

func (c *strongDriver) replicaNow() strong.Now {
	return strong.Now{Mono: c.now.Mono, WallMS: c.now.WallMS, Boot: c.now.Boot, LatestMS: c.now.Cluster.LatestMS, RoundTrip: c.now.RoundTrip}
}

// distrustAll tells all replicas that the ring marks this store as suspect, which is permanent (D2).
func (c *strongDriver) distrustAll() {
	for _, id := range sortedKeys(c.partitions) {
		if sp := c.partitions[id]; sp.r != nil {
			c.beginStep(sp)
			sp.r.Distrust()
		}
	}
}

// beginStep begins a replica's step. Call it before giving the replica any input.
func (c *strongDriver) beginStep(sp *strongPart) {
	if sp.open {
		return
	}
	sp.open = true
	c.stepping = append(c.stepping, sp)
	seq := c.lastSeq + 1
	if c.batch != nil {
		seq = c.batch.Seq
	}
	sp.r.Begin(c.replicaNow(), seq)
}

// wakeDue touches the replicas whose timers are due.
func (c *strongDriver) wakeDue() {
	w := &c.wakes
	for len(w.heap) > 0 && w.heap[0].wake <= c.now.Mono {
		sp := w.heap[0]
		w.remove(sp)
		c.beginStep(sp)
	}
}

// onSynced reports the durable batch to the replicas that have staged writes.
func (c *strongDriver) onSynced() {
	list := c.unsynced
	kept := list[:0]
	for _, sp := range list {
		c.beginStep(sp)
		if sp.r.Synced(c.durable); plant.Is(plant.StrongSyncedAhead) {
			sp.r.Synced(c.lastSeq)
		}
		if sp.staged > c.durable {
			kept = append(kept, sp)
		} else {
			sp.listed = false
		}
	}
	clear(list[len(kept):])
	c.unsynced = kept
}

// maxDropped is the number of dropped tombstones after which a step cuts no more logs. One message of heartbeats
// can allow a cut in hundreds of partitions, and each tombstone costs a read.
const maxDropped = 1024

// finishSteps ends the step of every touched replica, including those touched along the way.
func (c *strongDriver) finishSteps() {
	c.dropped = 0
	for i := 0; i < len(c.stepping); i++ {
		sp := c.stepping[i]
		sp.open = false
		if c.dropped >= maxDropped {
			sp.r.PostponeCut()
		}
		out := sp.r.Finish()
		c.handleOutput(sp, &out)
		sp.r.Recycle(out)
	}
	clear(c.stepping)
	c.stepping = c.stepping[:0]
}

// handleOutput handles the output of a replica's step.
func (c *strongDriver) handleOutput(sp *strongPart, out *strong.Out) {
	if out.Staged {
		if sp.staged = c.batch.Seq; !sp.listed {
			sp.listed = true
			c.unsynced = append(c.unsynced, sp)
		}
	}
	if sp.full() {
		sp.flush()
	}
	c.sendAll(sp.id, out.Sends)
	for i := range out.Loads {
		if l := &out.Loads[i]; l.Part == strong.PartExpiries {
			c.sweeps.waiting.push(sweepSlice{sp, *l})
		} else {
			c.loadSlice(sp, l)
		}
	}
	c.startSweeps()
	c.report(sp, out.Proposals)
	if out.WantRing != 0 { // this is an epoch; its ring version is unknown
		c.wantRing(c.ring.Version+1, hashring.SID{})
	}
	if out.Err != nil {
		if len(c.ring.StrongMembers(sp.id)) > 1 {
			c.reportDamage(sp, out.Err)
			c.beginStep(sp)
			sp.r.Distrust()
		} else { // no other copy exists, so serve what is readable
			c.stats.Corrupt++
			c.stats.Strong.Broken++
		}
	}
	c.wakes.set(sp, out.Wake)
	c.deliver(out.Replies)
	c.wakePolls(sp)
	if leads := sp.r.Leads(); leads != sp.leads {
		if sp.leads = leads; leads {
			c.retryWaiting(sp)
		}
	}
}

// report passes a replica's proposals to the failover controller.
func (c *strongDriver) report(sp *strongPart, proposals []strong.Proposal) {
	for i := range proposals {
		p := &proposals[i]
		c.ready.Reports = append(c.ready.Reports, strong.Report{Partition: sp.id, From: c.cfg.Self, Kind: p.Kind, Epoch: p.Epoch, Prefer: p.Prefer, Last: p.Last, Full: p.Full, Rate: p.Rate})
	}
}

// loadSlice reads a slice for a replica. MaxLoads does not apply: the replica limits these loads itself, and
// waits for each.
func (c *strongDriver) loadSlice(sp *strongPart, l *strong.Load) {
	token := l.Token
	load := step.Load{Kind: step.LoadStrong, Partition: sp.id, Part: l.Part, Generation: l.Generation, After: l.After, MaxRows: l.Rows, MaxBytes: l.Bytes}
	sp.flush()
	c.whenDurable(c.lastSeq, func() {
		c.load(load, func(in *step.Loaded) {
			if load.Part == strong.PartExpiries {
				c.sweeps.loading--
				c.sweeps.applying = append(c.sweeps.applying, loadedSweep{sp, c.now.Mono})
			}
			c.beginStep(sp)
			sp.r.Loaded(token, in.Strong, in.Next, in.More, in.Err)
		})
	})
}

// drain starts handing over all local primaries. They lead until successors are named, so a graceful
// stop needs no failover.
func (c *strongDriver) drain() {
	for _, id := range sortedKeys(c.partitions) {
		if sp := c.partitions[id]; sp.r != nil && sp.r.Leads() {
			c.beginStep(sp)
			sp.r.HandOver(hashring.SID{})
		}
	}
}

package kernel

import (
	"fmt"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/clustertime"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

// Control feeds events to a kernel, and begins and ends its steps. Only the shard's Step holds it.
type Control struct{ k *Kernel }

// New returns the kernel of a shard that has no ring yet and is not confirmed as an owner.
func New(cfg step.Config, engine step.Engine) (*Kernel, Control) {
	cfg = withDefaults(cfg)
	k := &Kernel{
		cfg:    cfg,
		engine: engine,
		clock:  version.NewClock(cfg.HLCBound),
		loads:  map[uint64]func(*step.Loaded){},
	}
	k.Ops = newOps(&cfg)
	k.Peers = Peers{k: k, suspects: map[hashring.SID]suspicion{}}
	k.Near = Nearness{k: k}
	k.Records = Records{k: k}
	k.Hints = newHints(k)
	k.Quarantine = Quarantine{k: k, byName: map[RecordName]*Damaged{}}
	k.Pacer = newPacer(&cfg)
	k.Transfers = newTransfers(&cfg)
	k.Turns = Turns{k: k, budget: MaxReading / max(1, cfg.Shards)}
	k.KeyQueues = KeyQueues{k: k, byHash: map[uint64]keyQueue{}}
	k.Hot = newHotKeys(&k.cfg)
	k.Feeds = Feeds{k: k, byPartition: map[uint32]*Feed{}}
	return k, Control{k}
}

// Begin starts a step. The Ready of the previous one is no longer valid.
func (c Control) Begin(now step.Now) {
	if now.Cluster.Best == 0 || plant.Is(plant.ExpiryByOneClock) {
		now.Cluster = clustertime.Alone(time.Duration(now.WallMS) * time.Millisecond)
	}
	c.k.now = now
	c.k.ready = step.Ready{
		Now:       c.k.ready.Now[:0],
		AfterSync: c.k.ready.AfterSync[:0],
		Loads:     c.k.ready.Loads[:0],
		Proposals: c.k.ready.Proposals[:0],
		Reports:   c.k.ready.Reports[:0],
	}
	c.k.Turns.begin(now.Mono)
}

// Finish ends the step and returns its output. wake is when the components need the next step, or 0.
func (c Control) Finish(wake time.Duration) *step.Ready {
	c.k.closeBatch()
	c.k.dropSpentTimers()
	wake = Soonest(wake, c.k.timers.next())
	c.k.ready.Deadline = Soonest(wake, c.k.Turns.deadline(c.k.now.Mono))
	return &c.k.ready
}

// Confirm lets the store answer as an owner from now on.
func (c Control) Confirm() { c.k.confirmed = true }

// SetLowSpace records whether the disk's free space is below the reserve.
func (c Control) SetLowSpace(low bool) { c.k.lowSpace = low }

// BeginDraining records that the node is stopping.
func (c Control) BeginDraining() { c.k.draining = true }

// BeginTick sets the timer for the next tick, and drops the parked messages whose ring has not come.
func (c Control) BeginTick() {
	c.k.SetTimer((c.k.now.Mono/TickEvery+1)*TickEvery, 0, TimerTick)
	c.k.expireParked()
}

// MeasureClients ends a tick's window of client requests. Their latencies set the pace of background work, and their
// rates decide which keys are hot.
func (c Control) MeasureClients() {
	c.k.Pacer.sample(c.k.now.Mono, c.k.now.RoundTrip)
	c.k.Hot.tick(c.k.cfg.HotRate)
}

// CurrentStats returns the shard's counters, and those gauges that the kernel knows.
func (c Control) CurrentStats() step.Stats {
	s := c.k.stats
	s.OverlayBytes = c.k.batches.stagedBytes
	s.Parked = len(c.k.parked)
	s.Loads = len(c.k.loads)
	s.Hot = c.k.Hot.stats
	for _, p := range c.k.Partitions() {
		s.Keys += p.totals.Keys
		s.Tombstones += p.totals.Tombstones
		s.Bytes += p.totals.Bytes
		s.Expiring += p.totals.Expiring
	}
	c.k.Hints.addStats(&s)
	return s
}

// Pending describes the kernel's unfinished work, for debugging a cluster that should be idle.
func (c Control) Pending() []string {
	out := c.k.Ops.describe()
	for _, p := range c.k.Partitions() {
		for _, line := range c.k.Hints.index.Lines(p.id) {
			out = append(out, fmt.Sprintf("partition %d: %d hints and mark %d for %s (reachable %v)",
				p.id, line.Hints, line.Dirty, line.Target.Short(), c.k.Peers.Reachable(line.Target)))
		}
	}
	if n := c.k.KeyQueues.Len(); n > 0 {
		out = append(out, fmt.Sprintf("%d keys with queued writes", n))
	}
	return append(out, fmt.Sprintf("%d loads, %d parked, %d bytes staged, %d batches behind, %d suspected",
		len(c.k.loads), len(c.k.parked), c.k.batches.stagedBytes, c.k.batches.last-c.k.batches.durable, len(c.k.Peers.suspects)))
}

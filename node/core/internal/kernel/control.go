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

// Control is the kernel together with the methods that feed it events. Only the shard's Step holds it.
type Control struct{ *Kernel }

// New returns the kernel of a shard that has no ring yet and is not confirmed as an owner.
func New(cfg step.Config, engine step.Engine) Control {
	cfg = withDefaults(cfg)
	k := &Kernel{
		cfg:        cfg,
		engine:     engine,
		partitions: map[uint32]*Partition{},
		clock:      version.NewClock(cfg.HLCBound),
		loads:      map[uint64]func(*step.Loaded){},
	}
	k.Ops = newOps(&cfg)
	k.Peers = Peers{k: k, suspects: map[hashring.SID]suspicion{}}
	k.Records = Records{k: k}
	k.Hints = newHints(k)
	k.Quarantine = Quarantine{k: k, byName: map[RecordName]*Damaged{}}
	k.Pacer = newPacer(&cfg)
	k.Turns = Turns{k: k, budget: MaxReading / max(1, cfg.Shards)}
	k.KeyQueues = KeyQueues{k: k, byHash: map[uint64]keyQueue{}}
	k.Hot = newHotKeys(&k.cfg)
	k.Feeds = Feeds{k: k, byPartition: map[uint32]*Feed{}}
	return Control{k}
}

// Begin starts a step. The Ready of the previous one is no longer valid.
func (c Control) Begin(now step.Now) {
	if now.Cluster.Best == 0 || plant.Is(plant.ExpiryByOneClock) {
		now.Cluster = clustertime.Alone(time.Duration(now.WallMS) * time.Millisecond)
	}
	c.now = now
	c.ready = step.Ready{
		Now:       c.ready.Now[:0],
		AfterSync: c.ready.AfterSync[:0],
		Loads:     c.ready.Loads[:0],
		Proposals: c.ready.Proposals[:0],
		Reports:   c.ready.Reports[:0],
	}
	c.Turns.begin(now.Mono)
}

// Finish ends the step and returns its output. wake is when the components need the next step, or 0.
func (c Control) Finish(wake time.Duration) *step.Ready {
	c.closeBatch()
	c.dropSpentTimers()
	wake = Soonest(wake, c.timers.next())
	c.ready.Deadline = Soonest(wake, c.Turns.deadline(c.now.Mono))
	return &c.ready
}

// Confirm lets the store answer as an owner from now on.
func (c Control) Confirm() { c.confirmed = true }

// SetLowSpace records whether the disk's free space is below the reserve.
func (c Control) SetLowSpace(low bool) { c.lowSpace = low }

// BeginDraining records that the node is stopping.
func (c Control) BeginDraining() { c.draining = true }

// BeginTick sets the timer for the next tick, and drops the parked messages whose ring has not come.
func (c Control) BeginTick() {
	c.SetTimer((c.now.Mono/TickEvery+1)*TickEvery, 0, TimerTick)
	c.expireParked()
}

// MeasureClients ends a tick's window of client requests. Their latencies set the pace of background work, and their
// rates decide which keys are hot.
func (c Control) MeasureClients() {
	c.Pacer.sample(c.now.Mono, c.now.RoundTrip)
	c.Hot.tick(c.cfg.HotRate)
}

// CurrentStats returns the shard's counters, and those gauges that the kernel knows.
func (c Control) CurrentStats() step.Stats {
	s := c.stats
	s.OverlayBytes = c.batches.stagedBytes
	s.Parked = len(c.parked)
	s.Loads = len(c.loads)
	s.Hot = c.Hot.stats
	for _, p := range c.Partitions() {
		s.Keys += p.counters.Keys
		s.Tombstones += p.counters.Tombstones
		s.Bytes += p.counters.Bytes
		s.Expiring += p.counters.Expiring
	}
	c.Hints.addStats(&s)
	return s
}

// Pending describes the kernel's unfinished work, for debugging a cluster that should be idle.
func (c Control) Pending() []string {
	out := c.Ops.describe()
	for _, p := range c.Partitions() {
		for _, line := range c.Hints.index.Lines(p.id) {
			out = append(out, fmt.Sprintf("partition %d: %d hints and mark %d for %s (reachable %v)",
				p.id, line.Hints, line.Dirty, line.Target.Short(), c.Peers.Reachable(line.Target)))
		}
	}
	if n := c.KeyQueues.Len(); n > 0 {
		out = append(out, fmt.Sprintf("%d keys with queued writes", n))
	}
	return append(out, fmt.Sprintf("%d loads, %d parked, %d bytes staged, %d batches behind, %d suspected",
		len(c.loads), len(c.parked), c.batches.stagedBytes, c.batches.last-c.batches.durable, len(c.Peers.suspects)))
}

package converge

import (
	"fmt"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
)

// Converger is all the background work of one shard for eventual buckets. Its workers share the repairer, which runs
// the exchanges that each of them needs as proof.
type Converger struct {
	repair  *repairer
	lag     *lagTracker
	handoff *handoff
	fill    *filler
	leave   *leaver

	afterExchange func(p uint32)
}

// New returns a Converger that waits for its first ring.
func New(k *kernel.Kernel, copier Copier) *Converger {
	c := &Converger{afterExchange: func(uint32) {}}
	c.repair = &repairer{
		Kernel:     k,
		onEnded:    c.onExchangeEnded,
		sched:      antientropy.NewSchedule(k.Self()),
		agreements: map[antientropy.Pair]agreement{},
	}
	c.lag = &lagTracker{
		Kernel:       k,
		repair:       c.repair,
		behind:       map[uint32][]ticket{},
		replays:      map[uint32]bool{},
		disconnected: map[hashring.SID]bool{},
	}
	c.repair.mustWait = c.lag.awaitsReplay
	c.handoff = &handoff{
		Kernel:    k,
		repair:    c.repair,
		onMissed:  c.lag.fallBehind,
		catchUps:  map[pullKey]*catchUp{},
		owed:      map[uint32]int{},
		delivered: map[hashring.SID]uint64{},
		paced:     map[pacedPull]bool{},
	}
	c.fill = &filler{Kernel: k, repair: c.repair, copier: copier}
	c.leave = &leaver{Kernel: k, repair: c.repair}
	return c
}

// ReplayWith sets what a partition that has fallen behind does before its exchanges. It must precede the first ring.
func (c *Converger) ReplayWith(r Replayer) { c.lag.replayer = r }

// OnRing adapts all work to the kernel's new ring. old is the one before it, or nil.
func (c *Converger) OnRing(old *hashring.Ring) {
	c.repair.onRing(old)
	c.lag.onRing()
	c.fill.onRing()
	c.leave.onRing()
}

// OnView adapts all work to a new view of which stores are alive.
func (c *Converger) OnView() {
	c.repair.updatePairs() // a building store may have another source now
	c.lag.review()
}

// OnConfirmed starts the work that only a confirmed owner may do.
func (c *Converger) OnConfirmed() {
	c.repair.updatePairs()
	c.lag.review()
	c.leave.startNext()
}

// OnDown handles the loss of the connection to a store.
func (c *Converger) OnDown(store hashring.SID) {
	c.repair.onDown(store)
	c.lag.onDown(store)
}

// OnHeard records that a store has sent a message, or is connected again.
func (c *Converger) OnHeard(store hashring.SID) { c.lag.onHeard(store) }

// OnDecided passes the result of a proposal to the worker that made it.
func (c *Converger) OnDecided(d *step.Decided) {
	if !c.fill.onDecided(d) {
		c.leave.onDecided(d)
	}
}

// OnMessage handles a message of a hand-off, a mark or an exchange, and ignores all others.
func (c *Converger) OnMessage(m step.Message) {
	switch m := m.(type) {
	case *step.HintNotice:
		c.handoff.onHintNotice(m)
	case *step.HintPull:
		c.handoff.onHintPull(m)
	case *step.HintDone:
		c.handoff.onHintDone(m)
	case *step.Mark:
		c.handoff.onMark(m)
	case *step.MarkMet:
		c.handoff.onMarkMet(m)
	case *step.Exchange:
		c.repair.onExchange(m)
	}
}

// OnTimer handles a kernel.TimerFill or kernel.TimerExchange.
func (c *Converger) OnTimer(kind kernel.TimerKind, id uint64) {
	switch kind {
	case kernel.TimerFill:
		c.fill.tick()
	case kernel.TimerExchange:
		c.repair.onTimer(id)
	}
}

// Tick starts the repairs and hand-offs that are due.
func (c *Converger) Tick() {
	c.repair.tick()
	c.lag.review()
	c.handoff.offerAll()
}

// TickHints evicts the hints that are too many or too old, and reports the marks that this store has made up for.
func (c *Converger) TickHints() {
	c.handoff.sweep()
	c.handoff.checkCatchUps()
}

// ExchangesDue reports whether LeadExchanges may have one to start.
func (c *Converger) ExchangesDue() bool { return c.repair.due }

// LeadExchanges starts the exchanges that are due.
func (c *Converger) LeadExchanges() {
	if c.repair.due {
		c.repair.leadNext()
	}
}

// onExchangeEnded resumes the work that waits for the exchanges of a partition.
func (c *Converger) onExchangeEnded(p uint32) {
	c.afterExchange(p)
	c.lag.advance(p)
}

// IsBehind reports whether this store may lack acknowledged writes of p: it has yet to compare the partition, or to
// fetch hints of it (E18).
func (c *Converger) IsBehind(p uint32) bool { return c.lag.isBehind(p) || c.handoff.owed[p] > 0 }

// PausedUntil reports whether the process was paused between its last step and now.
func (c *Converger) PausedUntil(now time.Duration) bool { return c.lag.pausedUntil(now) }

// FallBehindEverywhere has all partitions compared, because the other owners may have gone on without this store.
func (c *Converger) FallBehindEverywhere() { c.lag.fallBehindEverywhere() }

// Hurry has the trees of p that this store shares with peer compared soon.
func (c *Converger) Hurry(p uint32, peer hashring.SID) { c.repair.hurry(p, peer) }

// SweepHints starts evicting hints if they exceed their budget.
func (c *Converger) SweepHints() { c.handoff.sweep() }

// CompareNow requests a new, thorough exchange of p with every other full owner, if this store is one. It returns the
// number of exchanges.
func (c *Converger) CompareNow(p uint32) (pairs int) {
	ring, self := c.repair.Ring(), c.repair.Self()
	owners := ring.Filled(p, len(ring.Partitions[p].Replicas))
	if !kernel.Contains(owners, self) {
		return 0
	}
	for _, s := range owners {
		if s != self {
			pairs += len(c.repair.wantExchange(p, s))
		}
	}
	return pairs
}

// RepairStats returns the counters and gauges of exchanges, scrubs and repairs.
func (c *Converger) RepairStats() step.RepairStats { return c.repair.currentStats() }

// RepairStatus returns the state of every pair of replicas that this store compares.
func (c *Converger) RepairStatus() step.RepairStatus { return c.repair.status() }

// Backlog counts the unfinished work that no status shows.
type Backlog struct {
	Fills       int  // whose source is this store
	Filling     bool // it is looking for further ones
	Pulls       int  // of hints, running
	QueuedPulls int
	CatchUps    int // marks that this store is making up for
}

// Backlog returns the unfinished work.
func (c *Converger) Backlog() Backlog {
	return Backlog{
		Fills:       len(c.fill.running),
		Filling:     c.fill.ticking,
		Pulls:       c.handoff.pulls,
		QueuedPulls: len(c.handoff.noticed),
		CatchUps:    len(c.handoff.catchUps),
	}
}

// Pending describes the Backlog and each running fill, for debugging a cluster that should be idle.
func (c *Converger) Pending() (out []string) {
	if backlog := c.Backlog(); backlog != (Backlog{}) {
		out = append(out, fmt.Sprintf("%+v", backlog))
	}
	for _, p := range kernel.SortedKeys(c.fill.running) {
		out = append(out, c.fill.running[p].String())
	}
	return out
}

package core

import (
	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/clustertime"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"time"
)

// Core is one shard. It wires the components together and passes each event to them in a fixed order.
// It is not safe for concurrent use.
type Core struct {
	kernel
	requests requests
	strong   strongDriver
	sharer   readSharer
	watches  watchers

	// Convergence.
	repair  repairer
	handoff handoff
	purge   purger
	fill    filler
	leave   leaver
	lag     lagTracker

	reclaim reclaimer
}

// New returns a shard that has no ring yet and is not confirmed as an owner.
func New(cfg step.Config, eng step.Engine) *Core {
	setDefaults(&cfg)
	c := &Core{kernel: newKernel(cfg, eng)}
	k := &c.kernel
	c.requests = requests{kernel: k, route: c.route, overBudget: c.handoff.sweep, echoes: map[hashring.SID]step.Echo{}, hedger: newHedger(), claims: newClaims()}
	c.requests.contacts = map[hashring.SID]contact{}
	c.strong = newStrongDriver(k)
	c.sharer = readSharer{kernel: k, route: c.route, newest: map[readKind]*readRound{}}
	c.watches = watchers{kernel: k, byID: map[uint64]*watchOp{}}
	c.repair = repairer{kernel: k, onEnded: c.onExchangeEnded, sched: antientropy.NewSchedule(cfg.Self)}
	c.lag = newLagTracker(k, &c.repair)
	c.handoff = handoff{kernel: k, repair: &c.repair, onMissed: c.lag.fallBehind, catchUps: map[pullKey]*catchUp{}, owed: map[uint32]int{}}
	c.requests.behind = c.eventualBehind
	c.requests.hurry = c.repair.hurry
	c.purge = purger{kernel: k, repair: &c.repair, partitions: map[uint32]*purgePart{}, rounds: map[uint32]*roundRun{}}
	c.fill = filler{kernel: k, repair: &c.repair}
	c.leave = leaver{kernel: k, repair: &c.repair}
	c.reclaim = reclaimer{kernel: k, repair: &c.repair, handoff: &c.handoff, strong: &c.strong}
	return c
}

// Step processes events and returns the work for the driver. The Ready is valid until the next Step; its
// Batch stays valid.
func (c *Core) Step(now step.Now, events []step.Event) *step.Ready {
	if now.Cluster.Best == 0 || plant.Is(plant.ExpiryByOneClock) {
		now.Cluster = clustertime.Alone(time.Duration(now.WallMS) * time.Millisecond)
	}
	paused := c.lag.pausedUntil(now.Mono)
	c.now = now
	c.ready = step.Ready{Now: c.ready.Now[:0], AfterSync: c.ready.AfterSync[:0], Loads: c.ready.Loads[:0], Proposals: c.ready.Proposals[:0], Reports: c.ready.Reports[:0]}
	c.turns.begin(now.Mono)
	if paused {
		c.lag.fallBehindEverywhere()
	}
	for i := range events {
		c.event(&events[i])
	}
	c.fireTimers()
	c.requests.nextTurns()
	held := c.requests.sendHeld()
	c.sharer.beginDue()
	c.strong.wakeDue()
	for more := true; more; more = len(c.strong.stepping) > 0 { // background work may give a replica input
		c.strong.finishSteps()
		for c.sharer.beginDue() || c.servePolls() { // the replicas have ended rounds or applied entries that others waited for
			c.strong.finishSteps()
		}
		c.strong.sendBeats()
		c.strong.flushDue()
		c.runBackground()
	}
	c.watches.advanceDue()
	c.closeBatch()
	c.dropSpentTimers()
	c.ready.Deadline = soonest(soonest(c.timers.next(), c.strong.wakes.next()), c.strong.nextFlush())
	c.ready.Deadline = soonest(soonest(c.ready.Deadline, c.strong.beats.by), c.turns.deadline(now.Mono))
	c.ready.Deadline = soonest(c.ready.Deadline, held)
	c.ready.Deadline = soonest(c.ready.Deadline, c.sharer.deadline())
	return &c.ready
}

// inFlight counts the operations that MaxOps limits.
func (c *Core) inFlight() int {
	return len(c.ops) - len(c.watches.byID) + c.strong.running + c.sharer.readers
}

func (c *Core) event(e *step.Event) {
	switch {
	case e.Message != nil:
		c.onMessage(e.Message)
	case e.Request != nil:
		c.onClient(e.Request)
	case e.Synced != 0:
		c.onSynced(e.Synced)
	case e.Loaded != nil:
		c.onLoaded(e.Loaded)
	case !e.Down.IsZero():
		c.onDown(e.Down)
	case !e.Up.IsZero():
		delete(c.suspects, e.Up)
		c.lag.onHeard(e.Up)
	case e.Ring != nil:
		c.onRing(e.Ring)
	case e.View != nil:
		c.view = e.View
		c.repair.onView()
		c.lag.review()
		c.purge.onView()
		c.watches.onView()
	case e.Confirmed:
		c.confirmed = true
		c.repair.onView()
		c.lag.review()
		c.leave.startNext()
		c.strong.onRing(nil)
	case e.Space != protocol.Unset:
		c.lowSpace = e.Space == protocol.No
	case e.Drain:
		c.draining = true
		c.strong.drain()
		c.watches.drain()
	case e.Decided != nil:
		if !c.fill.onDecided(e.Decided) && !c.leave.onDecided(e.Decided) {
			c.purge.onDecided(e.Decided)
		}
	}
}

// onSynced records that batches up to seq are durable and resumes the work that waited for them.
func (c *Core) onSynced(seq uint64) {
	if plant.Is(plant.SyncCountsAhead) {
		seq = min(seq+1, c.lastSeq)
	}
	c.durable = max(c.durable, seq)
	c.overlay.settle(c.durable)
	for w := &c.callbacks; w.len() > 0 && w.first().seq <= c.durable; {
		w.pop().do()
	}
	c.strong.onSynced()
	for c.waits.len() > 0 && c.waits.first().seq <= c.durable {
		if o := c.ops[c.waits.pop().op]; o != nil {
			o.onDurable()
		}
	}
}

// onExchangeEnded resumes the work that waits for the exchanges of a partition.
func (c *Core) onExchangeEnded(p uint32) {
	c.purge.onExchangeEnded(p)
	c.lag.advance(p)
}

func (c *Core) onDown(store hashring.SID) {
	c.markGone(store)
	c.strong.downs[store] = c.now.Mono + strongDownFor
	c.repair.onDown(store)
	c.lag.onDown(store)
	c.purge.onDown(store)
	for _, id := range sortedKeys(c.ops) {
		if o := c.ops[id]; o != nil {
			o.onDown(store)
		}
	}
}

// onRing installs a newer ring state and ignores older ones.
func (c *Core) onRing(r *hashring.Ring) {
	if c.ring != nil && r.Version <= c.ring.Version && !plant.Is(plant.RingRegresses) {
		return
	}
	c.requests.sendAllHeld()
	old := c.ring
	c.ring = r
	c.requests.resetPeers()
	st, known := r.Store(c.cfg.Self)
	c.out = known && (st.State == hashring.StoreSuspect || st.State == hashring.StoreRetired)
	if old != nil {
		c.renewActors(old)
	}
	if old == nil || !old.HasRing() && r.HasRing() {
		c.loadPartitions(r)
	}
	c.repair.onRing(old)
	c.lag.onRing()
	c.purge.onRing(old)
	c.fill.onRing()
	c.leave.onRing()
	c.strong.onRing(old)
	c.reclaim.onRing(old)
	c.requests.checkFeeds(old)
	c.watches.onRing(old)
	c.requests.resumeStalled()
	parked := c.parked
	c.parked = nil
	for _, p := range parked {
		switch {
		case c.ahead(p.m):
			c.parked = append(c.parked, p)
		case int(p.m.Partition) < len(r.Partitions):
			c.dispatch(p.m)
		}
	}
}

// fireTimers runs the timers that are due, and drops those of finished ops.
func (c *Core) fireTimers() {
	for {
		t, ok := c.timers.due(c.now.Mono)
		switch {
		case !ok:
			return
		case t.op == 0 && t.kind == timerFill:
			c.fill.tick()
		case t.kind == timerPace:
			c.pace.asked = true
		case t.kind == timerExchange:
			c.repair.onTimer(t.op)
		case t.op == 0:
			c.tick()
		default:
			if o := c.ops[t.op]; o != nil {
				o.onTimer(t.kind)
			}
		}
	}
}

// dropSpentTimers removes the earliest timers while they belong to finished ops. Otherwise each request
// would wake the shard two or three more times.
func (c *Core) dropSpentTimers() {
	for t := c.timers.first(); t != nil && t.op != 0 && t.kind != timerExchange && c.ops[t.op] == nil; t = c.timers.first() {
		c.timers.due(t.at)
	}
}

// tick runs the shard's periodic work, once per tickEvery.
func (c *Core) tick() {
	c.timers.add((c.now.Mono/tickEvery+1)*tickEvery, 0, 0)
	c.expireParked()
	c.requests.kept.expire(c.now.Mono)
	c.strong.shed()
	c.pace.sample(c.now.Mono, c.now.RoundTrip)
	c.hot.tick(c.cfg.HotRate)
	c.strong.scrubTick()
	c.strong.spreadTick()
	c.strong.hotTick()
	c.repair.tick()
	c.lag.review()
	c.handoff.offerAll()
	c.purge.tick()
	c.reclaim.tick()
	c.feeds.tick(c.now.Mono)
	c.requests.checkContacts()
	c.strong.checkContacts()
	c.handoff.sweep()
	c.handoff.checkCatchUps()
}

// runBackground starts the exchanges that are due and runs the work that the pacer grants.
func (c *Core) runBackground() {
	for c.repair.due || c.pace.asked {
		if c.repair.due {
			c.repair.leadNext()
		}
		c.grant()
	}
}

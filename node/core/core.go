package core

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/converge"
	"github.com/quoratedb/quorate/node/core/internal/eventual"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/core/internal/listing"
	"github.com/quoratedb/quorate/node/core/internal/purge"
	"github.com/quoratedb/quorate/node/core/internal/reclaim"
	"github.com/quoratedb/quorate/node/core/internal/replay"
	"github.com/quoratedb/quorate/node/core/internal/restore"
	"github.com/quoratedb/quorate/node/core/internal/scrub"
	"github.com/quoratedb/quorate/node/core/internal/sharing"
	"github.com/quoratedb/quorate/node/core/internal/strongdriver"
	"github.com/quoratedb/quorate/node/core/internal/transfer"
	"github.com/quoratedb/quorate/node/core/internal/watch"
	"github.com/quoratedb/quorate/node/progress"
	"github.com/quoratedb/quorate/node/step"
)

// Core is one shard. It wires the components together and passes each event to them in a fixed order.
// It is not safe for concurrent use.
type Core struct {
	kernel   *kernel.Kernel
	control  kernel.Control
	progress progress.Tracker // only for Stats: no decision depends on it

	eventual *eventual.Requests
	sources  *eventual.Source
	strong   *strongdriver.Driver
	converge *converge.Converger
	purge    *purge.Purger
	copier   *transfer.Copier
	replayer *replay.Replayer
	listings *listing.Listings
	sharing  *sharing.Sharer
	watches  *watch.Watches
	reclaim  *reclaim.Reclaimer
	scrub    *scrub.Scrubber
	restores *restore.Restores
}

// New returns a shard that has no ring yet and is not confirmed as an owner.
func New(cfg step.Config, engine step.Engine) *Core {
	k, control := kernel.New(cfg, engine)
	c := &Core{kernel: k, control: control}
	c.copier = transfer.New(k)
	c.converge = converge.New(k, c.copier)
	c.replayer = replay.New(k, c.converge)
	c.converge.ReplayWith(c.replayer)
	c.purge = purge.New(k, c.converge)
	c.converge.AfterEachExchange(c.purge.OnExchangeEnded)
	c.strong = strongdriver.New(k)
	c.eventual = eventual.NewRequests(k, c.route, c.converge)
	c.sources = eventual.NewSource(c.eventual)
	c.listings = listing.New(k)
	c.sharing = sharing.New(k, c.route)
	c.watches = watch.New(k)
	c.reclaim = reclaim.New(k, c.strong)
	c.scrub = scrub.New(k, c.strong)
	c.restores = restore.New(k, c.eventual, c.strong)
	return c
}

// Step processes events and returns the work for the driver. The Ready is valid until the next Step; its
// Batch stays valid.
func (c *Core) Step(now step.Now, events []step.Event) *step.Ready {
	paused := c.converge.PausedUntil(now.Mono)
	c.control.Begin(now)
	if paused {
		c.converge.FallBehindEverywhere()
	}
	for _, e := range events {
		c.onEvent(e)
	}
	c.control.FireTimers(c.onTimer)
	c.control.StartWaitingReads(c.route)
	wake := c.eventual.SendHeld()
	c.sharing.BeginDue()
	c.strong.WakeDue()
	c.finishWork()
	c.watches.AdvanceDue()
	c.eventual.EndStep()

	wake = kernel.Soonest(wake, c.strong.Deadline())
	wake = kernel.Soonest(wake, c.sharing.Deadline())
	return c.control.Finish(wake)
}

// finishWork runs what the step's events have made due, until nothing more is.
func (c *Core) finishWork() {
	for {
		c.strong.FinishSteps()
		// The replicas may have ended rounds or applied entries that others waited for.
		for c.sharing.BeginDue() || c.servePolls() {
			c.strong.FinishSteps()
		}
		c.strong.SendBeats()
		c.strong.FlushDue()
		c.runBackground()
		if !c.strong.Stepping() { // background work may have given a replica input
			return
		}
	}
}

// runBackground starts the exchanges that are due and runs the work that the pacer grants.
func (c *Core) runBackground() {
	for c.converge.ExchangesDue() || c.control.GrantDue() {
		c.converge.LeadExchanges()
		c.control.Grant()
	}
}

func (c *Core) onEvent(e step.Event) {
	switch e := e.(type) {
	case step.Message:
		c.onMessage(e)
	case *step.Request:
		c.onClient(e)
	case step.Synced:
		c.onSynced(e.Batch.Seq)
	case *step.Loaded:
		c.control.OnLoaded(e)
	case step.PeerDown:
		c.onDown(hashring.SID(e))
	case step.PeerUp:
		c.control.MarkHeard(hashring.SID(e))
		c.converge.OnHeard(hashring.SID(e))
	case step.RingChanged:
		c.onRing(e.Ring)
	case *step.View:
		c.control.SetView(e)
		c.converge.OnView()
		c.purge.OnView()
		c.watches.OnView()
	case step.Distances:
		c.control.SetDistances(e)
		c.eventual.OnDistances()
	case step.Confirmed:
		c.control.Confirm()
		c.copier.OnRing()
		c.converge.OnConfirmed()
		c.strong.OnRing(nil)
	case step.DiskEvent:
		c.control.SetLowSpace(e == step.DiskLow)
	case step.Drain:
		c.control.BeginDraining()
		c.strong.Drain()
		c.watches.Drain()
	case *step.Decided:
		c.converge.OnDecided(e)
		c.purge.OnDecided(e)
	}
}

// onSynced records that batches up to seq are durable and resumes the work that waited for them.
func (c *Core) onSynced(seq uint64) {
	c.control.MarkDurable(seq)
	c.strong.SettleRows()
	c.control.ResumeCallbacks()
	c.strong.OnSynced()
	c.control.ResumeOps()
}

// onDown handles the loss of the connection to a store.
func (c *Core) onDown(store hashring.SID) {
	c.control.MarkGone(store)
	c.strong.OnDown(store)
	c.copier.OnDown(store)
	c.converge.OnDown(store)
	c.replayer.OnDown(store)
	c.purge.OnDown(store)
	c.control.TellOpsDown(store)
}

// onRing installs a newer ring state and ignores older ones.
func (c *Core) onRing(r *hashring.Ring) {
	old := c.kernel.Ring()
	if old != nil && r.Version <= old.Version && !plant.Is(plant.RingRegresses) {
		return
	}
	c.eventual.SendAllHeld()
	c.control.InstallRing(r)
	c.control.BreakUnfilledHistories(old)
	c.eventual.ResetPeers()
	c.copier.OnRing()
	c.converge.OnRing(old)
	c.purge.OnRing(old)
	c.strong.OnRing(old)
	c.reclaim.OnRing(old)
	c.sources.OnRing(old)
	c.watches.OnRing(old)
	c.eventual.ResumeStalled()
	c.control.ReleaseParked(c.dispatch)
}

// onTimer handles the timers that belong to no op.
func (c *Core) onTimer(kind kernel.TimerKind, id uint64) {
	if kind == kernel.TimerTick {
		c.tick()
		return
	}
	c.converge.OnTimer(kind, id)
}

// tick runs the shard's routine work, once per kernel.TickEvery.
func (c *Core) tick() {
	c.control.BeginTick()
	c.eventual.Tick()
	c.strong.Shed()
	c.control.MeasureClients()
	c.strong.Tick()
	c.copier.Tick()
	c.replayer.Tick()
	c.converge.Tick()
	c.purge.Tick()
	c.reclaim.Tick()
	c.scrub.Tick()
	c.control.ExpirePolls()
	c.sources.CheckContacts()
	c.strong.CheckContacts()
	c.converge.TickHints()
}

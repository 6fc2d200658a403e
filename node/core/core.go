// Package core is one shard of a node: a deterministic state machine over the
// partitions it is responsible for and the requests it coordinates.
//
//	Step(now, events) -> Ready{ Batch, Now, AfterSync, Loads, Deadline }
//
// Invariants that the shape gives, and that everything here relies on:
//
//  1. All durable effects of a step are in one Batch (D1).
//  2. What reveals state that is not yet durable leaves in AfterSync, gated by the
//     batch that makes it so; an own ack is counted when Synced comes back.
//  3. Steps go on while batches sync: reads see the overlay of staged objects first.
//  4. Time, randomness, disk and network are arguments; nothing here waits.
//
// The obvious other design, a goroutine per request with locks around the store,
// was left because it can neither be replayed nor batched.
package core

import (
	"math/rand/v2"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// Limits of a shard. A test reaches each of them.
const (
	MaxOps        = 16 << 10 // requests in flight; more are Overloaded
	MaxOverlay    = 64 << 20 // bytes staged and not yet durable; more writes are Overloaded
	MaxParked     = 1024     // peer messages waiting for a newer ring
	MaxLoads      = 16 << 10 // slices being read for listings and hand-offs; more are refused
	parkedFor     = 2 * time.Second
	suspectFor    = time.Second            // how long a suspicion lasts
	lateAfter     = 500 * time.Millisecond // an owner that has not acked by then gets a fallback
	finishFor     = 5 * time.Second        // how long an answered write waits for the other owners
	maxRequestAge = MaxDeadline

	// defaultHintAge covers a typical outage. After a longer one, exchanges read less than delivering all
	// the hints would.
	defaultHintAge = 3 * time.Hour
)

// Config configures a shard. Zero limits select the defaults.
type Config struct {
	Self   hashring.SID
	Shard  int // this shard handles partitions p with p % Shards == Shard
	Shards int
	Rand   *rand.Rand // actors and request ids; seeded by the caller
	// HLCBound is the greatest durable clock bound of the store (E9).
	HLCBound version.HLC
	// Boot identifies this process. All its shards share it and the monotonic clock. 0: drawn from Rand.
	Boot uint64
	// HintBytes limits this shard's hints. Above it the oldest are evicted; an eighth above it new ones
	// are refused (E3). 0: 256 MiB.
	HintBytes int64
	// HintAge is the age at which hints are evicted. 0: defaultHintAge; negative: no limit.
	HintAge time.Duration
	// Starts is the store's durable boot count, which purge rounds use to detect restarts (D6). 0: the
	// store takes no part in them.
	Starts uint64
	// PurgeEvery is the minimum time between two purge rounds of a partition. 0: a minute.
	PurgeEvery time.Duration

	// RepairOff disables hash trees and exchanges, to measure what they cost.
	RepairOff bool
	// RepairTarget is the client p99 latency above which background work slows down. RepairFloor and
	// RepairCeiling bound its bytes per second for the whole store. 0: 25 ms, 4 MiB, 128 MiB.
	RepairTarget               time.Duration
	RepairFloor, RepairCeiling int64
	// ScrubEvery is the duration of one full scrub. 0: a day.
	ScrubEvery time.Duration

	// Strong configures the replicas of strong partitions.
	Strong strong.Options
	// WaitCount and WaitBytes limit the long-waiting client requests to strong buckets and the total size
	// of their values. 0: 1,024 and 64 MiB.
	WaitCount, WaitBytes int
}

// Core is one shard. Not safe for concurrent use: one goroutine steps it.
type Core struct {
	cfg Config
	eng Engine

	now       Now
	ring      *hashring.Ring
	standIns  *hashring.FallbackCache // of ring
	view      *View
	confirmed bool // answers as an owner (D6)
	lowSpace  bool // below the reserve (D3)
	out       bool // the ring has this store as suspect or retired: nothing it says counts (D2)
	draining  bool
	echoes    map[hashring.SID]Echo // the clocks of other nodes, as last heard; the ring bounds them

	parts    map[uint32]*part
	overlay  overlay
	clock    version.Clock
	suspects map[hashring.SID]suspicion

	ops     map[uint64]op
	lastOp  uint64
	loads   map[uint64]func(*Loaded)
	timers  timers
	turns   turns
	waits   fifo[wait]
	parked  []parkedMessage
	stalled []stalled // at most one for each op

	repair     repair
	pace       pace
	pulls      int       // hint pulls under way
	noticed    []pullKey // and those that wait for one of them to end
	moving     *moveOp   // the walk over hints under way
	moveAfter  time.Duration
	sweepAfter time.Duration         // no sweep before: there was none to begin
	owing      map[pullKey]*owing    // marks that this store, as a target, is making up for
	book       *antientropy.HintIndex // what this store keeps for others, and owes them (E3)

	purge  purge
	fill   fills
	leave  leaving
	strong strongs
	heard  uint64 // the newest ring version that anybody spoke of

	reclaim reclaim

	batch       *Batch
	lastSeq     uint64 // of the newest batch handed out or being filled
	lastRecords int    // in the batch before
	durable     uint64
	boundSeq    uint64 // of the batch with the clock's newest bound
	touched     []*part
	order       []hashring.SID // of readOrder
	waiting     []hashring.SID // of getOp.waiting
	ready       Ready
	stats       Stats
}

// op is an operation in progress: a request that this shard coordinates, or background work.
type op interface {
	onMessage(c *Core, m *Message)      // a reply arrived
	onTimer(c *Core, k timerKind)       // one of its timers fired
	onDurable(c *Core)                  // the batch passed to awaitSync is durable
	onDown(c *Core, store hashring.SID) // the connection to store was lost
}

type wait struct {
	seq uint64
	op  uint64
}

// New returns a shard that has no ring yet and is not confirmed as an owner.
func New(cfg Config, eng Engine) *Core {
	if plant.Is(plant.ClockForgetsBound) {
		cfg.HLCBound = 0
	}
	if cfg.HintBytes == 0 {
		cfg.HintBytes = 256 << 20
	}
	if cfg.HintAge == 0 {
		cfg.HintAge = defaultHintAge
	}
	if cfg.ScrubEvery == 0 {
		cfg.ScrubEvery = defaultScrub
	}
	if cfg.Boot == 0 {
		cfg.Boot = cfg.Rand.Uint64()
	}
	if cfg.PurgeEvery == 0 {
		cfg.PurgeEvery = purgeEvery
	}
	if cfg.WaitCount == 0 {
		cfg.WaitCount = defaultWaitCount
	}
	if cfg.WaitBytes == 0 {
		cfg.WaitBytes = defaultWaitBytes
	}
	return &Core{
		cfg: cfg, eng: eng,
		strong:   newStrongs(eng, &cfg),
		book:     antientropy.NewHintIndex(antientropy.HintBudget{Bytes: uint64(max(cfg.HintBytes, 0)), Age: max(cfg.HintAge, 0)}),
		parts:    map[uint32]*part{},
		overlay:  newOverlay(),
		clock:    version.NewClock(cfg.HLCBound),
		echoes:   map[hashring.SID]Echo{},
		suspects: map[hashring.SID]suspicion{},
		pace:     newPace(),
		turns:    newTurns(cfg.Shards),
		repair:   newRepair(&cfg),
		ops:      map[uint64]op{},
		lastOp:   cfg.Rand.Uint64() >> 16, // a late reply to the process before this one must meet no op of this one
		loads:    map[uint64]func(*Loaded){},
		purge:    purge{rounds: map[uint32]*roundRun{}},
		owing:    map[pullKey]*owing{},
	}
}

// Step processes events and returns the work for the driver. The Ready is valid until the next Step; its
// Batch stays valid.
func (c *Core) Step(now Now, events []Event) *Ready {
	if now.ClusterMS == 0 || plant.Is(plant.ExpiryByOneClock) {
		now.ClusterMS = now.WallMS
	}
	c.now = now
	c.ready = Ready{Now: c.ready.Now[:0], AfterSync: c.ready.AfterSync[:0], Loads: c.ready.Loads[:0], Proposals: c.ready.Proposals[:0], Words: c.ready.Words[:0]}
	c.turns.begin(now.Mono)
	for i := range events {
		c.event(&events[i])
	}
	c.fireTimers()
	c.nextTurns()
	c.strongDue()
	c.strongFinish()
	c.sendBeats()
	c.strongCarry()
	c.repairPump()
	c.closeBatch()
	c.ready.Deadline = soonest(soonest(c.timers.next(), c.strong.wakes.next()), c.strongCarryBy())
	c.ready.Deadline = soonest(soonest(c.ready.Deadline, c.strong.beats.by), c.turns.deadline(now.Mono))
	return &c.ready
}

// soonest returns the earlier of two times, where 0 means never.
func soonest(a, b time.Duration) time.Duration {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

func (c *Core) event(e *Event) {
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
	case e.Ring != nil:
		c.onRing(e.Ring)
	case e.View != nil:
		c.view = e.View
		c.repairView()
		c.purgeView()
	case e.Confirmed:
		c.confirmed = true
		c.repairView()
		c.leaveNext()
		c.strongRing(nil)
	case e.Space != Unset:
		c.lowSpace = e.Space == No
	case e.Drain:
		c.draining = true
		c.strongDrain()
	case e.Decided != nil:
		if !c.filled(e.Decided) && !c.left(e.Decided) {
			c.onDecided(e.Decided)
		}
	}
}

// onMessage checks the header that all messages share, then routes the message.
func (c *Core) onMessage(m *Message) {
	delete(c.suspects, m.From)
	delete(c.strong.downs, m.From)
	if c.ring == nil || m.RingVersion > c.ring.Version {
		c.heard = max(c.heard, m.RingVersion)
		c.want(m.RingVersion, m.From)
	}
	switch m.Kind {
	case MsgStrong:
		c.onStrong(m)
		return
	case MsgBeats:
		c.onBeats(m)
		return
	}
	if m.Kind.IsReply() {
		if o := c.ops[m.ID]; o != nil {
			o.onMessage(c, m)
		}
		return
	}
	if c.ring == nil || !c.ring.HasRing() || c.ahead(m) {
		c.park(m)
		return
	}
	if int(m.Partition) >= len(c.ring.Partitions) {
		return
	}
	c.dispatch(m)
}

func (c *Core) dispatch(m *Message) {
	switch m.Kind {
	case MsgWrite:
		c.onWrite(m)
	case MsgHint:
		c.onHint(m)
	case MsgRead:
		c.onRead(m)
	case MsgForward:
		c.onForward(m)
	case MsgScan:
		c.onScan(m)
	case MsgHintNotice:
		c.onHintNotice(m)
	case MsgHintPull:
		c.onHintPull(m)
	case MsgHintDone:
		c.onHintDone(m)
	case MsgExchange:
		c.onExchange(m)
	case MsgRoundAsk:
		c.onRoundAsk(m)
	case MsgRoundWord:
		c.onRoundWord(m)
	case MsgMark:
		c.onMark(m)
	case MsgMarkMet:
		c.onMarkMet(m)
	}
}

// onSynced records that batches up to seq are durable and resumes the work that waited for them.
func (c *Core) onSynced(seq uint64) {
	if plant.Is(plant.SyncCountsAhead) {
		seq = min(seq+1, c.lastSeq)
	}
	c.durable = max(c.durable, seq)
	c.overlay.settle(c.durable)
	c.repairSynced()
	c.strongSynced()
	for c.waits.len() > 0 && c.waits.first().seq <= c.durable {
		if o := c.ops[c.waits.pop().op]; o != nil {
			o.onDurable(c)
		}
	}
}

// awaitSync calls the op's onDurable when batch seq is durable, which may be immediately.
func (c *Core) awaitSync(seq, id uint64) {
	if seq > c.durable {
		// seq is the newest batch or an older one: keep the list in order.
		c.waits.push(wait{seq, id})
		w := c.waits.items[c.waits.head:]
		for at := len(w) - 1; at > 0 && w[at-1].seq > seq; at-- {
			w[at], w[at-1] = w[at-1], w[at]
		}
		return
	}
	c.ops[id].onDurable(c)
}

// addOp registers an op and returns its id.
func (c *Core) addOp(o op) uint64 {
	c.lastOp++
	id := uint64(c.cfg.Shard)<<56 | c.lastOp
	c.ops[id] = o
	return id
}

// ShardOf returns the shard that a reply with this id belongs to.
func ShardOf(id uint64) int { return int(id >> 56) }

func (c *Core) onDown(store hashring.SID) {
	c.lose(store)
	c.strong.downs[store] = c.now.Mono + strongDownFor
	c.repairDown(store)
	c.purgeDown(store)
	for _, id := range sortedKeys(c.ops) {
		if o := c.ops[id]; o != nil {
			o.onDown(c, store)
		}
	}
}

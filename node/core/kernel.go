package core

import (
	"cmp"
	"maps"
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

// kernel is the state that all components of a shard share. It calls a component only through an op
// or a callback that the component has registered.
type kernel struct {
	cfg step.Config
	eng step.Engine
	now step.Now

	ring       *hashring.Ring
	newestRing uint64 // the highest ring version seen in any message
	parked     []parkedMessage
	view       *step.View
	suspects   map[hashring.SID]suspicion
	confirmed  bool // this store may answer as an owner (D6)
	lowSpace   bool // free space is below the reserve (D3)
	out        bool // the ring marks this store as suspect or retired (D2)
	draining   bool

	parts      map[uint32]*part
	overlay    overlay
	quarantine quarantine
	clock      version.Clock
	hintIndex  *antientropy.HintIndex // the hints and marks held for other stores (E3)

	ops       map[uint64]op
	lastOp    uint64
	loads     map[uint64]func(*step.Loaded)
	timers    timers
	waits     fifo[wait]
	callbacks fifo[durableWait]
	turns     turns
	pace      pacing
	hot       hotKeys
	feeds     feeds
	keyQueues map[uint64]keyQueue // by the key's hash; none is empty

	batch                   *step.Batch
	touched                 []*part // their counters go into batch
	lastSeq                 uint64  // the newest batch, possibly still open
	durable                 uint64  // the newest synced batch
	boundSeq                uint64  // the batch with the clock's newest bound
	lastRecords, lastStrong int     // capacity estimates for the next batch

	ready step.Ready
	stats step.Stats
}

func newKernel(cfg step.Config, eng step.Engine) kernel {
	return kernel{
		cfg: cfg, eng: eng,
		suspects:  map[hashring.SID]suspicion{},
		parts:     map[uint32]*part{},
		overlay:   newOverlay(),
		clock:     version.NewClock(cfg.HLCBound),
		hintIndex: antientropy.NewHintIndex(antientropy.HintBudget{Bytes: uint64(max(cfg.HintBytes, 0)), Age: max(cfg.HintAge, 0)}),
		ops:       map[uint64]op{},
		lastOp:    cfg.Rand.Uint64() >> 16, // late replies to the previous process must not match an op
		loads:     map[uint64]func(*step.Loaded){},
		turns:     newTurns(cfg.Shards),
		pace:      newPacing(&cfg),
		hot:       newHotKeys(),
		feeds:     feeds{of: map[uint32]*feed{}},
		keyQueues: map[uint64]keyQueue{},
	}
}

// op is an operation in progress: a request that this shard coordinates, or background work.
type op interface {
	onMessage(m *step.Message) // a reply arrived
	onTimer(k timerKind)       // one of its timers fired
	onDurable()                // the batch passed to awaitSync is durable
	onDown(store hashring.SID) // the connection to store was lost
}

// addOp registers an op and returns its id.
func (k *kernel) addOp(o op) uint64 {
	id := k.nextID()
	k.ops[id] = o
	return id
}

// nextID returns a new id. Its top byte is the shard, so that the reply can be routed back.
func (k *kernel) nextID() uint64 {
	k.lastOp++
	return uint64(k.cfg.Shard)<<56 | k.lastOp
}

type wait struct {
	seq uint64
	op  uint64
}

// awaitSync calls the op's onDurable when batch seq is durable, which may be immediately.
func (k *kernel) awaitSync(seq, id uint64) {
	if seq > k.durable {
		// seq is the newest batch or an older one: keep the list in order.
		k.waits.push(wait{seq, id})
		w := k.waits.items[k.waits.head:]
		for at := len(w) - 1; at > 0 && w[at-1].seq > seq; at-- {
			w[at], w[at-1] = w[at-1], w[at]
		}
		return
	}
	k.ops[id].onDurable()
}

// durableWait is called once the batches up to seq are durable.
type durableWait struct {
	seq uint64
	do  func()
}

// whenDurable calls do when batch seq is durable, which may be immediately.
func (k *kernel) whenDurable(seq uint64, do func()) {
	if seq <= k.durable {
		do()
		return
	}
	k.callbacks.push(durableWait{seq, do})
	w := k.callbacks.items[k.callbacks.head:]
	for at := len(w) - 1; at > 0 && w[at-1].seq > seq; at-- {
		w[at], w[at-1] = w[at-1], w[at]
	}
}

// sortedKeys returns m's keys in order, for deterministic iteration.
func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K {
	return slices.Sorted(maps.Keys(m))
}

package sim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/node/core"
	"github.com/quoratedb/quorate/node/step"
)

// node is one machine with its disk and, while up, one process with its shards.
type node struct {
	w    *World
	idx  int
	name string
	// sid and store identify the current store. store is its bit position in the ground truth.
	sid   hashring.SID
	store int
	eng   *engine
	// original holds the real store while a clone runs in its place.
	original *engine
	clock    clock
	far      []farClock // peers' clocks, by node index
	clocks   knownClocks
	shards   []*shard

	farthest      distance.RoundTrip // to its farthest peer, as last measured
	farthestSince time.Duration      // when that changed

	inc        uint32                      // incarnation; changes when a process starts or exits
	gone       bool                        // the machine never returns
	nonce      uint64                      // of this start
	rolledBack bool                        // the store is an older image
	seen       map[hashring.SID]introduced // the latest start that each peer has announced
	up         bool
	suspect    bool // the store is damaged or rolled back, and waits to be set aside (D6)
	paused     int
	stopped    time.Duration            // when it was last paused
	busy       time.Duration            // the CPU is busy until this time
	slow       float64                  // CPU cost multiplier
	tiny       bool                     // one event per step, one batch per commit
	cacheable  map[*keyTruth]*cacheable // what this process may answer from its cache
	calls      []*call                  // client calls that this process has not answered

	ring        *hashring.Ring
	ringBlocked int // >0: cut off from the ring authority
	confirmed   bool
	registered  bool // this start is registered
	view        viewOf
	disk        diskFaults
	lastDown    time.Duration
	overloadEnd time.Duration // when the last overload ended
	lagged      time.Duration // when the last long step ended
	born        time.Duration // when the process started
	woke        time.Duration // when the process last started or resumed
}

// diskFaults holds the active faults of a disk.
type diskFaults struct {
	stalled     time.Duration // no commit completes before this time
	eio         bool          // the next sync fails
	full        int           // >0: below the reserve
	noticeDelay time.Duration // longest delay until the process learns of a completed commit
}

func (w *World) newNode(i int) *node {
	n := &node{w: w, idx: i, name: fmt.Sprintf("n%d", i+1), clock: newClock(time.Duration(i+1) * time.Hour), slow: 1}
	w.newStore(n)
	return n
}

func (n *node) running() bool { return n.up && n.paused == 0 }

func (n *node) time() step.Now {
	return step.Now{
		Mono:      n.clock.mono(n.w.now),
		WallMS:    n.wall(),
		Cluster:   n.clusterTime(),
		Boot:      n.clock.bootTime(n.w.now),
		RoundTrip: n.farthest,
	}
}

func (n *node) wall() int64 { return n.clock.wallMS(n.w.now) }

// manyHints is the number of hints for one store that triggers pManyHints.
const manyHints = 50

// start runs a new process on the node's disk.
func (n *node) start() {
	w := n.w
	if n.up || n.suspect || n.gone {
		return
	}
	n.inc++
	n.eng.boots++
	n.eng.forgetSeqs()
	if n.eng.boots > 1 {
		n.nonce = w.ctlRand.Uint64() | 1
	}
	n.eng.starts = append(n.eng.starts, n.nonce)
	n.eng.history.Start(n.nonce)
	n.seen = map[hashring.SID]introduced{}
	n.forgetClocks()
	n.up = true
	n.confirmed = false
	n.registered = false
	n.busy = w.now
	n.woke = w.now
	n.born = w.now
	n.shards = n.shards[:0]
	n.view, n.cacheable = viewOf{}, map[*keyTruth]*cacheable{}
	n.ring = nil
	w.note("%s starts, boot %d", n.name, n.eng.boots)
	w.mix(uint64(n.idx)<<32 | n.eng.boots)
	for i := range w.draw.Shards {
		cfg := step.Config{
			Self:          n.sid,
			Shard:         i,
			Shards:        w.draw.Shards,
			Rand:          rand.New(rand.NewPCG(w.coreRand.Uint64(), w.coreRand.Uint64())),
			HLCBound:      n.eng.bound,
			HintBytes:     w.draw.HintBytes / int64(w.draw.Shards),
			Starts:        n.eng.boots,
			Nonce:         n.nonce,
			PurgeRows:     2, // so that a few tombstones take several slices
			PurgeSortRows: 4,
			PurgeEvery:    w.draw.PurgeEvery,
			RetryWindow:   retryWindow,
			ScrubEvery:    w.draw.ScrubEvery,
			Strong:        w.draw.Strong.options(),
			KeyWrites:     w.draw.KeyWrites,
			HotRate:       w.draw.HotRate,
			Bulk:          w.draw.bulkLimits(),
		}
		n.shards = append(n.shards, &shard{n: n, idx: i, core: core.New(cfg, n.eng), lines: map[uint32][]antientropy.HintLine{}})
	}
	w.truth.started(n)
	waiting := 0
	for _, o := range w.nodes {
		waiting += o.eng.hintsFor(n.sid)
	}
	w.probe.hitIf(waiting >= manyHints, pManyHints)
	if r := w.auth.ringAt(n.eng.ring); r != nil {
		n.ring = r
		n.tell(step.RingChanged{Ring: r})
	}
	if n.disk.full > 0 {
		n.tell(step.DiskLow)
	}
	n.later(evGossip, between(w.ctlRand, 100*time.Millisecond, time.Second))
	n.boot()
	n.learnSoon()
}

func (n *node) later(k eventKind, d time.Duration) {
	n.w.after(d, event{kind: k, n: n, inc: n.inc})
}

// kill crashes the process. A random prefix of the batches being committed reaches the disk; the rest are
// lost. If power is set the machine goes down too, so peers are not notified.
func (n *node) kill(power bool) {
	w := n.w
	if !n.up {
		return
	}
	w.note("%s dies", n.name)
	w.probe.hit(pCrash)
	w.probe.hitIf(n.eng.hintCount() > 0, pHintHolderDies)
	w.probe.dies(n)
	for _, s := range n.shards {
		w.watch(s)
		k := 0
		switch {
		case s.onDisk:
			k = len(s.inFlight)
		case len(s.inFlight) > 0:
			k = w.diskRand.IntN(len(s.inFlight) + 1)
			w.probe.hit(pTornCommit)
		}
		for _, b := range s.inFlight[:k] {
			if !s.onDisk { // or it is there already, and its tallies would count twice
				n.eng.apply(b)
				w.truth.synced(n, b)
			}
		}
		if k < len(s.inFlight)+len(s.pending) {
			w.probe.hit(pLostBatches)
		}
	}
	n.up = false
	n.paused = 0
	n.confirmed = false
	if n.clock.halted {
		n.clock.setHalted(w.now, false)
	}
	n.inc++
	n.shards = n.shards[:0]
	n.lastDown = w.now
	w.truth.died(n)
	n.copyEnds()
	for _, c := range n.calls {
		w.after(between(w.netRand, 0, time.Millisecond), event{kind: evAnswer, p: c})
	}
	n.calls = nil
	for _, o := range w.nodes {
		if o == n {
			continue
		}
		p := w.link(n, o)
		p.held[p.dir(n)] = nil // these were queued in the process
		if !p.up {
			continue
		}
		if power || p.cut[0]+p.cut[1] > 0 {
			p.since++
			w.after(silentAfter, event{kind: evSilence, p: p, x: p.since})
			p.held = [2][][]byte{}
			continue
		}
		// The kernel sends what the process had written, then closes the connection.
		p.up = false
		p.held = [2][][]byte{}
		p.tries = 0
		w.tellDown(o, n, max(p.last[p.dir(n)]-w.now, 0)+between(w.netRand, 0, 2*time.Millisecond))
		if w.netRand.IntN(3) == 0 { // sometimes that data is lost
			p.epoch++
		}
	}
}

// pause stops the process (SIGSTOP); events queue up. If suspend is set its clocks stop too.
func (n *node) pause(suspend bool) {
	if !n.up {
		return
	}
	n.w.note("%s is paused", n.name)
	n.paused++
	if n.paused == 1 {
		n.stopped = n.w.now
	}
	if suspend && n.paused == 1 {
		n.clock.setHalted(n.w.now, true)
	}
	n.linksChanged()
}

func (n *node) resume() {
	if n.clock.halted {
		n.clock.setHalted(n.w.now, false)
	}
	if !n.up || n.paused == 0 {
		return
	}
	n.paused--
	if n.paused > 0 {
		return
	}
	n.w.note("%s resumes", n.name)
	n.w.probe.resumed(n)
	n.woke = n.w.now
	n.linksChanged()
	n.later(evGossip, between(n.w.ctlRand, 0, time.Second))
	if !n.registered {
		n.later(evBoot, bootPoll)
	}
	for _, s := range n.shards {
		if s.finished {
			s.finished = false
			s.onSynced()
		}
		if !n.up {
			return // the sync failed
		}
		s.rearm()
		s.wakeAt(n.w.now)
	}
}

func (n *node) linksChanged() {
	for _, o := range n.w.nodes {
		if o != n {
			n.w.changed(n.w.link(n, o))
		}
	}
}

// deliver routes a peer's message to its shard.
func (n *node) deliver(m step.Message) {
	if beats, ok := m.(*step.Beats); ok {
		n.w.probe.comes(n, m)
		n.w.truth.delivered(n, m)
		for i, s := range n.shards {
			if beats.IsFor(i, len(n.shards)) && len(s.inbox) < maxMailbox {
				s.take(m)
			}
		}
		return
	}
	i := int(m.Head().Partition) % len(n.shards)
	if m.Kind().IsReply() {
		i = step.ShardOf(m.Head().ID)
	}
	if i < len(n.shards) && len(n.shards[i].inbox) < maxMailbox {
		n.w.probe.comes(n, m)
		n.w.truth.delivered(n, m)
		n.shards[i].take(m)
	}
}

// tell sends an event to all shards.
func (n *node) tell(e step.Event) {
	for _, s := range n.shards {
		s.take(e)
	}
}

func (n *node) onDown(of *node) { n.tell(step.PeerDown(of.sid)) }

package node

import (
	"cmp"
	"math/rand/v2"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/distance"
	"github.com/quoratedb/quorate/node/core"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store"
	"github.com/quoratedb/quorate/quorum/strong"
)

const (
	// maxStep is the most events in one step: enough to amortize a sync, and few enough to keep a step
	// well below a millisecond.
	maxStep = 256
	// maxMailbox bounds the events waiting for a shard. Above it client requests are refused and peer
	// messages are dropped, as on a congested network.
	maxMailbox = 16 << 10
	statsEvery = time.Second
)

// shard runs one core on its own goroutine. The node's committer writes the batches
// of all shards.
//
//	mailbox -> Step -> Now          -> peers, clients
//	                -> Batch        -> committer -> one synced write -> AfterSync -> peers, clients
//	                                                                 -> Synced   -> mailbox
//	                -> Loads        -> loaders   -> Loaded           -> mailbox
//	                -> Proposals    -> proposer  -> Decided          -> mailbox
//	                -> Reports      -> the Raft leader
//
// While a batch syncs, the core continues; its next batches join the next write.
type shard struct {
	id           int
	core         *core.Core
	mailbox      *queue[step.Event]
	out          outlet
	commit       *committer
	loads        *queue[step.Load]
	clock        func() step.Now
	want         func(version uint64, from hashring.SID)
	propose      func(step.Proposal)
	report       func([]strong.Report) // to the Raft leader; does not retain the slice
	reportDamage func(error)           // tells the store about damage found in a step
	stats        atomic.Pointer[step.Stats]
	asks         chan func(*core.Core) // operator queries, run between steps

	prefetch *prefetcher // between the mailbox and the core
}

// outlet receives the shards' messages and replies.
type outlet interface {
	message(m step.Message)
	reply(waiter any, r *step.Reply)
}

// backing is the part of the store that shards and the committer use.
type backing interface {
	step.Engine
	RecordCached(p uint32, b hashring.BucketID, key []byte, summary bool) bool
	StrongValueCached(p uint32, generation uint64, b hashring.BucketID, key []byte) bool
	CommitAll(turn []store.Staged) error
	Load(l step.Load) step.Loaded
	ReportDamage(why error)
	BlocksRead() (n int64, ok bool)
}

func newShard(cfg step.Config, s backing, out outlet, commit *committer, clock func() step.Now,
	want func(uint64, hashring.SID), propose func(step.Proposal), report func([]strong.Report)) *shard {
	sh := &shard{id: cfg.Shard, mailbox: newMailbox(), out: out, commit: commit, loads: newQueue[step.Load](), asks: make(chan func(*core.Core)), clock: clock, want: want, propose: propose, report: report, reportDamage: s.ReportDamage}
	sh.prefetch = newPrefetcher(cfg.Self, s, out, sh.mailbox.signal)
	sh.prefetch.maxBytes = min(cmp.Or(cfg.StagedBytes, maxHeldBytes), maxHeldBytes)
	sh.prefetch.roundTrip = func() distance.RoundTrip { return clock().RoundTrip }
	sh.core = core.New(cfg, &sh.prefetch.engine)
	commit.serve(cfg.Shard, sh.mailbox)
	return sh
}

// tell gives the shard an event that must not be lost.
func (s *shard) tell(e step.Event) { s.mailbox.put(e, 0) }

// offer gives the shard an event unless its mailbox is full.
func (s *shard) offer(e step.Event) bool { return s.mailbox.put(e, maxMailbox) }

// run steps the core until stop is closed.
func (s *shard) run(stop <-chan struct{}) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	var events []step.Event
	published := time.Time{}
	for {
		select {
		case <-s.mailbox.signal:
		case <-timer.C:
		case f := <-s.asks:
			f(s.core)
		case <-stop:
			return
		}
		// Let runnable goroutines add their events first, to share this step and its write.
		runtime.Gosched()
		events = s.mailbox.take(events)
		next := s.step(s.prefetch.filter(events))
		clear(events) // release handled events to the garbage collector
		if now := time.Now(); now.Sub(published) > statsEvery {
			published = now
			stats := s.core.Stats()
			s.stats.Store(&stats)
		}
		wait := time.Hour
		if next > 0 {
			wait = max(next-s.clock().Mono, 0)
		}
		if s.prefetch.held > 0 {
			wait = min(wait, expireEvery)
		}
		timer.Reset(wait)
	}
}

// step gives the core all events, in at least one step, and returns its deadline.
func (s *shard) step(events []step.Event) time.Duration {
	for {
		n := min(maxStep, len(events))
		next := s.handle(s.core.Step(s.clock(), events[:n]))
		clear(events[:n])
		if events = events[n:]; len(events) == 0 {
			return next
		}
	}
}

// handle carries out a Ready and returns its deadline. The batch goes first, so
// that the disk works while messages are encoded.
func (s *shard) handle(r *step.Ready) time.Duration {
	if r.Batch != nil || len(r.AfterSync) > 0 {
		s.commit.add(s.id, r.Batch, r.AfterSync)
	}
	for i := range r.Now {
		emit(s.out, &r.Now[i])
	}
	for i := range r.Loads {
		s.loads.put(r.Loads[i], 0)
	}
	for i := range r.Proposals {
		s.propose(r.Proposals[i])
	}
	if len(r.Reports) > 0 {
		s.report(r.Reports)
	}
	if r.Damage != nil {
		s.reportDamage(r.Damage)
	}
	if r.WantRing != 0 {
		s.want(r.WantRing, r.WantRingFrom)
	}
	return r.Deadline
}

func emit(to outlet, o *step.Out) {
	if o.Message != nil {
		to.message(o.Message)
	} else {
		to.reply(o.Waiter, o.Reply)
	}
}

// load runs the shard's long reads, one after the other.
func (s *shard) load(store backing, stop <-chan struct{}) {
	var todo []step.Load
	for {
		select {
		case <-s.loads.signal:
		case <-stop:
			return
		}
		todo = s.loads.take(todo)
		for i := range todo {
			loaded := store.Load(todo[i])
			s.tell(&loaded)
		}
		clear(todo)
	}
}

// seeded returns a new, randomly seeded generator.
func seeded() *rand.Rand { return rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())) }

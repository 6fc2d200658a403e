package purge

import (
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

// roundRun is a round that this shard leads.
type roundRun struct {
	*antientropy.Round
	c         *Purger
	partition *partition
	config    antientropy.RoundConfig
	stores    []antientropy.Member
	wake      time.Duration
	ask       uint64 // the request that passes belong to
	passes    []roundPass
	token     uint64 // identifies the proposal
	over      bool
}

// roundPass tracks the lead's exchanges with one owner in one phase.
type roundPass struct {
	with     hashring.SID
	complete func() bool
	until    time.Duration
	done     bool
}

func (c *Purger) beginRound(p *partition, stores []antientropy.Member) {
	at := &c.Ring().Partitions[p.ID()]
	c.lastRound++
	cfg := antientropy.RoundConfig{
		Round:      uint32(c.Config().Boot) + c.lastRound,
		Partition:  p.ID(),
		Epoch:      at.PlanEpoch(),
		Generation: c.Ring().Purge(p.ID()).Generation,
		Self:       c.Self(),
		Owners:     c.members(c.Ring().Filled(p.ID(), len(at.Replicas))),
		Stores:     stores,
	}
	r := &roundRun{c: c, partition: p, config: cfg, stores: stores}
	var do antientropy.RoundDo
	r.Round, do = antientropy.NewRound(cfg, c.Mono())
	c.rounds[p.ID()] = r
	c.Stats().Purge.Begun++
	c.roundDo(r, do)
}

// roundDo performs the actions that the round asks for.
func (c *Purger) roundDo(r *roundRun, do antientropy.RoundDo) {
	if r.over {
		return
	}
	r.wake = do.Wake
	for _, s := range do.Report {
		c.askRound(r, s, &step.RoundMessage{Report: &antientropy.Report{Ask: do.Ask}})
	}
	for _, s := range do.Confirm {
		c.askRound(r, s, &step.RoundMessage{
			Confirmation: &antientropy.Confirmation{Ask: do.Ask},
			Survey:       r.Phase() == antientropy.Surveying,
		})
	}
	if len(do.Exchange) > 0 && do.Ask != r.ask {
		r.ask = do.Ask
		r.passes = nil
	}
	for _, s := range do.Exchange {
		r.exchange(s)
	}
	if do.Propose != nil {
		c.propose(r, do.Propose)
	}
	if do.Done {
		c.endRound(r)
	}
}

// askRound sends a request to a store, which may be this one.
func (c *Purger) askRound(r *roundRun, store hashring.SID, m *step.RoundMessage) {
	c.Send(&step.RoundAsk{Header: step.Header{To: store, Partition: r.partition.ID()}, Round: m})
}

// exchange requests new, thorough exchanges with an owner.
func (r *roundRun) exchange(with hashring.SID) {
	pass := roundPass{with: with, complete: r.c.repair.Compare(r.partition.ID(), with), until: r.c.Mono() + passTimeout}
	for i := range r.passes {
		if r.passes[i].with == with {
			r.passes[i] = pass
			return
		}
	}
	r.passes = append(r.passes, pass)
}

// roundTick handles a round's timer and finished exchanges.
func (c *Purger) roundTick(r *roundRun) {
	if r.wake != 0 && r.wake <= c.Mono() {
		c.roundDo(r, r.Wake(c.Mono()))
	}
	c.roundPasses(r)
}

// roundPasses reports finished exchanges to the round.
func (c *Purger) roundPasses(r *roundRun) {
	for i := 0; i < len(r.passes) && !r.over; i++ {
		pass := &r.passes[i]
		if pass.done {
			continue
		}
		met := pass.complete() || plant.Is(plant.PurgeSkipsPasses)
		// An exchange ends by itself once it makes no progress, so one that is running is waited for.
		patient := c.Mono() < pass.until || c.repair.Comparing(r.partition.ID())
		if !met && patient {
			continue
		}
		ask := r.ask
		pass.done = met
		c.roundDo(r, r.Passed(c.Mono(), ask, pass.with, met))
		if r.ask != ask {
			return // the next phase has passes of its own
		}
	}
}

// OnExchangeEnded advances p's round after one of its exchanges has ended.
func (c *Purger) OnExchangeEnded(p uint32) {
	if r := c.rounds[p]; r != nil {
		c.roundPasses(r)
	}
}

// OnAnswer handles an answer. If a newer ring exists, it waits for that, since the set of stores may
// have changed.
func (c *Purger) OnAnswer(m *step.RoundAnswer) {
	if c.RingIsStale() {
		c.Park(m)
		return
	}
	r := c.rounds[m.Partition]
	if r == nil || m.Round == nil {
		return
	}
	switch w := m.Round; {
	case w.Report != nil:
		c.roundDo(r, r.Reported(c.Mono(), m.From, *w.Report))
	case w.Confirmation != nil:
		c.roundDo(r, r.Confirmed(c.Mono(), m.From, *w.Confirmation))
	}
}

// roundRing completes the round if the ring contains its commit, and aborts it if its conditions changed.
func (c *Purger) roundRing(r *roundRun, stores []antientropy.Member) {
	at := &c.Ring().Partitions[r.partition.ID()]
	gen := c.Ring().Purge(r.partition.ID()).Generation
	if r.Phase() == antientropy.Committing && gen == r.config.Generation+1 {
		c.roundDo(r, r.Committed(c.Mono(), true)) // the ring arrived before the proposal's result
		return
	}
	c.roundDo(r, r.Changed(c.Mono(), at.PlanEpoch(), gen, c.members(c.Ring().Filled(r.partition.ID(), len(at.Replicas))), stores))
}

// propose proposes the commit. The ring state refuses it if the round's conditions have changed.
func (c *Purger) propose(r *roundRun, k *antientropy.Commit) {
	clock := clockOf(k.Clock)
	if c.Ring().PurgeClock(k.Partition).Join(clock).Bytes() > c.Ring().ClockLimit() {
		c.roundDo(r, r.Bar(c.Mono(), antientropy.ClockFull))
		return
	}
	r.token = c.Ops.NewID()
	c.Propose(step.Proposal{Token: r.token, Purge: &hashring.PurgeRound{
		Partition:  k.Partition,
		Epoch:      k.Epoch,
		Generation: k.Generation,
		Stores:     len(c.Ring().Stores),
		Clock:      clock,
		TimeMS:     k.ExpireMS,
	}})
}

// OnDecided passes a proposal's result to its round.
func (c *Purger) OnDecided(d *step.Decided) {
	for _, id := range kernel.SortedKeys(c.rounds) {
		if r := c.rounds[id]; r.token == d.Token {
			c.roundDo(r, r.Committed(c.Mono(), d.Applied))
			return
		}
	}
}

func (c *Purger) endRound(r *roundRun) {
	p := r.partition
	r.over = true
	delete(c.rounds, p.ID())
	if r.Phase() == antientropy.Purged {
		c.Stats().Purge.Committed++
		p.last = c.Mono()
		p.aborts = 0
		p.block = antientropy.Block{}
		p.due = c.Mono() + c.Config().PurgeEvery<<p.idle // the walk reschedules it
		return
	}
	c.Stats().Purge.Aborted[r.Blocked().Why]++
	p.blocked(c.Mono(), r.Blocked())
	p.due = c.Mono() + max(c.Config().PurgeEvery/4, kernel.TickEvery)<<p.aborts
	p.aborts = min(p.aborts+1, maxAbortBackoff)
}

// clockOf converts a version vector to a ring state clock. Both are sorted.
func clockOf(v version.Vector) hashring.Clock {
	out := make(hashring.Clock, len(v))
	for i, d := range v {
		out[i] = hashring.Dot{Actor: uint64(d.Actor), Counter: d.Counter}
	}
	return out
}

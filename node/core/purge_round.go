package core

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

// roundRun is a round that this shard leads.
type roundRun struct {
	*antientropy.Round
	c      *purger
	part   *purgePart
	config antientropy.RoundConfig
	stores []antientropy.Member
	wake   time.Duration
	ask    uint64 // the request that passes belong to
	passes []roundPass
	token  uint64 // identifies the proposal
	over   bool
}

// roundPass tracks the lead's exchanges with one owner in one phase.
type roundPass struct {
	with    hashring.SID
	tickets []ticket
	until   time.Duration
	done    bool
}

func (c *purger) beginRound(p *purgePart, stores []antientropy.Member) {
	at := &c.ring.Partitions[p.id]
	c.lastRound++
	cfg := antientropy.RoundConfig{Round: uint32(c.cfg.Boot) + c.lastRound, Partition: p.id, Epoch: at.PlanEpoch(), Generation: c.ring.Purge(p.id).Generation,
		Self: c.cfg.Self, Owners: c.members(c.ring.Full(p.id, len(at.Replicas))), Stores: stores}
	r := &roundRun{c: c, part: p, config: cfg, stores: stores}
	var do antientropy.RoundDo
	r.Round, do = antientropy.NewRound(cfg, c.now.Mono)
	c.rounds[p.id] = r
	c.stats.Purge.Begun++
	c.roundDo(r, do)
}

// roundDo performs the actions that the round asks for.
func (c *purger) roundDo(r *roundRun, do antientropy.RoundDo) {
	if r.over {
		return
	}
	r.wake = do.Wake
	for _, s := range do.Report {
		c.askRound(r, s, &step.RoundMessage{Report: &antientropy.Report{Ask: do.Ask}})
	}
	for _, s := range do.Confirm {
		c.askRound(r, s, &step.RoundMessage{Confirmation: &antientropy.Confirmation{Ask: do.Ask}, Survey: r.Phase() == antientropy.Surveying})
	}
	if len(do.Exchange) > 0 && do.Ask != r.ask {
		r.ask, r.passes = do.Ask, nil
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
func (c *purger) askRound(r *roundRun, store hashring.SID, m *step.RoundMessage) {
	c.send(&step.Message{Kind: step.MsgRoundAsk, To: store, Partition: r.part.id, Round: m})
}

// exchange requests new, thorough exchanges with an owner.
func (r *roundRun) exchange(with hashring.SID) {
	pass := roundPass{with: with, tickets: r.c.repair.wantExchange(r.part.id, with), until: r.c.now.Mono + passTimeout}
	for i := range r.passes {
		if r.passes[i].with == with {
			r.passes[i] = pass
			return
		}
	}
	r.passes = append(r.passes, pass)
}

// roundTick handles a round's timer and finished exchanges.
func (c *purger) roundTick(r *roundRun) {
	if r.wake != 0 && r.wake <= c.now.Mono {
		c.roundDo(r, r.Wake(c.now.Mono))
	}
	c.roundPasses(r)
}

// roundPasses reports finished exchanges to the round.
func (c *purger) roundPasses(r *roundRun) {
	for i := 0; i < len(r.passes) && !r.over; i++ {
		pass := &r.passes[i]
		if pass.done {
			continue
		}
		if c.repair.lapsed(pass.tickets) || slices.ContainsFunc(pass.tickets, func(t ticket) bool { return t.id == never }) {
			pass.tickets = c.repair.wantExchange(r.part.id, pass.with) // the pair may be scheduled by now
		}
		met := c.repair.exchangesMet(pass.tickets) || plant.Is(plant.PurgeSkipsPasses)
		if !met && c.now.Mono < pass.until {
			continue
		}
		ask := r.ask
		pass.done = met
		if c.roundDo(r, r.Passed(c.now.Mono, ask, pass.with, met)); r.ask != ask {
			return // the next phase has passes of its own
		}
	}
}

// onExchangeEnded advances p's round after one of its exchanges has ended.
func (c *purger) onExchangeEnded(p uint32) {
	if r := c.rounds[p]; r != nil {
		c.roundPasses(r)
	}
}

// onRoundAnswer handles an answer. If a newer ring exists, it waits for that, since the set of stores may
// have changed.
func (c *purger) onRoundAnswer(m *step.Message) {
	if c.newestRing > c.ring.Version {
		c.park(m)
		return
	}
	r := c.rounds[m.Partition]
	if r == nil || m.Round == nil {
		return
	}
	switch w := m.Round; {
	case w.Report != nil:
		c.roundDo(r, r.Reported(c.now.Mono, m.From, *w.Report))
	case w.Confirmation != nil:
		c.roundDo(r, r.Confirmed(c.now.Mono, m.From, *w.Confirmation))
	}
}

// roundRing completes the round if the ring contains its commit, and aborts it if its conditions changed.
func (c *purger) roundRing(r *roundRun, stores []antientropy.Member) {
	at := &c.ring.Partitions[r.part.id]
	gen := c.ring.Purge(r.part.id).Generation
	if r.Phase() == antientropy.Committing && gen == r.config.Generation+1 {
		c.roundDo(r, r.Committed(c.now.Mono, true)) // the ring arrived before the proposal's result
		return
	}
	c.roundDo(r, r.Changed(c.now.Mono, at.PlanEpoch(), gen, c.members(c.ring.Full(r.part.id, len(at.Replicas))), stores))
}

// propose proposes the commit. The ring state refuses it if the round's conditions have changed.
func (c *purger) propose(r *roundRun, k *antientropy.Commit) {
	clock := clockOf(k.Clock)
	if c.ring.PurgeClock(k.Partition).Join(clock).Bytes() > c.ring.ClockLimit() {
		c.roundDo(r, r.Bar(c.now.Mono, antientropy.ClockFull))
		return
	}
	r.token = c.nextID()
	c.ready.Proposals = append(c.ready.Proposals, step.Proposal{Token: r.token, Purge: &hashring.PurgeRound{
		Partition: k.Partition, Epoch: k.Epoch, Generation: k.Generation, Stores: len(c.ring.Stores), Clock: clock, TimeMS: k.ExpireMS}})
}

// onDecided passes a proposal's result to its round.
func (c *purger) onDecided(d *step.Decided) {
	for _, id := range sortedKeys(c.rounds) {
		if r := c.rounds[id]; r.token == d.Token {
			c.roundDo(r, r.Committed(c.now.Mono, d.Applied))
			return
		}
	}
}

func (c *purger) endRound(r *roundRun) {
	p := r.part
	r.over = true
	delete(c.rounds, p.id)
	if r.Phase() == antientropy.Purged {
		c.stats.Purge.Committed++
		p.last, p.aborts, p.expired, p.block = c.now.Mono, 0, false, antientropy.Block{}
		p.due = c.now.Mono + c.cfg.PurgeEvery<<p.idle // the walk reschedules it
		return
	}
	c.stats.Purge.Aborted[r.Blocked().Why]++
	p.blocked(c.now.Mono, r.Blocked())
	p.due = c.now.Mono + max(c.cfg.PurgeEvery/4, tickEvery)<<p.aborts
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

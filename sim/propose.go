package sim

import (
	"errors"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
)

// propose sends a shard's ring command to the Raft leader and delivers the result. The leader may change
// or be unreachable, and the reply may be lost although the command was applied. A shard that has crashed
// in the meantime gets no reply.
func (s *shard) propose(p step.Proposal) {
	n := s.n
	w := s.n.w
	inc := s.n.inc
	answer := func(applied bool) {
		w.do(w.toMajority(n)/2+between(w.ctlRand, time.Millisecond, 50*time.Millisecond), func() {
			if n.inc == inc {
				s.take(&step.Decided{Token: p.Token, Applied: applied})
			}
		})
	}
	untilCommit := 3 * w.toMajority(n) / 2 // to the leader, and from there to a majority and back
	d := untilCommit + between(w.ctlRand, time.Millisecond, 50*time.Millisecond)
	if w.ctlRand.IntN(20) == 0 { // an election is in progress
		d += between(w.ctlRand, 0, 2*time.Second)
	}
	luck := w.ctlRand.IntN(40)
	w.do(d, func() {
		a := &w.auth
		lost := a.outage > 0 || luck == 0
		if lost || n.inc == inc && !a.serves(n) {
			w.probe.hit(pProposalLost)
			w.do(between(w.ctlRand, 0, time.Second), func() { answer(false) })
			return
		}
		err := a.apply(command(&p))
		if err != nil && !errors.Is(err, hashring.ErrStaleEpoch) && !errors.Is(err, hashring.ErrUnsettled) &&
			!errors.Is(err, hashring.ErrSame) {
			w.note("%s: proposal refused: %v", n.name, err)
			w.probe.hit(pProposalRefused)
		}
		w.probe.hitIf(err != nil, pProposalStale)
		w.probe.hitIf(luck == 1 && err == nil, pProposalUnknown)
		answer(err == nil && luck != 1)
	})
}

func command(p *step.Proposal) hashring.Command {
	if p.Place != nil {
		return hashring.Command{Kind: hashring.KindPlaces, Places: &hashring.Places{Changes: []hashring.PlaceChange{*p.Place}}}
	}
	if p.Filled != nil {
		return hashring.Command{Kind: hashring.KindFilled, Filled: &hashring.FilledPlaces{Places: []hashring.Place{*p.Filled}}}
	}
	return hashring.Command{Kind: hashring.KindPurge, Purge: &hashring.PurgeRounds{Rounds: []hashring.PurgeRound{*p.Purge}}}
}

// happened updates the ground truth after a command is applied.
func (a *authority) happened(c *hashring.Command, before *hashring.State) {
	a.w.truth.shares()
	switch c.Kind {
	case hashring.KindReplaceStore:
		a.staged = a.w.now
	case hashring.KindFilled:
		a.staged = a.w.now
		a.w.probe.hit(pFilled)
		for _, pl := range c.Filled.Places {
			a.w.truth.filled(pl)
		}
	case hashring.KindPlaces:
		for i := range c.Places.Changes {
			a.stepped(&c.Places.Changes[i], before)
		}
	case hashring.KindPurge:
		a.w.probe.hit(pPurged)
		for i := range c.Purge.Rounds {
			a.w.truth.purged(&c.Purge.Rounds[i])
		}
	}
}

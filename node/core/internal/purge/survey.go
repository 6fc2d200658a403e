package purge

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

const maxSeen = hashring.MaxClockBytes / 9 // actors: more would not fit a purge clock

// survey joins the contexts of the records that a round could drop now. It reads only the index.
type survey struct {
	scan
	lead hashring.SID
	ask  uint64
	seen version.Vector
	left uint64 // entries of actors' lanes that it may still cover
	late bool   // the lead has asked again
}

// surveyFor starts the survey that a lead asks for, in place of any earlier one. If the lead repeats its request, the
// survey ends with what it has. That is safe and only purges less, so no number of tombstones makes a round time out.
func (c *Purger) surveyFor(m *step.RoundAsk) {
	p := c.partitionOf(m.Partition)
	ask := m.Round.Confirmation.Ask
	running := p.survey
	if running != nil && running.lead == m.From && running.ask == ask {
		running.late = true
		return
	}
	if running != nil {
		running.stopped = true
	}
	s := &survey{lead: m.From, ask: ask, seen: version.Vector{}, left: c.roundSize(p)}
	s.scan = scan{c: c, partition: p, visitor: s, turn: c.Ring().Purge(p.ID()).Generation}
	p.survey = s
	c.surveys++
	s.begin()
}

func (s *survey) limit(lane step.PurgeLane) uint64 {
	if s.left == 0 && !lane.Timed() {
		return 0
	}
	return s.c.dueNow(lane)
}

func (s *survey) visit(entries []step.PurgeEntry, next func()) {
	purged := s.c.Records.PurgeClock(s.partition.ID())
	for i := range entries {
		context := entries[i].Context
		// An entry that the clock covers already cannot be dropped, and must not use up round after round.
		if counts := !entries[i].Timed() && !purged.Dominates(context); counts {
			if s.left == 0 {
				s.upto = 0
				break
			}
			s.left--
		}
		if !s.seen.Dominates(context) && len(s.seen)+len(context) <= maxSeen {
			s.seen = s.seen.Join(context)
		}
	}
	s.stopped = s.stopped || s.late
	next()
}

func (s *survey) finish(err error) {
	s.c.surveys--
	if s.partition.survey != s {
		return // a newer one has replaced it
	}
	s.partition.survey = nil
	if err == nil {
		s.c.confirm(s.lead, s.partition.ID(), s.ask, s.seen)
	}
}

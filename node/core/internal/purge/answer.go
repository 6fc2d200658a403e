package purge

import (
	"errors"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

const (
	maxSurveys    = 8                          // concurrent surveys per shard; a lead asks again
	maxSurveyRows = 64 << 10                   // per survey; the rest waits for the next round
	purgeSlice    = 4 * step.LoadSliceBytes    // approximate bytes scanned per slice, mostly skipped records
	scanCost      = 256                        // bytes per record scanned; large values are not read
	maxSeen       = hashring.MaxClockBytes / 9 // actors: more would not fit a purge clock
)

var errTooManyLoads = errors.New("too many slices are being read")

// OnAsk answers a round's lead. An unconfirmed store stays silent, because it may have been rolled
// back (D6). A store that has heard of a newer ring waits for it. So if it holds a dot from a store that
// the lead does not know yet, the answer reveals that ring to the lead.
func (c *Purger) OnAsk(m *step.RoundAsk) {
	confirmed := c.Confirmed() || plant.Is(plant.ReportUnconfirmed)
	if !c.enabled() || c.Excluded() || !confirmed || m.Round == nil {
		return
	}
	switch {
	case c.RingIsStale():
		c.Park(m)
	case m.Round.Report != nil:
		c.report(m)
	case m.Round.Confirmation != nil && m.Round.Survey:
		c.surveyFor(m)
	case m.Round.Confirmation != nil:
		c.confirm(m.From, m.Partition, m.Round.Confirmation.Ask, nil)
	}
}

// report sends this store's pending hints, marks and minted dots for the partition, all as of one step. It
// waits for the sync, so that a crash can neither bring a hint back nor lose a reported dot.
func (c *Purger) report(m *step.RoundAsk) {
	p := c.partitionOf(m.Partition)
	rep := &antientropy.Report{
		Ask:        m.Round.Report.Ask,
		Boot:       c.Config().Starts,
		Epoch:      c.Ring().Partitions[p.ID()].PlanEpoch(),
		Generation: c.Ring().Purge(p.ID()).Generation,
		Cut:        p.Minted(),
		WallMS:     c.Now().Cluster.EarliestMS,
	}
	rep.Hints, rep.Marks = c.Hints.Index().Pending(p.ID())
	if plant.Is(plant.PurgeSkipsHints) {
		rep.Hints = 0
		rep.Marks = 0
	}
	seq := c.LastSeq()
	if plant.Is(plant.ReportBeforeSync) {
		seq = 0
	}
	c.SendAfter(seq, &step.RoundAnswer{Header: step.Header{To: m.From, Partition: p.ID()}, Round: &step.RoundMessage{Report: rep}})
}

func (c *Purger) confirm(to hashring.SID, partition uint32, ask uint64, seen version.Vector) {
	c.SendAfter(c.LastSeq(), &step.RoundAnswer{
		Header: step.Header{To: to, Partition: partition},
		Round: &step.RoundMessage{Survey: seen != nil, Confirmation: &antientropy.Confirmation{
			Ask:        ask,
			Boot:       c.Config().Starts,
			Epoch:      c.Ring().Partitions[partition].PlanEpoch(),
			Generation: c.Ring().Purge(partition).Generation,
			Seen:       seen,
		}},
	})
}

// survey reads a partition's purgeable records and joins their contexts.
type survey struct {
	c         *Purger
	partition *partition
	from      hashring.SID
	ask       uint64
	seen      version.Vector
	after     antientropy.Pos
	rows      int
	most      int
	end       func(*survey)
}

// surveyFor starts the survey that a lead asks for. It ignores duplicates; a new request replaces the
// running one.
func (c *Purger) surveyFor(m *step.RoundAsk) {
	p := c.partitionOf(m.Partition)
	ask := m.Round.Confirmation.Ask
	duplicate := p.survey != nil && p.survey.from == m.From && p.survey.ask == ask
	if duplicate || c.surveys >= maxSurveys {
		return
	}
	c.beginSurvey(p, &survey{c: c, from: m.From, ask: ask, most: maxSurveyRows, seen: version.Vector{}, end: func(s *survey) {
		c.confirm(s.from, p.ID(), s.ask, s.seen)
	}})
}

func (c *Purger) beginSurvey(p *partition, s *survey) {
	s.partition = p
	if p.survey == nil {
		c.surveys++
	}
	p.survey = s
	s.read()
}

func (s *survey) read() {
	l := step.Load{
		Partition: s.partition.ID(),
		MaxRows:   min(purgeRows, s.most),
		MaxBytes:  step.LoadSliceBytes,
		Query:     step.PurgeableQuery{After: s.after, AtMS: s.c.Now().Cluster.EarliestMS, Brief: true},
	}
	s.c.loadSlice(l, func(l *step.Loaded) {
		if s.partition.survey == s { // otherwise a newer survey replaced it
			s.loaded(l)
		}
	})
}

func (s *survey) loaded(l *step.Loaded) {
	for i := range l.Rows {
		if o := l.Rows[i].Object; o != nil && len(s.seen)+len(o.Context) <= maxSeen {
			s.seen = s.seen.Join(o.Context)
		}
	}
	s.rows += len(l.Rows)
	s.after = l.Last
	if l.Err == nil && l.More && s.rows < s.most {
		s.read()
		return
	}
	s.partition.survey = nil
	s.c.surveys--
	if l.Err == nil {
		s.end(s)
	}
}

// sliceCost estimates the bytes that are scanned to find a number of tombstones. The engine scans at most
// the partition, and stops after purgeSlice.
func sliceCost(c step.Counters, tombstones int) int64 {
	rows := uint64(tombstones) * (c.Keys + c.Tombstones) / max(1, c.Tombstones)
	return int64(min(rows*scanCost, c.Bytes, purgeSlice))
}

// loadSlice reads a slice when the pacer allows it.
func (c *Purger) loadSlice(l step.Load, then func(*step.Loaded)) {
	c.Pacer.Pay(antientropy.ClassPurge, sliceCost(c.Partition(l.Partition).Counters(), l.MaxRows), func() {
		if c.LoadsFull() {
			then(&step.Loaded{Err: errTooManyLoads})
			return
		}
		c.Load(l, then)
	})
}

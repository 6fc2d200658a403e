package purge

import (
	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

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

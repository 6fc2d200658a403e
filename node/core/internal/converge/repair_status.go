package converge

import (
	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/step"
)

// countExchange adds the result of an exchange led here.
func countExchange(s *step.RepairStats, r *antientropy.Result) {
	s.Results[r.Reason]++
	if r.Equal {
		s.Equal++
	}
	if r.Complete {
		s.Complete++
	}
	s.Differed += r.Differed
	s.Sent += r.Sent
	s.Received += r.Received
	s.ReadBytes += r.Read
}

func (c *repairer) currentStats() step.RepairStats {
	s := c.Stats().Repair
	for _, d := range c.sched.Debts(c.Mono()) {
		s.Partitions++
		s.DebtKeys += d.Keys
		s.Behind = max(s.Behind, d.Behind)
		if d.Keys > 0 || d.Never {
			s.Lagging++
		}
		if d.Dirty {
			s.Dirty++
		}
	}
	if c.enabled {
		for _, p := range c.owned {
			s.UnknownTrees += unreadTrees(p)
		}
	}
	for _, d := range c.Quarantine.All() {
		if d.Lost {
			s.Lost = append(s.Lost, step.LostRecord{Partition: d.Partition, Bucket: d.Bucket})
		}
	}
	s.Running = len(c.leads)
	s.Quarantined = len(c.Quarantine.All())
	c.Pacer.AddStats(&s)
	return s
}

func (c *repairer) status() step.RepairStatus {
	out := step.RepairStatus{Rate: c.Pacer.Rate()}
	if !c.enabled {
		return out
	}
	for _, d := range c.sched.Pairs(c.Mono()) {
		row := step.RepairRow{
			Partition: d.Partition,
			N:         d.N,
			Peer:      d.Peer,
			Keys:      d.Keys,
			Behind:    d.Behind,
			Never:     d.Never,
			Dirty:     d.Dirty,
			Failures:  d.Failures,
		}
		_, row.Building = c.Ring().Building(d.Partition, d.Peer)
		tree := c.Partition(d.Partition).TreeOf(d.N)
		switch {
		case d.Running:
			row.State = step.RepairRunning
			c.showLead(&row, d.Pair)
		case d.Unreachable:
			row.State = step.RepairUnreachable
		case tree == nil:
			row.State = step.RepairReading
		case d.Never || d.Dirty:
			row.State = step.RepairWaiting
		case d.Keys > 0 || d.Failures > 0:
			row.State = step.RepairDiffers
		default:
			row.State = step.RepairEqual
		}
		out.Rows = append(out.Rows, row)
	}
	return out
}

func (c *repairer) showLead(row *step.RepairRow, pair antientropy.Pair) {
	for _, l := range c.leads {
		if l.pair == pair {
			result := l.exchange.Result()
			row.Doing = l.exchange.Doing()
			row.Sent = result.Sent
			row.Received = result.Received
		}
	}
}

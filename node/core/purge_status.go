package core

import (
	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/step"
)

func (c *purger) status() step.PurgeStatus {
	s := step.PurgeStatus{Walks: c.walks}
	for _, id := range sortedKeys(c.parts) {
		p := c.partition(id)
		s.Tombstones += p.counters.Tombstones
		s.Expiring += p.counters.Expiring
		run := c.rounds[id]
		if !c.enabled() || !c.leads(id) || run == nil && p.counters.Tombstones == 0 && p.counters.Expiring == 0 {
			continue
		}
		row := step.PurgeRow{Partition: id, Generation: c.ring.Purge(id).Generation, Tombstones: p.counters.Tombstones, Expiring: p.counters.Expiring,
			Block: p.block, Never: p.last == 0}
		if run != nil {
			row.Phase, row.Block = run.Phase().String(), run.Blocked()
		}
		if row.Block.Why != antientropy.NotBlocked {
			row.For = c.now.Mono - row.Block.Since
		}
		if !row.Never {
			row.Last = c.now.Mono - p.last
		}
		s.Rows = append(s.Rows, row)
	}
	return s
}

func (c *purger) currentStats() step.PurgeStats {
	s := c.stats.Purge
	s.Running = len(c.rounds)
	for _, p := range c.partitions { // order-free: counts
		if why := p.block.Why; why != antientropy.NotBlocked && c.rounds[p.id] == nil {
			s.Blocked[why]++
		}
	}
	return s
}

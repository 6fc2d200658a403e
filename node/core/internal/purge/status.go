package purge

import (
	"fmt"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/progress"
	"github.com/quoratedb/quorate/node/step"
)

// Status returns the state of the rounds that this shard leads.
func (c *Purger) Status() step.PurgeStatus {
	s := step.PurgeStatus{Walks: c.walks}
	for _, loaded := range c.Partitions() {
		id := loaded.ID()
		p := c.partitionOf(id)
		s.Tombstones += p.Totals().Tombstones
		s.Expiring += p.Totals().Expiring
		run := c.rounds[id]
		hasWork := run != nil || p.mayHavePurgeable()
		if !c.enabled() || !c.leads(id) || !hasWork {
			continue
		}
		row := step.PurgeRow{
			Partition:  id,
			Generation: c.Ring().Purge(id).Generation,
			Tombstones: p.Totals().Tombstones,
			Expiring:   p.Totals().Expiring,
			Block:      p.block,
			Never:      p.last == 0,
		}
		if run != nil {
			row.Phase = run.Phase().String()
			row.Block = run.Blocked()
		}
		if row.Block.Why != antientropy.NotBlocked {
			row.For = c.Mono() - row.Block.Since
		}
		if !row.Never {
			row.Last = c.Mono() - p.last
		}
		s.Rows = append(s.Rows, row)
	}
	return s
}

// CurrentStats returns the counters and gauges of purge rounds.
func (c *Purger) CurrentStats() step.PurgeStats {
	s := c.Stats().Purge
	s.Running = len(c.rounds)
	for _, p := range c.partitions { // order-free: counts
		if why := p.block.Why; why != antientropy.NotBlocked && c.rounds[p.ID()] == nil {
			s.Blocked[why]++
		}
	}
	return s
}

// Jobs lists the partitions that have something to drop now, with the store that each waits for.
func (c *Purger) Jobs() (jobs []progress.Job) {
	if !c.enabled() {
		return nil
	}
	for _, id := range kernel.SortedKeys(c.partitions) {
		p := c.partitions[id]
		job := progress.Job{Task: progress.Purge, Partition: int(id), Done: p.done, Left: p.Totals().Tombstones}
		lead := c.leadOf(id)
		switch {
		case !p.mayHavePurgeable():
			continue
		case c.needsWalk(p):
			job.Queued = p.walk == nil && p.retry <= c.Mono()
		case c.rounds[id] != nil:
			job.WaitsFor = c.rounds[id].Blocked().Store
		case p.first != nil:
			job.WaitsFor = p.block.Store
			job.Queued = p.block.Why == antientropy.NotBlocked && p.due <= c.Mono()
		case p.probeFailed: // it stands still, and waits for no other store
		case job.Left > 0 && c.isFullOwner(p) && !c.Peers.Reachable(lead): // it cannot say so itself
			job.WaitsFor = lead
		default:
			continue
		}
		jobs = append(jobs, job)
	}
	return jobs
}

// Pending describes the unfinished work that no status shows, for debugging a cluster that should be idle.
func (c *Purger) Pending() []string {
	if c.surveys == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%d surveys", c.surveys)}
}

package core

import (
	"time"

	"github.com/quoratedb/quorate/antientropy"
)

// PurgeStatus describes a shard's purge rounds for operators.
type PurgeStatus struct {
	Tombstones uint64 // local records that hold only tombstones
	Expiring   uint64 // local records with a value that has an expiry
	Walks      int    // partitions being walked after a commit
	// Rows lists, in order, the partitions led by this shard that have pending or running work.
	Rows []PurgeRow
}

// PurgeRow is one partition as its lead sees it.
type PurgeRow struct {
	Partition  uint32
	Generation uint64 // rounds committed so far
	Tombstones uint64 // at the lead
	Expiring   uint64
	Phase      string // of the running round; "": none
	// Block says why the round is stalled, was aborted or cannot start, and For says for how long.
	Block antientropy.Block
	For   time.Duration
	// Last is the time since this lead last committed a round. Never means that it has not since it
	// started.
	Last  time.Duration
	Never bool
}

func (c *purger) status() PurgeStatus {
	s := PurgeStatus{Walks: c.walks}
	for _, id := range sortedKeys(c.parts) {
		p := c.partition(id)
		s.Tombstones += p.counters.Tombstones
		s.Expiring += p.counters.Expiring
		run := c.rounds[id]
		if !c.enabled() || !c.leads(id) || run == nil && p.counters.Tombstones == 0 && p.counters.Expiring == 0 {
			continue
		}
		row := PurgeRow{Partition: id, Generation: c.ring.Purge(id).Generation, Tombstones: p.counters.Tombstones, Expiring: p.counters.Expiring,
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

// PurgeStats counts this shard's rounds and walks since the process started.
type PurgeStats struct {
	Begun, Committed   uint64
	Aborted            [antientropy.WhyCount]uint64
	Dropped, Converted uint64 // keys removed; expired keys turned into tombstones
	// Gauges: running rounds, and partitions led here whose round cannot start, by reason.
	Running int
	Blocked [antientropy.WhyCount]int
}

// Add adds another shard's statistics.
func (s *PurgeStats) Add(o *PurgeStats) {
	s.Begun += o.Begun
	s.Committed += o.Committed
	s.Dropped += o.Dropped
	s.Converted += o.Converted
	s.Running += o.Running
	for why := range s.Aborted {
		s.Aborted[why] += o.Aborted[why]
		s.Blocked[why] += o.Blocked[why]
	}
}

// Waits returns the number of partitions whose round cannot start.
func (s *PurgeStats) Waits() (n int) {
	for _, count := range s.Blocked {
		n += count
	}
	return n
}

func (c *purger) currentStats() PurgeStats {
	s := c.stats.Purge
	s.Running = len(c.rounds)
	for _, p := range c.partitions { // order-free: counts
		if why := p.block.Why; why != antientropy.NotBlocked && c.rounds[p.id] == nil {
			s.Blocked[why]++
		}
	}
	return s
}

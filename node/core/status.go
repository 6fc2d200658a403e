package core

import (
	"slices"
	"strings"
	"time"

	"github.com/quoratedb/quorate/node/progress"
	"github.com/quoratedb/quorate/node/step"
)

// Stats returns the shard's statistics. It is cheap enough to call once a second.
func (c *Core) Stats() step.Stats {
	s := c.control.CurrentStats()
	s.Ops = c.inFlight()
	s.Repair = c.converge.RepairStats()
	s.Purge = c.purge.CurrentStats()
	s.Strong = c.strong.CurrentStats()
	s.Repair.ScrubPass = c.scrub.PassTakes()
	s.Keys += s.Strong.Keys
	s.Bytes += s.Strong.Bytes
	s.Tasks = c.observe(c.jobs())
	return s
}

// observe reports how the jobs have advanced.
func (c *Core) observe(jobs []progress.Job) progress.Reports {
	// Only its source lists a copy, but snapshots wait for its slot here.
	c.progress.QueueAdvanced(progress.Snapshot, c.copier.MergedAt())
	return c.progress.Observe(c.kernel.Mono(), jobs)
}

// jobs lists the shard's unfinished background work.
func (c *Core) jobs() (jobs []progress.Job) {
	jobs = append(jobs, c.converge.Jobs()...)
	jobs = append(jobs, c.replayer.Jobs()...)
	jobs = append(jobs, c.purge.Jobs()...)
	jobs = append(jobs, c.strong.Jobs()...)
	jobs = append(jobs, c.scrub.Jobs()...)
	jobs = append(jobs, c.reclaim.Jobs()...)
	return jobs
}

// Behind counts the shard's partitions in which this store may lack acknowledged writes, in either mode (E18).
// now is in Now.Mono. known is false if the shard cannot tell, because it does not serve yet or was just paused.
func (c *Core) Behind(now time.Duration) (partitions int, known bool) {
	ring, cfg := c.kernel.Ring(), c.kernel.Config()
	if ring == nil || !c.kernel.Confirmed() || c.converge.PausedUntil(now) {
		return 0, false
	}
	for p := uint32(cfg.Shard); int(p) < len(ring.Partitions); p += uint32(cfg.Shards) {
		if c.converge.IsBehind(p) || c.strong.IsBehind(p, now) {
			partitions++
		}
	}
	return partitions, true
}

// Lagging lists in order the strong partitions among those that Behind counts.
func (c *Core) Lagging(now time.Duration) []uint32 { return c.strong.Lagging(now) }

// RepairStatus returns the state of the shard's exchanges. It is too slow for the hot path.
func (c *Core) RepairStatus() step.RepairStatus { return c.converge.RepairStatus() }

// PurgeStatus returns the state of the shard's purge rounds. It is too slow for the hot path.
func (c *Core) PurgeStatus() step.PurgeStatus { return c.purge.Status() }

// CompareNow requests a new, thorough exchange with every other full owner of a partition (-1: of all the
// shard's partitions) and returns the number requested. It is for operators; routine exchanges run without
// it.
func (c *Core) CompareNow(partition int) (pairs int) {
	if !c.kernel.HasPartitions() || !c.kernel.Confirmed() {
		return 0
	}
	for p := range c.kernel.Ring().Partitions {
		wanted := partition < 0 || p == partition
		if wanted && c.kernel.InShard(uint32(p)) {
			pairs += c.converge.CompareNow(uint32(p))
		}
	}
	return pairs
}

// StrongLog describes the log of partition p. It returns false if the store has none.
func (c *Core) StrongLog(p uint32) (step.StrongLog, bool) { return c.strong.Log(p) }

// StrongCommits calls tell with each strong partition's commit index as this store knows it. The batches
// reveal it only later.
func (c *Core) StrongCommits(tell func(p uint32, commit uint64)) { c.strong.Commits(tell) }

// StrongPicture returns one line of debugging output per strong partition in this shard.
func (c *Core) StrongPicture() []string { return c.strong.Picture() }

// Pending describes the shard's unfinished work, for debugging a cluster that should be idle.
func (c *Core) Pending() string {
	work := slices.Concat(
		c.eventual.Pending(),
		c.strong.Pending(),
		c.sharing.Pending(),
		c.converge.Pending(),
		c.purge.Pending(),
		c.copier.Pending(),
		c.replayer.Pending(),
		c.control.Pending(),
	)
	return strings.Join(work, ", ")
}

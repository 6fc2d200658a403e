package converge

import (
	"slices"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/progress"
)

// Jobs lists the unfinished hand-offs, exchanges, fills and drops. Work with a store that is down is not due.
func (c *Converger) Jobs() []progress.Job {
	pairs := c.repair.sched.Pairs(c.repair.Mono())
	return slices.Concat(c.handoff.jobs(), c.repair.jobs(pairs), c.fill.jobs(pairs), c.leave.jobs())
}

// jobs has one job for each store that could take its hints now. It pulls their partitions in an order of its own.
func (c *handoff) jobs() (jobs []progress.Job) {
	for _, p := range c.Hints.Index().Partitions() {
		for _, line := range c.Hints.Index().Lines(p) {
			to, ok := c.recipient(p, line.Target)
			role, _ := c.Ring().Role(p, to)
			takesHints := ok && role == hashring.Filled && c.Peers.Alive(to) && !c.mayDrop(p, to)
			if line.Hints > 0 && takesHints {
				jobs = addJob(jobs, progress.Job{Task: progress.Handoff, Partition: progress.WholeStore, Peer: to, Left: line.Hints})
			}
		}
	}
	for i := range jobs {
		jobs[i].Done = c.delivered[jobs[i].Peer]
	}
	return jobs
}

// jobs has one job for each partition and peer with an exchange that runs, is wanted or has failed. While another exchange
// of the partition keeps it from running, the store that leads that one reports.
func (c *repairer) jobs(pairs []antientropy.PairDebt) (jobs []progress.Job) {
	for _, d := range pairs {
		owed := (d.Dirty || d.Failures > 0) && !d.Postponed && !d.Unreachable
		if d.Running || owed {
			jobs = addJob(jobs, progress.Job{
				Task:      progress.Repair,
				Partition: int(d.Partition),
				Peer:      d.Peer,
				Done:      d.Worked,
				Left:      d.Keys,
				Queued:    !d.Running && d.Failures == 0,
			})
		}
	}
	return jobs
}

// addJob appends a job that waits for its peer, or adds it to the one that has the same partition and peer.
func addJob(jobs []progress.Job, job progress.Job) []progress.Job {
	for i := len(jobs) - 1; i >= 0 && jobs[i].Partition == job.Partition; i-- {
		if same := &jobs[i]; same.Peer == job.Peer {
			same.Done += job.Done
			same.Left += job.Left
			same.Queued = same.Queued && job.Queued
			return jobs
		}
	}
	job.WaitsFor = job.Peer
	return append(jobs, job)
}

// jobs has one job for each partition whose source is this store. While the new owner is busy with the copies of other
// sources, those report.
func (c *filler) jobs(pairs []antientropy.PairDebt) (jobs []progress.Job) {
	if len(c.todo) == 0 {
		return nil
	}
	exchanged := map[uint32]uint64{}
	for _, d := range pairs {
		exchanged[d.Partition] += d.WorkedWanted // under load, routine exchanges find work even if the fill stands still
	}
	for _, p := range c.todo {
		r := c.running[p]
		waits := r == nil || !r.copied && !c.copier.Copying(p)
		if r == nil {
			r = c.nextIn(p)
		}
		if r == nil || !r.copied && c.copier.TurnedAway(p, r.place.SID) {
			continue
		}
		job := progress.Job{Task: progress.Fill, Partition: int(p), Queued: waits, WaitsFor: r.place.SID}
		sent := c.copier.Sent(p)
		job.Done = sent + exchanged[p]
		if !r.copied {
			totals := c.Partition(p).Totals()
			job.Left = max(totals.Keys+totals.Tombstones, sent) - sent
		}
		jobs = append(jobs, job)
	}
	return jobs
}

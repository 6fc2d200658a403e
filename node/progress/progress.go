// Package progress tells background work that advances from work that is stuck.
//
// Nothing in quorate times out work that advances, however long it takes. So something else must notice work that does
// not. About once a second, each worker lists its unfinished jobs, and a Tracker compares that list with the earlier
// ones. A job advances only when it gets further than it has ever been: one that keeps starting over is stalled.
//
// The design that lost had workers report each success. A worker that forgets a job, or never begins it, then says
// nothing, and silence would pass for health. Here the list comes from what is left to do.
package progress

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
)

// StalledAfter is how long a job may stand still before status calls it stalled. It exceeds every pause that a worker
// takes by design.
const StalledAfter = 5 * time.Minute

// Task is a kind of background work.
type Task uint8

// All tasks, with the unit in which they count.
const (
	Handoff    Task = iota // hints
	Repair                 // keys that exchanges and the history's replay compare or mend
	Fill                   // keys that are copied to a new owner
	Drop                   // keys of deleted buckets, and of partitions that have moved away
	Purge                  // tombstones and expired values
	CatchUp                // log entries that a member of a strong partition lacks
	Snapshot               // values of a strong partition that are copied to a member
	Scrub                  // bytes
	Reclaim                // bytes of the value log that are freed, or moved out of the way
	Compaction             // bytes in goleveldb's tables
	TaskCount
)

var taskNames = [TaskCount]string{
	"handoff", "repair", "fill", "drop", "purge", "catch_up", "snapshot", "scrub", "reclaim", "compaction",
}

// String returns the name that metrics and status use.
func (t Task) String() string { return taskNames[t] }

// WholeStore is the Partition of a job that concerns no single partition.
const WholeStore = -1

// Job is one piece of work that is due and unfinished. Work that is not due yet, such as a value that expires next
// year, is no job. Task, Partition and Peer identify it.
type Job struct {
	Task      Task
	Partition int
	Peer      hashring.SID // the other store, if the partition has such a job for each; or zero

	Done uint64 // grows whenever the job advances, in the task's unit
	Left uint64 // an estimate, in that unit; 0 if unknown
	// Queued means that it only waits for its turn. It then counts as advancing while any job of its task does.
	Queued   bool
	WaitsFor hashring.SID // the store that holds it up; zero if none or unknown
}

// Report is the state of one task.
type Report struct {
	Jobs int    // unfinished
	Done uint64 // since the process started, as far as it was observed
	Left uint64

	// Still is how long the job that has stood still the longest has done so. The other two fields describe that job.
	Still     time.Duration
	Partition int
	WaitsFor  hashring.SID
}

// Stalled reports whether one of the task's jobs has stood still for StalledAfter.
func (r Report) Stalled() bool { return r.Still >= StalledAfter }

// Reports has the state of every task.
type Reports [TaskCount]Report

// Add adds the reports of another tracker.
func (r *Reports) Add(others *Reports) {
	for task, other := range others {
		sum := &r[task]
		sum.Jobs += other.Jobs
		sum.Done += other.Done
		sum.Left += other.Left
		if other.Still > sum.Still {
			sum.Still = other.Still
			sum.Partition = other.Partition
			sum.WaitsFor = other.WaitsFor
		}
	}
}

// Tracker remembers when each job last advanced. The zero value is ready. It is not safe for concurrent use.
type Tracker struct {
	jobs     map[jobID]mark
	done     [TaskCount]uint64
	advanced [TaskCount]time.Duration // by task, when any of its jobs last advanced or ended
}

type jobID struct {
	task      Task
	partition int
	peer      hashring.SID
}

// mark is the furthest that a job has got.
type mark struct {
	done uint64
	at   time.Duration
}

// Observe takes all unfinished jobs at the monotonic time now. A job that is no longer listed has ended.
func (t *Tracker) Observe(now time.Duration, jobs []Job) Reports {
	t.updateMarks(now, jobs)
	var reports Reports
	for task := range reports {
		reports[task].Done = t.done[task]
	}
	for _, job := range jobs {
		report := &reports[job.Task]
		report.Jobs++
		report.Left += job.Left
		still := now - t.jobs[job.id()].at
		if still > report.Still {
			report.Still = still
			report.Partition = job.Partition
			report.WaitsFor = job.WaitsFor
		}
	}
	return reports
}

// QueueAdvanced records that the queued jobs of a task wait behind unlisted work, which has last advanced at that time.
func (t *Tracker) QueueAdvanced(task Task, at time.Duration) {
	t.advanced[task] = max(t.advanced[task], at)
}

func (j Job) id() jobID { return jobID{j.Task, j.Partition, j.Peer} }

func (t *Tracker) updateMarks(now time.Duration, jobs []Job) {
	earlier := t.jobs
	t.jobs = make(map[jobID]mark, len(jobs))
	for _, job := range jobs {
		furthest, known := earlier[job.id()]
		if known && job.Done > furthest.done {
			t.done[job.Task] += job.Done - furthest.done
			t.advanced[job.Task] = now
		}
		if !known || job.Done > furthest.done {
			furthest = mark{job.Done, now}
		}
		t.jobs[job.id()] = furthest
	}
	for id := range earlier { // order-free: all set the same time
		if _, unfinished := t.jobs[id]; !unfinished {
			t.advanced[id.task] = now
		}
	}
	for _, job := range jobs {
		if job.Queued {
			furthest := t.jobs[job.id()]
			furthest.at = max(furthest.at, t.advanced[job.Task])
			t.jobs[job.id()] = furthest
		}
	}
}

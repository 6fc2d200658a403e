package strongdriver

import (
	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/core/internal/fifo"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/progress"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/strong"
)

// A store that returns is behind in hundreds of partitions at once. Each replica bounds what it sends; this file bounds
// their sum, and connects them to the shard's pacer and its slots for transfers.

const (
	// maxHistoryLoads limits a shard's reads of the history for other stores. It leaves most of kernel.MaxLoads to clients.
	maxHistoryLoads = 2
	// storeHistoryBytes limits the unacked entries from the history of all shards, so that they fit the queue to a peer.
	storeHistoryBytes = 8 << 20
)

// catchUps holds the reads of the history that the replicas have asked for.
type catchUps struct {
	waiting  fifo.Queue[waitingLoad] // one for each partition, peer and stream at most
	loading  int
	inFlight int // the sum of the partitions' historyInFlight
}

// startCatchUps starts the waiting reads that fit. It needs no timer, since every ack and timeout steps a replica.
func (c *Driver) startCatchUps() {
	u := &c.catchUps
	for u.waiting.Len() > 0 && u.loading < maxHistoryLoads && u.inFlight < storeHistoryBytes/c.Config().Shards {
		u.loading++
		c.loadHistory(u.waiting.Pop())
	}
}

func (c *Driver) loadHistory(w waitingLoad) {
	load := step.Load{
		Partition: w.sp.id,
		MaxRows:   w.load.Rows,
		MaxBytes:  w.load.Bytes,
		Query:     step.EntriesQuery{After: w.load.Index, Upto: w.load.Upto},
	}
	c.WhenAllDurable(func() {
		c.Load(load, func(in *step.Loaded) {
			c.catchUps.loading--
			c.beginStep(w.sp)
			w.sp.replica.LoadedEntries(w.load.Token, in.Entries)
		})
	})
}

// pay passes a replica's charges to the pacer.
func (c *Driver) pay(sp *partition, charges []strong.Charge) {
	for _, charge := range charges {
		cost := charge.Bytes + charge.Read*step.ScanCost + charge.Written*step.WriteCost
		c.Pacer.Pay(antientropy.ClassRefill, int64(cost), func() {
			c.beginStep(sp)
			sp.replica.Paid(charge.Token)
		})
	}
}

// Take and Release share the shard's slots for receiving with the fills of eventual buckets.
func (sp *partition) Take(d strong.Direction, urgent bool) bool {
	if urgent {
		return sp.slots(d).TakeUrgent()
	}
	return sp.slots(d).TakeForSnapshot()
}

func (sp *partition) Release(d strong.Direction) { sp.slots(d).Release() }

func (sp *partition) slots(d strong.Direction) *kernel.Slots {
	if d == strong.Sending {
		return &sp.c.Transfers.SendingSnapshots
	}
	return &sp.c.Transfers.Receiving
}

// Jobs lists the partitions in which this store has to catch up.
func (c *Driver) Jobs() (jobs []progress.Job) {
	for _, id := range c.ids {
		r := c.partitions[id].replica
		if r == nil {
			continue
		}
		cfg, backlog := r.Config(), r.Backlog()
		job := progress.Job{Partition: int(id), WaitsFor: cfg.Primary}
		switch {
		case !cfg.Holds(c.Self()):
			continue
		case backlog.Snapshot:
			job.Task = progress.Snapshot
			job.Done = backlog.Copied
			job.Queued = !backlog.Copying
		case backlog.Entries > 0:
			job.Task = progress.CatchUp
			job.Done = r.Commit()
			job.Left = backlog.Entries
		default:
			continue
		}
		jobs = append(jobs, job)
	}
	return jobs
}

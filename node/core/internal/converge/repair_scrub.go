package converge

import (
	"errors"
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
)

// scrub slowly verifies everything this shard owns (D5): trees against leaf rows, records against their
// checksums and leaf rows, and leaf rows against records. It visits one partition at a time, and all of
// them once per Config.ScrubEvery.
type scrub struct {
	partition uint32        // the search for the next partition starts here
	next      time.Duration // earliest start of the next walk
	count     []uint32      // partitions to recount first
	walk      *scrubWalk
}

// scrubWalk is the scrub of one partition.
type scrubWalk struct {
	partition *kernel.Partition
	epoch     uint64 // the partition's epoch when the walk began
	checked   int    // trees checked so far; -1: all
	atLeaves  bool   // the records are done, and the leaf rows are being checked
	after     antientropy.Pos
	// counted totals the records so far. It is valid if exact is set and the partition's Changes still equals staged.
	counted step.Counters
	staged  uint64
	exact   bool
}

// scrubBytes is the approximate size of one scrub slice.
const scrubBytes = 256 << 10

// scrubNext continues with the next tree, or starts the next partition when it is due.
func (c *repairer) scrubNext() {
	s := &c.scrub
	if s.walk != nil {
		c.scrubTree()
		return
	}
	if c.scan != nil {
		return
	}
	if len(s.count) > 0 {
		id := s.count[0]
		s.count = s.count[1:]
		s.walk = c.newScrubWalk(c.Partition(id))
		c.scrubTree()
		return
	}
	if !c.Confirmed() || c.Mono() < s.next {
		return
	}
	owned := c.owned
	if len(owned) == 0 {
		return
	}
	at := owned[0]
	for _, p := range owned {
		if p.ID() >= s.partition {
			at = p
			break
		}
	}
	if s.next != 0 { // skip the first turn: a starting cluster is busy
		s.walk = c.newScrubWalk(at)
	}
	s.partition = at.ID() + 1
	s.next = c.Mono() + c.Config().ScrubEvery/time.Duration(len(owned))
	c.scrubTree()
}

func (c *repairer) newScrubWalk(p *kernel.Partition) *scrubWalk {
	return &scrubWalk{partition: p, epoch: c.Ring().Partitions[p.ID()].PlanEpoch()}
}

// verified reports whether this store has scrubbed p in the current stage and repaired every damaged
// record that has another owner. It starts the scrub if necessary.
func (c *repairer) verified(p *kernel.Partition) bool {
	if c.scrubbedIn[p.ID()] != c.Ring().Partitions[p.ID()].PlanEpoch() {
		if w := c.scrub.walk; w == nil || w.partition != p {
			c.recount(p)
			c.scrubNext()
		}
		return false
	}
	for _, name := range c.Quarantine.All() {
		if b, ok := c.Ring().BucketByID(name.Bucket); ok && name.Partition == p.ID() &&
			len(c.Ring().Filled(p.ID(), c.Ring().Counted(b, p.ID()))) > 1 {
			return false
		}
	}
	return true
}

// scrubTree checks the partition's trees one by one, then its records.
func (c *repairer) scrubTree() {
	w := c.scrub.walk
	if w == nil || c.scan != nil || w.checked < 0 {
		return
	}
	if w.checked < len(w.partition.Trees()) {
		t := &w.partition.Trees()[w.checked]
		w.checked++
		if t.Tree.Known() {
			c.checkTree(w.partition, t.N)
			return
		}
		c.scrubTree()
		return
	}
	w.checked = -1
	w.staged = w.partition.Changes()
	c.WhenAllDurable(func() {
		w.exact = true
		c.scrubSlice()
	})
}

// recount queues p for an early scrub, which corrects its counters.
func (c *repairer) recount(p *kernel.Partition) {
	s := &c.scrub
	if !slices.Contains(s.count, p.ID()) {
		s.count = append(s.count, p.ID())
	}
}

// scrubSlice checks the next slice. The load returns only bad rows.
func (c *repairer) scrubSlice() {
	w := c.scrub.walk
	c.Pacer.Pay(antientropy.ClassScrub, scrubBytes, func() {
		c.Load(step.Load{
			Partition: w.partition.ID(),
			MaxBytes:  scrubBytes,
			Query:     c.scrubQuery(w),
		}, func(l *step.Loaded) { c.scrubbed(w, l) })
	})
}

func (c *repairer) scrubQuery(w *scrubWalk) step.Query {
	if w.atLeaves {
		return step.ScrubLeavesQuery{After: w.after}
	}
	return step.ScrubRecordsQuery{After: w.after, Names: c.bucketNames()}
}

func (c *repairer) scrubbed(w *scrubWalk, l *step.Loaded) {
	c.Pacer.Charge(antientropy.ClassScrub, int64(l.Scrub.Bytes)-scrubBytes)
	c.Stats().Repair.Scrubbed += l.Scrub.Walked
	w.add(l)
	for i := range l.Rows {
		c.Quarantine.Add(w.partition.ID(), l.Rows[i].Bucket, l.Rows[i].Key)
	}
	switch {
	case l.Err != nil && !errors.Is(l.Err, step.ErrCorrupt):
		c.Stats().Repair.ReadErrors++
		c.scrub.walk = nil
	case l.More && l.Err == nil:
		w.after = l.Last
		c.scrubSlice()
	case !w.atLeaves && l.Err == nil:
		c.fixCounters(w)
		fallthrough
	case !w.atLeaves: // finished, or hit an unreadable block, whose keys the leaf rows will reveal
		w.atLeaves = true
		w.after = antientropy.Pos{}
		c.scrubSlice()
	default:
		c.scrub.walk = nil
		c.Stats().Repair.Scrubs++
		c.scrubbedIn[w.partition.ID()] = w.epoch
	}
}

func (w *scrubWalk) add(l *step.Loaded) {
	w.counted.Keys += l.Scrub.Counted.Keys
	w.counted.Tombstones += l.Scrub.Counted.Tombstones
	w.counted.Bytes += l.Scrub.Counted.Bytes
	w.counted.Expiring += l.Scrub.Counted.Expiring
	w.exact = w.exact && len(l.Rows) == 0
}

// fixCounters corrects the counters. If the partition was written during the walk, that is left to its next
// scrub.
func (c *repairer) fixCounters(w *scrubWalk) {
	unchanged := w.exact && w.partition.Changes() == w.staged
	if unchanged && w.partition.SetTotals(w.counted) {
		c.Stats().Repair.Recounted++
	}
}

// bucketNames returns the name of every bucket by its id.
func (c *repairer) bucketNames() map[hashring.BucketID]string {
	out := map[hashring.BucketID]string{}
	for _, name := range kernel.SortedKeys(c.Ring().Buckets) {
		out[c.Ring().Buckets[name].ID] = name
	}
	return out
}

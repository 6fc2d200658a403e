package core

import (
	"errors"
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/node/step"
)

// scrub slowly verifies everything this shard owns (D5): trees against leaf rows, records against their
// checksums and leaf rows, and leaf rows against records. It visits one partition at a time, and all of
// them once per Config.ScrubEvery.
type scrub struct {
	part  uint32        // the search for the next partition starts here
	next  time.Duration // earliest start of the next walk
	count []uint32      // partitions to recount first
	walk  *scrubWalk
}

// scrubWalk is the scrub of one partition.
type scrubWalk struct {
	part    *part
	epoch   uint64        // the partition's epoch when the walk began
	checked int           // trees checked so far; -1: all
	kind    step.LoadKind // LoadScrubRecords, then LoadScrubLeaves
	after   antientropy.Pos
	// counted totals the records so far. It is valid if exact is set and part.staged still equals staged.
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
		s.walk = c.newScrubWalk(c.part(id))
		c.scrubTree()
		return
	}
	if !c.confirmed || c.now.Mono < s.next {
		return
	}
	parts := c.own
	if len(parts) == 0 {
		return
	}
	at := parts[0]
	for _, p := range parts {
		if p.id >= s.part {
			at = p
			break
		}
	}
	if s.next != 0 { // skip the first turn: a starting cluster is busy
		s.walk = c.newScrubWalk(at)
	}
	s.part, s.next = at.id+1, c.now.Mono+c.cfg.ScrubEvery/time.Duration(len(parts))
	c.scrubTree()
}

func (c *repairer) newScrubWalk(p *part) *scrubWalk {
	return &scrubWalk{part: p, epoch: c.ring.Partitions[p.id].PlanEpoch(), kind: step.LoadScrubRecords}
}

// verified reports whether this store has scrubbed p in the current stage and repaired every damaged
// record that has another owner. It starts the scrub if necessary.
func (c *repairer) verified(p *part) bool {
	if p.scrubbedIn != c.ring.Partitions[p.id].PlanEpoch() {
		if w := c.scrub.walk; w == nil || w.part != p {
			c.recount(p)
			c.scrubNext()
		}
		return false
	}
	for name := range c.quarantine.keys { // order-free: any
		if b, ok := c.ring.BucketByID(name.bucket); ok && name.part == p.id && len(c.ring.Full(p.id, c.ring.Counted(b, p.id))) > 1 {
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
	if w.checked < len(w.part.trees) {
		t := &w.part.trees[w.checked]
		if w.checked++; t.tree.Known() {
			c.checkTree(w.part, t.n)
			return
		}
		c.scrubTree()
		return
	}
	w.checked = -1
	w.staged = w.part.staged
	c.whenDurable(c.lastSeq, func() {
		w.exact = true
		c.scrubSlice()
	})
}

// recount queues p for an early scrub, which corrects its counters.
func (c *repairer) recount(p *part) {
	s := &c.scrub
	if !slices.Contains(s.count, p.id) {
		s.count = append(s.count, p.id)
	}
}

// scrubSlice checks the next slice. The load returns only bad rows.
func (c *repairer) scrubSlice() {
	w := c.scrub.walk
	c.pay(antientropy.ClassScrub, scrubBytes, func() {
		c.load(step.Load{Kind: w.kind, Partition: w.part.id, Keys: c.bucketNames(), LeafAfter: w.after, MaxBytes: scrubBytes}, func(l *step.Loaded) { c.scrubbed(w, l) })
	})
}

func (c *repairer) scrubbed(w *scrubWalk, l *step.Loaded) {
	c.pace.charge(antientropy.ClassScrub, int64(l.Bytes)-scrubBytes)
	c.stats.Repair.Scrubbed += l.Walked
	w.add(l)
	for i := range l.Rows {
		c.foundDamaged(w.part.id, l.Rows[i].Bucket, l.Rows[i].Key)
	}
	switch {
	case l.Err != nil && !errors.Is(l.Err, step.ErrCorrupt):
		c.stats.Repair.ReadErrors++
		c.scrub.walk = nil
	case l.More && l.Err == nil:
		w.after = l.Last
		c.scrubSlice()
	case w.kind == step.LoadScrubRecords && l.Err == nil:
		c.fixCounters(w)
		fallthrough
	case w.kind == step.LoadScrubRecords: // finished, or hit an unreadable block, whose keys the leaf rows will reveal
		w.kind, w.after = step.LoadScrubLeaves, antientropy.Pos{}
		c.scrubSlice()
	default:
		c.scrub.walk = nil
		c.stats.Repair.Scrubs++
		w.part.scrubbedIn = w.epoch
	}
}

func (w *scrubWalk) add(l *step.Loaded) {
	w.counted.Keys += l.Counted.Keys
	w.counted.Tombstones += l.Counted.Tombstones
	w.counted.Bytes += l.Counted.Bytes
	w.counted.Expiring += l.Counted.Expiring
	w.exact = w.exact && len(l.Rows) == 0
}

// fixCounters corrects the counters. If the partition was written during the walk, that is left to its next
// scrub.
func (c *repairer) fixCounters(w *scrubWalk) {
	p, n := w.part, &w.part.counters
	if !w.exact || p.staged != w.staged {
		return
	}
	if n.Keys != w.counted.Keys || n.Tombstones != w.counted.Tombstones || n.Bytes != w.counted.Bytes || n.Expiring != w.counted.Expiring {
		n.Keys, n.Tombstones, n.Bytes, n.Expiring = w.counted.Keys, w.counted.Tombstones, w.counted.Bytes, w.counted.Expiring
		c.openBatch()
		c.touch(p)
		c.stats.Repair.Recounted++
	}
}

// bucketNames returns the id and name of every bucket.
func (c *repairer) bucketNames() (out []step.Row) {
	for _, name := range sortedKeys(c.ring.Buckets) {
		out = append(out, step.Row{Bucket: c.ring.Buckets[name].ID, Key: []byte(name)})
	}
	return out
}

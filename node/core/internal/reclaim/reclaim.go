package reclaim

import (
	"encoding/binary"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
)

const (
	SliceRows   = 128              // rows per slice
	FirstSearch = time.Minute      // delay after a start, when the cluster is busy
	retryAfter  = 10 * time.Second // retry delay after a failed walk
)

// Recounter corrects the counters of eventual partitions.
type Recounter interface {
	// Recount has the partition's records counted anew, some time soon.
	Recount(p *kernel.Partition)
}

// Primaries gives access to the strong partitions of the shard. Flush, Generation and Delete may be called for a
// partition that has once been led here.
type Primaries interface {
	// Leftovers returns the flag of a partition, or nil if that has no strong configuration.
	Leftovers(p uint32) *kernel.Leftovers
	// Leads reports whether this store serves as the partition's primary.
	Leads(p uint32) bool
	// Flush stages the partition's applied values, so that a load sees them once they are durable.
	Flush(p uint32)
	// Generation returns a number that changes when a snapshot replaces the partition's values.
	Generation(p uint32) uint64
	// Delete deletes a key through the partition's log, and later calls done with whether that has succeeded.
	Delete(p uint32, b hashring.BucketID, key []byte, deadline time.Duration, done func(ok bool))
}

// Reclaimer searches for rows of deleted buckets, one partition at a time.
type Reclaimer struct {
	*kernel.Kernel
	counters  Recounter
	primaries Primaries

	first     time.Duration // when to search what the tree scans do not cover; 0: already started
	strongToo bool          // strong partitions are searched
	busy      bool
}

// New returns a Reclaimer that waits for its first ring.
func New(k *kernel.Kernel, counters Recounter, primaries Primaries) *Reclaimer {
	return &Reclaimer{Kernel: k, counters: counters, primaries: primaries}
}

// OnRing schedules a search of all partitions if the new ring deletes a bucket. old is the ring before it, or nil.
func (c *Reclaimer) OnRing(old *hashring.Ring) {
	if old == nil {
		c.first = c.Mono() + FirstSearch
		return
	}
	if c.Ring().KeptBuckets(old) {
		return
	}
	for _, b := range old.Buckets { // order-free: it sets flags
		if c.Ring().Deleted(b.ID) {
			c.flagAll(b.Mode == hashring.Strong)
		}
	}
}

// flagAll asks for a search of all strong partitions, or of all eventual ones.
func (c *Reclaimer) flagAll(strongOnes bool) {
	c.strongToo = c.strongToo || strongOnes
	for _, p := range c.Partitions() {
		leftovers := &p.Leftovers
		if strongOnes {
			leftovers = c.primaries.Leftovers(p.ID())
		}
		if leftovers != nil {
			leftovers.Flag()
		}
	}
}

// Tick starts the next walk that is due, unless one is running.
func (c *Reclaimer) Tick() {
	if c.first != 0 && c.Mono() >= c.first {
		c.first = 0
		c.strongToo = true
		for _, p := range c.Partitions() {
			// The scan that builds a tree has flagged the partition if it met such records.
			if len(p.Trees()) == 0 || len(p.Counters().Hints) > 0 {
				p.Leftovers.Flag()
			}
		}
	}
	if !c.busy && c.Confirmed() && !c.Excluded() {
		c.startFrom(c.Config().Shard)
	}
}

// startFrom starts the next walk that is due, in the given partition or a later one.
func (c *Reclaimer) startFrom(first int) {
	for id := uint32(first); int(id) < len(c.Ring().Partitions); id += uint32(c.Config().Shards) {
		p := c.Partition(id)
		if p.Leftovers.Due(c.Mono()) && treesKnown(p) {
			w := &eventualWalk{walk: c.newWalk(id, &p.Leftovers), partition: p}
			c.WhenAllDurable(func() { w.count(antientropy.Pos{}, 0) })
			return
		}
		leftovers := c.primaries.Leftovers(id)
		if c.strongToo && c.primaries.Leads(id) && leftovers.Due(c.Mono()) {
			w := &strongWalk{walk: c.newWalk(id, leftovers)}
			c.primaries.Flush(id)
			c.WhenAllDurable(func() { w.values(nil, 1) })
			return
		}
	}
}

// walk is the common part of eventualWalk and strongWalk.
type walk struct {
	c         *Reclaimer
	id        uint32 // of the partition
	leftovers *kernel.Leftovers
}

func (c *Reclaimer) newWalk(p uint32, leftovers *kernel.Leftovers) walk {
	c.busy = true
	leftovers.Begin()
	return walk{c: c, id: p, leftovers: leftovers}
}

// read loads a slice when the pacer allows it. An error ends the walk.
func (w *walk) read(load step.Load, then func(*step.Loaded)) {
	load.Partition = w.id
	load.MaxBytes = step.LoadSliceBytes
	w.c.Pacer.Pay(antientropy.ClassScrub, step.RowCost, func() {
		w.c.Load(load, func(l *step.Loaded) {
			if l.Err != nil {
				w.fail()
				return
			}
			w.charge(kernel.SizeOf(l.Rows) + int64(len(l.Rows))*kernel.LeafRowBytes)
			then(l)
		})
	})
}

func (w *walk) charge(bytes int64) { w.c.Pacer.Charge(antientropy.ClassScrub, bytes) }

// onward returns the cursor and row limit of the slice after a row of bucket b. It skips the rest of a
// live bucket, so each live bucket costs one row.
func (w *walk) onward(b hashring.BucketID, cursor []byte) (after []byte, rows int) {
	if w.c.Ring().Deleted(b) {
		return cursor, SliceRows
	}
	return binary.BigEndian.AppendUint64(nil, uint64(b)+1), 1
}

func (w *walk) fail() {
	w.leftovers.RetryAt(w.c.Mono() + retryAfter)
	w.end()
}

func (w *walk) end() {
	w.c.busy = false
	w.c.startFrom(int(w.id) + w.c.Config().Shards)
}

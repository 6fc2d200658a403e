package reclaim

import (
	"encoding/binary"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/progress"
	"github.com/quoratedb/quorate/node/step"
)

const (
	SliceRows   = 128              // rows per slice
	FirstSearch = time.Minute      // delay after a start, when the cluster is busy
	retryAfter  = 10 * time.Second // retry delay after a failed walk
)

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
	primaries Primaries

	first     time.Duration     // when to search the hints and strong values; 0: already started
	strongToo bool              // strong partitions are searched
	running   *walk             // nil: none
	drops     map[uint32]uint64 // by partition, the rows deleted since the start
}

// New returns a Reclaimer that waits for its first ring.
func New(k *kernel.Kernel, primaries Primaries) *Reclaimer {
	return &Reclaimer{Kernel: k, primaries: primaries, drops: map[uint32]uint64{}}
}

// OnRing schedules a search of all partitions if the new ring deletes a bucket. old is the ring before it, or nil.
func (c *Reclaimer) OnRing(old *hashring.Ring) {
	if c.Ring().KeptBuckets(old) {
		return
	}
	for _, p := range c.Partitions() {
		if _, found := c.firstDeleted(p); found {
			p.Leftovers.Flag()
		}
	}
	if old == nil {
		c.first = c.Mono() + FirstSearch
		return
	}
	for _, b := range old.Buckets { // order-free: it sets flags
		if c.Ring().Deleted(b.ID) {
			c.flagAll(b.Mode == hashring.Strong)
		}
	}
}

// firstDeleted returns the first deleted bucket that has records in p.
func (c *Reclaimer) firstDeleted(p *kernel.Partition) (b hashring.BucketID, found bool) {
	for _, b := range p.Buckets() {
		if c.Ring().Deleted(b) {
			return b, true
		}
	}
	return 0, false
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
			if len(p.Counters().Hints) > 0 {
				p.Leftovers.Flag()
			}
		}
	}
	if c.running == nil && c.Confirmed() && !c.Excluded() {
		c.startFrom(c.Config().Shard)
	}
}

// Jobs lists the partitions that are being searched, or wait for it.
func (c *Reclaimer) Jobs() (jobs []progress.Job) {
	if !c.Confirmed() || c.Excluded() {
		return nil
	}
	for _, p := range c.Partitions() {
		running := c.running != nil && c.running.id == p.ID()
		strongWaits := c.strongToo && c.primaries.Leads(p.ID()) && c.primaries.Leftovers(p.ID()).Flagged()
		if !running && !strongWaits && !p.Leftovers.Flagged() {
			continue
		}
		jobs = append(jobs, progress.Job{Task: progress.Drop, Partition: int(p.ID()), Done: c.drops[p.ID()], Queued: !running})
	}
	return jobs
}

// startFrom starts the next walk that is due, in the given partition or a later one.
func (c *Reclaimer) startFrom(first int) {
	for id := uint32(first); int(id) < len(c.Ring().Partitions); id += uint32(c.Config().Shards) {
		p := c.Partition(id)
		if p.Leftovers.Due(c.Mono()) {
			w := &eventualWalk{walk: c.newWalk(id, &p.Leftovers), partition: p}
			c.WhenAllDurable(w.nextBucket)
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

func (c *Reclaimer) newWalk(p uint32, leftovers *kernel.Leftovers) *walk {
	leftovers.Begin()
	c.running = &walk{c: c, id: p, leftovers: leftovers}
	return c.running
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

// dropped accounts for a row that the walk has deleted.
func (w *walk) dropped() {
	w.charge(step.RowCost)
	w.c.drops[w.id]++
}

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
	w.c.running = nil
	w.c.startFrom(int(w.id) + w.c.Config().Shards)
}

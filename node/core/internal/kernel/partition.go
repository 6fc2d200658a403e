package kernel

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/quorum/version"
)

// Partition is a shard's in-memory state for the records and hints of one partition.
type Partition struct {
	// Every write reads these, so they lie together.
	k        *Kernel
	id       uint32
	lastHeld *heldBucket // one of buckets, or nil; it spares most writes the cache misses of the map
	totals   step.Totals // the sum of buckets
	observer Observer    // nil: none
	searches []*absence  // the running calls of Records.FindAbsent
	actors   []actor     // they mint this store's dots in the partition

	// Leftovers says whether it may hold records or hints of deleted buckets.
	Leftovers Leftovers
	// PurgeHeads says where the lanes of its purge index begin.
	PurgeHeads PurgeHeads
	// PurgingUntil is in the future while this store applies a purge round. The owners' trees then differ in every leaf
	// that has a tombstone, so routine exchanges wait. It is a time so that a long walk cannot stop them.
	PurgingUntil time.Duration
	// Scrub is what other work wants of the scrub.
	Scrub ScrubRequests

	counters     step.Counters // Hints is updated when the batch closes
	saved        step.Counters // as last put into a batch
	touched      bool          // the counters may have changed in this step
	hintsChanged bool          // the hint lines have changed in this step

	wasFallback bool // it has minted as a fallback since the actors were drawn (E1b)

	buckets map[hashring.BucketID]*heldBucket // those with records; includes staged writes
	trees   []Tree

	purge      *hashring.Purge // the purge state that purgeClock was computed from
	purgeClock version.Vector
}

// Partition returns a partition's state, and loads its counters on first use.
func (k *Kernel) Partition(id uint32) *Partition {
	if p := k.loaded(id); p != nil {
		return p
	}
	return k.load(id)
}

// loaded returns a partition's state, or nil before its first use.
func (k *Kernel) loaded(id uint32) *Partition {
	if int(id) >= len(k.partitions) {
		return nil
	}
	return k.partitions[id]
}

func (k *Kernel) load(id uint32) *Partition {
	counters, err := k.engine.Counters(id)
	assert.That(err == nil, "D4", "counters of partition %d: %v", id, err)
	for _, line := range counters.Hints {
		if line.Hints > 0 && line.OldestMS == 0 { // their age is unknown, so it counts from now
			line.OldestMS = k.now.Cluster.BestMS()
		}
		k.Hints.index.Restore(id, line)
	}
	p := &Partition{k: k, id: id, counters: counters, saved: counters}
	p.loadBuckets()
	for len(k.partitions) <= int(id) {
		k.partitions = append(k.partitions, nil)
	}
	k.partitions[id] = p
	return p
}

// Partitions returns the partitions that are loaded, in order. With the first ring, these are all of the shard's.
func (k *Kernel) Partitions() []*Partition {
	return slices.DeleteFunc(slices.Clone(k.partitions), func(p *Partition) bool { return p == nil })
}

// ID returns the partition's number.
func (p *Partition) ID() uint32 { return p.id }

// Counters returns the partition's counters, staged writes included.
func (p *Partition) Counters() step.Counters { return p.counters }

// SetScrubbed saves step.Counters.ScrubbedMS.
func (p *Partition) SetScrubbed(atMS int64) {
	p.counters.ScrubbedMS = atMS
	p.k.openBatch()
	p.touch()
}

// CopiedTo returns how far the partition has been copied to this store, staged records included (E19).
func (p *Partition) CopiedTo() string { return p.counters.CopiedTo }

// SetCopiedTo saves that position with this step's batch, and so together with the records before it.
func (p *Partition) SetCopiedTo(position string) {
	if position == p.counters.CopiedTo {
		return
	}
	p.counters.CopiedTo = position
	p.k.openBatch()
	p.touch()
}

// touch makes this step's batch save the partition's counters.
func (p *Partition) touch() {
	if !p.touched {
		p.touched = true
		p.k.batches.touched = append(p.k.batches.touched, p)
	}
}

// touchHints makes this step's batch save the partition's hint lines with its counters.
func (p *Partition) touchHints() {
	p.k.openBatch()
	p.hintsChanged = true
	p.touch()
}

func (p *Partition) saveCounters(batch *step.Batch) {
	p.touched = false
	if p.hintsChanged {
		p.hintsChanged = false
		p.counters.Hints = p.k.Hints.index.Lines(p.id)
	}
	if !p.counters.Equal(&p.saved) {
		batch.Counters = append(batch.Counters, step.CountersWrite{Partition: p.id, Counters: p.counters})
		p.saved = p.counters
	}
}

// NoteRow flags the partition's leftovers if bucket b is deleted. It is called for staged rows,
// because a request may outlive its bucket.
func (p *Partition) NoteRow(b hashring.BucketID) {
	if p.k.ring.Deleted(b) {
		p.Leftovers.Flag()
	}
}

// Leftovers tracks whether a partition, of either mode, may hold rows of deleted buckets (D10).
type Leftovers struct {
	flagged bool
	retryAt time.Duration
}

// Flag asks for a search.
func (l *Leftovers) Flag() { l.flagged = true }

// Flagged reports whether a search is wanted, now or later.
func (l *Leftovers) Flagged() bool { return l.flagged }

// Due reports whether a search should begin.
func (l *Leftovers) Due(now time.Duration) bool { return l.flagged && now >= l.retryAt }

// Begin records that a search begins. Rows that arrive during it flag the partition again.
func (l *Leftovers) Begin() { l.flagged = false }

// RetryAt asks for another search, not before the given time.
func (l *Leftovers) RetryAt(at time.Duration) { *l = Leftovers{flagged: true, retryAt: at} }

// ScrubRequests is how other work asks for a partition to be scrubbed before its turn.
type ScrubRequests struct {
	Soon   bool // its totals may be wrong, or its values damaged
	Values bool // that scrub must read all values too
	// ValuesReadIn is the plan epoch in which the last complete scrub that read all values began; 0: there was none.
	ValuesReadIn uint64
}

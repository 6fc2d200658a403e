package node

import (
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

const (
	// cachedRead is about the longest that a hit of the row cache takes.
	cachedRead = 4 * time.Microsecond
	// slowRead is ten times a miss that the page cache serves; each byte may add slowReadPerByte.
	slowRead        = 150 * time.Microsecond
	slowReadPerByte = 10 * time.Nanosecond
	// Reads of more than maxTimed bytes never count as slow. A busy processor interrupts most of
	// them, and the row cache does not keep them, so a false alarm would double their cost.
	maxTimed = 64 << 10
	// Each read adds its weight to a score, which rises while more than one miss in nine, and
	// one read in 257, is slow. A busy processor makes fewer look slow by interrupting them.
	slowWeight, fastWeight, hitWeight = 256, -32, -1
	// coldScore is the score at which the store counts as cold. At zero it is warm again.
	coldScore = 8 * slowWeight
	// untimedAfterHit is how many reads go untimed after a hit while the score is 0. The clock costs a third as much as a hit.
	untimedAfterHit = 6
	untimed         = time.Duration(-1) // in place of a read's start
)

// timedEngine is the store as a core reads it. It notices when reads wait for the disk.
// Only the shard's task uses it.
type timedEngine struct {
	backing
	began  time.Time // time.Since reads one clock, time.Now two
	score  int
	cold   bool
	skip   int   // reads that are yet to go untimed
	blocks int64 // read from devices, as of the last slow read
	// generations holds the generation that the core last read in each strong partition.
	generations map[uint32]uint64
}

// Record implements step.Engine.
func (t *timedEngine) Record(p uint32, b hashring.BucketID, key []byte) (*version.Object, error) {
	start := t.start()
	o, err := t.backing.Record(p, b, key)
	t.observe(start, o.Size())
	return o, err
}

// Summary implements step.Engine.
func (t *timedEngine) Summary(p uint32, b hashring.BucketID, key []byte) (*version.Object, error) {
	start := t.start()
	o, err := t.backing.Summary(p, b, key)
	t.observe(start, bytesRead(o))
	return o, err
}

// bytesRead estimates how much the store read for o.
func bytesRead(o *version.Object) int {
	if o.IsSummary() {
		return 0
	}
	return o.Size()
}

// StrongValue implements step.Engine.
func (t *timedEngine) StrongValue(p uint32, generation uint64, b hashring.BucketID, key []byte) (*strong.Value, error) {
	t.generations[p] = generation
	start := t.start()
	v, err := t.backing.StrongValue(p, generation, b, key)
	t.observe(start, v.Size())
	return v, err
}

// start returns the time at which a read begins, or untimed.
func (t *timedEngine) start() time.Duration {
	if t.skip > 0 && t.score == 0 {
		t.skip--
		return untimed
	}
	return time.Since(t.began)
}

// observe scores a read by the core. While the store is cold, only the prefetch readers score misses.
func (t *timedEngine) observe(start time.Duration, size int) {
	if start == untimed {
		return
	}
	if took := time.Since(t.began) - start; took > cachedRead && !t.cold {
		t.missed(took, size)
		return
	}
	t.add(hitWeight)
	t.skip = untimedAfterHit
}

// missed scores one miss of the row cache.
func (t *timedEngine) missed(took time.Duration, size int) {
	if size <= maxTimed && took > slowRead+time.Duration(size)*slowReadPerByte && t.usedDisk() {
		t.add(slowWeight)
	} else {
		t.add(fastWeight)
	}
}

// usedDisk reports whether a device was read since the last call. If not, a slow read has
// only waited for a processor, and prefetching would make that worse.
func (t *timedEngine) usedDisk() bool {
	before, known := t.blocks, false
	t.blocks, known = t.BlocksRead()
	return !known || t.blocks > before
}

func (t *timedEngine) add(weight int) {
	t.score = min(max(t.score+weight, 0), coldScore)
	t.cold = t.score == coldScore || t.cold && t.score > 0
}

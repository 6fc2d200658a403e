package core

import (
	"encoding/binary"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
)

// Every store deletes the rows of deleted buckets (D10):
//
//	reclaim.go           which partition is next
//	reclaim_eventual.go  records, leaf rows and hints: each store by itself
//	reclaim_strong.go    strong values: the primary, through the log
//
// No progress is saved, and the ring keeps no list of deleted buckets: the rows say what
// is left to do.
const (
	reclaimRows  = 128              // rows per slice
	reclaimFirst = time.Minute      // delay after a start, when the cluster is busy
	reclaimAgain = 10 * time.Second // retry delay after a failed walk
)

// reclaim searches for rows of deleted buckets, one partition at a time.
type reclaim struct {
	first  time.Duration // when to search what the tree scans do not cover; 0: already started
	strong bool          // strong partitions are searched
	busy   bool
}

// leftovers tracks whether a partition may hold such rows, for one bucket mode.
type leftovers struct {
	maybe bool // cleared when a walk starts, so that later rows trigger another
	retry time.Duration
}

func (l *leftovers) due(now time.Duration) bool { return l.maybe && now >= l.retry }

// reclaimRing schedules a search of all partitions if the new ring deletes a bucket.
func (c *Core) reclaimRing(old *hashring.Ring) {
	if old == nil {
		c.reclaim.first = c.now.Mono + reclaimFirst
		return
	}
	if c.ring.KeptBuckets(old) {
		return
	}
	for _, b := range old.Buckets { // order-free: it sets flags
		switch {
		case !c.ring.Deleted(b.ID):
		case b.Mode == hashring.Strong:
			c.reclaim.strong = true
			for _, sp := range c.strong.parts { // order-free: likewise
				sp.leftovers.maybe = true
			}
		default:
			for _, p := range c.parts { // order-free: likewise
				p.leftovers.maybe = true
			}
		}
	}
}

// noteRow flags p if b is deleted. It is called for scanned rows, and for staged rows because a request
// may outlive its bucket.
func (c *Core) noteRow(p *part, b hashring.BucketID) {
	if c.ring.Deleted(b) {
		p.leftovers.maybe = true
	}
}

func (c *Core) reclaimTick() {
	r := &c.reclaim
	if r.first != 0 && c.now.Mono >= r.first {
		r.first, r.strong = 0, true
		for _, p := range c.parts { // order-free: it sets flags
			if len(p.trees) == 0 || len(p.counters.Hints) > 0 {
				p.leftovers.maybe = true
			}
		}
	}
	if !r.busy && c.confirmed && !c.out {
		c.reclaimFrom(c.cfg.Shard)
	}
}

// reclaimFrom starts the next walk that is due, in partition id or a later one.
func (c *Core) reclaimFrom(id int) {
	for ; id < len(c.ring.Partitions); id += c.cfg.Shards {
		if p := c.part(uint32(id)); p.leftovers.due(c.now.Mono) && p.treesKnown() {
			w := &eventualReclaim{reclaimWalk: c.beginReclaim(p.id, &p.leftovers), part: p}
			c.whenDurable(c.lastSeq, func() { w.count(antientropy.Pos{}, 0) })
			return
		}
		if sp := c.strong.parts[uint32(id)]; sp != nil && c.reclaim.strong && sp.leads && sp.leftovers.due(c.now.Mono) {
			w := &strongReclaim{reclaimWalk: c.beginReclaim(sp.id, &sp.leftovers), sp: sp}
			sp.carry()
			c.whenDurable(c.lastSeq, func() { w.values(nil, 1) })
			return
		}
	}
}

// reclaimWalk is the common part of eventualReclaim and strongReclaim.
type reclaimWalk struct {
	c         *Core
	partition uint32
	leftovers *leftovers
}

func (c *Core) beginReclaim(p uint32, l *leftovers) reclaimWalk {
	c.reclaim.busy, l.maybe = true, false
	return reclaimWalk{c, p, l}
}

// read loads a slice when the pacer allows it. An error ends the walk.
func (w *reclaimWalk) read(l Load, then func(*Loaded)) {
	l.Partition, l.MaxBytes = w.partition, LoadSliceBytes
	w.c.pay(antientropy.ClassScrub, RowCost, func() {
		w.c.load(l, func(l *Loaded) {
			if l.Err != nil {
				w.fail()
				return
			}
			w.charge(sizeOf(l.Rows) + int64(len(l.Rows))*leafRowBytes)
			then(l)
		})
	})
}

func (w *reclaimWalk) charge(bytes int64) { w.c.repair.pace.charge(antientropy.ClassScrub, bytes) }

// onward returns the cursor and row limit of the slice after a row of bucket b. It skips the rest of a
// live bucket, so each live bucket costs one row.
func (w *reclaimWalk) onward(b hashring.BucketID, cursor []byte) (after []byte, rows int) {
	if w.c.ring.Deleted(b) {
		return cursor, reclaimRows
	}
	return binary.BigEndian.AppendUint64(nil, uint64(b)+1), 1
}

func (w *reclaimWalk) fail() {
	*w.leftovers = leftovers{maybe: true, retry: w.c.now.Mono + reclaimAgain}
	w.end()
}

func (w *reclaimWalk) end() {
	w.c.reclaim.busy = false
	w.c.reclaimFrom(int(w.partition) + w.c.cfg.Shards)
}

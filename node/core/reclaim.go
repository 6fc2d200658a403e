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
	reclaimRows  = 128              // of a slice
	reclaimFirst = time.Minute      // after a start, when the cluster has other work
	reclaimAgain = 10 * time.Second // after a walk that failed
)

// reclaim is a shard's search for such rows, one partition at a time.
type reclaim struct {
	first  time.Duration // when to search where no tree scan has; 0: that has begun
	strong bool          // strong partitions are searched
	busy   bool
}

// leftovers is what a shard knows of such rows in one partition and mode.
type leftovers struct {
	maybe bool // cleared when a walk begins, so that what comes behind it gets another
	retry time.Duration
}

func (l *leftovers) due(now time.Duration) bool { return l.maybe && now >= l.retry }

// reclaimRing has all partitions searched when a bucket of the older ring is gone.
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

// noteRow sees rows that a tree scan reads, and rows that are staged: a request may outlive
// its bucket.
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

// reclaimFrom begins the next walk that is due, in this partition or a later one.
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

// reclaimWalk is what the walks of both modes share.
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

// onward is where a walk in bucket order goes on after a row of bucket b, and how many rows
// it reads. It skips the rest of a bucket that stays, so each of those costs one row.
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

package core

import (
	"encoding/binary"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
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
	reclaimRetry = 10 * time.Second // retry delay after a failed walk
)

// reclaimer searches for rows of deleted buckets, one partition at a time.
type reclaimer struct {
	*kernel
	repair  *repairer
	handoff *handoff
	strong  *strongDriver

	first     time.Duration // when to search what the tree scans do not cover; 0: already started
	strongToo bool          // strong partitions are searched
	busy      bool
}

// onRing schedules a search of all partitions if the new ring deletes a bucket.
func (c *reclaimer) onRing(old *hashring.Ring) {
	if old == nil {
		c.first = c.now.Mono + reclaimFirst
		return
	}
	if c.ring.KeptBuckets(old) {
		return
	}
	for _, b := range old.Buckets { // order-free: it sets flags
		switch {
		case !c.ring.Deleted(b.ID):
		case b.Mode == hashring.Strong:
			c.strongToo = true
			for _, sp := range c.strong.partitions { // order-free: likewise
				sp.leftovers.maybe = true
			}
		default:
			for _, p := range c.parts { // order-free: likewise
				p.leftovers.maybe = true
			}
		}
	}
}

func (c *reclaimer) tick() {
	if c.first != 0 && c.now.Mono >= c.first {
		c.first, c.strongToo = 0, true
		for _, p := range c.parts { // order-free: it sets flags
			if len(p.trees) == 0 || len(p.counters.Hints) > 0 {
				p.leftovers.maybe = true
			}
		}
	}
	if !c.busy && c.confirmed && !c.out {
		c.startFrom(c.cfg.Shard)
	}
}

// startFrom starts the next walk that is due, in partition id or a later one.
func (c *reclaimer) startFrom(id int) {
	for ; id < len(c.ring.Partitions); id += c.cfg.Shards {
		if p := c.part(uint32(id)); p.leftovers.due(c.now.Mono) && p.treesKnown() {
			w := &eventualReclaim{reclaimWalk: c.newWalk(p.id, &p.leftovers), part: p}
			c.whenDurable(c.lastSeq, func() { w.count(antientropy.Pos{}, 0) })
			return
		}
		if sp := c.strong.partitions[uint32(id)]; sp != nil && c.strongToo && sp.leads && sp.leftovers.due(c.now.Mono) {
			w := &strongReclaim{reclaimWalk: c.newWalk(sp.id, &sp.leftovers), sp: sp}
			sp.flush()
			c.whenDurable(c.lastSeq, func() { w.values(nil, 1) })
			return
		}
	}
}

// reclaimWalk is the common part of eventualReclaim and strongReclaim.
type reclaimWalk struct {
	c         *reclaimer
	partition uint32
	leftovers *leftovers
}

func (c *reclaimer) newWalk(p uint32, l *leftovers) reclaimWalk {
	c.busy, l.maybe = true, false
	return reclaimWalk{c, p, l}
}

// read loads a slice when the pacer allows it. An error ends the walk.
func (w *reclaimWalk) read(l step.Load, then func(*step.Loaded)) {
	l.Partition, l.MaxBytes = w.partition, step.LoadSliceBytes
	w.c.pay(antientropy.ClassScrub, step.RowCost, func() {
		w.c.load(l, func(l *step.Loaded) {
			if l.Err != nil {
				w.fail()
				return
			}
			w.charge(sizeOf(l.Rows) + int64(len(l.Rows))*leafRowBytes)
			then(l)
		})
	})
}

func (w *reclaimWalk) charge(bytes int64) { w.c.pace.charge(antientropy.ClassScrub, bytes) }

// onward returns the cursor and row limit of the slice after a row of bucket b. It skips the rest of a
// live bucket, so each live bucket costs one row.
func (w *reclaimWalk) onward(b hashring.BucketID, cursor []byte) (after []byte, rows int) {
	if w.c.ring.Deleted(b) {
		return cursor, reclaimRows
	}
	return binary.BigEndian.AppendUint64(nil, uint64(b)+1), 1
}

func (w *reclaimWalk) fail() {
	*w.leftovers = leftovers{maybe: true, retry: w.c.now.Mono + reclaimRetry}
	w.end()
}

func (w *reclaimWalk) end() {
	w.c.busy = false
	w.c.startFrom(int(w.partition) + w.c.cfg.Shards)
}

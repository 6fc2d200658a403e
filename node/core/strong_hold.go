package core

import (
	"time"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Applied values need not reach the disk immediately, because a start replays the log. They are deferred
// in the overlay, where reads see them, and flushed periodically. A hot key, like the partition's hard
// state, then costs one row per flush.
const (
	// maxDeferTime limits the delay, and with it the replay after a start and the lag of log truncation.
	maxDeferTime = 2 * time.Second
	// maxDeferRows and maxDeferBytes are the limits per partition.
	maxDeferRows  = 1024
	maxDeferBytes = 256 << 10
	// maxDeferShardBytes is the limit per shard, in bytes. Above it nothing is deferred.
	maxDeferShardBytes = 16 << 20
)

// deferredWrites is a strong partition's deferred writes, in arrival order.
type deferredWrites struct {
	rows      []deferredRow
	hard      strong.Hard // the newest hard state
	hasHard   bool        // hard is set
	bytes     int
	scheduled bool // a flush is scheduled
}

type deferredRow struct {
	at          *staged
	generation  uint64
	row         strong.Row
	size        int
	oldExpiryMS int64 // of the value that the engine has for the key
}

// pendingFlush is a scheduled flush.
type pendingFlush struct {
	by time.Duration
	sp *strongPart
}

// deferWrite defers a lazy write.
func (sp *strongPart) deferWrite(w *strong.Write) {
	c, h := sp.c, &sp.deferred
	if !h.scheduled {
		h.scheduled = true
		c.flushes.push(pendingFlush{c.now.Mono + maxDeferTime, sp})
	}
	if w.Kind == strong.PutHard {
		h.hard, h.hasHard = w.Hard, true
		return
	}
	o, size := &c.overlay, strongRowSize
	if w.Row.Done != nil {
		o.nameCompletion(sp.id, w.Generation, w.Row.Done.ID)
	} else {
		o.nameValue(sp.id, w.Generation, w.Row.Bucket, w.Row.Key)
		size += len(w.Row.Key) + len(w.Row.Value.Data)
	}
	r := o.row()
	r.value, r.done = w.Row.Value, w.Row.Done
	if r.deferred == 0 {
		r.refs++ // keeps it in the overlay until the flush
		h.rows = append(h.rows, deferredRow{at: r, oldExpiryMS: w.OldExpiryMS})
		r.deferred = len(h.rows)
	}
	row := &h.rows[r.deferred-1]
	h.bytes += size - row.size
	c.deferredBytes += size - row.size
	row.generation, row.row, row.size = w.Generation, w.Row, size
}

// full reports whether the deferred writes have reached a limit.
func (sp *strongPart) full() bool {
	return len(sp.deferred.rows) >= maxDeferRows || sp.deferred.bytes >= maxDeferBytes || sp.c.deferredBytes > maxDeferShardBytes
}

// flush moves the deferred writes into the step's batch.
func (sp *strongPart) flush() {
	c, h := sp.c, &sp.deferred
	if len(h.rows) == 0 && !h.hasHard {
		return
	}
	for i := range h.rows {
		w := &h.rows[i]
		kind := strong.PutValue
		if w.row.Done != nil {
			kind = strong.PutCompletion
		}
		b := sp.addToBatch(strong.Write{Kind: kind, Generation: w.generation, Row: w.row, OldExpiryMS: w.oldExpiryMS})
		w.at.deferred = 0
		w.at.refs--
		c.overlay.push(w.at, b.Seq, w.size)
	}
	if h.hasHard {
		sp.addToBatch(strong.Write{Kind: strong.PutHard, Hard: h.hard})
	}
	c.deferredBytes -= h.bytes
	clear(h.rows)
	if h.rows = h.rows[:0]; cap(h.rows) > maxSpare {
		h.rows = nil
	}
	h.hasHard, h.bytes = false, 0
}

// flushDue runs the flushes that are due.
func (c *strongDriver) flushDue() {
	for q := &c.flushes; q.len() > 0 && q.first().by <= c.now.Mono; {
		sp := q.pop().sp
		sp.deferred.scheduled = false
		sp.flush()
	}
}

// nextFlush returns the time of the next flush, or 0.
func (c *strongDriver) nextFlush() time.Duration {
	if q := &c.flushes; q.len() > 0 {
		return q.first().by
	}
	return 0
}

// needsFlush reports whether deferred writes must be flushed before w. A write that refers to applied
// state must not become durable before that state (S12).
func needsFlush(w *strong.Write) bool {
	return w.Kind != strong.PutEntry && !plant.Is(plant.StrongHeldBehind)
}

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
	// holdFor limits the delay, and with it the replay after a start and the lag of log truncation.
	holdFor = 2 * time.Second
	// holdRows and holdBytes are the limits per partition.
	holdRows  = 1024
	holdBytes = 256 << 10
	// holdMost is the limit per shard, in bytes. Above it nothing is deferred.
	holdMost = 16 << 20
)

// held is a strong partition's deferred writes, in arrival order.
type held struct {
	rows  []heldRow
	hard  strong.Hard // the newest hard state
	moved bool        // hard is set
	bytes int
	timed bool // a flush is scheduled
}

type heldRow struct {
	at         *staged
	generation uint64
	row        strong.Row
	size       int
}

// holding is a scheduled flush.
type holding struct {
	by time.Duration
	sp *strongPart
}

// hold defers a lazy write.
func (sp *strongPart) hold(w *strong.Write) {
	c, h := sp.c, &sp.held
	if !h.timed {
		h.timed = true
		c.holding.push(holding{c.now.Mono + holdFor, sp})
	}
	if w.Kind == strong.PutHard {
		h.hard, h.moved = w.Hard, true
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
	if r.held == 0 {
		r.times++ // keeps it in the overlay until the flush
		h.rows = append(h.rows, heldRow{at: r})
		r.held = len(h.rows)
	}
	row := &h.rows[r.held-1]
	h.bytes += size - row.size
	c.held += size - row.size
	row.generation, row.row, row.size = w.Generation, w.Row, size
}

// full reports whether the deferred writes have reached a limit.
func (sp *strongPart) full() bool {
	return len(sp.held.rows) >= holdRows || sp.held.bytes >= holdBytes || sp.c.held > holdMost
}

// carry moves the deferred writes into the step's batch.
func (sp *strongPart) carry() {
	c, h := sp.c, &sp.held
	if len(h.rows) == 0 && !h.moved {
		return
	}
	for i := range h.rows {
		w := &h.rows[i]
		kind := strong.PutValue
		if w.row.Done != nil {
			kind = strong.PutCompletion
		}
		b := sp.into(strong.Write{Kind: kind, Generation: w.generation, Row: w.row})
		w.at.held = 0
		w.at.times--
		c.overlay.push(w.at, b.Seq, w.size)
	}
	if h.moved {
		sp.into(strong.Write{Kind: strong.PutHard, Hard: h.hard})
	}
	c.held -= h.bytes
	clear(h.rows)
	if h.rows = h.rows[:0]; cap(h.rows) > maxSpare {
		h.rows = nil
	}
	h.moved, h.bytes = false, 0
}

// flushDue runs the flushes that are due.
func (c *strongDriver) flushDue() {
	for q := &c.holding; q.len() > 0 && q.first().by <= c.now.Mono; {
		sp := q.pop().sp
		sp.held.timed = false
		sp.carry()
	}
}

// nextFlush returns the time of the next flush, or 0.
func (c *strongDriver) nextFlush() time.Duration {
	if q := &c.holding; q.len() > 0 {
		return q.first().by
	}
	return 0
}

// carriedBefore reports whether deferred writes must be flushed before w. A write that refers to applied
// state must not become durable before that state (S12).
func carriedBefore(w *strong.Write) bool {
	return w.Kind != strong.PutEntry && !plant.Is(plant.StrongHeldBehind)
}

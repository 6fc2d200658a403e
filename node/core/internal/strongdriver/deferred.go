package strongdriver

import (
	"time"

	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/overlay"
	"github.com/quoratedb/quorate/quorum/strong"
)

// Applied values need not reach the disk immediately, because a start replays the log. They are deferred
// in the overlay, where reads see them, and flushed periodically. A hot key, like the partition's hard
// state, then costs one row per flush.
const (
	// MaxDeferTime limits the delay, and with it the replay after a start and the lag of log truncation.
	MaxDeferTime = 2 * time.Second
	// maxDeferBytes is the limit per partition. Large values go soon: they cost little while the
	// store can still point to the bytes of their entries (D8).
	maxDeferBytes = 16 << 10
	// deferShare divides step.Config.StagedBytes to give the limit per shard. Above it nothing is deferred.
	deferShare = 4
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
	at          *overlay.Row[stagedRow]
	generation  uint64
	row         strong.Row
	size        int
	oldExpiryMS int64 // of the value that the engine has for the key
}

// pendingFlush is a scheduled flush.
type pendingFlush struct {
	by time.Duration
	sp *partition
}

// deferWrite defers a lazy write.
func (sp *partition) deferWrite(w *strong.Write) {
	c, d := sp.c, &sp.deferred
	if !d.scheduled {
		d.scheduled = true
		c.flushes.Push(pendingFlush{by: c.Mono() + MaxDeferTime, sp: sp})
	}
	if w.Kind == strong.PutHard {
		d.hard = w.Hard
		d.hasHard = true
		return
	}

	var name []byte
	size := rowOverhead
	if w.Row.Done != nil {
		name = c.staged.completionName(sp.id, w.Generation, w.Row.Done.ID)
	} else {
		name = c.staged.valueName(sp.id, w.Generation, w.Row.Bucket, w.Row.Key)
		size += len(w.Row.Key) + len(w.Row.Value.Data)
	}
	staged := c.staged.Open(name)
	staged.Contents.value = w.Row.Value
	staged.Contents.done = w.Row.Done
	if staged.Contents.deferred == 0 {
		staged.Hold() // until the flush
		d.rows = append(d.rows, deferredRow{at: staged, oldExpiryMS: w.OldExpiryMS})
		staged.Contents.deferred = len(d.rows)
	}

	row := &d.rows[staged.Contents.deferred-1]
	d.bytes += size - row.size
	c.deferredBytes += size - row.size
	row.generation = w.Generation
	row.row = w.Row
	row.size = size
}

// flush moves the deferred writes into the step's batch.
func (sp *partition) flush() {
	c, d := sp.c, &sp.deferred
	if len(d.rows) == 0 && !d.hasHard {
		return
	}
	for i := range d.rows {
		row := &d.rows[i]
		w := strong.Write{Kind: strong.PutValue, Generation: row.generation, Row: row.row, OldExpiryMS: row.oldExpiryMS}
		if row.row.Done != nil {
			w.Kind = strong.PutCompletion
		}
		seq := c.StageStrong(sp.id, &w, row.size)
		row.at.Contents.deferred = 0
		c.staged.StageHeld(row.at, seq)
	}
	if d.hasHard {
		c.StageStrong(sp.id, &strong.Write{Kind: strong.PutHard, Hard: d.hard}, 0)
	}

	c.deferredBytes -= d.bytes
	clear(d.rows)
	d.rows = d.rows[:0]
	if cap(d.rows) > overlay.MaxSpare {
		d.rows = nil
	}
	d.hasHard = false
	d.bytes = 0
}

// full reports whether the deferred writes have reached a limit.
func (sp *partition) full() bool {
	shardIsFull := sp.c.deferredBytes > sp.c.Config().StagedBytes/deferShare
	return sp.deferred.bytes >= maxDeferBytes || shardIsFull
}

// FlushDue runs the flushes that are due.
func (c *Driver) FlushDue() {
	for q := &c.flushes; q.Len() > 0 && q.First().by <= c.Mono(); {
		sp := q.Pop().sp
		sp.deferred.scheduled = false
		sp.flush()
	}
}

// needsFlush reports whether deferred writes must be flushed before w. A write that refers to applied
// state must not become durable before that state (S12).
func needsFlush(w *strong.Write) bool {
	return w.Kind != strong.PutEntry && !plant.Is(plant.StrongHeldBehind)
}

package core

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

const (
	maxWalks   = 2                // concurrent walks per shard
	settleRows = 32               // rows per batch
	walkRetry  = 30 * time.Second // retry delay after a failed read
)

// purgeWalk applies a committed round at a full owner. Values that had expired at the round's time T
// become tombstones with the same dot, identically on all owners (E8). Records with only tombstones
// covered by the purge clock are dropped (E5). The guard handles copies that arrive later (E6).
//
// The walk starts once everything staged before the commit is durable, and acts on each key's newest
// object. Later merges already use the new clock and the new T.
type purgeWalk struct {
	c          *purger
	id         uint64
	part       *purgePart
	generation uint64
	after      antientropy.Pos
	more       bool
	rows       []step.Row // the unprocessed rest of the slice
	settled    uint64     // keys dropped or converted
	// kept is set if a key stays only for retries (E16b). Rounds then keep their pace, for the sake of other keys.
	kept bool
}

// needsWalk reports whether this store is a full owner with purgeable records, and a round has been
// committed since its last walk. After a restart, any committed round counts.
func (c *purger) needsWalk(p *purgePart) bool {
	at := c.ring.Purge(p.id).Generation
	if at <= p.walked {
		return false
	}
	if role, ok := c.ring.Role(p.id, c.cfg.Self); !ok || role != hashring.Full {
		return false
	}
	if p.counters.Tombstones == 0 && p.counters.Expiring == 0 {
		p.walked = at
		return false
	}
	return true
}

// rewalk schedules another walk of partitions where this store was being filled with a bucket. The fill
// may have brought tombstones that the other owners have since dropped.
func (c *purger) rewalk(old *hashring.Ring) {
	if old == nil || old.Resizing == 0 {
		return
	}
	bucket, _ := old.BucketByID(old.Resizing)
	for id := uint32(c.cfg.Shard); int(id) < len(old.Partitions); id += uint32(c.cfg.Shards) {
		if !old.Filling(bucket, id, c.cfg.Self) || c.ring.Kept(id, old) {
			continue
		}
		p := c.partition(id)
		if p.walked = 0; p.walk != nil {
			p.walk.generation = 0 // the running walk may have passed them
		}
	}
}

// beginWalks starts the walks that are due in partitions changed since old, or in all if old is nil.
func (c *purger) beginWalks(old *hashring.Ring) {
	for at := c.cfg.Shard; at < len(c.ring.Partitions) && c.walks < maxWalks; at += c.cfg.Shards {
		id := uint32(at)
		if c.ring.Kept(id, old) || c.parts[id] == nil {
			continue
		}
		if p := c.partition(id); p.walk == nil && p.retry <= c.now.Mono && c.needsWalk(p) {
			w := &purgeWalk{c: c, part: p, generation: c.ring.Purge(id).Generation}
			w.id = c.addOp(w)
			p.walk = w
			c.walks++
			c.whenDurable(c.lastSeq, func() { w.read() })
		}
	}
}

func (w *purgeWalk) read() {
	l := step.Load{Kind: step.LoadPurgeable, Partition: w.part.id, LeafAfter: w.after, AtMS: w.expiredBy(), MaxRows: purgeRows, MaxBytes: step.LoadSliceBytes, Brief: true, Warm: true}
	w.c.loadSlice(l, func(l *step.Loaded) { w.loaded(l) })
}

func (w *purgeWalk) loaded(l *step.Loaded) {
	if l.Err != nil {
		w.part.retry = w.c.now.Mono + walkRetry
		w.end()
		return
	}
	w.kept = w.kept || slices.ContainsFunc(l.Rows, w.keptForRetries)
	w.rows, w.after, w.more = slices.DeleteFunc(l.Rows, w.stays), l.Last, l.More
	w.next()
}

// stays reports whether a row is a tombstone that this round cannot drop. During a mass delete most are.
func (w *purgeWalk) stays(r step.Row) bool {
	uncovered := onlyTombstones(r.Object) && !antientropy.Purgeable(r.Object, w.c.purgeClock(w.part.id))
	return uncovered && !plant.Is(plant.PurgeUnproven) || w.keptForRetries(r)
}

// keptForRetries reports whether a row is a tombstone whose retry window has not ended (E16b).
func (w *purgeWalk) keptForRetries(r step.Row) bool {
	return onlyTombstones(r.Object) && w.c.awaitsRetries(w.part.id, r.Object)
}

// next processes only a few rows, because each may need a lookup and all owners walk at the same time.
func (w *purgeWalk) next() {
	rows := w.rows[:min(len(w.rows), settleRows)]
	w.rows = w.rows[len(rows):]
	w.c.pay(antientropy.ClassExchange, int64(len(rows))*step.RowCost, func() {
		w.c.warmSummaries(w.part.id, rows, func() { w.settle(rows) })
	})
}

func (w *purgeWalk) settle(rows []step.Row) {
	if role, ok := w.c.ring.Role(w.part.id, w.c.cfg.Self); !ok || role != hashring.Full {
		w.end() // no longer a full owner
		return
	}
	var seq uint64
	for i := range rows {
		seq = max(seq, w.key(&rows[i]))
	}
	w.c.awaitSync(seq, w.id)
}

// expiredBy returns T, which is the same at all owners (E8).
func (w *purgeWalk) expiredBy() int64 {
	if plant.Is(plant.ExpiredByOwnClock) {
		return w.c.now.WallMS
	}
	return w.c.ring.Purge(w.part.id).TimeMS
}

// key drops or converts one key and returns the batch, or 0 if nothing changed.
func (w *purgeWalk) key(r *step.Row) uint64 {
	bucket, ok := w.c.ring.BucketByID(r.Bucket)
	if !ok || !w.c.ring.Owns(w.part.id, w.c.ring.N(bucket, w.part.id), w.c.cfg.Self) {
		return 0
	}
	old, _, err := w.c.summaryIf(w.part.id, r.Bucket, r.Key, func(o *version.Object) bool { return !o.IsLive(w.expiredBy()) })
	if err != nil || old == nil {
		return 0 // quarantined (D4), or gone since it was read
	}
	now := antientropy.Expire(old, w.expiredBy())
	if plant.Is(plant.PurgeStale) {
		now = r.Object
	}
	switch {
	case w.c.purgeable(w.part.id, now), plant.Is(plant.PurgeUnproven) && onlyTombstones(now):
		now = nil
		w.c.stats.Purge.Dropped++
	case now == old, plant.Is(plant.PurgeStale):
		return 0
	default:
		w.c.stats.Purge.Converted++
	}
	w.settled++
	return w.c.stageRecord(w.part.part, r.Bucket, r.Key, protocol.Hash(bucket.Name, r.Key), old, now)
}

// onDurable continues with the next rows or slice, or ends the walk.
func (w *purgeWalk) onDurable() {
	if len(w.rows) > 0 {
		w.next()
		return
	}
	if w.more {
		w.read()
		return
	}
	w.part.walked = w.generation
	if w.c.leads(w.part.id) {
		w.c.scheduleNext(w.part, w.settled > 0 || w.kept)
	}
	w.end()
	w.c.beginWalks(nil)
}

func (w *purgeWalk) end() {
	delete(w.c.ops, w.id)
	w.part.walk = nil
	w.c.walks--
}

func (w *purgeWalk) onMessage(*step.Message) {}
func (w *purgeWalk) onTimer(timerKind)       {}
func (w *purgeWalk) onDown(hashring.SID)     {}

package core

import (
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/quorum/version"
)

const (
	maxWalks   = 2                // concurrent walks per shard
	settleRows = 32               // rows per batch
	walkAgain  = 30 * time.Second // retry delay after a failed read
)

// purgeWalk applies a committed round at a full owner. Values that had expired at the round's time T
// become tombstones with the same dot, identically on all owners (E8). Records with only tombstones
// covered by the purge clock are dropped (E5). The guard handles copies that arrive later (E6).
//
// The walk starts once everything staged before the commit is durable, and acts on each key's newest
// object. Later merges already use the new clock and the new T.
type purgeWalk struct {
	id         uint64
	part       *part
	generation uint64
	after      antientropy.Pos
	more       bool
	rows       []Row  // the unprocessed rest of the slice
	settled    uint64 // keys dropped or converted
}

// walkWaits reports whether this store is a full owner with purgeable records, and a round has been
// committed since its last walk. After a restart, any committed round counts.
func (c *Core) walkWaits(p *part) bool {
	at := c.ring.Purge(p.id).Generation
	if at <= p.rounds.walked {
		return false
	}
	if role, ok := c.ring.Role(p.id, c.cfg.Self); !ok || role != hashring.Full {
		return false
	}
	if p.counters.Tombstones == 0 && p.counters.Expiring == 0 {
		p.rounds.walked = at
		return false
	}
	return true
}

// rewalk schedules another walk of partitions where this store was being filled with a bucket. The fill
// may have brought tombstones that the other owners have since dropped.
func (c *Core) rewalk(old *hashring.Ring) {
	if old == nil || old.Resizing == 0 {
		return
	}
	bucket, _ := old.BucketByID(old.Resizing)
	for id := uint32(c.cfg.Shard); int(id) < len(old.Partitions); id += uint32(c.cfg.Shards) {
		if !old.Filling(bucket, id, c.cfg.Self) || c.ring.Kept(id, old) {
			continue
		}
		rounds := &c.part(id).rounds
		if rounds.walked = 0; rounds.walk != nil {
			rounds.walk.generation = 0 // the running walk may have passed them
		}
	}
}

// beginWalks starts the walks that are due in partitions changed since old, or in all if old is nil.
func (c *Core) beginWalks(old *hashring.Ring) {
	for at := c.cfg.Shard; at < len(c.ring.Partitions) && c.purge.walks < maxWalks; at += c.cfg.Shards {
		id := uint32(at)
		if c.ring.Kept(id, old) {
			continue
		}
		if p := c.parts[id]; p != nil && p.rounds.walk == nil && p.rounds.retry <= c.now.Mono && c.walkWaits(p) {
			w := &purgeWalk{part: p, generation: c.ring.Purge(id).Generation}
			w.id = c.addOp(w)
			p.rounds.walk = w
			c.purge.walks++
			c.whenDurable(c.lastSeq, func() { w.read(c) })
		}
	}
}

func (w *purgeWalk) read(c *Core) {
	l := Load{Kind: LoadPurgeable, Partition: w.part.id, LeafAfter: w.after, AtMS: w.expiredBy(c), MaxRows: purgeRows, MaxBytes: LoadSliceBytes, Brief: true}
	c.purgeLoad(l, func(l *Loaded) { w.loaded(c, l) })
}

func (w *purgeWalk) loaded(c *Core, l *Loaded) {
	if l.Err != nil {
		w.part.rounds.retry = c.now.Mono + walkAgain
		w.end(c)
		return
	}
	w.rows, w.after, w.more = l.Rows, l.Last, l.More
	w.next(c)
}

// next processes only a few rows, because each needs a lookup and all owners walk at the same time.
func (w *purgeWalk) next(c *Core) {
	rows := w.rows[:min(len(w.rows), settleRows)]
	w.rows = w.rows[len(rows):]
	c.pay(antientropy.ClassExchange, int64(len(rows))*RowCost, func() {
		c.warmSummaries(w.part.id, rows, func() { w.settle(c, rows) })
	})
}

func (w *purgeWalk) settle(c *Core, rows []Row) {
	if role, ok := c.ring.Role(w.part.id, c.cfg.Self); !ok || role != hashring.Full {
		w.end(c) // no longer a full owner
		return
	}
	var seq uint64
	for i := range rows {
		seq = max(seq, w.key(c, &rows[i]))
	}
	c.awaitSync(seq, w.id)
}

// expiredBy returns T, which is the same at all owners (E8).
func (w *purgeWalk) expiredBy(c *Core) int64 {
	if plant.Is(plant.ExpiredByOwnClock) {
		return c.now.WallMS
	}
	return c.ring.Purge(w.part.id).TimeMS
}

// key drops or converts one key and returns the batch, or 0 if nothing changed.
func (w *purgeWalk) key(c *Core, r *Row) uint64 {
	bucket, ok := c.ring.BucketByID(r.Bucket)
	if !ok || !c.ring.Owns(w.part.id, c.ring.N(bucket, w.part.id), c.cfg.Self) {
		return 0
	}
	old, _, err := c.summaryIf(w.part.id, r.Bucket, r.Key, func(o *version.Object) bool { return !o.IsLive(w.expiredBy(c)) })
	if err != nil || old == nil {
		return 0 // quarantined (D4), or gone since it was read
	}
	now := antientropy.Expire(old, w.expiredBy(c))
	if plant.Is(plant.PurgeStale) {
		now = r.Object
	}
	switch {
	case antientropy.Purgeable(now, c.purgeClock(w.part.id)), plant.Is(plant.PurgeUnproven) && onlyTombstones(now):
		now = nil
		c.purge.stats.Dropped++
	case now == old, plant.Is(plant.PurgeStale):
		return 0
	default:
		c.purge.stats.Converted++
	}
	w.settled++
	return c.stageRecord(w.part, r.Bucket, r.Key, hashring.Hash(bucket.Name, r.Key), old, now)
}

// onDurable continues with the next rows or slice, or ends the walk.
func (w *purgeWalk) onDurable(c *Core) {
	if len(w.rows) > 0 {
		w.next(c)
		return
	}
	if w.more {
		w.read(c)
		return
	}
	w.part.rounds.walked = w.generation
	if c.leads(w.part.id) {
		w.part.settled(c, w.settled > 0)
	}
	w.end(c)
	c.beginWalks(nil)
}

func (w *purgeWalk) end(c *Core) {
	delete(c.ops, w.id)
	w.part.rounds.walk = nil
	c.purge.walks--
}

func (w *purgeWalk) onMessage(*Core, *Message)  {}
func (w *purgeWalk) onTimer(*Core, timerKind)   {}
func (w *purgeWalk) onDown(*Core, hashring.SID) {}

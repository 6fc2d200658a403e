package purge

import (
	"slices"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/plant"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

const (
	maxWalks   = 2                // concurrent walks per shard
	settleRows = 32               // rows per batch
	WalkRetry  = 30 * time.Second // retry delay after a failed read
)

// walk applies a committed round at a full owner. Values that had expired at the round's time T
// become tombstones with the same dot, identically on all owners (E8). Records with only tombstones
// covered by the purge clock are dropped (E5). The guard handles copies that arrive later (E6).
//
// The walk starts once everything staged before the commit is durable, and acts on each key's newest
// object. Later merges already use the new clock and the new T.
type walk struct {
	c          *Purger
	id         uint64
	partition  *partition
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
func (c *Purger) needsWalk(p *partition) bool {
	at := c.Ring().Purge(p.ID()).Generation
	if at <= p.walked {
		return false
	}
	if role, ok := c.Ring().Role(p.ID(), c.Self()); !ok || role != hashring.Filled {
		return false
	}
	if !p.mayHavePurgeable() {
		p.walked = at
		return false
	}
	return true
}

// rewalk schedules another walk of partitions where this store was being filled with a bucket. The fill
// may have brought tombstones that the other owners have since dropped.
func (c *Purger) rewalk(old *hashring.Ring) {
	if old == nil || old.Resizing == 0 {
		return
	}
	bucket, _ := old.BucketByID(old.Resizing)
	for id := uint32(c.Config().Shard); int(id) < len(old.Partitions); id += uint32(c.Config().Shards) {
		if !old.Filling(bucket, id, c.Self()) || c.Ring().Kept(id, old) {
			continue
		}
		p := c.partitionOf(id)
		p.walked = 0
		if p.walk != nil {
			p.walk.generation = 0 // the running walk may have passed them
		}
	}
}

// beginWalks starts the walks that are due in partitions changed since old, or in all if old is nil.
func (c *Purger) beginWalks(old *hashring.Ring) {
	for at := c.Config().Shard; at < len(c.Ring().Partitions) && c.walks < maxWalks; at += c.Config().Shards {
		id := uint32(at)
		if c.Ring().Kept(id, old) {
			continue
		}
		if p := c.partitionOf(id); p.walk == nil && p.retry <= c.Mono() && c.needsWalk(p) {
			w := &walk{c: c, partition: p, generation: c.Ring().Purge(id).Generation}
			w.id = c.Ops.Add(w)
			p.walk = w
			c.walks++
			c.WhenAllDurable(func() { w.read() })
		}
	}
}

func (w *walk) read() {
	l := step.Load{
		Partition: w.partition.ID(),
		MaxRows:   purgeRows,
		MaxBytes:  step.LoadSliceBytes,
		Query:     step.PurgeableQuery{After: w.after, AtMS: w.expiredBy(), Brief: true, Warm: true},
	}
	w.c.loadSlice(l, func(l *step.Loaded) { w.loaded(l) })
}

func (w *walk) loaded(l *step.Loaded) {
	if l.Err != nil {
		w.partition.retry = w.c.Mono() + WalkRetry
		w.end()
		return
	}
	w.kept = w.kept || slices.ContainsFunc(l.Rows, w.keptForRetries)
	w.rows = slices.DeleteFunc(l.Rows, w.stays)
	w.after = l.Last
	w.more = l.More
	w.next()
}

// stays reports whether a row is a tombstone that this round cannot drop. During a mass delete most are.
func (w *walk) stays(r step.Row) bool {
	uncovered := kernel.OnlyTombstones(r.Object) && !antientropy.Purgeable(r.Object, w.c.Records.PurgeClock(w.partition.ID()))
	return uncovered && !plant.Is(plant.PurgeUnproven) || w.keptForRetries(r)
}

// keptForRetries reports whether a row is a tombstone whose retry window has not ended (E16b).
func (w *walk) keptForRetries(r step.Row) bool {
	return kernel.OnlyTombstones(r.Object) && w.c.Records.AwaitsRetries(w.partition.ID(), r.Object)
}

// next processes only a few rows, because each may need a lookup and all owners walk at the same time.
func (w *walk) next() {
	rows := w.rows[:min(len(w.rows), settleRows)]
	w.rows = w.rows[len(rows):]
	w.c.Pacer.Pay(antientropy.ClassPurge, int64(len(rows))*step.RowCost, func() {
		w.c.Records.WarmSummaries(w.partition.ID(), rows, func() { w.settle(rows) })
	})
}

func (w *walk) settle(rows []step.Row) {
	if role, ok := w.c.Ring().Role(w.partition.ID(), w.c.Self()); !ok || role != hashring.Filled {
		w.end() // no longer a full owner
		return
	}
	var seq uint64
	for i := range rows {
		seq = max(seq, w.key(&rows[i]))
	}
	w.c.AwaitSync(seq, w.id)
}

// expiredBy returns T, which is the same at all owners (E8).
func (w *walk) expiredBy() int64 {
	if plant.Is(plant.ExpiredByOwnClock) {
		return w.c.Now().WallMS
	}
	return w.c.Ring().Purge(w.partition.ID()).TimeMS
}

// key drops or converts one key and returns the batch, or 0 if nothing changed.
func (w *walk) key(r *step.Row) uint64 {
	bucket, ok := w.c.Ring().BucketByID(r.Bucket)
	if !ok || !w.c.Ring().Owns(w.partition.ID(), w.c.Ring().N(bucket, w.partition.ID()), w.c.Self()) {
		return 0
	}
	old, _, err := w.c.Records.SummaryIf(w.partition.ID(), r.Bucket, r.Key, func(o *version.Object) bool {
		return !o.IsLive(w.expiredBy())
	})
	if err != nil || old == nil {
		return 0 // quarantined (D4), or gone since it was read
	}
	now := antientropy.Expire(old, w.expiredBy())
	if plant.Is(plant.PurgeStale) {
		now = r.Object
	}
	switch {
	case w.c.Records.Purgeable(w.partition.ID(), now), plant.Is(plant.PurgeUnproven) && kernel.OnlyTombstones(now):
		now = nil
		w.c.Stats().Purge.Dropped++
	case now == old, plant.Is(plant.PurgeStale):
		return 0
	default:
		w.c.Stats().Purge.Converted++
	}
	w.settled++
	return w.c.Records.Stage(w.partition.Partition, r.Bucket, r.Key, protocol.Hash(bucket.Name, r.Key), old, now)
}

// OnDurable continues with the next rows or slice, or ends the walk.
func (w *walk) OnDurable() {
	if len(w.rows) > 0 {
		w.next()
		return
	}
	if w.more {
		w.read()
		return
	}
	w.partition.walked = w.generation
	if w.c.leads(w.partition.ID()) {
		w.c.scheduleNext(w.partition, w.settled > 0 || w.kept)
	}
	w.end()
	w.c.beginWalks(nil)
}

func (w *walk) end() {
	w.c.Ops.Remove(w.id)
	w.partition.walk = nil
	w.c.walks--
}

func (w *walk) OnMessage(step.Message)   {}
func (w *walk) OnTimer(kernel.TimerKind) {}
func (w *walk) OnDown(hashring.SID)      {}

func (w *walk) Activity() string { return "purge walks" }

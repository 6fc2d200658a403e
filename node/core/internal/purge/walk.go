package purge

import (
	"bytes"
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
	maxWalks  = 2                // concurrent walks per shard
	WalkRetry = 30 * time.Second // retry delay after a failed read
)

// walk applies a committed round at a full owner. Values that had expired at the round's time T
// become tombstones with the same dot, identically on all owners (E8). Records with only tombstones
// covered by the purge clock are dropped (E5). The guard handles copies that arrive later (E6).
//
// The index only names the candidates. The walk acts on each key's newest object, and removes an entry that has
// outlived its record. Later merges already use the new clock and the new T.
type walk struct {
	scan
	generation uint64 // the round that it applies; 0: none, it only removes stale entries
	settled    uint64 // keys dropped or converted
	small      bool   // so far it has found no more than a small round has
}

// needsWalk reports whether this store is a full owner with purgeable records, and a round has been
// committed since its last walk. After a restart, any committed round counts.
func (c *Purger) needsWalk(p *partition) bool {
	at := c.Ring().Purge(p.ID()).Generation
	if at <= p.walked || !c.isFullOwner(p) {
		return false
	}
	if !p.mayHavePurgeable() {
		p.walked = at
		return false
	}
	return true
}

func (c *Purger) isFullOwner(p *partition) bool {
	role, ok := c.Ring().Role(p.ID(), c.Self())
	return ok && role == hashring.Filled
}

// allStale reports whether no entry of a lane has a record that matters. The records of deleted buckets and of
// partitions that this store has left are dropped without being read, so their entries stay behind.
func (c *Purger) allStale(p *partition, lane step.PurgeLane) bool {
	return !p.mayHavePurgeable() || c.Ring().Deleted(lane.Bucket)
}

// mayHaveStale reports whether a walk should look for stale entries.
func (c *Purger) mayHaveStale(p *partition) bool {
	stale := func(lane step.PurgeLane) bool { return c.allStale(p, lane) }
	return !p.lanesKnown || slices.ContainsFunc(p.PurgeHeads.Lanes(), stale)
}

// noteCommits finds the partitions in which the new ring calls for a walk. old is the ring before it, or nil.
func (c *Purger) noteCommits(old *hashring.Ring) {
	for at := c.Config().Shard; at < len(c.Ring().Partitions); at += c.Config().Shards {
		id := uint32(at)
		if c.Ring().Kept(id, old) {
			continue
		}
		p := c.partitionOf(id)
		if old != nil && old.AwaitsCopy(id, c.Self()) {
			// The fill may have brought tombstones that the other owners have since dropped.
			p.walked = 0
			if p.walk != nil {
				p.walk.generation = 0 // the running walk may have passed them
			}
		}
		committed := old != nil && c.Ring().Purge(id).Generation > old.Purge(id).Generation
		if committed && c.needsWalk(p) {
			p.PurgingUntil = c.Mono() + c.exchangesWait()
		}
	}
}

// exchangesWait returns how long routine exchanges wait for the walk after a commit.
func (c *Purger) exchangesWait() time.Duration { return c.Config().PurgeEvery / 2 }

// beginWalks starts the walks that are due. The partitions take turns.
func (c *Purger) beginWalks() {
	shard, shards := c.Config().Shard, c.Config().Shards
	count := (len(c.Ring().Partitions) - shard + shards - 1) / shards
	for range count {
		if c.walks == maxWalks {
			return
		}
		c.turn = (c.turn + 1) % count
		p := c.partitionOf(uint32(shard + c.turn*shards))
		idle := p.walk == nil && !p.probing && p.retry <= c.Mono()
		if idle && (c.needsWalk(p) || p.stale) {
			c.beginWalk(p)
		}
	}
}

func (c *Purger) beginWalk(p *partition) {
	w := &walk{}
	w.scan = scan{c: c, partition: p, visitor: w, gather: c.Config().PurgeSortRows, raises: true}
	if c.needsWalk(p) {
		w.generation = c.Ring().Purge(p.ID()).Generation
	}
	p.walk = w
	p.stale = false
	c.walks++
	w.begin()
}

// limit returns how far the newest commit reaches in a lane.
func (w *walk) limit(lane step.PurgeLane) uint64 {
	switch {
	case w.c.allStale(w.partition, lane):
		return step.LastRank
	case w.generation == 0:
		return 0
	case lane.Timed():
		return uint64(max(w.expiredBy(), 0))
	case plant.Is(plant.PurgeUnproven):
		return step.LastRank
	}
	return w.c.Records.PurgeClock(w.partition.ID()).Get(lane.Actor)
}

// expiredBy returns T, which is the same at all owners (E8).
func (w *walk) expiredBy() int64 {
	if plant.Is(plant.ExpiredByOwnClock) {
		return w.c.Now().WallMS
	}
	return w.c.Ring().Purge(w.partition.ID()).TimeMS
}

// visit settles the entries in the order of their keys. After many deletes, neighbours then share the read of a block,
// which is larger than most values that they free.
func (w *walk) visit(entries []step.PurgeEntry, next func()) {
	slices.SortFunc(entries, func(a, b step.PurgeEntry) int { return bytes.Compare(a.Key, b.Key) })
	w.small = w.settled+uint64(len(entries)) <= w.c.smallRound(w.partition)*2
	w.settleAll(entries, next)
}

func (w *walk) settleAll(entries []step.PurgeEntry, next func()) {
	if len(entries) == 0 {
		next()
		return
	}
	n := min(len(entries), w.c.Config().PurgeRows)
	w.settleSlice(entries[:n], func() { w.settleAll(entries[n:], next) })
}

// settleSlice looks up the entries' records in the background, settles them in one batch, and goes on once that is durable.
func (w *walk) settleSlice(entries []step.PurgeEntry, next func()) {
	var keys []step.Row
	for i := range entries {
		if e := &entries[i]; !w.c.Ring().Deleted(e.Bucket) {
			keys = append(keys, step.Row{Bucket: e.Bucket, Key: e.Key})
		}
	}
	w.c.Pacer.Pay(antientropy.ClassPurge, w.price(entries), func() {
		w.c.Records.WarmSummaries(w.partition.ID(), keys, func() {
			for i := range entries {
				if !w.settle(&entries[i]) {
					w.stays(&entries[i])
				}
			}
			w.c.WhenAllDurable(next)
		})
	})
}

// settle drops or converts the record of an entry, and reports whether the entry is gone.
func (w *walk) settle(e *step.PurgeEntry) (gone bool) {
	c, id := w.c, w.partition.ID()
	if c.Ring().Deleted(e.Bucket) {
		c.Records.StageStale(w.partition.Partition, e.PurgePos)
		return true
	}
	isStale := func(o *version.Object) bool { return step.PurgeSlotOf(o) != e.Slot() }
	old, _, err := c.Records.SummaryIf(id, e.Bucket, e.Key, func(o *version.Object) bool {
		return isStale(o) || !o.IsLive(w.expiredBy())
	})
	if err != nil {
		return false // quarantined (D4)
	}
	now := antientropy.Expire(old, w.expiredBy())
	if plant.Is(plant.PurgeStale) && old != nil && !e.Timed() {
		now = &version.Object{Context: e.Context}
	} else if isStale(old) {
		c.Records.StageStale(w.partition.Partition, e.PurgePos)
		return true
	}

	if !c.isFullOwner(w.partition) {
		w.generation = 0
		return false
	}
	bucket, known := c.Ring().BucketByID(e.Bucket)
	if !known || !c.Ring().Owns(id, c.Ring().N(bucket, id), c.Self()) {
		return false
	}
	switch {
	case c.Records.Purgeable(id, now), plant.Is(plant.PurgeUnproven) && kernel.OnlyTombstones(now):
		now = nil
		c.Stats().Purge.Dropped++
	case now == old, plant.Is(plant.PurgeStale):
		return false
	default:
		c.Stats().Purge.Converted++
	}
	w.settled++
	w.partition.done++
	c.Records.Stage(w.partition.Partition, e.Bucket, e.Key, protocol.Hash(bucket.Name, e.Key), old, now)
	return true // a converted record has a new entry, which the heads have noted
}

func (w *walk) finish(err error) {
	c, p := w.c, w.partition
	p.walk = nil
	c.walks--
	switch {
	case err != nil:
		p.retry = c.Mono() + WalkRetry
	case w.generation != 0:
		p.walked = w.generation
		if p.last != 0 { // this store has led a round
			c.scheduleNext(p, w.settled > 0)
		}
	}
	if !c.needsWalk(p) {
		p.PurgingUntil = 0
	}
	c.beginWalks()
}

package strong

import (
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/assert"
	"github.com/quoratedb/quorate/internal/plant"
)

// raiseCommit records that the log is committed up to n.
func (r *Replica) raiseCommit(n uint64) {
	if n > r.hard.Commit {
		if n > r.log.lastIndex() {
			assert.Fail("S9", "commit %d, log to %v", n, r.log.last())
		}
		r.hard.Commit = n
	}
}

// apply applies committed entries in order. Value, completion record and applied index go into one batch
// (S12). The storage may delay that batch, because the log has the same data.
func (r *Replica) apply() {
	upto := r.hard.Commit
	if plant.Is(plant.StrongApplyUncommitted) {
		upto = r.log.lastIndex()
		r.hard.Commit = upto
	}
	if most := r.hard.Applied + uint64(r.opts.Apply); upto > most {
		upto = most
		r.wake(r.now.Mono)
	}
	for r.hard.Applied < upto {
		e := r.log.cached(r.hard.Applied + 1)
		for c := range e.Changes {
			r.changeIn(r.hard.Generation, e.Bucket, c)
		}
		r.completionIn(r.hard.Generation, e)
		r.log.applied(e)
		r.hard.Applied, r.hardMoved = e.Index, true
		r.hard.LogTimeMS = max(r.hard.LogTimeMS, e.TimeMS)
		for c := range e.Changes {
			added := c.difference(e.Bucket)
			r.hard.Sum += added.Sum
			r.hard.Buckets.add(added)
			r.scrub.onApplied(c, added)
			r.sweepApplied(c.Value)
		}
		r.compareSum()
	}
	r.expire()
}

// changeIn stages a change in a generation, lazily if it is the current one. A snapshot's generation gets no
// tombstones: they are dropped along with their entries (dropTombstones), and the log will start after those
// entries. c.OldExpiryMS must be that of the value which the generation has for the key.
func (r *Replica) changeIn(generation uint64, b hashring.BucketID, c Change) {
	w := Write{
		Kind:        PutValue,
		Generation:  generation,
		Row:         Row{Bucket: b, Key: c.Key, Value: c.Value},
		OldExpiryMS: c.OldExpiryMS,
		Lazy:        generation == r.hard.Generation,
	}
	if c.Value.Tombstone && !w.Lazy {
		w.Kind, w.Row.Value = DropValue, nil
	}
	r.write(w)
}

// completionIn is like changeIn for an entry's completion record, if it has one.
func (r *Replica) completionIn(generation uint64, e *Entry) {
	if e.Done != nil && !plant.Is(plant.StrongNoCompletion) {
		r.write(Write{Kind: PutCompletion, Generation: generation, Row: Row{Done: e.Done}, Lazy: generation == r.hard.Generation})
	}
}

// expire drops old completion records. That is safe because the log's time only grows, so a request with
// such an old stamp is never executed again.
func (r *Replica) expire() {
	before := r.hard.LogTimeMS - r.opts.Window.Milliseconds()
	if plant.Is(plant.StrongExpiresEarly) {
		before = r.hard.LogTimeMS - r.opts.Window.Milliseconds()/16
	}
	// Each expiry is a range deletion, so it runs once per sixteenth of the window.
	if r.hard.Applied > 0 && before-r.expireMS >= r.opts.Window.Milliseconds()/16 {
		r.expireMS = before
		r.write(Write{Kind: Expire, Generation: r.hard.Generation, StampMS: before})
	}
}

// cutBytes is the log size from which even fewer than CutEntries entries are cut, once every member has
// applied them. Otherwise entries would keep large values long after they were overwritten.
const cutBytes = 256 << 10

// compact cuts the entries that every replica has applied off the front of the log. If the log is over its
// limits it cuts further, and a lagging replica will need the history. Tombstones are dropped with their
// entries: the log orders all writes, so no replica can miss a delete (3.5).
func (r *Replica) compact() {
	o := &r.opts
	base := r.log.base.Index
	last := r.log.lastIndex()
	if synced := min(r.durable, r.hard.Applied); r.log.kept > o.CacheBytes {
		r.log.shed(func(i uint64) bool { return i <= synced })
	}
	if r.lead != nil && r.lead.phase == leading {
		r.safe = max(r.safe, r.lead.leastApplied(r))
	}
	to, n := min(r.safe, r.snapshotsPassed()), int(last-base)
	tooLong := n > o.LogEntries || r.log.bytes > o.LogBytes
	if tooLong {
		half := base + uint64(n+1)/2
		to = min(max(to, half), r.hard.Applied)
	}
	asked, large := base < r.cutSoon && r.cutSoon <= to, base < to && to <= r.safe && r.log.bytes >= cutBytes
	if !asked && !large && to < base+uint64(o.CutEntries) {
		return
	}
	if r.postponed && !tooLong {
		r.wake(r.now.Mono + o.Heartbeat) // a primary without other members has no heartbeats
		return
	}
	r.dropTombstones(base+1, to)
	assert.That(to <= r.hard.Applied, "S8", "cut to %d, applied %d", to, r.hard.Applied)
	r.write(Write{Kind: CutHead, Index: to})
	r.log.cutHead(to)
	r.hard.Base, r.hardDirty = r.log.base, true
}

// leastApplied returns the index that every replica has applied and would recover after a restart.
func (l *lead) leastApplied(r *Replica) uint64 {
	least := r.kept()
	for _, p := range l.peers {
		least = min(least, p.applied)
	}
	return least
}

// snapshotsPassed returns the applied index up to which no snapshot in progress needs the log: neither one that is being
// sent, nor one that must catch up with this store's own log (finishInstall).
func (r *Replica) snapshotsPassed() uint64 {
	to := r.hard.Applied
	if in := r.hard.Install; in != nil && r.hard.Diverged {
		copied, _ := decodeBookmark(in.Position)
		to = min(to, copied.at.Index)
	}
	if r.lead == nil {
		return to
	}
	for _, p := range r.lead.peers {
		if p.snapshot != nil && p.snapshot.hasSlot {
			to = min(to, p.snapshot.from.at.Index)
		}
	}
	return to
}

// dropTombstones drops the tombstones written by entries from..to, unless they were overwritten.
func (r *Replica) dropTombstones(from, to uint64) {
	for i := from; i <= to; i++ {
		if !r.log.head[i-r.log.base.Index-1].Tombstone {
			continue
		}
		e := r.entry(i)
		if e == nil {
			return
		}
		for c := range e.Changes {
			if !c.Value.Tombstone {
				continue
			}
			v, err := r.store.Value(r.hard.Generation, e.Bucket, c.Key)
			if err == nil && v != nil && v.Version == c.Value.Version {
				r.write(Write{Kind: DropValue, Generation: r.hard.Generation, Row: Row{Bucket: e.Bucket, Key: c.Key}})
			}
		}
	}
}

package logdb

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quoratedb/quorate/internal/leveldisk"
)

const (
	// reclaimEvery is how often the reclaimer checks whether a pass is due.
	reclaimEvery = time.Second
	// A pass waits at least minIdle, and idlePerKey for each key, which is about 15 times as long as
	// walking over it takes. It waits calmFactor times as long while fewer than calmShare of the keys were replaced.
	minIdle    = 10 * time.Second
	idlePerKey = 30 * time.Microsecond
	calmFactor = 10
	calmShare  = 1.0 / 16
	// reclaimRest is the ratio of pause to work in a pass, unless it falls behind.
	reclaimRest = 7
	// maxMoves is about how many offsets of live values one walk collects: 16 MiB.
	maxMoves = 4 << 20
)

// reclaimer frees the space of dead rows (D9).
type reclaimer struct {
	busy      atomic.Bool
	reclaimed atomic.Int64

	mu        sync.Mutex // one pass at a time; guards the rest
	keys      int64      // separable keys at the last walk
	live      int64      // live bytes in the log at the last walk
	inTree    int64      // bytes of large values in the tree at the last walk
	ended     time.Time
	migrated  bool      // the tree has no large values
	done      bool      // nothing is left to do until the next write
	compactAt time.Time // earliest time of the next compaction
}

func (db *DB) reclaimLoop() {
	tick := time.NewTicker(reclaimEvery)
	defer tick.Stop()
	for opened := time.Now(); ; {
		select {
		case <-tick.C:
		case <-db.stopped:
			return
		}
		if time.Since(opened) < minIdle || !db.reclaimDue() {
			continue
		}
		// A failed write has stopped the database; a failed read is tried again.
		if d, is := leveldisk.AsDamaged(db.Reclaim()); is {
			db.o.OnDamage(d)
		}
	}
}

func (db *DB) reclaimDue() bool {
	r := &db.reclaimer
	r.mu.Lock()
	defer r.mu.Unlock()
	written, idle := db.written.Load(), time.Since(r.ended)
	wait := time.Duration(r.keys) * idlePerKey
	switch {
	case idle >= minIdle && db.filter.Load().full():
		return true
	case written == 0 && r.done:
		return false
	case idle >= max(minIdle, calmFactor*wait):
		return true
	case idle >= max(minIdle, wait) && db.worthAPass():
		return true
	case idle >= max(minIdle, wait/8) && db.available() < r.live/16:
		return true // on a nearly full disk, deletes must free space soon
	}
	return db.behind()
}

// worthAPass reports whether a pass is likely to free space. The caller holds reclaimer.mu.
func (db *DB) worthAPass() bool {
	return !db.reclaimer.done || db.replacedShare() >= calmShare || db.treeIsStale()
}

// replacedShare estimates the share of the keys that were overwritten or deleted since the last walk began.
// The caller holds reclaimer.mu.
func (db *DB) replacedShare() float64 {
	return float64(db.replaced.Load()) / float64(max(1, db.reclaimer.keys))
}

// behind reports whether so much garbage may have accumulated since the last walk began that the next walk
// is due and a running one must not pause. Inserts create no garbage, but may soon be deleted.
func (db *DB) behind() bool {
	written := db.written.Load()
	if written < int64(db.o.SegmentSize) {
		return false
	}
	size := db.reclaimer.live + db.treeSize()
	return written-db.inserted.Load() >= size/4 || written >= min(size, db.available()/4)
}

// available returns the free space available to new values.
func (db *DB) available() int64 { return max(0, db.o.Free()-db.o.Reserve) }

// Reclaim counts live bytes, empties and removes sparse segments, and compacts the tree if
// much of it is deleted. The database calls it by itself when it is due.
func (db *DB) Reclaim() error {
	r := &db.reclaimer
	r.mu.Lock()
	defer r.mu.Unlock()
	defer func() {
		r.ended = time.Now()
		r.busy.Store(false)
	}()
	r.done = false
	if err := db.coverIfShort(); err != nil {
		return err
	}
	for first := true; ; first = false {
		// The counts are old. Guessing which segments have become sparse usually saves a second walk.
		candidates := db.victims(2 * db.replacedShare())
		db.written.Store(0)
		db.inserted.Store(0)
		db.replaced.Store(0)
		progress, err := db.walk(candidates)
		if err != nil {
			return err
		}
		victims := db.victims(0)
		if first && len(victims) > 0 {
			continue // segments free more space than the tree, and sooner
		}
		if err := db.compactIfStale(); err != nil {
			return err
		}
		if finished := len(victims) == 0 && r.migrated; finished || !progress {
			r.done = finished && !db.treeIsStale()
			return nil
		}
	}
}

// restReclaiming pauses after a slice of work.
func (db *DB) restReclaiming(worked time.Duration) {
	if !db.behind() {
		db.rest(reclaimRest*worked, db.clientsSlow.Load(), 1)
	}
}

// coverIfShort ends the current segment early when its space matters: only covered segments
// can be reclaimed.
func (db *DB) coverIfShort() error {
	db.mu.RLock()
	size, rows := db.active.logged.Load(), int64(db.active.view().end)
	db.mu.RUnlock()
	if free := db.o.Free(); size > free/16 && 4*rows < free {
		return db.Checkpoint()
	}
	return nil
}

// victims is chooseVictims for the covered segments. The caller holds reclaimer.mu.
func (db *DB) victims(margin float64) []uint64 {
	valueSize := max(int64(db.o.LargeValue), db.reclaimer.live/max(1, db.reclaimer.keys))
	return chooseVictims(db.usage(), db.available(), maxMoves*valueSize, margin)
}

// chooseVictims picks the segments to empty, emptiest first, with at most budget live bytes. It includes those
// whose live share is at most margin too high.
func chooseVictims(segments map[uint64]usage, available, budget int64, margin float64) (victims []uint64) {
	threshold := 1.0 / 2 // copy at most one byte for each byte freed
	if all := total(segments); available < all.size-all.live {
		threshold = 7.0 / 8
	}
	share := func(n uint64) float64 { return float64(segments[n].live) / float64(segments[n].size) }
	for _, n := range slices.SortedFunc(maps.Keys(segments), func(a, b uint64) int { return cmp.Compare(share(a), share(b)) }) {
		if live := segments[n].live; share(n) <= threshold+margin && live <= budget {
			victims, budget = append(victims, n), budget-live
		}
	}
	return victims
}

func (db *DB) usage() map[uint64]usage {
	db.mu.RLock()
	defer db.mu.RUnlock()
	return maps.Clone(db.segments)
}

func total(segments map[uint64]usage) (all usage) {
	for _, u := range segments {
		all.size, all.live = all.size+u.size, all.live+u.live
	}
	return all
}

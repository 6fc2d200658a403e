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
	// After few writes a pass waits at least minIdle, and idlePerKey for each key. Walking
	// over them then takes about 2 % of a processor.
	minIdle    = 10 * time.Second
	idlePerKey = 30 * time.Microsecond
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
	case idle >= max(minIdle, wait):
		return true
	case idle >= max(minIdle, wait/8) && db.available() < r.live/16:
		return true // on a nearly full disk, deletes must free space soon
	}
	return db.behind()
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
	var victims []uint64 // none at first: choosing them needs fresh counts
	for first := true; ; first = false {
		db.written.Store(0)
		db.inserted.Store(0)
		progress, err := db.walk(victims)
		if err != nil {
			return err
		}
		valueSize := max(int64(db.o.LargeValue), r.live/max(1, r.keys))
		victims = chooseVictims(db.usage(), db.available(), maxMoves*valueSize)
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

// restReclaiming pauses after a slice of work that started at began.
func (db *DB) restReclaiming(began time.Time) {
	if !db.behind() {
		db.rest(reclaimRest*time.Since(began), 1)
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

// chooseVictims picks the segments to empty, emptiest first, with at most budget live bytes.
func chooseVictims(segments map[uint64]usage, available, budget int64) (victims []uint64) {
	threshold := 1.0 / 2 // copy at most one byte for each byte freed
	if all := total(segments); available < all.size-all.live {
		threshold = 7.0 / 8
	}
	share := func(n uint64) float64 { return float64(segments[n].live) / float64(segments[n].size) }
	for _, n := range slices.SortedFunc(maps.Keys(segments), func(a, b uint64) int { return cmp.Compare(share(a), share(b)) }) {
		if live := segments[n].live; share(n) <= threshold && live <= budget {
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

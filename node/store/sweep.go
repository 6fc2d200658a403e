package store

import (
	"bytes"
	"fmt"
	"sync"
	"time"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/util"

	"github.com/quoratedb/quorate/internal/leveldisk"
	"github.com/quoratedb/quorate/node/store/internal/layout"
	"github.com/quoratedb/quorate/quorum/strong"
)

const (
	// sweepRows and sweepBytes bound one write of the sweeper, so that it delays a commit by about a
	// millisecond.
	sweepRows  = 512
	sweepBytes = 64 << 10
	// sweepRetry is the pause after a failed read. Close waits for it.
	sweepRetry = 100 * time.Millisecond
)

// garbage is a range of rows that is never read or written again: a dropped generation, or expired
// completion records. It can be deleted at any time, in slices. After a crash, the next start finds
// leftover generations, and expired records expire again.
type garbage struct {
	garbageKey
	start, limit []byte // the key range [start, limit)
}

// garbageKey identifies a range of garbage. Each generation has three.
type garbageKey struct {
	partition  uint32
	kind       layout.Kind
	generation uint64
}

// generation returns the range of all rows of kind k in generation g.
func generation(p uint32, k layout.Kind, g uint64) garbage {
	prefix := layout.AppendGeneration(nil, p, k, g)
	return garbage{garbageKey{p, k, g}, prefix, layout.Upper(prefix)}
}

// expired returns the range of completion records stamped before stampMS.
func expired(p uint32, g uint64, stampMS int64) garbage {
	r := generation(p, layout.KindDone, g)
	r.limit = layout.AppendDoneKey(nil, p, g, strong.RequestID{StampMS: max(stampMS, 0)})
	return r
}

// sweeper deletes garbage in the background. Its writes are synced although nothing waits for them: of two
// unsynced records a power cut may keep only the second, which the next start would treat as damage.
type sweeper struct {
	mu      sync.Mutex
	waiting map[garbageKey]*garbage
	// swept records how far each generation's expired records are deleted, so that the next sweep starts
	// after their deletion markers.
	swept   map[garbageKey][]byte
	running bool
	deleted uint64 // rows
	done    sync.WaitGroup
}

// sweepUp queues garbage for the sweeper. The caller must have entered s.inUse.
func (s *Store) sweepUp(more []garbage) {
	if len(more) == 0 {
		return
	}
	w := &s.sweeper
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.waiting == nil {
		w.waiting, w.swept = map[garbageKey]*garbage{}, map[garbageKey][]byte{}
	}
	for _, r := range more {
		if at := w.swept[r.garbageKey]; bytes.Compare(at, r.start) > 0 {
			r.start = at
		}
		if old := w.waiting[r.garbageKey]; old != nil {
			if bytes.Compare(r.limit, old.limit) > 0 {
				old.limit = r.limit
			}
			continue
		}
		w.waiting[r.garbageKey] = &r
	}
	if !w.running {
		w.running = true
		w.done.Go(s.sweep)
	}
}

// sweep deletes garbage until none is left or the store is closed.
func (s *Store) sweep() {
	var batch leveldb.Batch
	for {
		r, ok := s.sweeper.next()
		began := time.Now()
		if !ok || !s.sweepSlice(&batch, r) {
			return
		}
		// A generation has millions of rows, and nobody waits for them. Completion records expire as fast as
		// clients write, so their sweeps take no pause.
		if r.kind != layout.KindDone && batch.Len() > 0 {
			s.db.Rest(time.Since(began))
		}
	}
}

// next returns any queued range. If there is none, it marks the sweeper stopped and returns false.
func (w *sweeper) next() (garbage, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range w.waiting {
		return *r, true
	}
	w.running = false
	return garbage{}, false
}

// progress returns how many rows were deleted, and whether garbage is left.
func (w *sweeper) progress() (deleted uint64, running bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.deleted, w.running
}

// moved records that so many rows of r were deleted: those up to at, or all if at is nil.
func (w *sweeper) moved(r *garbage, rows int, at []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.deleted += uint64(rows)
	now := w.waiting[r.garbageKey]
	switch {
	case at != nil:
		now.start = at
	case bytes.Equal(now.limit, r.limit):
		delete(w.waiting, r.garbageKey)
		at = r.limit
	default: // the range grew in the meantime
		now.start, at = r.limit, r.limit
	}
	if bytes.Equal(at, layout.Upper(layout.AppendGeneration(nil, r.partition, r.kind, r.generation))) {
		delete(w.swept, r.garbageKey) // the whole generation is gone
	} else if r.kind == layout.KindDone {
		w.swept[r.garbageKey] = at
	}
}

// sweepSlice deletes the first rows of r. It returns false if the store accepts no more writes.
func (s *Store) sweepSlice(batch *leveldb.Batch, r garbage) bool {
	if !s.inUse.enter() {
		return false
	}
	defer s.inUse.leave()
	it := s.db.NewIterator(&util.Range{Start: r.start, Limit: r.limit})
	defer it.Release()
	batch.Reset()
	var at []byte
	for size := 0; it.Next(); {
		if batch.Len() >= sweepRows || size >= sweepBytes {
			at = bytes.Clone(it.Key())
			break
		}
		size += len(it.Key())
		batch.Delete(it.Key())
	}
	if err := it.Error(); err != nil {
		s.onSweepFailed(&r, err)
		return true
	}
	if batch.Len() > 0 {
		if err := s.db.Write(batch); err != nil {
			s.fail(s.explain(fmt.Sprintf("delete %d rows of strong partition %d", batch.Len(), r.partition), err))
			return false
		}
	}
	s.sweeper.moved(&r, batch.Len(), at)
	return true
}

// onSweepFailed gives up a range in a damaged table, since that store gets replaced (D4). Any other range stays queued.
func (s *Store) onSweepFailed(r *garbage, err error) {
	if _, damaged := leveldisk.AsDamaged(err); !damaged {
		time.Sleep(sweepRetry)
		return
	}
	s.checkDamage(err)
	s.sweeper.moved(r, 0, nil)
}

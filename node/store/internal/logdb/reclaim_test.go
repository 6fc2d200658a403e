package logdb

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/syndtr/goleveldb/leveldb"

	"github.com/quoratedb/quorate/internal/testing/crashfs"
)

var never = time.Now().AddDate(100, 0, 0)

// betweenTicks is a wait after which a test does not run at the same instant as the reclaimer.
// Otherwise the scheduler would decide how many of its writes a walk sees.
const betweenTicks = time.Minute + reclaimEvery/2

func logBytes(fs *crashfs.FS) (n int64) {
	for _, name := range fs.Dir("log").Names() {
		n += int64(fs.Dir("log").Written(name))
	}
	return n
}

// bubble runs a test on a fake clock, with a database whose log is not started.
func bubble(t *testing.T, fs *crashfs.FS, o Options, test func(*testing.T, *DB, model)) {
	synctest.Test(t, func(t *testing.T) {
		db, err := open(fs, o)
		must(t, err)
		defer time.Sleep(time.Minute) // one goroutine of goleveldb outlives Close
		defer db.Close()
		m := model{}
		test(t, db, m)
		must(t, m.check(db))
	})
}

// fill writes every step-th of 400 keys.
func fill(t *testing.T, db *DB, m model, step int, v string) {
	t.Helper()
	for i := 0; i < 400; i += step {
		must(t, m.write(db, model{key(i): v}))
	}
}

// fillTree puts 400 keys into the tree, as recovery does with the last frame of the log.
func fillTree(t *testing.T, db *DB, m model, v string) {
	t.Helper()
	for i := range 400 {
		var b leveldb.Batch
		b.Put([]byte(key(i)), []byte(v))
		must(t, db.writeTree(&b))
		m[key(i)] = v
	}
}

// D9, without any further write or call.
func TestSpaceIsGivenBack(t *testing.T) {
	for name, v := range map[string]string{"deleted": gone, "overwritten": "small"} {
		t.Run(name, func(t *testing.T) {
			fs := crashfs.New(1)
			bubble(t, fs, small(), func(t *testing.T, db *DB, m model) {
				fill(t, db, m, 1, value(1, 1000))
				time.Sleep(betweenTicks)
				before := logBytes(fs)
				fill(t, db, m, 2, v)
				time.Sleep(minIdle + 2*reclaimEvery)
				s := db.Stats()
				if after := logBytes(fs); after > before*55/100 || s.Reclaimed < before*4/10 || s.Dead > before/20 ||
					s.Live < 200_000 || s.Reclaiming {
					t.Errorf("%d bytes of %d are left: %+v", after, before, s)
				}
				operations := fs.Total()
				time.Sleep(time.Hour)
				if fs.Total() != operations || db.reclaimDue() {
					t.Error("an idle database keeps working")
				}
			})
		})
	}
}

func TestReclaimingOnANearlyFullDisk(t *testing.T) {
	const capacity = 450_000
	fs, o := crashfs.New(1), small()
	var overran atomic.Bool
	o.Free = func() int64 {
		free := capacity - logBytes(fs)
		overran.CompareAndSwap(false, free <= 0)
		return free
	}
	bubble(t, fs, o, func(t *testing.T, db *DB, m model) {
		fill(t, db, m, 1, value(1, 1000))
		fill(t, db, m, 4, gone) // too few for a disk with room
		time.Sleep(time.Minute)
	})
	if free := capacity - logBytes(fs); free < 60_000 || overran.Load() {
		t.Errorf("%d bytes are free; the disk was full meanwhile: %v", free, overran.Load())
	}
}

func TestDeletedRowsLeaveTheTree(t *testing.T) {
	bubble(t, crashfs.New(1), small(), func(t *testing.T, db *DB, m model) {
		fill(t, db, m, 1, value(1, 90))
		must(t, db.Compact())
		before := db.treeSize()
		fill(t, db, m, 1, gone)
		time.Sleep(time.Minute)
		if after := db.treeSize(); after > before/4 {
			t.Errorf("%d bytes of %d are left", after, before)
		}
	})
}

func TestLargeValuesLeaveTheTree(t *testing.T) {
	for _, free := range []int64{1 << 40, 50_000} {
		fs, o := crashfs.New(1), small()
		o.Free = func() int64 { return free }
		bubble(t, fs, o, func(t *testing.T, db *DB, m model) {
			fillTree(t, db, m, value(1, 1000))
			must(t, db.Compact())
			before := db.treeSize()
			time.Sleep(time.Minute)
			log, tree := logBytes(fs), db.treeSize()
			if roomy := free > 1<<30; roomy && (log < 400_000 || tree > before/2) || !roomy && log > 0 {
				t.Errorf("with %d bytes free the log has %d, the tree %d of %d", free, log, tree, before)
			}
		})
	}
}

// A write between finding a value live and moving it must win.
func TestMoveLosesToAWrite(t *testing.T) {
	for _, checkpoint := range []bool{false, true} {
		bubble(t, crashfs.New(1), small(), func(t *testing.T, db *DB, m model) {
			must(t, errors.Join(m.write(db, model{key(1): value(1, 200), key(2): value(2, 200), key(3): value(3, 200)}), db.Checkpoint()))
			w := walker{mover: db.newMover(), offsets: map[uint64][]uint32{1: nil}}
			defer w.close()
			err := w.visitAll()
			must(t, errors.Join(err, m.write(db, model{key(1): gone, key(2): value(4, 200)})))
			if checkpoint {
				must(t, db.Checkpoint())
			}
			must(t, w.evacuate(segmentID{1, db.log.id.salt}, w.offsets[1]))
			if w.batch.Len() != 1 {
				t.Errorf("%d values were moved", w.batch.Len())
			}
		})
	}
}

func TestSegmentsOutliveTheirReaders(t *testing.T) {
	fs := crashfs.New(1)
	bubble(t, fs, small(), func(t *testing.T, db *DB, m model) {
		fill(t, db, m, 1, value(1, 1000))
		s, err := db.Snapshot()
		must(t, err)
		then := maps.Clone(m)
		fill(t, db, m, 1, gone)
		time.Sleep(time.Minute)
		err = then.check(s)
		s.Release()
		synctest.Wait()
		if err != nil || logBytes(fs) > 10_000 {
			t.Errorf("%d bytes are left: %v", logBytes(fs), err)
		}
	})
}

func TestDamagedValueIsNotMoved(t *testing.T) {
	fs := crashfs.New(1)
	bubble(t, fs, small(), func(t *testing.T, db *DB, m model) {
		must(t, errors.Join(m.write(db, model{key(0): value(1, 200), key(1): value(2, 200), "0000a": value(3, 2000)}), db.Checkpoint()))
		fs.Dir("log").Flip(firstSegment, headerSize, 0)
		time.Sleep(time.Minute)
		if _, err := db.Get([]byte(key(0))); !errors.Is(err, ErrDamagedValue) || fs.Dir("log").Size(firstSegment) < 0 {
			t.Errorf("the damaged value was not left in place: %v", err)
		}
		must(t, m.write(db, model{key(0): "repaired"}))
		time.Sleep(time.Minute)
		if fs.Dir("log").Size(firstSegment) >= 0 {
			t.Error("its segment stays after the repair")
		}
	})
}

func TestLongKeysAreNotDeadBytes(t *testing.T) {
	bubble(t, crashfs.New(1), small(), func(t *testing.T, db *DB, m model) {
		for i := range 20 {
			must(t, m.write(db, model{key(i) + strings.Repeat("k", 500): value(i, 100)}))
		}
		must(t, db.Checkpoint())
		if victims := chooseVictims(db.usage(), 0, maxBatch, 0); len(victims) > 0 {
			t.Errorf("%v of %v would be rewritten", victims, db.usage())
		}
	})
}

func TestChooseVictims(t *testing.T) {
	segments := map[uint64]usage{1: {100, 50}, 2: {100, 10}, 3: {100, 80}, 4: {100, 95}}
	for _, c := range []struct {
		free, budget int64
		margin       float64
		want         []uint64
	}{{1000, 500, 0, []uint64{2, 1}}, {1000, 55, 0, []uint64{2}}, {1000, 5, 0, nil}, {100, 500, 0, []uint64{2, 1, 3}},
		{1000, 500, 0.4, []uint64{2, 1, 3}}, {1000, 100, 1, []uint64{2, 1}}} {
		if got := chooseVictims(segments, c.free, c.budget, c.margin); !slices.Equal(got, c.want) {
			t.Errorf("case %+v: got victims %v, want %v", c, got, c.want)
		}
	}
}

// The filter grows with the database and never excludes a key that exists, also not one
// that is written while a walk fills it.
func TestFilter(t *testing.T) {
	bubble(t, crashfs.New(1), small(), func(t *testing.T, db *DB, m model) {
		const keys = 3000
		for i := range keys {
			must(t, m.write(db, model{key(i): "v"}))
			time.Sleep(20 * time.Millisecond)
		}
		time.Sleep(time.Minute)
		excluded := 0
		for i := range 1000 {
			if db.filter.Load().excludes([]byte(key(keys + i))) {
				excluded++
			}
		}
		must(t, m.check(db))
		if excluded < 930 {
			t.Errorf("%d of 1000 absent keys are excluded", excluded)
		}
		db.filter.Store(nil)
		db.reclaimer.mu.Lock()
		defer db.reclaimer.mu.Unlock()
		next := db.beginFilter()
		must(t, m.write(db, model{key(keys): "v"}))
		if next.excludes([]byte(key(keys))) {
			t.Error("a key written during the walk is excluded")
		}
	})
}

// Clients are refused long before the disk is full, so that is when space is short.
func TestReclaimingBelowTheReserve(t *testing.T) {
	fs, o := crashfs.New(1), small()
	o.Reserve = 1 << 30
	o.Free = func() int64 { return o.Reserve + 400_000 - logBytes(fs) }
	bubble(t, fs, o, func(t *testing.T, db *DB, m model) {
		fill(t, db, m, 1, value(1, 1000))
		fill(t, db, m, 4, gone)
		time.Sleep(time.Minute)
	})
	if available := o.Free() - o.Reserve; available < 30_000 {
		t.Errorf("%d bytes are free beyond the reserve", available)
	}
}

// Values that the tree has compressed grow when they move to the log.
func TestMovingOutOfTheTreeLeavesTheReserve(t *testing.T) {
	fs, o := crashfs.New(1), small()
	o.Reserve = 1 << 30
	o.Free = func() int64 { return o.Reserve + 200_000 - logBytes(fs) }
	bubble(t, fs, o, func(t *testing.T, db *DB, m model) {
		fillTree(t, db, m, value(1, 1000))
		time.Sleep(time.Minute)
	})
	if available := o.Free() - o.Reserve; available <= 0 {
		t.Errorf("%d bytes are free beyond the reserve", available)
	}
}

// On a nearly full disk, large values stay in the tree.
func TestDeadLargeValuesLeaveTheTree(t *testing.T) {
	o := small()
	o.Reserve = o.Free()
	bubble(t, crashfs.New(1), o, func(t *testing.T, db *DB, m model) {
		fillTree(t, db, m, value(1, 5000))
		must(t, db.Compact())
		before := db.treeSize()
		time.Sleep(betweenTicks)
		fill(t, db, m, 1, "tombstone")
		time.Sleep(time.Minute)
		if after := db.treeSize(); after > before/4 {
			t.Errorf("%d bytes of %d are left", after, before)
		}
	})
}

// Overwrites must not pile up until a walk is due by time.
func TestReclaimingKeepsUp(t *testing.T) {
	fs := crashfs.New(1)
	bubble(t, fs, small(), func(t *testing.T, db *DB, m model) {
		time.Sleep(betweenTicks)
		for round := range 8 {
			fill(t, db, m, 10, value(round, 1000))
			time.Sleep(reclaimEvery)
			if logBytes(fs) > 3*40_000 {
				t.Fatalf("%d bytes after round %d", logBytes(fs), round)
			}
		}
	})
}

func TestNewestSegmentIsReclaimedWhenSpaceIsShort(t *testing.T) {
	fs, o := crashfs.New(1), small()
	o.Free = func() int64 { return 20_000 }
	bubble(t, fs, o, func(t *testing.T, db *DB, m model) {
		must(t, errors.Join(m.write(db, model{key(1): value(1, 5000)}), m.write(db, model{key(1): gone})))
		time.Sleep(time.Minute)
		if logBytes(fs) > 0 {
			t.Errorf("%d bytes are left", logBytes(fs))
		}
	})
}

// Compacting the tree covers the newest segment after the walk. No write may ever follow.
func TestSegmentCoveredAfterTheLastWalk(t *testing.T) {
	fs := crashfs.New(1)
	bubble(t, fs, small(), func(t *testing.T, db *DB, m model) {
		must(t, errors.Join(m.write(db, model{key(0): value(0, 200), key(1): value(1, 5000)})))
		for i := 1; i < 10; i++ { // enough for a compaction
			must(t, m.write(db, model{key(i): gone}))
		}
		time.Sleep(betweenTicks)
		if logBytes(fs) > 1000 || db.reclaimDue() {
			t.Errorf("%d bytes are left, %d of them known to be dead; another pass is due: %v",
				logBytes(fs), db.Stats().Dead, db.reclaimDue())
		}
	})
}

// Removals are not synced, so a power cut may bring a segment back.
func TestStartRemovesUnusedSegments(t *testing.T) {
	fs := crashfs.New(1)
	for range 2 {
		must(t, started(t, fs, small()).Close())
	}
	file, err := fs.Dir("log").Create(segmentFile(1))
	must(t, err)
	must(t, errors.Join(file.Close(), started(t, fs, small()).Close()))
	if names := fs.Dir("log").Names(); len(names) != 1 {
		t.Errorf("got segment files %v after a start, want exactly one", names)
	}
}

// The keys of a damaged frame cannot be trusted, so its values stay where they are.
func TestDamagedFrameIsNotMoved(t *testing.T) {
	for _, offset := range []int{5, headerSize + 200 + 4} { // in the header, in the first key
		fs := crashfs.New(1)
		bubble(t, fs, small(), func(t *testing.T, db *DB, m model) {
			must(t, errors.Join(m.write(db, model{key(0): value(1, 200), "0001a": value(3, 2000)}), db.Checkpoint()))
			fs.Dir("log").Flip(firstSegment, offset, 0)
			time.Sleep(time.Minute)
		})
	}
}

func TestCheckpointsRestUnlessSomebodyWaits(t *testing.T) {
	bubble(t, crashfs.New(1), small(), func(t *testing.T, db *DB, _ model) {
		for waiters, want := range []time.Duration{treeRest * time.Millisecond, 0} {
			db.waiters.Store(int32(waiters))
			began := time.Now()
			db.pace(time.Millisecond)
			if time.Since(began) != want {
				t.Errorf("with %d waiting: rested %v", waiters, time.Since(began))
			}
		}
	})
}

// A removed file keeps its space for as long as it is open.
func TestRemovedSegmentsAreClosed(t *testing.T) {
	bubble(t, crashfs.New(1), small(), func(t *testing.T, db *DB, m model) {
		must(t, errors.Join(m.write(db, model{key(1): value(1, 500)}), db.Checkpoint(), m.check(db)))
		before := db.values.open.Size()
		must(t, errors.Join(m.write(db, model{key(1): gone}), db.Reclaim()))
		synctest.Wait()
		if before != 1 || db.values.open.Size() != 0 {
			t.Errorf("%d segments are open, and %d were before", db.values.open.Size(), before)
		}
	})
}

// A walk over millions of keys takes seconds of CPU, and finds little after few writes.
func TestFewReplacedKeysWaitLongerForAWalk(t *testing.T) {
	bubble(t, crashfs.New(1), small(), func(t *testing.T, db *DB, m model) {
		fill(t, db, m, 1, value(1, 1000))
		time.Sleep(betweenTicks)
		must(t, m.write(db, model{key(0): value(2, 1000)}))
		const keys = 2_000_000
		for _, c := range []struct {
			idle     time.Duration
			replaced int64
			want     bool
		}{
			{59 * time.Second, keys, false},
			{time.Minute, keys / 16, true},
			{9 * time.Minute, keys / 17, false},
			{10 * time.Minute, 0, true},
		} {
			db.reclaimer.mu.Lock()
			db.reclaimer.keys, db.reclaimer.ended = keys, time.Now().Add(-c.idle)
			db.reclaimer.mu.Unlock()
			db.replaced.Store(c.replaced)
			if db.reclaimDue() != c.want {
				t.Errorf("case %+v: got reclaimDue = %v, want %v", c, !c.want, c.want)
			}
		}
	})
}

func TestOneWalkCountsAndMoves(t *testing.T) {
	var visits atomic.Int64
	o, last := small(), prefixOf([]byte("9999z"))
	separable := o.Separable
	o.Separable = func(prefix uint64) bool {
		if prefix == last {
			visits.Add(1)
		}
		return separable(prefix)
	}
	bubble(t, crashfs.New(1), o, func(t *testing.T, db *DB, m model) {
		fill(t, db, m, 1, value(1, 1000))
		must(t, errors.Join(m.write(db, model{"9999z": "end"}), db.Checkpoint()))
		visits.Store(0)
		must(t, db.Reclaim())
		oneWalk := visits.Swap(0)
		fill(t, db, m, 2, "small")
		must(t, db.Reclaim())
		if s := db.Stats(); visits.Load() != oneWalk || s.Reclaimed < 150_000 {
			t.Errorf("%d visits, %d in one walk: %+v", visits.Load(), oneWalk, s)
		}
	})
}

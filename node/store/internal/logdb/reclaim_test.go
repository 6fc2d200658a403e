package logdb

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quoratedb/quorate/internal/testing/crashfs"
)

var never = time.Now().AddDate(100, 0, 0)

// betweenTicks is a wait after which all is counted, and a test does not run at the same instant as the reclaimer.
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
				time.Sleep(checkpointAfter + 3*reclaimEvery)
				s := db.Stats()
				if after := logBytes(fs); after > before*55/100 || s.Reclaimed < before*4/10 || s.Dead > before/20 ||
					s.Live < 200_000 || s.Moving || s.Moved < before*4/10 {
					t.Errorf("%d bytes of %d are left: %+v", after, before, s)
				}
				operations := fs.Total()
				time.Sleep(time.Hour)
				if fs.Total() != operations {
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

func TestBesideBusyClientsAPassWaitsForTheMoverButNotForEver(t *testing.T) {
	bubble(t, crashfs.New(1), small(), func(t *testing.T, db *DB, _ model) {
		due := time.Now()
		for _, c := range []struct {
			clients, moving bool
			after           time.Duration
			waits           bool
		}{
			{true, true, 0, true},
			{false, true, time.Minute, false},
			{true, false, time.Minute, false},
			{true, true, maxPostponed - time.Second, true},
			{true, true, maxPostponed, false},
		} {
			db.Yield(c.clients)
			db.reclaimer.busy.Store(c.moving)
			if got := db.compactor.waitsForMover(due.Add(c.after)); got != c.waits {
				t.Errorf("%+v: got %v", c, got)
			}
		}
	})
}

// The work follows the deletions: groups that have none are not read.
func TestCompactionLeavesOtherGroupsAlone(t *testing.T) {
	o := small()
	o.BufferSize = 64 << 10
	o.Tree.DB.CompactionTableSize = 4 << 10
	o.Tree.DB.CompactionTotalSize = 100 // so that the upper levels are small
	bubble(t, crashfs.New(1), o, func(t *testing.T, db *DB, m model) {
		rng := rand.New(rand.NewPCG(1, 1))
		for group := range 20 {
			rows := model{}
			for i := range 200 {
				rows[fmt.Sprintf("%04da%d", group, i)] = noise(rng, 90)
			}
			must(t, m.write(db, rows))
		}
		must(t, db.Compact())
		time.Sleep(time.Minute)
		size, before := db.treeSize(), db.Stats().Tree.LevelRead.Sum()
		for i := range 200 {
			must(t, m.write(db, model{fmt.Sprintf("0007a%d", i): gone}))
		}
		time.Sleep(time.Minute)
		read := db.Stats().Tree.LevelRead.Sum() - before
		if db.treeSize() > size*96/100 || read > size/4 {
			t.Errorf("the tree went from %d to %d bytes by reading %d", size, db.treeSize(), read)
		}
	})
}

// Rows that come and go all the time, as those of a journal do, must not have the upper levels rewritten again and again.
func TestFewDeletionsDoNotRewriteTheUpperLevels(t *testing.T) {
	o := small()
	o.BufferSize = 64 << 10
	o.Tree.DB.CompactionTableSize = 4 << 10
	o.Tree.DB.CompactionTotalSize = 1 << 20
	bubble(t, crashfs.New(1), o, func(t *testing.T, db *DB, m model) {
		rng := rand.New(rand.NewPCG(1, 1))
		rows := model{}
		for i := range 4000 {
			rows[fmt.Sprintf("0001a%d", i)] = noise(rng, 90)
		}
		must(t, errors.Join(m.write(db, rows), db.Compact()))
		for i := range 100 {
			must(t, m.write(db, model{fmt.Sprintf("0002a%d", i): gone}))
		}
		must(t, db.Reclaim())
		if db.compactor.total.Load() == 0 {
			t.Errorf("100 deletions caused a pass over upper levels of %d bytes, want none", db.treeSize())
		}
	})
}

// A write between finding a value live and moving it must win, wherever the write is by then.
func TestMoveLosesToAWrite(t *testing.T) {
	for _, checkpoint := range []bool{false, true} {
		bubble(t, crashfs.New(1), small(), func(t *testing.T, db *DB, m model) {
			must(t, errors.Join(m.write(db, model{key(1): value(1, 200), key(2): value(2, 200), key(3): value(3, 200)}), db.Checkpoint()))
			v, err := db.ledger.openVictim(1)
			must(t, errors.Join(err, m.write(db, model{key(1): gone, key(2): value(4, 200)})))
			if checkpoint {
				must(t, db.Checkpoint())
			}
			_, emptied, err := db.reclaimer.mover.evacuate(v)
			must(t, errors.Join(err, db.Checkpoint(), audit(db)))
			moved, err := db.ledger.liveOffsets(firstCopy)
			if !emptied || len(moved) != 1 {
				t.Errorf("%d values were moved, want 1; emptied: %v, %v", len(moved), emptied, err)
			}
		})
	}
}

// The pointers travel in a client's frame, before its own rows.
func TestMovesJoinACommit(t *testing.T) {
	bubble(t, crashfs.New(1), small(), func(t *testing.T, db *DB, m model) {
		must(t, errors.Join(m.write(db, model{key(1): value(1, 200), key(2): value(2, 200), "0000a": value(3, 2000)}), db.Checkpoint()))
		done := make(chan error)
		go func() { done <- db.reclaimer.emptySparse() }()
		synctest.Wait() // it has copied, and waits for a commit
		before := db.logFiles.Stats()
		must(t, errors.Join(m.write(db, model{key(2): "newer"}), <-done))
		after := db.logFiles.Stats()
		if _, left := usages(db)[1]; left || after.Syncs != before.Syncs+1 || after.BytesWritten > before.BytesWritten+200 {
			t.Errorf("the log went from %+v to %+v, want one small frame more; the victim is left: %v", before, after, left)
		}
	})
}

// Reclaiming reads the keys of its victims and their live values. It looks no key up.
func TestReclaimingReadsLittle(t *testing.T) {
	fs, o := crashfs.New(1), small()
	o.SegmentSize, o.BufferSize = 64<<10, 64<<10
	o.Tree.Format = true
	var read atomic.Int64
	db, err := Open(countingDir{fs.Dir("tree"), &read}, countingDir{fs.Dir("log"), &read}, o)
	must(t, err)
	defer db.Close()
	m := model{}
	db.reclaimer.mu.Lock()
	fill(t, db, m, 1, value(1, 1000))
	fill(t, db, m, 2, gone)
	must(t, db.Compact())
	read.Store(0)
	db.reclaimer.mu.Unlock()
	must(t, errors.Join(db.reclaimer.emptySparse(), db.Checkpoint()))
	if freed := db.Stats().Reclaimed; freed < 180_000 || read.Load() > freed*3/2 {
		t.Errorf("it read %d bytes to free %d", read.Load(), freed)
	}
	must(t, errors.Join(m.check(db), audit(db)))
}

func TestSmallSegmentsAreMerged(t *testing.T) {
	bubble(t, crashfs.New(1), small(), func(t *testing.T, db *DB, m model) {
		for i := range 3 * maxSmall {
			must(t, m.write(db, model{key(i): value(i, 500)}))
			time.Sleep(betweenTicks)
		}
		if n := len(usages(db)); n > maxSmall+3 {
			t.Errorf("%d segments are left", n)
		}
	})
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
		for number, u := range usages(db) {
			if float64(u.live) <= tightShare*float64(u.size) {
				t.Errorf("segment %d would be rewritten: %+v", number, u)
			}
		}
	})
}

func TestChoice(t *testing.T) {
	segments := map[uint64]usage{1: {size: 100, live: 55}, 2: {size: 100, live: 60}, 3: {size: 100, live: 95}}
	for _, want := range []uint64{1, 2, 0} {
		c := choice{maxShare: tightShare}
		for number, u := range segments {
			c.consider(number, u, false)
		}
		if got, found := c.best(); got != want || found != (want != 0) {
			t.Errorf("got segment %d of %v, want %d", got, segments, want)
		}
		delete(segments, want)
	}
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

// Overwrites must not pile up.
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

func TestNewestSegmentIsReclaimed(t *testing.T) {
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

// The keys of a damaged frame cannot be trusted, so its values stay where they are. Those of later frames move.
func TestDamagedFrameIsNotMoved(t *testing.T) {
	for _, offset := range []int{5, headerSize + 200 + 4} { // in the header, in the first key
		fs := crashfs.New(1)
		bubble(t, fs, small(), func(t *testing.T, db *DB, m model) {
			must(t, m.write(db, model{key(0): value(1, 200), "0001a": value(3, 2000)}))
			must(t, errors.Join(m.write(db, model{key(1): value(2, 200)}), db.Checkpoint()))
			fs.Dir("log").Flip(firstSegment, offset, 0)
			time.Sleep(time.Minute)
			if left, err := db.ledger.liveOffsets(1); len(left) != 1 {
				t.Errorf("flip at offset %d: the values at %v are left, want only the first: %v", offset, left, err)
			}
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

// A pointer into a removed segment must never come to name another value.
func TestMoverUsesNoNumberTwice(t *testing.T) {
	fs := crashfs.New(1)
	var unused uint64
	bubble(t, fs, small(), func(t *testing.T, db *DB, m model) {
		fill(t, db, m, 8, value(1, 1000))
		fill(t, db, m, 16, gone)
		time.Sleep(betweenTicks)
		fill(t, db, m, 8, gone)
		time.Sleep(betweenTicks)
		db.reclaimer.mu.Lock()
		defer db.reclaimer.mu.Unlock()
		unused = db.reclaimer.mover.next
		if unused == firstCopy || !db.ledger.empty() {
			t.Fatalf("the mover's next segment is %d, and %v are left", unused, usages(db))
		}
	})
	bubble(t, fs.Reboot(), small(), func(t *testing.T, db *DB, _ model) {
		if next := db.reclaimer.mover.next; next != unused {
			t.Errorf("after a restart the mover's next segment is %d, want %d", next, unused)
		}
	})
}

func TestReclaimingSaysWhenItLacksRoom(t *testing.T) {
	var free atomic.Int64
	o := small()
	o.Free = free.Load
	bubble(t, crashfs.New(1), o, func(t *testing.T, db *DB, m model) {
		fill(t, db, m, 1, value(1, 1000))
		fill(t, db, m, 2, gone)
		must(t, db.Checkpoint())
		for _, bytes := range []int64{0, 1 << 40} {
			free.Store(bytes)
			time.Sleep(betweenTicks)
			if got, want := db.Stats().Blocked, bytes == 0; got != want {
				t.Errorf("with %d bytes free: got blocked %v, want %v", bytes, got, want)
			}
		}
	})
}

func TestCompactionChecksTheRoomBeforeEachStep(t *testing.T) {
	var free atomic.Int64
	o := small()
	o.Free = free.Load
	bubble(t, crashfs.New(1), o, func(t *testing.T, db *DB, m model) {
		fill(t, db, m, 1, value(1, 90))
		if err := db.Compact(); !errors.Is(err, errNoRoom) {
			t.Errorf("got %v on a full disk, want %v", err, errNoRoom)
		}
		free.Store(db.roomToCompact() + 1000)
		if got := db.compactor.stepBytes(); got != 1000 {
			t.Errorf("got a step of %d bytes, want the 1000 for which there is room", got)
		}
	})
}

func TestSparseSegmentsDoNotStarveTheMergingOfSmallOnes(t *testing.T) {
	const sparse, oldestSmall = 1, 2
	for small, want := range map[uint64]uint64{urgentSmall: sparse, urgentSmall + 1: oldestSmall} {
		c := choice{maxShare: sparseShare, smallSize: 100}
		c.consider(sparse, usage{size: 1000, live: 100}, false)
		for i := range small {
			c.consider(oldestSmall+i, usage{size: 10, live: 10}, false)
		}
		if got, _ := c.best(); got != want {
			t.Errorf("with %d small segments it chose %d, want %d", small, got, want)
		}
	}
}

package logdb

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/syndtr/goleveldb/leveldb"
	"github.com/syndtr/goleveldb/leveldb/storage"

	"github.com/quoratedb/quorate/internal/testing/crashfs"
)

func timed(f func()) time.Duration {
	began := time.Now()
	f()
	return time.Since(began)
}

func TestReclaimingYieldsToBusyClients(t *testing.T) {
	bubble(t, crashfs.New(1), small(), func(t *testing.T, db *DB, _ model) {
		for _, c := range []struct {
			busy, reclaiming bool
			tree, sweep      time.Duration // factors
		}{{false, true, 1, 1}, {true, false, 1, yieldFactor}, {true, true, yieldFactor, yieldFactor}} {
			db.Yield(c.busy)
			db.reclaimer.busy.Store(c.reclaiming)
			tree := timed(func() { db.pace(time.Millisecond) })
			sweep := timed(func() { db.Rest(time.Millisecond) })
			longest := timed(func() { db.pace(time.Hour) })
			if tree != c.tree*treeRest*time.Millisecond || sweep != c.sweep*reclaimRest*time.Millisecond || longest != c.tree*maxRest {
				t.Errorf("%+v: compaction rested %v, sweeping %v, and at most %v", c, tree, sweep, longest)
			}
		}
	})
}

// Compaction yields less as level 0 fills, so that it need not catch up at full speed.
func TestYieldingEndsAsLevel0Fills(t *testing.T) {
	bubble(t, crashfs.New(1), small(), func(t *testing.T, db *DB, m model) {
		var s leveldb.DBStats
		for i := 0; len(s.LevelTablesCounts) == 0 || s.LevelTablesCounts[0] < 5; i++ {
			var b leveldb.Batch
			m["0000a"] = value(i, 300<<10)
			b.Put([]byte("0000a"), []byte(m["0000a"]))
			must(t, db.writeTree(&b))
			synctest.Wait() // for the flush
			must(t, db.tree.Stats(&s))
		}
		db.Yield(true)
		db.reclaimer.busy.Store(true)
		for _, c := range []struct{ due, slowdown, quarters int }{{6, 12, 4}, {5, 12, 4}, {1, 9, 2}, {2, 6, 1}, {1, 5, 0}} {
			tree := *db.o.Tree.DB // goleveldb has its own copy
			tree.CompactionL0Trigger, tree.WriteL0SlowdownTrigger = c.due, c.slowdown
			db.o.Tree.DB = &tree
			want := yieldFactor * treeRest * time.Millisecond * time.Duration(c.quarters) / 4
			if d := timed(func() { db.pace(time.Millisecond) }); d != want {
				t.Errorf("%+v with %d tables: rested %v", c, s.LevelTablesCounts[0], d)
			}
		}
	})
}

func TestYieldingCompactionPausesEveryHalfMillisecond(t *testing.T) {
	bubble(t, crashfs.New(1), small(), func(t *testing.T, db *DB, _ model) {
		db.reclaimer.busy.Store(true)
		table, err := db.treeFiles.Create(storage.FileDesc{Type: storage.TypeTable, Num: 1000})
		must(t, err)
		defer table.Close()
		for _, busy := range []bool{false, true} {
			db.Yield(busy)
			time.Sleep(time.Millisecond / 2)
			rested := timed(func() { _, err = table.Write([]byte("block")) })
			must(t, err)
			if (rested > 0) != busy {
				t.Errorf("with busy clients %v: rested %v", busy, rested)
			}
		}
	})
}

func TestMovesDoNotPauseForTheTimeTheyWaited(t *testing.T) {
	bubble(t, crashfs.New(1), small(), func(t *testing.T, db *DB, _ model) {
		if rested := timed(func() { db.reclaimer.rest(time.Second, 0) }); rested != reclaimRest*sliceWork {
			t.Errorf("rested %v after a slice that took a second, want %v", rested, reclaimRest*sliceWork)
		}
	})
}

// However busy the clients are, a slice and its pause free more than they make dead meanwhile.
func TestMovesStayAheadOfClients(t *testing.T) {
	bubble(t, crashfs.New(1), small(), func(t *testing.T, db *DB, _ model) {
		const perSecond, freed = 10e6, 100_000
		db.Yield(true)
		db.reclaimer.dying.add(int64(perSecond * deathWindow.Seconds()))
		took := time.Millisecond + timed(func() { db.reclaimer.rest(time.Millisecond, freed) })
		if rate := freed / took.Seconds(); rate < 1.2*perSecond || rate > 1.3*perSecond {
			t.Errorf("it frees %.0f bytes a second, want a quarter more than %.0f", rate, perSecond)
		}
	})
}

func TestABurstOfDeathsDoesNotHurryTheMover(t *testing.T) {
	bubble(t, crashfs.New(1), small(), func(t *testing.T, db *DB, _ model) {
		db.Yield(true)
		db.reclaimer.dying.add(1e9)
		if rested := timed(func() { db.reclaimer.rest(time.Millisecond, 100_000) }); rested != maxRest {
			t.Errorf("rested %v after a gigabyte has died, want %v", rested, maxRest)
		}
	})
}

func TestMovesBesideBusyClientsHurryOnlyIfTheyMust(t *testing.T) {
	const freed = 100_000
	tenMBASecond := int64(10e6 * backlogTime.Seconds())
	for _, c := range []struct {
		name       string
		busy       bool
		dead, free int64
		want       time.Duration
	}{
		{"few clients", false, 1e9, 1e12, reclaimRest * time.Millisecond},
		{"busy clients", true, 1e9, 1e12, maxRest},
		{"a large backlog", true, tenMBASecond, 1e12, 9 * time.Millisecond},
		{"little room", true, 1e9, 1e8, 0},
	} {
		o := small()
		o.Free = func() int64 { return c.free }
		bubble(t, crashfs.New(1), o, func(t *testing.T, db *DB, _ model) {
			addDead := func(n int64) {
				db.ledger.mu.Lock()
				defer db.ledger.mu.Unlock()
				db.ledger.total.size += n
			}
			addDead(c.dead)
			defer addDead(-c.dead)
			db.Yield(c.busy)
			rested := timed(func() { db.reclaimer.rest(time.Millisecond, freed) })
			if rested.Round(time.Millisecond) != c.want {
				t.Errorf("%s: rested %v, want %v", c.name, rested, c.want)
			}
			if db.Stats().Yielding && c.free < c.dead {
				t.Errorf("%s: compactions and sweeps still yield", c.name)
			}
		})
	}
}

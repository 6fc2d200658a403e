package logdb

import (
	"bufio"
	"errors"
	"io"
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

func TestReclaimingYieldsToSlowClients(t *testing.T) {
	bubble(t, crashfs.New(1), small(), func(t *testing.T, db *DB, _ model) {
		for _, c := range []struct {
			slow, reclaiming bool
			tree, log        time.Duration // factors
		}{{false, true, 1, 1}, {true, false, 1, yieldFactor}, {true, true, yieldFactor, yieldFactor}} {
			db.Yield(c.slow)
			db.reclaimer.busy.Store(c.reclaiming)
			tree := timed(func() { db.pace(time.Millisecond) })
			log := timed(func() { db.restReclaiming(time.Millisecond) })
			longest := timed(func() { db.pace(time.Hour) })
			if tree != c.tree*treeRest*time.Millisecond || log != c.log*reclaimRest*time.Millisecond || longest != c.tree*maxRest {
				t.Errorf("%+v: compaction rested %v, reclaiming %v, and at most %v", c, tree, log, longest)
			}
		}
		db.written.Store(1 << 39) // the disk would fill
		if d := timed(func() { db.pace(time.Millisecond); db.restReclaiming(time.Millisecond) }); d > 0 {
			t.Errorf("rested %v although it is behind", d)
		}
		db.written.Store(0)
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
		for _, c := range []struct{ due, slowdown, factor int }{{6, 12, 3}, {5, 12, 3}, {1, 11, 2}, {1, 6, 0}} {
			tree := *db.o.Tree.DB // goleveldb has its own copy
			tree.CompactionL0Trigger, tree.WriteL0SlowdownTrigger = c.due, c.slowdown
			db.o.Tree.DB = &tree
			if d := timed(func() { db.pace(time.Millisecond) }); d != time.Duration(c.factor)*treeRest*time.Millisecond {
				t.Errorf("%+v with %d tables: rested %v", c, s.LevelTablesCounts[0], d)
			}
		}
	})
}

func TestYieldingCompactionPausesEveryMillisecond(t *testing.T) {
	bubble(t, crashfs.New(1), small(), func(t *testing.T, db *DB, _ model) {
		db.reclaimer.busy.Store(true)
		table, err := db.treeFiles.Create(storage.FileDesc{Type: storage.TypeTable, Num: 1000})
		must(t, err)
		defer table.Close()
		for _, slow := range []bool{false, true} {
			db.Yield(slow)
			time.Sleep(time.Millisecond)
			rested := timed(func() { _, err = table.Write([]byte("block")) })
			must(t, err)
			if (rested > 0) != slow {
				t.Errorf("with slow clients %v: rested %v", slow, rested)
			}
		}
	})
}

// slowReader takes its time for each read, as a busy disk does.
type slowReader struct {
	io.Reader
	each, total time.Duration
}

func (r *slowReader) Read(p []byte) (int, error) {
	<-time.After(r.each)
	r.total += r.each
	return r.Reader.Read(p)
}

func TestMovesDoNotPauseForTheTimeTheyWaited(t *testing.T) {
	bubble(t, crashfs.New(1), small(), func(t *testing.T, db *DB, m model) {
		must(t, errors.Join(m.write(db, model{key(1): value(1, sliceBytes)}), db.Checkpoint()))
		db.written.Store(0)
		db.Yield(true)
		mover := db.newMover()
		defer mover.close()
		must(t, db.withSegment(1, func(file io.ReaderAt, size int64) (err error) {
			disk := &slowReader{Reader: io.NewSectionReader(file, 0, size), each: 20 * time.Millisecond}
			took := timed(func() {
				_, err = mover.copyFrom(bufio.NewReader(disk), segmentID{1, db.log.id.salt}, []uint32{headerSize})
			})
			if rested := took - disk.total; mover.moved == 0 || rested != yieldFactor*reclaimRest*moveWork {
				t.Errorf("moved %d bytes and rested %v", mover.moved, rested)
			}
			return err
		}))
	})
}

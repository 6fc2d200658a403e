package core

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/progress"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// filledWorld has three owners with the same keys in the bucket "strict".
func filledWorld(t *testing.T, partitions, keys int, scrubEvery time.Duration) *world {
	return newRepairWorld(t, "abc", ringState("abc", partitions, 3), func(w *world) {
		w.scrubEvery = scrubEvery
		for i := range keys {
			for _, n := range w.nodes {
				w.keep(n, "strict", fmt.Sprint("key-", i), valueOf(7, uint64(i+1), "v"))
			}
		}
	})
}

// watchLoads calls see with every load of a node from now on.
func (w *world) watchLoads(name string, see func(*step.Load)) {
	w.onStep = func(n *wnode, r *step.Ready) {
		for i := range r.Loads {
			if n.name == name {
				see(&r.Loads[i])
			}
		}
	}
}

func (w *world) restart(n *wnode) {
	w.crash(n, false)
	w.start(n, true)
}

func TestRestartReadsNoRows(t *testing.T) {
	w := filledWorld(t, 2, 100, time.Hour)
	a := w.node("a")
	w.put("a", "strict", "new", "v", wOf(protocol.All))
	w.run(time.Second)
	w.watchLoads("a", func(l *step.Load) {
		if _, readsLeaves := l.Query.(step.LeafRowsQuery); readsLeaves {
			t.Fatalf("a start has read leaf rows: %+v", l)
		}
	})
	w.restart(a)
	a.checkTrees(t)
	w.until("it has caught up", func() bool {
		behind, known := a.core.Behind(a.core.kernel.Mono())
		return known && behind == 0
	})
}

func TestUnreadableTallyIsTriedAgain(t *testing.T) {
	w := filledWorld(t, 1, 10, time.Hour)
	a := w.node("a")
	a.disk.tallyErr = errors.New("too many open files")
	w.restart(a)
	w.put("a", "strict", "new", "v", wOf(protocol.All))
	w.run(10 * time.Second)
	if behind, _ := a.core.Behind(a.core.kernel.Mono()); a.core.Stats().Repair.UnknownTrees != 1 || behind != 1 {
		t.Errorf("got %d partitions behind and stats %+v; want one, with an unread tree", behind, a.core.Stats().Repair)
	}
	a.disk.tallyErr = nil
	w.until("the tree is read", func() bool { return a.core.Stats().Repair.UnknownTrees == 0 })
	a.checkTrees(t)
}

func TestDeletingABucketTouchesOnlyThatBucket(t *testing.T) {
	for _, keys := range []int{0, 5} {
		w := newMoveWorld(t)
		a, lww := w.node("a"), w.ring.Buckets["lww"].ID
		for i := range 20 {
			w.put("a", "strict", fmt.Sprint("k", i), "v", wOf(3))
		}
		for i := range keys {
			w.put("a", "lww", fmt.Sprint("k", i), "v", wOf(3))
		}
		w.run(time.Second)
		tree := a.core.kernel.Partition(0).TreeOf(3)
		clear(a.disk.tallyReads)
		w.watchLoads("a", func(l *step.Load) {
			if q, _ := l.Query.(step.LeafRowsQuery); keys == 0 || q.Bucket != lww || len(q.Leaves) > keys {
				t.Errorf("%d keys: the deletion has read %+v", keys, l)
			}
		})
		w.deleteBucket("lww")
		w.run(5 * time.Second)
		a.checkTrees(t)
		if keys > 0 {
			delete(a.disk.tallyReads, lww)
		}
		kept := a.core.kernel.Partition(0).TreeOf(3) == tree
		if len(a.disk.tallyReads) > 0 || kept != (keys == 0) || w.rowsOf(lww) > 0 {
			t.Errorf("%d keys: tallies read: %v; tree kept: %v; rows left: %d", keys, a.disk.tallyReads, kept, w.rowsOf(lww))
		}
	}
}

// The store's tally lacks the writes that wait for their sync, and the tree has them.
func TestDeletingABucketWithUnsyncedWrites(t *testing.T) {
	w := newMoveWorld(t)
	a := w.node("a")
	w.put("a", "lww", "synced", "v", wOf(3))
	a.holdSync = true
	w.startPut("a", "lww", "staged", "v")
	w.run(100 * time.Millisecond)
	w.deleteBucket("lww")
	w.run(100 * time.Millisecond)
	if keys := a.core.kernel.Partition(0).TreeOf(3).Root().Keys; keys != 0 {
		t.Errorf("the tree has kept %d keys of the deleted bucket", keys)
	}
}

func TestBucketSizes(t *testing.T) {
	w := newStrongWorld(t, "abc", 1)
	w.active()
	for _, bucket := range []string{"s", "strict"} {
		w.put("a", bucket, "gone", "12345")
		w.put("a", bucket, "kept", "123")
		w.del("a", bucket, "gone")
	}
	w.put("a", "s", "kept", "1234567")
	w.run(5 * time.Second)
	w.restart(w.node("b"))
	w.run(5 * time.Second)
	for _, n := range w.nodes {
		eventual := n.core.kernel.Partition(0).Bucket(w.ring.Buckets["strict"].ID)
		saved := n.disk.strongPart(0).hard.Buckets.Of(w.ring.Buckets["s"].ID)
		w.expect(n.name+": eventual keys and bytes", fmt.Sprint(eventual.Keys, eventual.LiveBytes), "1 7")
		w.expect(n.name+": strong keys and bytes", fmt.Sprint(saved.Keys, saved.Bytes), "1 11")
		w.expect(n.name+": all bytes", fmt.Sprint(n.core.Stats().Bytes), fmt.Sprint(eventual.Bytes+11))
	}
}

func TestScrubOfIntactRowsLooksNothingUp(t *testing.T) {
	w := filledWorld(t, 1, 250, 5*time.Second)
	w.watchLoads("a", func(l *step.Load) {
		records, _ := l.Query.(step.ScrubRecordsQuery)
		if _, leaves := l.Query.(step.ScrubLeavesQuery); leaves || records.Leaves != nil || records.Values {
			t.Fatalf("the scrub has looked rows up: %+v", l)
		}
	})
	a := w.node("a")
	w.until("it has ended", func() bool { return a.core.Stats().Repair.Scrubs == 1 })
	if got := a.core.Stats().Repair.Scrubbed; got != 500 {
		t.Errorf("the scrub has read %d rows, want each record and leaf row once", got)
	}
}

// Restarts that come more often than the turns must neither stop the scrub, nor hurry it, nor keep it at the first partition.
func TestScrubGoesOnAfterRestarts(t *testing.T) {
	const partitions, every = 4, 40 * time.Second
	w := filledWorld(t, partitions, 20, every)
	var turns []uint32
	w.watchLoads("a", func(l *step.Load) {
		if _, begins := l.Query.(step.ScrubLogQuery); begins {
			turns = append(turns, l.Partition)
		}
	})
	for range 8 {
		w.run(6 * time.Second)
		w.restart(w.node("a"))
	}
	w.expect("the turns", fmt.Sprint(turns), "[0 1 2 3]")
}

func TestScrubSaysWhenItIsTooSlow(t *testing.T) {
	const every = 20 * time.Second
	for logBytes, wantLate := range map[uint64]bool{4 << 20: false, 16 << 30: true} {
		w := filledWorld(t, 2, 10, every)
		a := w.node("a")
		a.disk.log.size = logBytes
		w.run(every + 5*time.Second)
		s := a.core.Stats()
		if late := s.Repair.ScrubPass > every; late != wantLate || late && s.Tasks[progress.Scrub].Jobs != 1 {
			t.Errorf("a log of %d bytes: a pass takes %v, and the report is %+v", logBytes, s.Repair.ScrubPass, s.Tasks[progress.Scrub])
		}
	}
}

// More records are damaged than the quarantine holds. One pass must still repair them all.
func TestScrubWaitsForRepairs(t *testing.T) {
	w := filledWorld(t, 1, 1200, time.Hour)
	a := w.node("a")
	for k := range a.disk.records {
		a.disk.spoil(k)
	}
	w.crash(w.node("b"), false)
	w.view("", "ac")
	a.core.kernel.Partition(0).Scrub.Soon = true
	w.run(5 * time.Second)
	if s := a.core.Stats().Repair; s.Scrubs != 0 || s.Quarantined == 0 {
		t.Fatalf("want the scrub to wait for the repairs; stats: %+v", s)
	}
	w.start(w.node("b"), true)
	w.view("", "abc")
	w.until("all are repaired", func() bool { return len(a.disk.corrupt) == 0 })
}

func TestAPartitionThatCannotBeReadStallsTheScrub(t *testing.T) {
	w := filledWorld(t, 2, 10, time.Minute)
	a := w.node("a")
	a.disk.loadErr = map[uint32]error{1: errors.New("input/output error")}
	reportAfter := func(d time.Duration) (report progress.Report) {
		for range d / time.Second {
			w.run(time.Second)
			report = a.core.Stats().Tasks[progress.Scrub]
		}
		return report
	}
	if report := reportAfter(2*time.Minute + progress.StalledAfter); !report.Stalled() || report.Partition != 1 {
		t.Errorf("got the report %+v, want partition 1 stalled", report)
	}
	if got := a.core.Stats().Repair.Scrubs; got < 5 {
		t.Errorf("the other partition had %d turns, want one a minute", got)
	}
	a.disk.loadErr = nil
	if report := reportAfter(2 * time.Minute); report.Stalled() {
		t.Errorf("got the report %+v after the disk has recovered, want no stall", report)
	}
}

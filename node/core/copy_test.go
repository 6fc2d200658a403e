package core

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/bulk"
	"github.com/quoratedb/quorate/node/progress"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const (
	copiedKeys  = 400
	copyBatch   = 10
	copyWindow  = 4
	inTransitAt = copyBatch * copyWindow // the most records that a broken stream may have to send again
)

// copyWorld has one partition that is large compared with a batch, and counts the records that travel.
type copyWorld struct {
	*fillWorld
	keys      []string
	copied    int // records sent in bulk
	exchanged int // records sent by exchanges
}

// newCopyWorld stores the keys of a bucket at its owners.
func newCopyWorld(base *fillWorld, bucket, owners string) *copyWorld {
	w := &copyWorld{fillWorld: base}
	w.bulk = bulk.DefaultLimits
	w.bulk.BatchRows = copyBatch
	w.bulk.Window = copyWindow
	for i := range copiedKeys {
		w.keys = append(w.keys, fmt.Sprintf("key-%03d", i))
		for _, name := range owners {
			w.keep(w.node(string(name)), bucket, w.keys[i], valueOf(7, uint64(i+1), "v"))
		}
	}
	for _, n := range w.nodes {
		w.recount(n)
		w.again(n.name)
	}
	w.fate = w.count
	return w
}

func (w *copyWorld) count(_, _ *wnode, m step.Message) fate {
	switch m := m.(type) {
	case *step.Copy:
		w.copied += len(m.Body.Batch.Rows)
	case *step.Exchange:
		if kind := m.Body.Kind; kind == antientropy.MsgPush || kind == antientropy.MsgFetchReply || kind == antientropy.MsgLookReply {
			w.exchanged += len(m.Body.Rows)
		}
	}
	return deliver
}

func (w *copyWorld) untilHalf() {
	w.t.Helper()
	w.until("half of it is sent", func() bool { return w.copied >= copiedKeys/2 })
}

// expectCopied waits for the fill, and checks that the copy has done all the work and sent at most again records twice.
func (w *copyWorld) expectCopied(to, bucket string, again int) {
	w.t.Helper()
	w.until("the fill has ended", w.settled)
	if n := w.lacking(to, bucket, w.keys); n > 0 {
		w.t.Errorf("%s lacks %d keys", to, n)
	}
	if w.copied < copiedKeys || w.copied > copiedKeys+again || w.exchanged > 0 {
		w.t.Errorf("%d keys took %d records in bulk and %d in exchanges", copiedKeys, w.copied, w.exchanged)
	}
}

// again ends a node as kill -9 does and starts it.
func (w *fillWorld) again(name string) {
	n := w.node(name)
	w.crash(n, false)
	w.tellDown(n)
	w.start(n, true)
}

// E19: a move that is cut off sends again what was on its way, and nothing that the other end had synced.
func TestAMoveGoesOnWhereItWasCutOff(t *testing.T) {
	for name, cut := range map[string]func(w *copyWorld){
		"the source is killed": func(w *copyWorld) { w.again("a") },
		"the target is killed": func(w *copyWorld) { w.again("d") },
		"a step is lost with the Raft leader": func(w *copyWorld) {
			w.decide = func(p step.Proposal) verdict {
				w.decide = nil
				return lost
			}
		},
		"the link is silent for a minute": func(w *copyWorld) {
			w.fate = cut(drop, "ad", "ad")
			w.run(time.Minute)
			w.fate = w.count
		},
		"another bucket is deleted": func(w *copyWorld) {
			w.mustApply(hashring.Command{Kind: hashring.KindDeleteBucket, DeleteBucket: &hashring.DeleteBucket{Name: "sloppy"}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newCopyWorld(newMoveWorld(t), "strict", "abc")
			w.place(hashring.PlaceCopy, "a", "d")
			w.untilHalf()
			cut(w)
			w.expectCopied("d", "strict", inTransitAt)
		})
	}
}

// E19: the receiver's position outlasts the stage, and serves any source.
func TestAnotherSourceGoesOnWithACopy(t *testing.T) {
	w := newCopyWorld(newFillWorld(t, "abcde", 1, 5), "strict", "abcde")
	w.replace("e")
	w.untilHalf()
	w.mustApply(hashring.Command{
		Kind:          hashring.KindSetStoreState,
		SetStoreState: &hashring.SetStoreState{SID: sidOf("a"), State: hashring.StoreSuspect},
	})
	w.expectCopied("z", "strict", inTransitAt)
	w.expect("who filled", fmt.Sprint(w.filled), "[z<b]")
}

// V15: a further owner of one bucket gets that bucket in bulk, and only that.
func TestARaisedNIsCopied(t *testing.T) {
	w := newCopyWorld(newMoveWorld(t), "single", "a")
	w.run(10 * time.Second) // the owners compare after their restart
	w.put("a", "strict", "other", "v", wOf(protocol.All))
	w.setN("single", 2)
	w.expectCopied("b", "single", 0)
}

// V10: the destination of an aborted move drops what it has been sent, so the next copy must begin at the start.
func TestACopyAfterAnAbortedOneBeginsAtTheStart(t *testing.T) {
	w := newCopyWorld(newMoveWorld(t), "strict", "abc")
	w.place(hashring.PlaceCopy, "a", "d")
	w.untilHalf()
	w.place(hashring.PlaceAbort, "a", "d")
	w.until("d has dropped its records", w.settled)
	w.copied = 0
	w.place(hashring.PlaceCopy, "a", "d")
	w.expectCopied("d", "strict", 0)
}

// E19: at the slowest pace, a batch takes longer than any timeout.
func TestASlowCopyIsNotStartedOver(t *testing.T) {
	base := newMoveWorld(t)
	base.repairFloor = 128
	base.repairCeiling = 128
	w := newCopyWorld(base, "strict", "abc")
	w.place(hashring.PlaceCopy, "a", "d")
	for end := w.now + 2*time.Hour; w.lacking("d", "strict", w.keys) > 0 && w.now < end; {
		w.run(time.Minute)
	}
	if n := w.lacking("d", "strict", w.keys); n > 0 || w.copied != copiedKeys {
		t.Errorf("after %v, %d records are sent and %d are missing", w.now, w.copied, n)
	}
}

// E19: the copy has read the old values, but the new ones reach the destination first. It must keep them.
func TestWritesThatOvertakeACopyStay(t *testing.T) {
	w := newCopyWorld(newMoveWorld(t), "strict", "abc")
	w.apart["ad"] = true // no exchange mends what the copy does
	w.fate = func(_, _ *wnode, m step.Message) fate {
		if c, ok := m.(*step.Copy); ok && c.Body.Kind == bulk.Data {
			return hold
		}
		return deliver
	}
	w.place(hashring.PlaceCopy, "a", "d")
	w.until("a window is on its way", func() bool { return len(w.held) == copyWindow })
	w.expect("put", w.show(w.put("a", "strict", w.keys[3], "new")), "applied")
	w.expect("delete", w.show(w.del("a", "strict", w.keys[15])), "applied")
	w.run(100 * time.Millisecond)
	w.letGo()
	w.until("all is copied", func() bool { return w.lacking("d", "strict", w.keys) == 0 })
	w.expect("the keys", w.has("d", "strict", w.keys[3])+w.has("d", "strict", w.keys[15]), "newx")
	w.node("d").disk.checkCounters(t, "d")
}

// E12: an exchange whose every slice waits for a pacer longer than any timeout still runs to its end.
func TestASlowExchangeIsNotTimedOut(t *testing.T) {
	w := newFillWorld(t, "ab", 1, 2)
	w.repairFloor = 1024
	w.repairCeiling = 1024
	const keys = 300
	for i := range keys {
		w.keep(w.node("ab"[i%2:][:1]), "strict", fmt.Sprint("key-", i), valueOf(7, uint64(i+1), "v"))
	}
	for _, n := range w.nodes {
		w.recount(n)
		w.crash(n, false)
	}
	for _, n := range w.nodes {
		w.start(n, true)
	}
	for end := w.now + time.Hour; w.inSync() != nil && w.now < end; {
		w.run(10 * time.Second)
	}
	if err := w.inSync(); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "b"} {
		ended := w.node(name).core.Stats().Repair.Results
		if n := ended[antientropy.ReasonTimeout] + ended[antientropy.ReasonStopped]; n > 0 {
			t.Errorf("%s has given up %d exchanges; all results: %v", name, n, ended)
		}
	}
}

// A fill is stalled if its copy stands still, and not if it is slow.
func TestAFillReportsItsProgress(t *testing.T) {
	base := newMoveWorld(t)
	base.repairFloor = 256
	base.repairCeiling = 256
	w := newCopyWorld(base, "strict", "abc")
	fillAfter := func(d time.Duration) (report progress.Report) {
		for end := w.now + d; w.now < end; w.run(10 * time.Second) {
			report = w.node("a").core.Stats().Tasks[progress.Fill]
		}
		return report
	}
	w.place(hashring.PlaceCopy, "a", "d")
	slow := fillAfter(progress.StalledAfter + time.Minute)
	if slow.Jobs != 1 || slow.Stalled() || slow.Done == 0 || slow.Done+slow.Left != copiedKeys {
		t.Errorf("got %+v of a slow copy of %d keys", slow, copiedKeys)
	}
	w.step(w.node("d"), step.DiskLow)
	if stuck := fillAfter(progress.StalledAfter + time.Minute); !stuck.Stalled() || stuck.WaitsFor != sidOf("d") {
		t.Errorf("got %+v of a copy to a full disk", stuck)
	}
}

// Under load the full owners always find something to compare. That is no progress of the fill.
func TestRoutineExchangesDoNotHideAStalledFill(t *testing.T) {
	w := newCopyWorld(newMoveWorld(t), "strict", "abc")
	w.step(w.node("d"), step.DiskLow)
	w.place(hashring.PlaceCopy, "a", "d")
	w.run(time.Minute) // the owners compare after their restart
	var report progress.Report
	for i := range uint64(12) {
		for _, at := range []string{"b", "c"} {
			w.late(at, "strict", w.keys[0], valueOf(7, copiedKeys+1+i, "newer"))
		}
		w.run(progress.StalledAfter / 10)
		report = w.node("a").core.Stats().Tasks[progress.Fill]
	}
	if w.exchanged == 0 || !report.Stalled() {
		t.Errorf("got %+v of a copy to a full disk, after %d records in exchanges", report, w.exchanged)
	}
}

// E3: the holder's pacer takes longer for one slice than the target waits for an answer.
func TestASlowHandOffIsNotTimedOut(t *testing.T) {
	w := newFillWorld(t, "abcd", 1, 3)
	w.fate = cut(drop, "abcd", "abcd", step.MsgExchange)
	w.view("", "abd")
	for i := range 300 {
		w.put("a", "sloppy", fmt.Sprint("key-", i), "v", wOf(3))
	}
	w.repairFloor = 4096
	w.repairCeiling = 4096
	w.again("d")
	w.view("", "abcd")
	for end := w.now + 10*time.Minute; w.keeps("d") != "" && w.now < end; {
		w.run(10 * time.Second)
	}
	if left := len(w.node("d").disk.hints); left > 0 || w.node("c").core.Stats().HintsDelivered < 300 {
		t.Errorf("%d hints are left after %v", left, w.now)
	}
}

// D14: copied records stay out of the history, so a position from the middle of a fill would miss the later ones.
func TestAPositionFromTheMiddleOfAFillIsRefused(t *testing.T) {
	w := newCopyWorld(newMoveWorld(t), "strict", "abc")
	w.place(hashring.PlaceCopy, "a", "d")
	w.untilHalf()
	middle := w.node("d").disk.history.End()
	w.expectCopied("d", "strict", 0)

	load := step.Load{MaxRows: copiedKeys, MaxBytes: step.LoadSliceBytes}
	got := w.node("d").disk.history.Changes(&load, step.ChangesQuery{After: middle})
	if !errors.Is(got.Err, step.ErrHistoryGone) {
		t.Errorf("got %d changes and the error %v, want the position to be refused", len(got.Rows), got.Err)
	}
}

package core

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/bulk"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/progress"
	"github.com/quoratedb/quorate/quorum/strong"
)

// newSnapshotWorld returns a world in which c has just returned, and needs a snapshot.
func newSnapshotWorld(t *testing.T) (w *strongWorld, installed func() bool) {
	w = newStrongWorld(t, "abc", 1)
	w.world.strong = strong.Options{LogEntries: 32, CutEntries: 8}
	w.bulk = bulk.DefaultLimits
	w.bulk.BatchRows = 7
	for _, n := range w.nodes {
		w.crash(n, true)
		n.disk.history.Limit = 40
		w.start(n, true)
	}
	w.run(5 * time.Second)
	w.active()
	c := w.node("c")
	w.crash(c, false)
	for i := range 120 {
		w.expect("put", strongShow(w.put("a", "s", fmt.Sprint("k", i), "v", in(10*time.Second))), "applied")
	}
	generation := c.disk.strongPart(0).hard.Generation
	w.start(c, true)
	return w, func() bool { return c.disk.strongPart(0).hard.Generation != generation }
}

// takeForFills takes all slots that fills can get, and returns how many those are.
func takeForFills(slots *kernel.Slots) (taken int) {
	for slots.Take() {
		taken++
	}
	return taken
}

// E19: a snapshot that waited at its source would keep a slot of its receiver idle, and look stalled there.
func TestASnapshotDoesNotWaitForItsSourcesFills(t *testing.T) {
	w, installed := newSnapshotWorld(t)
	takeForFills(&w.primary(0).core.kernel.Transfers.Sending)
	w.until("the snapshot is installed", installed)
}

// E19: a source offers its next copy the moment that one ends, which is sooner than a snapshot is offered again.
func TestASnapshotGetsTheNextSlotOfItsReceiver(t *testing.T) {
	w, installed := newSnapshotWorld(t)
	slots := &w.node("c").core.kernel.Transfers.Receiving
	takeForFills(slots)
	w.run(10 * time.Second)
	if installed() {
		t.Fatal("the snapshot has not waited for a slot")
	}
	slots.Release()
	takeForFills(slots)
	w.until("the snapshot is installed", installed)
	w.run(time.Second)
	if got := takeForFills(slots); got != 1 {
		t.Errorf("fills got %d slots after the snapshot, want 1", got)
	}
}

func TestNoSlotIsKeptForASnapshotWhoseSourceIsGone(t *testing.T) {
	w, _ := newSnapshotWorld(t)
	slots := &w.node("c").core.kernel.Transfers.Receiving
	takeForFills(slots)
	w.run(10 * time.Second)
	w.crash(w.node("a"), false)
	w.crash(w.node("b"), false)
	slots.Release()
	w.until("a fill gets the slot", func() bool { return takeForFills(slots) == 1 })
}

// Only its source lists a copy as a job. A snapshot waits for its slot at the receiver all the same.
func TestASnapshotBehindACopyIsNotStalled(t *testing.T) {
	w := newCopyWorld(newMoveWorld(t), "strict", "abc")
	receiver := w.node("d").core
	queued := []progress.Job{{Task: progress.Snapshot, Partition: 9, Queued: true}}
	receiver.observe(queued)
	w.run(time.Minute)
	w.place(hashring.PlaceCopy, "a", "d")
	w.untilHalf()
	if still := receiver.observe(queued)[progress.Snapshot].Still; still > time.Second {
		t.Errorf("the snapshot has stood still for %v, although the copy before it advances", still)
	}
}

func TestACopyThatKeepsFailingLetsOthersPass(t *testing.T) {
	w := newCopyWorld(newFillWorld(t, "ab", 2, 2), "strict", "ab")
	a := w.node("a")
	a.core.kernel.Transfers.Sending.Take() // one is left, as in a store with several shards
	a.disk.loadErr = map[uint32]error{0: errors.New("input/output error")}
	w.replace("b")
	w.until("the readable partition is filled", func() bool { return len(w.ring.Partitions[1].Building) == 0 })
}

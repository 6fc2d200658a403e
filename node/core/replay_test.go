package core

import (
	"fmt"
	"testing"
	"time"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/internal/bulk"
	"github.com/quoratedb/quorate/node/step"
)

const missedKeys = 60

// replayWorld has one large partition, of which c misses some writes. It counts what travels to bring them.
type replayWorld struct {
	*copyWorld
	listed   int // changed keys
	replayed int // records
	leafRows int // that exchanges have compared
}

func newReplayWorld(t *testing.T) *replayWorld {
	w := &replayWorld{copyWorld: newCopyWorld(newFillWorld(t, "abc", 1, 3), "strict", "abc")}
	w.run(30 * time.Second)
	w.fate = w.count
	return w
}

func (w *replayWorld) count(_, _ *wnode, m step.Message) fate {
	switch m := m.(type) {
	case *step.ReplayReply:
		if m.Next.Run != 0 {
			w.listed += len(m.Rows)
		} else {
			w.replayed += len(m.Rows)
		}
	case *step.Exchange:
		if m.Body.Kind == antientropy.MsgCompare {
			w.leafRows += len(m.Body.Rows)
		}
	}
	return deliver
}

// write overwrites the first keys, each twice.
func (w *replayWorld) write() {
	for i := range 2 * missedKeys {
		w.put("a", "strict", w.keys[i/2], fmt.Sprint("v", i))
	}
}

// missWhileDown stops c during the writes. No other store could keep hints for it.
func (w *replayWorld) missWhileDown() {
	w.crash(w.node("c"), false)
	w.tellDown(w.node("c"))
	w.view("a", "ab")
	w.view("b", "ab")
	w.write()
	w.run(time.Minute)
}

func (w *replayWorld) bringBack() {
	w.start(w.node("c"), true)
	w.view("", "abc")
}

func (w *replayWorld) expectCaughtUp() {
	w.t.Helper()
	w.until("c has caught up", func() bool { return !w.node("c").core.converge.IsBehind(0) && w.inSync() == nil })
	w.run(30 * time.Second)
	if pending := w.node("c").core.replayer.Pending(); len(pending) > 0 {
		w.t.Errorf("c is still busy: %v", pending)
	}
}

// E24: each missed record travels once, and no leaf is compared.
func TestAReplicaCatchesUpFromAHistory(t *testing.T) {
	for name, happen := range map[string]func(*replayWorld){
		"after a restart": func(w *replayWorld) {
			w.missWhileDown()
			w.bringBack()
		},
		"after it was cut off": func(w *replayWorld) {
			w.fate = all(cut(drop, "ab", "c"), cut(drop, "c", "ab"))
			w.view("a", "ab")
			w.view("b", "ab")
			w.view("c", "c")
			w.write()
			w.run(time.Minute)
			w.fate = w.count
			w.view("a", "abc") // the others notice first
			w.view("b", "abc")
			w.run(5 * time.Second)
			w.view("c", "abc")
		},
		"with a second restart in the middle": func(w *replayWorld) {
			w.missWhileDown()
			w.bringBack()
			w.until("half of it is durable", func() bool { return w.listed > missedKeys/2 })
			w.again("c")
		},
		"although the first owner has restarted": func(w *replayWorld) {
			w.missWhileDown()
			w.again("a")
			w.bringBack()
		},
		"although the first owner does not answer": func(w *replayWorld) {
			w.missWhileDown()
			w.fate = all(cut(drop, "a", "c", step.MsgReplayReply), w.count)
			w.bringBack()
		},
		"although the first owner's history does not answer": func(w *replayWorld) {
			w.missWhileDown()
			w.hangsLoad = func(n *wnode, l *step.Load) bool { return n.name == "a" && readsHistory(l) }
			w.bringBack()
			w.run(time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newReplayWorld(t)
			happen(w)
			w.expectCaughtUp()
			if w.replayed != missedKeys || w.leafRows > 0 {
				t.Errorf("%d missed keys took %d replayed records and %d leaf rows", missedKeys, w.replayed, w.leafRows)
			}
		})
	}
}

func TestExchangesTakeOverWhereTheHistoryIsGone(t *testing.T) {
	w := newReplayWorld(t)
	w.missWhileDown()
	w.node("a").disk.history.Cut()
	w.node("b").disk.history.Cut()
	w.bringBack()
	w.expectCaughtUp()
	if w.replayed > 0 || w.leafRows == 0 {
		t.Errorf("got %d replayed records and %d leaf rows, want only the latter", w.replayed, w.leafRows)
	}
}

func TestAReplicaThatHasMissedNothingStopsAtOnce(t *testing.T) {
	w := newReplayWorld(t)
	w.write()
	w.run(100 * time.Millisecond)
	w.again("c")
	w.expectCaughtUp()
	if w.listed > 0 {
		t.Errorf("%d changed keys were listed, although the trees were equal", w.listed)
	}
}

// More partitions are behind than a shard replays at a time.
func TestQueuedReplaysPassOverAnOwnerThatWasSilent(t *testing.T) {
	const partitions = 64
	base := newFillWorld(t, "abc", partitions, 3)
	base.bulk = bulk.DefaultLimits
	base.bulk.BatchRows = 1 // so that a replay pays from five keys on
	for i := range 20 * partitions {
		for _, name := range "abc" {
			base.keep(base.node(string(name)), "strict", fmt.Sprint("key-", i), valueOf(7, uint64(i+1), "v"))
		}
	}
	for _, n := range base.nodes {
		base.recount(n)
		base.again(n.name)
	}
	base.run(30 * time.Second)

	asked := map[uint32]bool{} // the partitions for which c has asked a
	began := base.now
	base.fate = func(_, to *wnode, m step.Message) fate {
		if question, ok := m.(*step.Replay); ok && to.name == "a" {
			if !asked[question.Partition] && base.now > began+base.bulk.Silence+5*time.Second {
				t.Errorf("a has been silent, and is asked for partition %d", question.Partition)
			}
			asked[question.Partition] = true
			return drop
		}
		return deliver
	}
	base.again("c")
	base.run(2 * time.Minute)
	if len(asked) == 0 {
		t.Error("a was never asked")
	}
}

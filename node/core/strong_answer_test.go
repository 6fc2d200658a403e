package core

import (
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// "No" of one copy is not reported while another may be carried out, unless the log
// itself refuses all copies.
func TestStrongNoOfOneCopy(t *testing.T) {
	for code, want := range map[protocol.Code]string{
		protocol.Overloaded:          "primary_changed unknown",
		protocol.HotKeyThrottled:     "primary_changed unknown",
		protocol.PrimaryUnavailable:  "primary_changed unknown",
		protocol.InsufficientStorage: "primary_changed unknown",
		protocol.PreconditionFailed:  "precondition_failed not_applied",
		protocol.Conflict:            "conflict not_applied",
		protocol.IdempotencyMismatch: "idempotency_mismatch not_applied",
	} {
		for _, maybe := range []bool{true, false} {
			w := newStrongWorld(t, "abcd", 1)
			w.active()
			d := w.node("d")
			call, id := w.holdForward(maybe)
			w.step(d, &step.Forwarded{
				Header: step.Header{From: sidOf("a"), RingVersion: w.ring.Version, ID: id},
				Reply:  &step.Reply{Code: code, Outcome: protocol.NotApplied},
			})
			if maybe {
				w.expect("told after an earlier copy", strongShow(call.reply), want)
			} else {
				w.expect("told", strongShow(call.reply), code.String()+" not_applied")
			}
			w.step(d, &step.Forwarded{
				Header: step.Header{From: sidOf("a"), RingVersion: w.ring.Version, ID: id},
				Reply:  &step.Reply{Outcome: protocol.Applied},
			}) // nobody waits for it
			w.fate = nil
			w.run(3e9)
			w.atRest()
		}
	}
}

// A write that is sent again to a store which then becomes the primary itself, and whose
// first copy is answered meanwhile, is answered once.
func TestStrongAnsweredOnce(t *testing.T) {
	w := newStrongWorld(t, "abc", 1)
	w.active()
	w.fate = cut(hold, "a", "b", step.MsgForwarded)
	call := w.startPut("b", "s", "k", "v", w.key(1), in(10e9))
	w.until("a has answered", func() bool { return len(w.held) == 1 })
	b := w.node("b")
	w.move(0, sidOf("b"))
	w.until("b has it itself", func() bool { return b.core.Stats().Strong.InFlight == 1 })
	w.letGo()
	w.expect("answered", strongShow(w.wait(call)), "applied")
	w.run(3e9)
	w.expect("once", strongShow(w.get("c", "s", "k")), "v")
	w.atRest()
}

// An equal copy of the ring state changes nothing.
func TestStrongSameRingAgain(t *testing.T) {
	w := newStrongWorld(t, "abc", 50)
	w.active()
	w.run(1e9)
	a := w.node("a")
	s := *w.ring.State
	s.Version++
	s.Partitions = append([]hashring.Partition(nil), s.Partitions...)
	for i := range s.Partitions {
		conf := *s.Partitions[i].Strong
		s.Partitions[i].Strong = &conf
	}
	a.core.control.Begin(step.Now{Mono: w.now, WallMS: w.wall()})
	a.core.onRing(hashring.NewRing(&s))
	if a.core.strong.Stepping() {
		t.Error("partitions were touched")
	}
}

// holdForward has node d forward a write with an id to the primary a, and holds that back. With afterLoss, it is the
// second copy: the connection was lost under the first. It returns the id that a reply must have.
func (w *strongWorld) holdForward(afterLoss bool) (*call, uint64) {
	d := w.node("d")
	w.fate = cut(hold, "d", "a", step.MsgForward)
	c := w.startPut("d", "s", "k", "v", w.key(1))
	if afterLoss {
		w.step(d, step.PeerDown(sidOf("a")), step.PeerUp(sidOf("a")))
		w.until("the write is sent again", func() bool { return len(w.held) == 2 })
	}
	return c, w.held[len(w.held)-1].m.Head().ID
}

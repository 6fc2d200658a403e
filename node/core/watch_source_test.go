package core

import (
	"fmt"
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/step"
)

// sourceWorld has one eventual partition, whose owner a gets polls as if from a watch at b.
type sourceWorld struct {
	*fillWorld
	a      *wnode
	answer *step.PollReply
}

func newSourceWorld(t *testing.T) *sourceWorld {
	w := &sourceWorld{fillWorld: newFillWorld(t, "abc", 1, 3)}
	w.a = w.node("a")
	w.fate = func(_, _ *wnode, m step.Message) fate {
		if reply, ok := m.(*step.PollReply); ok {
			w.answer = reply
		}
		return deliver
	}
	w.run(5 * time.Second)
	return w
}

// poll sends a poll for the keys that begin with "watched", and fails unless it is answered within a second.
func (w *sourceWorld) poll(kind step.PollKind, at step.Position) step.Position {
	w.t.Helper()
	bucket, _ := w.ring.Bucket("strict")
	w.answer = nil
	w.step(w.a, &step.Poll{
		Header:   step.Header{From: sidOf("b"), To: sidOf("a")},
		Purpose:  kind,
		Bucket:   bucket.ID,
		Prefix:   []byte("watched"),
		Position: &at,
		Wait:     100 * time.Millisecond,
	})
	w.run(time.Second)
	if w.answer == nil || w.answer.Position == nil {
		w.t.Fatalf("got the answer %+v, want a position", w.answer)
	}
	return *w.answer.Position
}

func readsHistory(l *step.Load) bool {
	_, is := l.Query.(step.ChangesQuery)
	return is
}

// A poll whose read of the history is overtaken by a change reads again. Beside busy keys, every read is.
func TestAPollEndsInTimeBesideBusyKeys(t *testing.T) {
	w := newSourceWorld(t)
	at := w.poll(step.PollNow, step.Position{})
	reads := 0
	w.failsLoad = func(_ *wnode, l *step.Load) bool {
		if readsHistory(l) {
			reads++
			w.startPut("a", "strict", fmt.Sprint("busy", reads), "v")
		}
		return false
	}
	if to := w.poll(step.PollWait, at); to.Index <= at.Index || reads < 2 {
		t.Errorf("the position went from %d to %d in %d reads, want it to pass the busy keys", at.Index, to.Index, reads)
	}
}

// Cursors are not signed. An answer with more spares than the wire allows would end the connection between two nodes.
func TestAnEditedCursorsSparesAreNotPassedOn(t *testing.T) {
	w := newSourceWorld(t)
	at := step.Position{Open: true, Store: sidOf("b"), Run: 1}
	for i := range 64 {
		at.Spares = append(at.Spares, step.Spare{Store: sidOf(fmt.Sprint("x", i)), At: step.HistoryPosition{Run: 1}})
	}
	if spares := w.poll(step.PollNow, at).Spares; len(spares) != 1 || spares[0].Store != sidOf("b") {
		t.Errorf("got %d spares, want only the old source", len(spares))
	}
}

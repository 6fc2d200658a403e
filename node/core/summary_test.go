package core

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

var largeValue = strings.Repeat("x", largeRecord)

// largeWorld has largeValue under the key "k" at all three owners.
func largeWorld(t *testing.T) (*world, *step.Reply) {
	w, state := emptyWorld(t, "abc", 1), ringState("abc", 1, 3)
	w.beginConverging()
	w.ring = hashring.NewRing(state)
	for _, n := range w.nodes {
		w.start(n, true)
	}
	return w, w.put("a", "strict", "k", largeValue, wOf(3), id(1))
}

func (w *world) largeReads() (n int) {
	for _, node := range w.nodes {
		n += node.disk.largeReads
	}
	return n
}

// E17
func TestWritesReadOnlyTheValuesThatTheyKeep(t *testing.T) {
	sawNothing := func(r *step.Request) { r.HasContext = true }
	for name, c := range map[string]struct {
		write func(w *world, first *step.Reply) *step.Reply
		reads int
	}{
		"overwrite": {func(w *world, _ *step.Reply) *step.Reply { return w.put("b", "strict", "k", "v", wOf(3)) }, 0},
		"with context": {func(w *world, first *step.Reply) *step.Reply {
			return w.put("b", "strict", "k", "v", wOf(3), having(first))
		}, 0},
		"delete":        {func(w *world, first *step.Reply) *step.Reply { return w.del("b", "strict", "k", wOf(3), having(first)) }, 0},
		"a new sibling": {func(w *world, _ *step.Reply) *step.Reply { return w.put("b", "strict", "k", "v", wOf(3), sawNothing) }, 3},
		"sent again":    {func(w *world, _ *step.Reply) *step.Reply { return w.put("b", "strict", "k", largeValue, wOf(3), id(1)) }, 3},
	} {
		w, first := largeWorld(t)
		if r := c.write(w, first); r.Code != protocol.OK || w.largeReads() != c.reads {
			t.Errorf("%s: %v (%s) after %d reads of the value, want %d", name, r.Code, r.Detail, w.largeReads(), c.reads)
		}
		r := w.get("c", "strict", "k")
		if kept := strings.Contains(w.show(r), largeValue); kept != (c.reads > 0) {
			t.Errorf("%s: the key holds %v", name, r.Object)
		}
		if counted := w.node("c").disk.totals(0).Bytes; counted != uint64(r.Object.Size()) {
			t.Errorf("%s: %d bytes are counted, the record has %d", name, counted, r.Object.Size())
		}
	}
}

// E17
func TestOwnersThatAgreeDoNotSendTheValue(t *testing.T) {
	w, _ := largeWorld(t)
	sent := 0
	w.fate = func(_, _ *wnode, m step.Message) fate {
		if slices.Contains([]step.Kind{step.MsgReadReply, step.MsgWrite}, m.Kind()) && step.ObjectOf(m) != nil {
			sent++
		}
		return deliver
	}
	w.expect("read", w.show(w.get("a", "strict", "k", rOf(3))), largeValue)
	if w.largeReads() != 1 || sent != 0 {
		t.Errorf("the value was read %d times and sent %d times, want once and never", w.largeReads(), sent)
	}
}

func TestAnOwnerThatIsAheadSendsItsValue(t *testing.T) {
	w, _ := largeWorld(t)
	w.fate = cut(drop, "b", "a", step.MsgWrite)
	w.put("b", "strict", "k", largeValue+"2")
	w.run(10 * time.Millisecond)
	w.expect("read", w.show(w.get("a", "strict", "k")), largeValue+"2")
}

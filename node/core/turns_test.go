package core

import (
	"fmt"
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// holdReads keeps back what replicas answer to reads of others.
func holdReads(_, _ *wnode, m step.Message) fate {
	if m.Kind() == step.MsgReadReply {
		return hold
	}
	return deliver
}

// Reads of large values hold a bounded number of bytes however many are asked for: the others
// wait, and each gets its answer. Small values are read all at once.
func TestLargeReadsTakeTurns(t *testing.T) {
	const value, asked, most = 1 << 20, 200, kernel.MaxReading >> 20
	w := newWorld(t, "abc", 1)
	a := w.node("a")
	w.put("b", "strict", "small", "v", wOf(3))
	w.put("b", "strict", "large", "", sized(value), wOf(3))
	for _, c := range []struct {
		key   string
		bound int
	}{{"small", asked}, {"large", most + 4}} { // the first ones teach how large they are
		key, bound := c.key, c.bound
		w.fate = holdReads
		var calls []*call
		for range asked {
			calls = append(calls, w.startGet("a", "strict", key, in(time.Minute)))
		}
		if n := a.core.kernel.Turns.Held(); n > bound || n < min(most/2, asked) {
			t.Errorf("%s: %d reads at a time", key, n)
		}
		w.letGo()
		for i, c := range calls {
			if r := w.wait(c); r.Code != protocol.OK {
				t.Fatalf("%s: read %d got %v, want ok", key, i, r.Code)
			}
		}
		w.run(time.Second)
		if n := a.core.kernel.Turns.Held(); n != 0 || a.core.Stats().Ops != 0 {
			t.Errorf("%s: %d in the end, %d requests", key, n, a.core.Stats().Ops)
		}
	}
	if a.core.Stats().ReadsWaited == 0 {
		t.Error("none has waited")
	}
}

// What one step answers is bounded as well, though nobody else is asked.
func TestLargeReadsOfOneStep(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.put("b", "strict", "k", "", sized(1<<20), wOf(3))
	a := w.node("a")
	w.onStep = func(n *wnode, r *step.Ready) {
		if len(r.Now) > kernel.MaxReading>>20+16 { // before it is known how large they are, 16 more
			t.Errorf("%d answers in one step", len(r.Now))
		}
	}
	var events []step.Event
	var calls []*call
	for range 200 {
		c := &call{req: w.request(protocol.OpGet, "strict", "k", "", []opt{rOf(1)}), node: a}
		c.req.Waiter = c
		calls, events = append(calls, c), append(events, c.req)
	}
	w.step(a, events...)
	for _, c := range calls {
		w.expect("value", fmt.Sprint(w.wait(c).Code), fmt.Sprint(protocol.OK))
	}
}

// Reads that fail do not make large values look small.
func TestFailedReadsTeachNothing(t *testing.T) {
	w := newWorld(t, "abcd", 1)
	w.put("a", "strict", "k", "", sized(1<<20), wOf(3))
	for range 50 {
		w.get("d", "strict", "k") // which owns nothing
	}
	w.fate = holdReads
	for range 50 {
		w.expect("reply", w.show(w.get("d", "strict", "k", in(50*time.Millisecond))), "read_quorum_timeout")
	}
	w.run(2 * kernel.TurnFor)
	for range 200 {
		w.startGet("d", "strict", "k")
	}
	if n := w.node("d").core.kernel.Turns.Held(); n > kernel.MaxReading>>20+4 {
		t.Errorf("%d reads at a time", n)
	}
}

// A read whose turn does not come within its deadline was not begun, and says so.
func TestTurnThatDoesNotCome(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.put("b", "strict", "k", "", sized(1<<20), wOf(3))
	w.fate = holdReads
	for range 40 {
		w.startGet("a", "strict", "k", in(time.Minute))
	}
	began := w.now
	r := w.get("a", "strict", "k", in(100*time.Millisecond))
	w.expect("reply", w.show(r), "overloaded")
	if took := w.now - began; took != 100*time.Millisecond || r.RetryAfter == 0 {
		t.Errorf("refused after %v with %+v, want its timeout of 100 ms and a Retry-After", took, r)
	}
	w.letGo()
	w.run(time.Second)
	w.expect("then", fmt.Sprint(w.get("a", "strict", "k").Code), fmt.Sprint(protocol.OK))
}

// Reads that cannot end, since replicas are silent, do not keep others waiting for long.
func TestStuckReadsLetOthersPass(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.put("b", "strict", "k", "", sized(1<<20), wOf(3))
	w.fate = holdReads
	for range 30 {
		w.startGet("a", "strict", "k", in(time.Minute))
	}
	began := w.now
	r := w.get("a", "strict", "k", rOf(1), in(10*time.Second))
	if took := w.now - began; r.Code != protocol.OK || took > 4*kernel.TurnFor { // some of the 30 had to wait as well
		t.Errorf("got %v after %v, want ok within two turns of the stuck reads", r.Code, took)
	}
}

// A listing with values asks for no more of them at a time than it may hold on their way.
func TestListingsOfLargeValues(t *testing.T) {
	const partitions = 32
	w := newWorld(t, "abcde", partitions)
	value := make([]byte, kernel.MaxReading/8)
	for i := range 3 * partitions {
		w.put("a", "strict", fmt.Sprint("k", i), "", func(r *step.Request) { r.Value = value }, wOf(3))
	}
	for range 40 { // the shard learns how large the values are
		w.get("a", "strict", "k0")
	}
	a := w.node("a")
	open, most := 0, 0
	w.onStep = func(_ *wnode, r *step.Ready) {
		for _, out := range r.Now {
			switch {
			case out.Message == nil:
			case out.Message.Kind() == step.MsgScan:
				open++
			case out.Message.Kind() == step.MsgScanReply:
				open--
			}
		}
		most = max(most, open)
	}
	rows, l := 0, step.ListRequest{Limit: 16, Values: true}
	for {
		r := w.do(a, &step.Request{Request: protocol.Request{Op: protocol.OpList, Bucket: "strict"}, List: l})
		if r.Code != protocol.OK || !r.List.Complete {
			t.Fatalf("want a complete page; got %+v", r)
		}
		rows += len(r.List.Rows)
		l.After = r.List.Next
		if l.After == nil {
			break
		}
	}
	if rows != 3*partitions || most == 0 || most > 8 {
		t.Errorf("%d rows, %d partitions at a time", rows, most)
	}
}

// A replica drops a large reply when its outbox is full: it is asked again.
func TestLostRepliesAreAskedForAgain(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.put("b", "strict", "k", "v", wOf(3))
	for _, r := range []protocol.Count{2, 3} {
		lost := map[*wnode]int{}
		w.fate = func(from, _ *wnode, m step.Message) fate {
			if m.Kind() == step.MsgReadReply && lost[from] < 2 {
				lost[from]++
				return drop
			}
			return deliver
		}
		w.expect("reply", w.show(w.get("a", "strict", "k", rOf(r), in(10*time.Second))), "v")
	}
}

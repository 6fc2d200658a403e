package core

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/eventual"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// writeBurst starts n writes of key k at a node, with the values 0, 1, 2 and so on.
func (w *world) writeBurst(at string, op protocol.Op, bucket string, n int, opts ...opt) (calls []*call) {
	for i := range n {
		calls = append(calls, w.ask(w.node(at), w.request(op, bucket, "k", strconv.Itoa(i), opts)))
	}
	return calls
}

// checkNoQueues fails if a node still counts writes after all have ended.
func (w *world) checkNoQueues() {
	w.t.Helper()
	w.run(kernel.FinishFor + time.Second)
	for _, n := range w.nodes {
		if c := n.core; c.kernel.KeyQueues.Len() > 0 || c.eventual.Pending() != nil {
			w.t.Errorf("%s is not at rest: %s", n.name, c.Pending())
		}
	}
}

func TestWritesOfOneKeyShareMessages(t *testing.T) {
	const writes = 40
	for _, c := range []struct {
		at, bucket string
		opts       []opt
		siblings   int
	}{
		{"a", "strict", nil, 1},
		{"a", "strict", []opt{emptyHanded}, writes},
		{"a", "lww", []opt{emptyHanded}, 1},
		{"d", "sloppy", nil, 1}, // forwarded
	} {
		w := newStrongWorld(t, "abcd", 1)
		w.put(c.at, c.bucket, "other", "v")
		messages := 0
		w.fate = func(_, _ *wnode, m step.Message) fate {
			if m.Kind() == step.MsgWrite {
				messages++
			}
			return deliver
		}
		busy := 0
		w.onSync = func(n *wnode, batches []*step.Batch) {
			for _, b := range batches {
				if n.name == "a" && len(b.Records) > 0 && b.Records[0].Busy {
					busy++
				}
			}
		}
		dots := map[version.Dot]bool{}
		for _, call := range w.writeBurst(c.at, protocol.OpPut, c.bucket, writes, c.opts...) {
			r := w.wait(call)
			w.expect("put", w.show(r), "applied")
			own, found := r.Object.Attempt(call.req.ID)
			if !found || dots[own] || !r.Context.Seen.Covers(own) || r.Receipt.Synced < 2 {
				t.Fatalf("%s: the reply %+v is not this write's own", c.bucket, r)
			}
			dots[own] = true
		}
		if want := 2 * eventual.ShareFrom; messages != want || busy != writes-1 {
			t.Errorf("%s at %s: %d messages, want %d; %d busy records", c.bucket, c.at, messages, want, busy)
		}
		if got, want := w.node(c.at).core.Stats().Hot.Relieved[step.ReliefSharedWrites], writes-eventual.ShareFrom+1; int(got) != want {
			t.Errorf("%s at %s: %d writes counted as shared, want %d", c.bucket, c.at, got, want)
		}
		got := values(w.get("b", c.bucket, "k", rOf(1)).Object, w.wall())
		if len(got) != c.siblings || !slices.Contains(got, strconv.Itoa(writes-1)) {
			t.Errorf("%s: a replica has %v, want the case's number of siblings, the last write among them", c.bucket, got)
		}
		w.checkNoQueues()
	}
}

// Writes that share a message keep their own quorums and deadlines.
func TestSharedWritesEndSeparately(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.fate = cut(drop, "a", "c", step.MsgWrite)
	first := w.writeBurst("a", protocol.OpPut, "strict", eventual.ShareFrom)
	all := w.startPut("a", "strict", "k", "all", wOf(protocol.All), in(50*time.Millisecond))
	last := w.startPut("a", "strict", "k", "last")
	w.expect("w=2", w.show(w.wait(last)), "applied")
	if !last.reply.Shared || !w.wait(first[eventual.ShareFrom-1]).Shared || all.reply != nil {
		t.Fatalf("want shared writes answered while the one with w=all waits; got %+v and %+v", last.reply, all.reply)
	}
	w.expect("w=all", w.show(w.wait(all)), "write_quorum_timeout unknown")
	w.checkNoQueues()
}

func TestHeldMessagesLeave(t *testing.T) {
	for name, then := range map[string]func(w *world){
		"when earlier writes hang": func(w *world) { w.run(eventual.ShareFor) },
		"before the ring changes": func(w *world) {
			s := *w.ring.State
			s.Version++
			w.step(w.node("a"), step.RingChanged{Ring: hashring.NewRing(&s)})
		},
	} {
		w := newWorld(t, "abc", 1)
		w.put("a", "strict", "other", "v")
		w.fate = cut(hold, "a", "bc", step.MsgWrite)
		w.writeBurst("a", protocol.OpPut, "strict", eventual.ShareFrom+3)
		before := len(w.held)
		then(w)
		if len(w.held) != before+2 || w.held[before].m.Head().RingVersion != w.ring.Version {
			t.Errorf("%s: %d messages were held, then %d; want two more, planned under the ring of their write", name, before, len(w.held))
		}
	}
}

func TestWritesAreNotSharedWithoutRelief(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.node("a").core.kernel.Config().Hot = step.HotWatch
	w.node("a").core.kernel.Config().KeyWrites = 2
	for _, c := range w.writeBurst("a", protocol.OpPut, "strict", 10) {
		if r := w.wait(c); r.Code != protocol.OK || r.Shared {
			t.Fatalf("got %+v, want a write that is applied and not shared", r)
		}
	}
}

// 256 increments that arrive together take one round, and each gets a version and a sum of its own.
func TestStrongWritesOfOneKeyPipeline(t *testing.T) {
	w := newStrongWorld(t, "abc", 1)
	w.active()
	w.count("a", "s", "k", by(0))
	appends := 0
	w.fate = func(_, _ *wnode, m step.Message) fate {
		if slices.ContainsFunc(step.StrongOf(m), func(s *strong.Message) bool { return len(s.Entries) > 0 }) {
			appends++
		}
		return deliver
	}
	calls, events := make([]*call, 256), make([]step.Event, 256)
	for i := range calls {
		calls[i] = &call{req: w.request(protocol.OpIncrement, "s", "k", "", []opt{by(1)}), began: w.now}
		calls[i].req.Waiter = calls[i]
		events[i] = calls[i].req
	}
	w.step(w.node("a"), events...)
	for i, c := range calls {
		r := w.wait(c)
		if r.Code != protocol.OK || r.Strong.Count != int64(i+1) || r.Shared != (i > 0) || c.ended-c.began > 5*time.Millisecond ||
			i > 0 && r.Strong.Version == calls[i-1].reply.Strong.Version {
			t.Fatalf("increment %d must have a sum and a version of its own within one round; after %v got %+v %+v",
				i, c.ended-c.began, r, r.Strong)
		}
	}
	if appends != 2 {
		t.Errorf("%d appends for two followers", appends)
	}
	w.checkNoQueues()
}

func TestOneKeyIsThrottledAlone(t *testing.T) {
	for _, bucket := range []string{"strict", "s"} {
		for _, at := range []string{"a", "d"} { // where the writes wait, and another node
			t.Run(fmt.Sprint(bucket, " at ", at), func(t *testing.T) {
				w := newStrongWorld(t, "abcd", 1)
				w.active()
				w.put("d", bucket, "other", "v")
				for _, n := range w.nodes {
					n.holdSync = true
				}
				calls := w.writeBurst("a", protocol.OpPut, bucket, step.MaxKeyWrites)
				w.run(150 * time.Millisecond)
				r := w.put(at, bucket, "k", "refused")
				w.expect("one too many", w.show(r), "hot_key_throttled not_applied")
				if r.RetryAfter < 150*time.Millisecond || r.RetryAfter > 160*time.Millisecond {
					t.Errorf("retry after %v, when the queue has stood for 150 ms", r.RetryAfter)
				}
				if n := w.node(at).core.Stats().Hot.Relieved[step.ReliefThrottle]; n != 1 {
					t.Errorf("%d writes counted as throttled", n)
				}
				calls = append(calls, w.startPut(at, bucket, "other", "v"))
				for _, n := range w.nodes {
					w.release(n)
				}
				for _, c := range calls {
					w.expect("a write within the limit", w.show(w.wait(c)), "applied")
				}
				w.expect("afterwards", w.show(w.put(at, bucket, "k", "v")), "applied")
				w.checkNoQueues()
			})
		}
	}
}

func TestAKeyIsThrottledByItsBytes(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.put("a", "strict", "k", "", sized(1<<20), emptyHanded)
	calls := w.writeBurst("a", protocol.OpPut, "strict", 20, emptyHanded) // each stages the large sibling again
	w.expect("the 16th", w.show(w.wait(calls[15])), "applied")
	w.expect("the 17th", w.show(w.wait(calls[16])), "hot_key_throttled not_applied")
	w.checkNoQueues()
}

// Answered writes that wait for a silent owner must leave room in MaxOps.
func TestAKeyIsThrottledByItsUnfinishedWrites(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.fate = cut(drop, "a", "c", step.MsgWrite)
	for range kernel.MaxKeyOps / step.MaxKeyWrites {
		w.expect("burst", w.show(w.wait(w.writeBurst("a", protocol.OpPut, "strict", step.MaxKeyWrites)[step.MaxKeyWrites-1])), "applied")
	}
	w.expect("this key", w.show(w.put("a", "strict", "k", "v")), "hot_key_throttled not_applied")
	w.expect("another", w.show(w.put("a", "strict", "other", "v")), "applied")
	w.checkNoQueues()
}

func TestRetryAfterFollowsThePace(t *testing.T) {
	for _, sync := range []time.Duration{40 * time.Millisecond, 120 * time.Millisecond} {
		w := newWorld(t, "abc", 1)
		w.put("a", "strict", "other", "v")
		w.run(10 * time.Millisecond)
		a := w.node("a")
		a.core.kernel.Config().KeyWrites, a.syncFor = 2, sync
		first := w.startPut("a", "strict", "k", "v", wOf(protocol.All))
		w.startPut("a", "strict", "k", "v", wOf(protocol.All))
		w.wait(first)
		r := w.wait(w.writeBurst("a", protocol.OpPut, "strict", 2)[1])
		if r.Code != protocol.HotKeyThrottled || r.RetryAfter != first.ended-first.began || r.RetryAfter < sync {
			t.Errorf("syncs of %v: %v, retry after %v", sync, r.Code, r.RetryAfter)
		}
	}
}

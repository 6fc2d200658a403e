package core

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/core/internal/sharing"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// heat makes keys hot at a node for half a minute.
func (w *world) heat(at, bucket string, keys ...string) {
	w.node(at).core.kernel.Config().HotRate = 1e-9
	for _, key := range keys {
		w.get(at, bucket, key, rOf(protocol.All))
	}
	w.run(kernel.TickEvery)
}

// changeBuckets commits a new ring version and tells every node at once.
func (w *world) changeBuckets(change func(s *hashring.State)) {
	s := *w.ring.State
	s.Version++
	s.Buckets = maps.Clone(s.Buckets)
	change(&s)
	w.ring = hashring.NewRing(&s)
	for _, n := range w.nodes {
		w.step(n, step.RingChanged{Ring: w.ring})
	}
}

func (w *world) allowCache(bucket string, age time.Duration, writes int) {
	w.changeBuckets(func(s *hashring.State) {
		b := s.Buckets[bucket]
		b.Cache, b.W = age, writes
		s.Buckets[bucket] = b
	})
}

// countSent counts the messages of a kind from now on, and gives them a fate.
func (w *world) countSent(kind step.Kind, f fate) *int {
	n := new(int)
	w.fate = func(_, _ *wnode, m step.Message) fate {
		if m.Kind() != kind {
			return deliver
		}
		*n++
		return f
	}
	return n
}

func (w *world) startGets(n int, at, bucket string, opts ...opt) (calls []*call) {
	for range n {
		calls = append(calls, w.startGet(at, bucket, "k", opts...))
	}
	return calls
}

// The first read begins a round at once, and the other 99 share the next.
func TestReadsOfAHotKeyShareRounds(t *testing.T) {
	for mode, want := range map[step.HotMode]int{step.HotRelieve: 4, step.HotWatch: 200} {
		w := newWorld(t, "abc", 1)
		w.node("a").core.kernel.Config().Hot = mode
		w.put("a", "strict", "k", "v", wOf(protocol.All))
		w.heat("a", "strict", "k")
		sent, seen := w.countSent(step.MsgRead, deliver), map[*step.Reply]bool{}
		before := w.node("a").core.Stats().Reads
		for _, c := range w.startGets(100, "a", "strict", rOf(protocol.All)) {
			w.expect("get", w.show(w.wait(c)), "v")
			seen[c.reply] = true
		}
		st := w.node("a").core.Stats()
		if *sent != want || len(seen) != 100 || st.Reads-before != 100 || st.Ops != 0 || w.node("a").core.sharing.Pending() != nil {
			t.Errorf("mode %d: %d messages for %d replies, %d reads counted, %d ops left", mode, *sent, len(seen), st.Reads-before, st.Ops)
		}
	}
}

func TestOnlyReadsOfOneKindShare(t *testing.T) {
	w := newWorld(t, "abcd", 1)
	w.put("a", "sloppy", "k", "v", wOf(protocol.All))
	w.heat("d", "sloppy", "k")
	for _, r := range []protocol.Count{1, 2, 3} {
		w.startGets(2, "d", "sloppy", rOf(r))
	}
	two := w.startGet("d", "sloppy", "k", rOf(2))
	three := w.startGet("d", "sloppy", "k", rOf(3))
	owner := w.startGet("d", "sloppy", "k", rOf(3), ownerOnly)
	w.startGet("d", "sloppy", "k", rOf(2), strictly)
	w.expect("in progress", fmt.Sprint(w.node("d").core.sharing.Pending()), "[4 kinds of shared read]")
	if w.wait(two).Receipt.Acks != 2 || w.wait(three).Receipt.Acks != 3 || w.wait(owner).Code != protocol.NotOwner {
		t.Errorf("each read must keep its own options; r=2 got %v, r=3 got %v, owner only got %v",
			two.reply.Receipt, three.reply.Receipt, owner.reply.Code)
	}
}

func TestAStuckRoundDoesNotHoldUpLaterReaders(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.put("a", "strict", "k", "v", wOf(protocol.All))
	w.heat("a", "strict", "k")
	w.countSent(step.MsgRead, drop)
	w.startGet("a", "strict", "k", rOf(protocol.All))
	w.fate = nil
	c := w.startGet("a", "strict", "k", rOf(protocol.All))
	w.expect("get", w.show(w.wait(c)), "v")
	if c.ended-c.began > sharing.GatherFor+2*w.delay() {
		t.Errorf("took %v, want at most GatherFor and a round trip", c.ended-c.began)
	}
}

func TestEachReaderKeepsItsDeadline(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.put("a", "strict", "k", "v", wOf(protocol.All))
	w.heat("a", "strict", "k")
	w.countSent(step.MsgRead, hold)
	var hasty []*call
	for _, ms := range []time.Duration{30, 200, 1, 100} {
		hasty = append(hasty, w.startGet("a", "strict", "k", in(ms*time.Millisecond)))
	}
	patient := w.startGet("a", "strict", "k")
	w.run(300 * time.Millisecond)
	for _, c := range hasty {
		if c.reply == nil || c.reply.Code != protocol.ReadQuorumTimeout || c.ended-c.began != c.req.Timeout {
			t.Errorf("a timeout of %v: %+v after %v", c.req.Timeout, c.reply, c.ended-c.began)
		}
	}
	w.letGo()
	w.expect("the patient one", w.show(w.wait(patient)), "v")
}

func TestSharedReadersCountAgainstMaxOps(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.heat("a", "strict", "k")
	calls := w.startGets(kernel.MaxOps+1, "a", "strict")
	if r := calls[kernel.MaxOps].reply; r == nil || r.Code != protocol.Overloaded {
		t.Errorf("read %d got %+v, want overloaded", kernel.MaxOps+1, r)
	}
}

func TestARoundTakesOneTurn(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.heat("a", "strict", "k")
	w.countSent(step.MsgRead, hold)
	w.startGets(100, "a", "strict")
	w.run(2 * sharing.GatherFor)
	turns := &w.node("a").core.kernel.Turns
	if turns.Held() != 2 {
		t.Errorf("two rounds hold %d turns", turns.Held())
	}
	w.letGo()
	w.run(10 * time.Millisecond)
	w.step(w.node("a")) // the values of an answer count until the next step
	if turns.Held() != 0 {
		t.Errorf("%d turns were not released", turns.Held())
	}
}

func TestARoundReadsTheBucketThatExistsWhenItBegins(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.put("a", "strict", "k", "v", wOf(protocol.All))
	w.heat("a", "strict", "k")
	w.startGet("a", "strict", "k")
	w.changeBuckets(func(s *hashring.State) {
		b := s.Buckets["strict"]
		b.ID = hashring.BucketID(s.Version)
		s.Buckets["strict"] = b
	})
	if r := w.get("a", "strict", "k"); r.Code != protocol.KeyNotFound {
		t.Errorf("the new bucket: %s", w.show(r))
	}
}

// Readers that wait for a primary hold request slots whether or not they share a round.
func TestSharedReadersThatWaitForAPrimaryAreShed(t *testing.T) {
	w := newStrongWorld(t, "abcd", 1)
	w.active()
	d := w.node("d")
	d.core.kernel.Config().HotRate, d.core.kernel.Config().WaitCount = 1e-9, 10
	w.get("d", "s", "k")
	w.run(kernel.TickEvery)
	sent := w.countSent(step.MsgForward, drop)
	calls := w.startGets(50, "d", "s", in(time.Minute))
	w.run(2 * sharing.GatherFor)
	if *sent != 2 {
		t.Errorf("%d forwards for two rounds", *sent)
	}
	w.run(4 * time.Second)
	if calls[49].reply == nil || strings.Contains(d.core.Pending(), "clients of strong buckets") {
		t.Errorf("requests still wait: %s", d.core.Pending())
	}
}

func TestWhatTheCacheAnswers(t *testing.T) {
	const age = 5 * time.Second
	for _, c := range []struct {
		name    string
		between func(w *world, first *step.Reply) []opt
		cached  bool
	}{
		{"the same read", func(*world, *step.Reply) []opt { return nil }, true},
		{"at its greatest age", func(w *world, _ *step.Reply) []opt { w.run(age - 2*w.delay()); return nil }, true},
		{"beyond it", func(w *world, _ *step.Reply) []opt { w.run(age - 2*w.delay() + 1); return nil }, false},
		{"r=2", func(w *world, _ *step.Reply) []opt { w.get("d", "sloppy", "k", rOf(2)); return []opt{rOf(2)} }, false},
		{"the default r", func(w *world, _ *step.Reply) []opt { w.get("d", "sloppy", "k"); return []opt{rOf(0)} }, false},
		{"a session", func(_ *world, first *step.Reply) []opt { return []opt{readAfter(first)} }, false},
		{"a new ring", func(w *world, _ *step.Reply) []opt { w.changeBuckets(func(*hashring.State) {}); return nil }, false},
		{"expired", func(w *world, _ *step.Reply) []opt { w.node("d").skewMS = time.Hour.Milliseconds(); return nil }, false},
		{"a write elsewhere", func(w *world, _ *step.Reply) []opt { w.put("a", "sloppy", "k", "w"); return nil }, true},
		{"a write of another key", func(w *world, _ *step.Reply) []opt { w.put("d", "sloppy", "l", "w"); return nil }, true},
		{"a delete here", func(w *world, _ *step.Reply) []opt { w.del("d", "sloppy", "k"); return nil }, false},
		{"a hint here", func(w *world, _ *step.Reply) []opt {
			w.view("a", "abd")
			w.put("a", "sloppy", "k", "w", wOf(3))
			return nil
		}, false},
		{"cold and hot again", func(w *world, _ *step.Reply) []opt {
			w.node("d").core.kernel.Config().HotRate = 1e9
			w.run(kernel.TickEvery)
			w.heat("d", "sloppy", "k")
			return nil
		}, false},
	} {
		w := newWorld(t, "abcd", 1)
		w.allowCache("sloppy", age, 0)
		w.put("a", "sloppy", "k", "v", wOf(protocol.All), ttl(time.Hour))
		w.heat("d", "sloppy", "k")
		began := w.now
		first := w.get("d", "sloppy", "k", rOf(1))
		r := w.get("d", "sloppy", "k", append([]opt{rOf(1)}, c.between(w, first)...)...)
		want := 0
		if c.cached {
			want = int((w.now - began).Milliseconds())
			w.expect(c.name, w.show(r), "v")
		}
		if first.Receipt.AgeMS != 0 || r.Receipt.AgeMS != want {
			t.Errorf("%s: receipts %v and %v, want the ages 0 and %d", c.name, first.Receipt, r.Receipt, want)
		}
	}
}

// The ports judge a reply's values at its time, so its code must be true at that time too.
func TestTheCacheForgetsAnExpiryWhenTimeGoesBack(t *testing.T) {
	w := newWorld(t, "abcd", 1)
	w.allowCache("sloppy", 5*time.Second, 0)
	w.put("a", "sloppy", "k", "v", wOf(protocol.All), ttl(time.Hour))
	w.heat("d", "sloppy", "k")
	w.node("d").skewMS = time.Hour.Milliseconds()
	w.get("d", "sloppy", "k", rOf(1))
	if r := w.get("d", "sloppy", "k", rOf(1)); r.Code != protocol.KeyNotFound || r.Receipt.AgeMS == 0 {
		t.Fatalf("after the expiry: got %v with %v, want key_not_found from the cache", r.Code, r.Receipt)
	}
	w.node("d").skewMS = 0
	if r := w.get("d", "sloppy", "k", rOf(1)); r.Code != protocol.OK {
		t.Errorf("before the expiry again: got %v with %v, want the value", r.Code, r.Receipt)
	}
}

func TestWhichBucketsCache(t *testing.T) {
	for _, c := range []struct {
		bucket string
		age    time.Duration
		w      int
		cached bool
	}{{"sloppy", 0, 0, false}, {"sloppy", time.Second, 3, true}, {"strict", time.Second, 0, true}, {"strict", time.Second, 3, false}} {
		w := newWorld(t, "abc", 1)
		w.allowCache(c.bucket, c.age, c.w)
		w.heat("a", c.bucket, "k")
		w.get("a", c.bucket, "k", rOf(1))
		if r := w.get("a", c.bucket, "k", rOf(1)); r.Code != protocol.KeyNotFound || (r.Receipt.AgeMS != 0) != c.cached {
			t.Errorf("case %+v got %v with receipt %v", c, r.Code, r.Receipt)
		}
	}
}

func TestTheCacheIsBounded(t *testing.T) {
	w := newWorld(t, "a", 1)
	w.allowCache("sloppy", time.Minute, 0)
	keys, cached := []string{"1", "2", "3", "4", "5", "6"}, 0
	for _, key := range keys {
		w.put("a", "sloppy", key, "", sized(3<<20))
	}
	w.heat("a", "sloppy", keys...)
	for _, key := range keys {
		w.get("a", "sloppy", key, rOf(1))
		if w.get("a", "sloppy", key, rOf(1)).Receipt.AgeMS != 0 {
			cached++
		}
	}
	if cached != sharing.MaxCached/(3<<20) {
		t.Errorf("%d values of 3 MiB are cached", cached)
	}
}

package core

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/core/internal/listing"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const listed = 150

// manyKeys fills a bucket over all partitions: k000, k001, ... with their own names
// as values, and some that a list must not show.
func (w *world) manyKeys(bucket string) (keys []string) {
	for i := range listed {
		key := fmt.Sprintf("k%03d", i)
		w.put("a", bucket, key, key, wOf(protocol.All))
		if i%10 == 3 {
			w.del("a", bucket, key, wOf(protocol.All))
			continue
		}
		keys = append(keys, key)
	}
	w.put("a", bucket, "gone", "v", ttl(time.Millisecond), wOf(protocol.All))
	w.put("a", "lww", "k-of-another-bucket", "v", wOf(protocol.All))
	w.run(time.Second)
	return keys
}

// pages walks a bucket to its end, page by page.
func (w *world) pages(at string, l step.ListRequest, bucket string) (keys []string, pages int) {
	w.t.Helper()
	for {
		r := w.do(w.node(at), &step.Request{Request: protocol.Request{Op: protocol.OpList, Bucket: bucket}, List: l})
		if r.Code != protocol.OK || !r.List.Complete {
			w.t.Fatalf("page %d got %v and %+v, want a complete page", pages, r.Code, r.List)
		}
		if len(r.List.Rows) > l.Limit {
			w.t.Fatalf("got %d rows, want at most %d", len(r.List.Rows), l.Limit)
		}
		for _, row := range r.List.Rows {
			keys = append(keys, string(row.Key))
			if got := values(row.Object, w.wall()); l.Values && (len(got) != 1 || got[0] != string(row.Key)) {
				w.t.Fatalf("key %s has the values %v, want its own name", row.Key, got)
			}
		}
		pages++
		if r.List.Next == nil {
			return keys, pages
		}
		l.After = r.List.Next
	}
}

// A list is in key order over all partitions, whoever is asked and whatever the page
// size; tombstones, expired values and other buckets are not in it.
func TestListsAreOrderedAndWhole(t *testing.T) {
	w := newWorld(t, "abcde", 7)
	keys := w.manyKeys("strict")
	for _, limit := range []int{1, 7, 100, protocol.MaxListLimit} {
		for _, at := range []string{"a", "e"} {
			got, _ := w.pages(at, step.ListRequest{Limit: limit, Values: true}, "strict")
			if !slices.Equal(got, keys) {
				t.Fatalf("with limit %d at %s got %v, want all keys in order", limit, at, got)
			}
		}
	}
	if got, n := w.pages("b", step.ListRequest{Limit: listed}, "sloppy"); len(got) != 0 || n != 1 {
		t.Errorf("an empty bucket lists %v in %d pages", got, n)
	}
}

func TestLargeValuesEndAPageEarly(t *testing.T) {
	w := newWorld(t, "abc", 4)
	for i := range step.ListPageRows + 3 {
		w.put("a", "strict", fmt.Sprint("k", i), strings.Repeat("x", step.ListPageBytes/8), wOf(protocol.All))
	}
	l := step.ListRequest{Limit: 100, Values: true}
	for _, want := range []int{step.ListPageRows, 3} {
		page := w.do(w.node("a"), &step.Request{Request: protocol.Request{Op: protocol.OpList, Bucket: "strict"}, List: l}).List
		if len(page.Rows) != want {
			t.Fatalf("%d rows after %q, want %d", len(page.Rows), l.After, want)
		}
		l.After = page.Next
	}
}

// prefix, start (inclusive) and after (exclusive) narrow it together.
func TestListsAreNarrowed(t *testing.T) {
	w := newWorld(t, "abcde", 7)
	keys := w.manyKeys("strict")
	for name, c := range map[string]struct {
		l    step.ListRequest
		want func(k string) bool
	}{
		"prefix":         {step.ListRequest{Prefix: []byte("k01")}, func(k string) bool { return strings.HasPrefix(k, "k01") }},
		"start":          {step.ListRequest{Start: []byte("k100")}, func(k string) bool { return k >= "k100" }},
		"after":          {step.ListRequest{After: []byte("k100")}, func(k string) bool { return k > "k100" }},
		"start, between": {step.ListRequest{Start: []byte("k0995")}, func(k string) bool { return k > "k0995" }},
		"all three": {step.ListRequest{Prefix: []byte("k1"), Start: []byte("k105"), After: []byte("k110")},
			func(k string) bool { return k > "k110" }},
		"after before start": {step.ListRequest{Start: []byte("k105"), After: []byte("k101")}, func(k string) bool { return k >= "k105" }},
		"nothing":            {step.ListRequest{Prefix: []byte("z")}, func(string) bool { return false }},
	} {
		var want []string
		for _, k := range keys {
			if c.want(k) {
				want = append(want, k)
			}
		}
		for _, limit := range []int{3, listed} {
			c.l.Limit = limit
			if got, _ := w.pages("d", c.l, "strict"); !slices.Equal(got, want) {
				t.Errorf("%s, limit %d: %v, want %v", name, limit, got, want)
			}
		}
	}
}

// An owner that is down, refuses or is silent is replaced by the next; when none of a
// partition's owners answers, the list says that it is not complete.
func TestListsWithOwnersDown(t *testing.T) {
	w := newWorld(t, "abcde", 5)
	keys := w.manyKeys("strict")
	w.step(w.node("b"), step.Drain{}) // still answers its peers
	w.crash(w.node("c"), false)
	w.start(w.node("c"), false) // not confirmed: refuses
	w.view("", "abce")          // d is known to be down
	w.fate = cut(drop, "a", "e", step.MsgScanReply)
	begin := w.now
	got, _ := w.pages("e", step.ListRequest{Limit: listed}, "strict")
	if !slices.Equal(got, keys) {
		t.Errorf("listed %d keys, want all %d in order", len(got), len(keys))
	}
	if took := w.now - begin; took > 2*listing.ScanTimeout {
		t.Errorf("took %v, want at most two timeouts of a scan", took)
	}
	w.fate = nil
	w.view("", "ae")
	r := w.do(w.node("e"), &step.Request{
		Request: protocol.Request{Op: protocol.OpList, Bucket: "strict"},
		List:    step.ListRequest{Limit: listed},
	})
	if r.Code != protocol.OK || r.List.Complete || len(r.List.Rows) >= len(keys) || len(r.List.Rows) == 0 {
		t.Errorf("partitions b, c and d own alone are missing: %v, complete %v, %d rows", r.Code, r.List.Complete, len(r.List.Rows))
	}
	for _, row := range r.List.Rows {
		p := w.ring.PartitionOf(protocol.Hash("strict", row.Key))
		if p == 1 {
			t.Errorf("%s is of the partition that nobody could read", row.Key)
		}
	}
}

// A connection that is lost while a slice is out moves on at once.
func TestListsGoOnWhenAnOwnerGoesDown(t *testing.T) {
	w := newWorld(t, "abcde", 5)
	keys := w.manyKeys("strict")
	w.fate = cut(drop, "a", "e", step.MsgScanReply)
	c := w.ask(w.node("e"), &step.Request{
		Request: protocol.Request{Op: protocol.OpList, Bucket: "strict"},
		List:    step.ListRequest{Limit: listed},
	})
	w.run(20 * time.Millisecond)
	w.step(w.node("e"), step.PeerDown(sidOf("a")))
	r := w.wait(c)
	if len(r.List.Rows) != len(keys) || !r.List.Complete {
		t.Errorf("got %d rows (complete: %v), want all of them", len(r.List.Rows), r.List.Complete)
	}
	if took := c.ended - c.began; took > 50*time.Millisecond {
		t.Errorf("took %v, want the next owner to be asked at once", took)
	}
}

// When everybody is silent the deadline ends it, and leaves nothing behind.
func TestListsEndAtTheirDeadline(t *testing.T) {
	w := newWorld(t, "abcde", 5)
	w.fate = cut(drop, everybody, everybody)
	c := w.ask(w.node("e"), &step.Request{
		Request: protocol.Request{Op: protocol.OpList, Bucket: "strict", Timeout: 600 * time.Millisecond},
		List:    step.ListRequest{Limit: 10},
	})
	r := w.wait(c)
	w.expect("list", w.show(r), "read_quorum_timeout")
	w.run(5 * time.Second)
	if s := w.node("e").core.Stats(); s.Ops != 0 {
		t.Errorf("%d requests are still in flight after the deadline", s.Ops)
	}
	c = w.ask(w.node("e"), &step.Request{
		Request: protocol.Request{Op: protocol.OpList, Bucket: "strict", Timeout: time.Minute},
		List:    step.ListRequest{Limit: 10},
	})
	if r := w.wait(c); r.Code != protocol.OK || r.List.Complete {
		t.Errorf("with more time: %v, %+v", r.Code, r.List)
	}
}

// A replica whose record is quarantined does not list around it.
func TestListsDoNotSkipCorruptRecords(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.put("a", "strict", "k1", "k1", wOf(3))
	w.put("a", "strict", "k2", "k2", wOf(3))
	w.node("a").disk.corrupt[rowKey{bucket: 3, key: "k1"}] = true
	if got, _ := w.pages("a", step.ListRequest{Limit: 10}, "strict"); len(got) != 2 {
		t.Errorf("listed %v, want both keys", got)
	}
}

// inspect shows every owner and every fallback that keeps something, in all states,
// repairs nothing, and compares with the join of the owners that answered.
func TestInspect(t *testing.T) {
	w := newWorld(t, "abcde", 1)
	look := func(at, key string) string {
		var out []string
		r := w.do(w.node(at), &step.Request{Request: protocol.Request{Op: protocol.OpInspect, Bucket: "sloppy", Key: []byte(key)}})
		if r.Code != protocol.OK {
			t.Fatalf("the inspection failed: %v", r.Code)
		}
		for _, row := range r.Inspect {
			s := string(row.Store[:1]) + ":" + row.State.String()
			if row.InSync {
				s += "="
			}
			if row.Fallback {
				s = "(" + s + ")"
			}
			if row.State == step.Present && (row.Size == 0 || row.Hash == 0 || row.HLC == 0 || len(row.Dots) == 0) {
				t.Errorf("a present copy lacks its size, hash, stamp or dots: %+v", row)
			}
			out = append(out, s)
		}
		return strings.Join(out, " ")
	}
	for _, at := range []string{"a", "e"} {
		w.expect("absent", look(at, "none"), "a:absent= b:absent= c:absent=")
	}
	w.put("a", "sloppy", "k", "v", wOf(3))
	w.expect("present", look("d", "k"), "a:present= b:present= c:present=")
	w.onlyAt("a", "sloppy", "k", "v2", "bcde")
	w.expect("b and c are behind", look("d", "k"), "a:present= b:present c:present")
	w.expect("and stay it", look("d", "k"), "a:present= b:present c:present")
	w.settle("sloppy", "k")
	w.view("", "abde")
	w.del("a", "sloppy", "k", wOf(3))
	w.run(time.Second)
	hint := "(d:tombstone=)"
	if w.keeps("e") != "" {
		hint = "(e:tombstone=)"
	}
	w.expect("deleted, kept for c", look("a", "k"), "a:tombstone= b:tombstone= c:unreachable "+hint)
	w.node("b").disk.corrupt[rowKey{bucket: 2, key: "k"}] = true
	w.expect("b is quarantined", look("e", "k"), "a:tombstone= b:suspect c:unreachable "+hint)
	w.fate = cut(drop, "a", "e")
	begin := w.now
	if got := look("e", "k"); !strings.HasPrefix(got, "a:unreachable b:suspect c:unreachable") {
		t.Errorf("while a is silent got %s, want a and c unreachable and b suspect", got)
	}
	if took := w.now - begin; took != kernel.InspectTimeout {
		t.Errorf("took %v, want the timeout of an inspection", took)
	}
	c := w.ask(w.node("e"), &step.Request{Request: protocol.Request{Op: protocol.OpInspect, Bucket: "sloppy", Key: []byte("k")}})
	w.run(10 * time.Millisecond)
	w.step(w.node("e"), step.PeerDown(sidOf("a")))
	if c.reply == nil {
		t.Error("a connection that is lost did not end the wait")
	}
	w.fate = nil
	w.view("", "abcde")
	if r := w.do(w.node("a"), &step.Request{
		Request: protocol.Request{Op: protocol.OpInspect, Bucket: "lww", Key: []byte("k")},
	}); len(r.Inspect) != 3 || !r.Inspect[0].InSync {
		t.Errorf("in the last-write-wins bucket got %+v, want three rows, the first in sync", r.Inspect)
	}
}

// Stripes sort after nearly all keys. A list that read through them would miss its deadline on the last page.
func TestListsJumpOverStripes(t *testing.T) {
	w := newWorld(t, "abcx", 1)
	keys := []string{"k", "\xff\xfft"}
	for _, key := range keys {
		w.put("a", "strict", key, "v", wOf(protocol.All))
	}
	for i := range 200 {
		w.put("a", "strict", fmt.Sprint(protocol.StripePrefix, "\x01", i), "v", wOf(protocol.All))
	}
	scans := 0
	w.fate = func(_, _ *wnode, m step.Message) fate {
		if m.Kind() == step.MsgScan {
			scans++
		}
		return deliver
	}
	if got, _ := w.pages("x", step.ListRequest{Limit: 3}, "strict"); !slices.Equal(got, keys) || scans != 2 {
		t.Errorf("listed %q in %d scans, want all keys in 2", got, scans)
	}
	scans = 0
	slices.Reverse(keys)
	if got, _ := w.pages("x", step.ListRequest{Limit: 3, Reverse: true}, "strict"); !slices.Equal(got, keys) || scans != 2 {
		t.Errorf("in reverse: %q in %d scans", got, scans)
	}
}

// Whatever its bounds, direction and page size, a list is a part of the sorted keys.
func TestListsAgainstAModel(t *testing.T) {
	eventual, strong := newWorld(t, "abcde", 3), newStrongWorld(t, "abcde", 3)
	strong.active()
	for bucket, w := range map[string]*world{"strict": eventual, "s": strong.world} {
		var keys []string
		for i := range 125 { // all strings of one to three of these bytes
			key := ""
			for ; i > 0; i /= 5 {
				key += []string{"", "\x00", "a", "b", "\xff"}[i%5]
			}
			if key != "" {
				keys = append(keys, key)
			}
		}
		slices.Sort(keys)
		var live []string
		for i, key := range slices.Compact(keys) {
			w.put("a", bucket, key, key)
			if i%7 == 3 {
				w.del("a", bucket, key)
			} else {
				live = append(live, key)
			}
		}
		w.run(time.Second)
		bound := rapid.SliceOfN(rapid.SampledFrom([]byte{0, 'a', 'b', 0xff}), 0, 2)
		rapid.Check(t, func(t *rapid.T) {
			l := step.ListRequest{Start: bound.Draw(t, "start"), End: bound.Draw(t, "end"), Reverse: rapid.Bool().Draw(t, "reverse"),
				Limit: rapid.IntRange(1, 100).Draw(t, "limit"), Values: bucket == "strict" && rapid.Bool().Draw(t, "values")}
			if rapid.Bool().Draw(t, "narrow") {
				l.Prefix = bound.Draw(t, "prefix")
			}
			if after := bound.Draw(t, "after"); len(after) == 2 { // a cursor may lie outside the range
				l.After = after
			}
			want := slices.DeleteFunc(slices.Clone(live), func(k string) bool {
				seen := l.After != nil && (k == string(l.After) || k > string(l.After) == l.Reverse)
				return seen || !strings.HasPrefix(k, string(l.Prefix)) || k < string(l.Start) || len(l.End) > 0 && k >= string(l.End)
			})
			if l.Reverse {
				slices.Reverse(want)
			}
			if got, _ := w.pages("e", l, bucket); !slices.Equal(got, want) {
				t.Fatalf("%s: %q, want %q", bucket, got, want)
			}
		})
	}
}

// A slice that arrives again, while the next one is awaited, is not merged again.
func TestListsIgnoreRepeatedSlices(t *testing.T) {
	w := newWorld(t, "abcx", 1)
	keys := w.manyKeys("strict")
	for _, reverse := range []bool{false, true} {
		var first step.Message
		scans := 0
		w.fate = func(_, _ *wnode, m step.Message) fate {
			if reply, ok := m.(*step.ScanReply); ok {
				scans++
				if scans == 1 { // make it a short slice, so that another is needed
					reply.Last = reply.Rows[1].Key
					reply.Rows = reply.Rows[:2]
					reply.More = true
					first = step.Clone(m)
				} else {
					return drop
				}
			}
			return deliver
		}
		c := w.ask(w.node("x"), &step.Request{
			Request: protocol.Request{Op: protocol.OpList, Bucket: "strict"},
			List:    step.ListRequest{Limit: 4, Reverse: reverse},
		})
		w.run(50 * time.Millisecond)
		w.fate = nil
		again := step.Clone(first)
		w.step(w.node("x"), again)
		var got []string
		for _, row := range w.wait(c).List.Rows {
			got = append(got, string(row.Key))
		}
		if !slices.Equal(got, keys[:4]) {
			t.Errorf("with reverse=%v got %q, want the first four keys once each", reverse, got)
		}
		slices.Reverse(keys)
	}
}

func TestAListOfLargeValuesWaitsOnceForASilentOwner(t *testing.T) {
	w := newWorld(t, "abcde", 64)
	e := w.node("e")
	for e.core.kernel.Turns.Slices(1) > 1 {
		e.core.kernel.Turns.Observe(1 << 30)
	}
	w.silence(w.node("a"))
	w.pages("e", step.ListRequest{Limit: 10, Values: true}, "strict")
}

package core

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/core/internal/listing"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// queueWorld has many tombstones, and then the live key z. Node x owns nothing.
func queueWorld(t *testing.T) *world {
	w := newWorld(t, "abcx", 1)
	for _, n := range w.nodes[:3] {
		for i := range 400 {
			w.keep(n, "strict", fmt.Sprintf("job/%03d", i), nthTombstone(i))
		}
	}
	w.put("a", "strict", "z", "z", wOf(protocol.All))
	return w
}

// Slices arrive until the deadline, but none reaches the live key. Each page then ends with a cursor.
func TestAListAmongDeadKeysAdvancesAtItsDeadline(t *testing.T) {
	w := queueWorld(t)
	list := step.ListRequest{Limit: 1}
	for pages := 1; pages < 20; pages++ {
		answered := false
		w.fate = func(_, _ *wnode, m step.Message) fate {
			if m.Kind() != step.MsgScanReply {
				return deliver
			}
			if answered {
				return drop
			}
			answered = true
			return deliver
		}
		request := protocol.Request{Op: protocol.OpList, Bucket: "strict", Timeout: 250 * time.Millisecond}
		r := w.do(w.node("x"), &step.Request{Request: request, List: list})
		if r.Code != protocol.OK || !r.List.Complete {
			t.Fatalf("page %d: %v, %+v", pages, r.Code, r.List)
		}
		if len(r.List.Rows) > 0 {
			if pages == 1 || string(r.List.Rows[0].Key) != "z" {
				t.Errorf("page %d has %q, want z after some empty pages", pages, r.List.Rows[0].Key)
			}
			return
		}
		list.After = r.List.Next
	}
	t.Error("the listing does not advance")
}

// A page does not go on for ever, however long its deadline is.
func TestAPagePassesABoundedNumberOfDeadKeys(t *testing.T) {
	w := newWorld(t, "abcx", 1)
	scans := 0
	w.fate = func(_, _ *wnode, m step.Message) fate {
		if reply, ok := m.(*step.ScanReply); ok {
			scans++
			reply.Last = fmt.Appendf(nil, "job/%09d", scans)
			reply.More = true
		}
		return deliver
	}
	request := protocol.Request{Op: protocol.OpList, Bucket: "strict", Timeout: time.Minute}
	r := w.do(w.node("x"), &step.Request{Request: request, List: step.ListRequest{Limit: 1}})
	most := 5 + listing.MaxDeadKeys/step.MaxDeadFor(protocol.MaxListLimit)
	if scans > most || r.Code != protocol.OK || string(r.List.Next) != fmt.Sprintf("job/%09d", scans) {
		t.Errorf("got %v and %+v after %d slices, want the cursor of the last of at most %d", r.Code, r.List, scans, most)
	}
}

// A key is listed as soon as all partitions have been read up to it, whatever lies behind it.
func TestALiveKeyDoesNotWaitForTheDeadOnesBehindIt(t *testing.T) {
	w := newWorld(t, "abc", 3)
	for _, n := range w.nodes {
		for i := range 600 {
			w.keep(n, "strict", fmt.Sprintf("job/%03d", i), nthTombstone(i))
		}
	}
	w.put("a", "strict", "first", "first", wOf(protocol.All))
	loads := 0
	w.failsLoad = func(_ *wnode, l *step.Load) bool {
		if _, ok := l.Query.(step.RecordsQuery); ok {
			loads++
		}
		return false
	}
	request := protocol.Request{Op: protocol.OpList, Bucket: "strict"}
	r := w.do(w.node("a"), &step.Request{Request: request, List: step.ListRequest{Limit: 1}})
	if len(r.List.Rows) != 1 || loads != 3 {
		t.Errorf("got %+v after %d slices, want the key after one slice of each partition", r.List, loads)
	}
	for _, reverse := range []bool{false, true} {
		if got, _ := w.pages("a", step.ListRequest{Limit: 2, Reverse: reverse}, "strict"); !slices.Equal(got, []string{"first"}) {
			t.Errorf("reverse %v: listed %q", reverse, got)
		}
	}
}

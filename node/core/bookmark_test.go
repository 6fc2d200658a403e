package core

import (
	"slices"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// R10: between two epochs other stores may have acknowledged writes, which the bookmarked histories lack.
func TestABookmarkOfAnotherEpochIsRefused(t *testing.T) {
	w := newMoveWorld(t)
	changesSince := func(bookmarks []step.Bookmark) *step.Reply {
		return w.do(w.node("a"), &step.Request{
			Request: protocol.Request{Op: protocol.OpScan, Bucket: "strict"},
			Scan:    &step.ScanRequest{Changes: true, Bookmarks: bookmarks},
		})
	}
	bookmarks := changesSince(nil).Slice.Bookmarks
	w.expect("put", w.show(w.put("a", "strict", "k", "v", wOf(protocol.All))), "applied")
	if r := changesSince(bookmarks); r.Slice == nil || len(r.Slice.Rows) == 0 {
		t.Fatalf("in the same epoch, got %v and the slice %+v, want the key", r.Code, r.Slice)
	}

	w.edit(func(s *hashring.State) {
		s.Partitions = slices.Clone(s.Partitions)
		s.Partitions[0].Epoch++
	})
	w.run(time.Second)
	if r := changesSince(bookmarks); r.Code != protocol.Conflict {
		t.Errorf("in the next epoch, got %v and the slice %+v, want a refusal", r.Code, r.Slice)
	}
}

// The backup tries other nodes first, so its retry comes when the suspicion is over.
func TestABackupGetsPastASilentOwner(t *testing.T) {
	w := newWorld(t, "abc", 1)
	a := w.node("a")
	bookmarks := w.do(a, scanOf("strict", step.ScanRequest{Changes: true})).Slice.Bookmarks
	w.silence(w.bySID(bookmarks[1].Store))
	request := step.ScanRequest{Limit: 10, Bookmarks: bookmarks}
	w.expect("the first try", w.show(w.do(a, scanOf("strict", request))), "read_quorum_timeout")
	w.run(time.Minute)
	if r := w.do(a, scanOf("strict", request)); r.Slice == nil {
		t.Errorf("the second try got %v, want a slice from the third owner", r.Code)
	}
}

// silence drops all messages to a node.
func (w *world) silence(n *wnode) {
	w.fate = func(_, to *wnode, _ step.Message) fate {
		if to == n {
			return drop
		}
		return deliver
	}
}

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

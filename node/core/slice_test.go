package core

import (
	"testing"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

func scanOf(bucket string, q step.ScanRequest) *step.Request {
	return &step.Request{Request: protocol.Request{Op: protocol.OpScan, Bucket: bucket}, Scan: &q}
}

// R10: one slice from another owner costs a comparison of the whole partition. A late ack is no reason for that.
func TestABackupKeepsALateOwner(t *testing.T) {
	w := newWorld(t, "abc", 1)
	a := w.node("a")
	bookmarks := w.do(a, scanOf("strict", step.ScanRequest{Changes: true})).Slice.Bookmarks
	other := bookmarks[1].Store // a answers itself first

	a.core.kernel.Peers.Suspect(other)
	if r := w.do(a, scanOf("strict", step.ScanRequest{Changes: true, Bookmarks: bookmarks})); r.Slice == nil {
		t.Errorf("with a late owner: got %v, want its changes", r.Code)
	}

	w.silence(w.bySID(other))
	a.core.kernel.Peers.Suspect(other)
	if r := w.do(a, scanOf("strict", step.ScanRequest{Limit: 10, Bookmarks: bookmarks})); r.Slice == nil {
		t.Errorf("with a silent owner: got %v, want a slice from the third one", r.Code)
	}
}

package core

import (
	"maps"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// A primary that does not know of a restore would give its writes versions that the old cluster has used (R5).
func TestARestoringWriteWaitsForItsIncarnation(t *testing.T) {
	const incarnation = 1000
	w := newStrongWorld(t, "abc", 3)
	w.active()
	restore := func() *step.Reply {
		values := &version.Object{Siblings: []version.Sibling{{}}} // an empty value, whose checksum is 0
		return w.do(w.primary(w.partition("s", "k")), &step.Request{
			Request: protocol.Request{Op: protocol.OpRestore, Bucket: "s"},
			Batch:   &step.RestoreBatch{Incarnation: incarnation, Rows: []step.Row{{Key: []byte("k"), Object: values}}},
		})
	}
	if r := restore(); r.Code != protocol.QuorumUnavailable {
		t.Fatalf("before the ring has the restore got %v, want quorum_unavailable", r.Code)
	}

	s := *w.ring.State
	s.Version, s.Buckets = s.Version+1, maps.Clone(s.Buckets)
	b := s.Buckets["s"]
	b.Restore = hashring.Restore{Incarnation: incarnation, Left: 1}
	b.Incarnation = incarnation
	s.Buckets["s"] = b
	w.ring = hashring.NewRing(&s)
	w.push()
	w.run(100 * time.Millisecond)
	if r := restore(); r.Restored != 1 {
		t.Fatalf("once the primary knows of the restore got %v, want one restored row", r.Code)
	}
	get := &step.Request{Request: protocol.Request{Op: protocol.OpGet, Bucket: "s", Key: []byte("k")}}
	if r := w.do(w.node("a"), get); r.Code != protocol.OK || r.Strong.Version.Incarnation < incarnation {
		t.Fatalf("a read got %v and %+v, want a version of the restore's incarnation", r.Code, r.Strong)
	}
}

package core

import (
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// On an idle shard, the next step may be a heartbeat away. A slice that the pacer grants must not wait for it.
func TestAGrantedSliceIsReadAtOnce(t *testing.T) {
	w := newStrongWorld(t, "abc", 1)
	w.active()
	for range 10 {
		w.run(337 * time.Millisecond)
		began := w.now
		if r := w.do(w.primary(0), &step.Request{
			Request: protocol.Request{Op: protocol.OpScan, Bucket: "s"},
			Scan:    &step.ScanRequest{Limit: 10},
		}); r.Slice == nil || w.now-began > 10*time.Millisecond {
			t.Fatalf("%v after %v, with messages of 1 ms", r.Code, w.now-began)
		}
	}
}

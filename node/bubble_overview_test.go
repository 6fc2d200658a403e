package node

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/quoratedb/quorate/protocol"
)

func TestOverviewCountsBothFrontEndsOfOtherNodes(t *testing.T) {
	inTwoWays(t, 3, func(w *twoWays) {
		w.startAll()
		for _, do := range []way{w.byHTTP, w.byFrames} {
			do(w.nodes[1], protocol.Request{Op: protocol.OpPut, Bucket: "default", Key: []byte("k")})
			do(w.nodes[1], protocol.Request{Op: protocol.OpGet, Bucket: "default", Key: []byte("absent")})
			do(w.nodes[1], protocol.Request{Op: protocol.OpRing})
		}
		req, _ := http.NewRequest("GET", "http://"+w.nodes[0].addr(7400)+"/v1/overview", nil)
		_, body, err := w.send(w.nodes[0], req)
		var got struct {
			Cluster  protocol.ClusterStatus
			Activity map[string]protocol.Activity
		}
		if err != nil || json.Unmarshal(body, &got) != nil || len(got.Activity) != 3 {
			t.Fatalf("want an overview with the activity of 3 nodes; error: %v; body: %s", err, body)
		}
		a, requests := got.Activity[got.Cluster.Nodes[1].SID], uint64(0)
		for _, n := range a.Latency {
			requests += n
		}
		if requests != 4 || fmt.Sprint(a.Codes) != "map[key_not_found:2]" {
			t.Errorf("got %d requests, want 4, with key_not_found twice as the only error; activity: %+v", requests, a)
		}
	})
}

package core

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/core/internal/strongdriver"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// Requests that wait for partitions without a majority hold bounded slots and memory. The oldest fail,
// whether the primary is dead or isolated, and healthy partitions keep serving.
func TestLongWaitsGiveWay(t *testing.T) {
	for _, of := range []struct {
		what        string
		count, size int
	}{{"places", 4, 1}, {"memory", 1000, 1000}} {
		t.Run(of.what, func(t *testing.T) {
			w := newStrongWorld(t, "abcde", 16)
			w.active()
			a := w.node("a")
			a.core.kernel.Config().WaitCount, a.core.kernel.Config().WaitBytes = of.count, 4000
			w.crash(w.node("b"), true)
			w.crash(w.node("c"), true)
			w.view("a", "ade")
			dead := func(key string) bool {
				gone := 0
				for _, s := range w.ring.Partitions[w.partition("s", key)].Replicas {
					if n := w.bySID(s); n.name == "b" || n.name == "c" {
						gone++
					}
				}
				return gone == 2
			}
			waits := func(r *step.Request) { r.Timeout = protocol.MaxDeadline }
			var calls []*call
			alone, live := 0, ""
			for i := 0; len(calls) < 40; i++ {
				key := fmt.Sprint("k", i)
				switch {
				case !dead(key):
					live = key
					continue
				case w.primary(w.partition("s", key)) == a:
					alone++
				}
				calls = append(calls, w.startPut("a", "s", key, string(make([]byte, of.size)), waits), w.startGet("a", "s", key, waits))
			}
			if alone == 0 || live == "" {
				t.Fatal("this world shows nothing: ", alone, live)
			}
			w.run(strongdriver.YieldAfter + 2*kernel.TickEvery)
			left, bytes := 0, 0
			for _, c := range calls {
				switch {
				case c.reply == nil:
					left++
					bytes += len(c.req.Value)
				case c.reply.Code != protocol.PrimaryUnavailable && c.reply.Code != protocol.WriteQuorumTimeout &&
					c.reply.Code != protocol.ReadQuorumTimeout:
					t.Errorf("got the reply %+v, want an unavailable primary or a quorum timeout", c.reply)
				}
			}
			if left == 0 || of.what == "places" && left > of.count || bytes > 4000 {
				t.Errorf("%d requests wait, with %d bytes", left, bytes)
			}
			w.expect("a partition with its majority", strongShow(w.put("a", "s", live, "v", func(r *step.Request) {
				r.Timeout = 10 * time.Second
			})), "applied")
			w.run(protocol.MaxDeadline)
			if pending := a.core.Pending(); strings.Contains(pending, "clients of strong buckets") {
				t.Errorf("after all deadlines: %s", pending)
			}
		})
	}
}

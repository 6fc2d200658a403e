package node

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

// A primary is cut off for a moment, so the writes of one key pile up. Every port then reports the
// throttle, and the writes within the limit succeed.
func TestBubbleOneKeyIsThrottled(t *testing.T) {
	inTwoWays(t, 3, func(w *twoWays) {
		n := w.nodes[0]
		conf := n.conf
		n.conf = func(c *Config) { conf(c); c.MaxInFlight = 4 * minKeyWrites }
		w.startAll()
		w.strongBucket("s")
		add := protocol.Request{Op: protocol.OpIncrement, Bucket: "s", Key: n.led("hot"), Delta: 1, Timeout: 10 * time.Second}
		other := add
		other.Key = n.led("other")
		w.byFrames(n, other) // opens the connection
		w.split(n)
		var writers sync.WaitGroup
		for _, q := range append(slices.Repeat([]protocol.Request{add}, minKeyWrites), other) {
			writers.Go(func() {
				if r := w.byFrames(n, q); r.Outcome != protocol.Applied {
					t.Errorf("a write within the limit: %+v", r)
				}
			})
		}
		const stood = 200 * time.Millisecond
		began := time.Now()
		w.within(time.Second, "the queue has stood for a while", func() bool { return time.Since(began) >= stood })
		for _, do := range []way{w.byFrames, w.byHTTP} {
			if r := do(n, add); r.Status != 429 || r.Code != "hot_key_throttled" || r.Outcome != protocol.NotApplied ||
				r.RetryAfter < stood/2 || r.RetryAfter > 2*stood {
				t.Errorf("one write too many: %+v", r)
			}
		}
		_, body := n.ask("POST", "/v1/kv/s:batch", `{"operations":[{"op":"put","key":"`+string(add.Key)+`","value":""}]}`)
		if !strings.Contains(body, `"hot_key_throttled"`) || !strings.Contains(body, `"retry_after_ms"`) {
			t.Errorf("in a batch: %s", body)
		}
		w.net.heal()
		writers.Wait()
	})
}

package node

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	_ "testing/synctest" // sleeps are virtual
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/internal/distance"
)

// Four nodes at the greatest distance form a cluster, serve the requests that take the most round trips, keep
// their primaries, and fail over.
func TestBubbleFarApart(t *testing.T) {
	inBubble(t, 4, func(b *bubble) {
		b.net.apart = distance.Limit / 2
		redis := newRedisRig(b)
		b.startAll()
		first := b.nodes[0]
		first.succeeds("POST", "/v1/buckets", `{"name":"s","mode":"strong"}`)
		b.within(20*time.Second, "every partition has an active primary", func() bool { return first.strongEpochs() != nil })
		epochs := first.strongEpochs()

		for _, n := range b.nodes {
			n.succeeds("PUT", "/v1/kv/s/k", "v")
			n.succeeds("GET", "/v1/kv/s/k?consistency=replica", "")
			n.succeeds("POST", "/v1/counter/default/striped", `{"delta":1,"stripes":64}`)
		}
		first.succeeds("DELETE", "/v1/kv/default/striped", "")
		first.writesAFullBatch()
		first.hearsFromAllNodes()
		redis.play(first, "EXISTS "+strings.Join(numbered("missing", 1000), " ")+" => :0")
		b.servesAFarClient()
		if now := first.strongEpochs(); fmt.Sprint(now) != fmt.Sprint(epochs) {
			b.t.Errorf("healthy primaries were replaced: the epochs went from %v to %v", epochs, now)
		}

		lost, survivor := b.primaryOf("s", "k")
		lost.kill()
		b.within(15*time.Second, "a write after the failover", func() bool {
			status, _ := survivor.ask("PUT", "/v1/kv/s/k", "v2")
			return status == http.StatusNoContent
		})
	})
}

// succeeds makes one request, which must get a 2xx status, and returns the body.
func (n *bubbleNode) succeeds(method, path, body string) string {
	n.b.t.Helper()
	status, got := n.ask(method, path, body)
	if status/100 != 2 {
		n.b.t.Fatalf("%s %s at %s: got status %d, want 2xx; body: %s", method, path, n.name, status, got)
	}
	return got
}

// strongEpochs returns the epoch of each partition, or nil unless all are active.
func (n *bubbleNode) strongEpochs() (epochs []uint64) {
	for _, p := range n.node.ring.Load().Partitions {
		if p.Strong == nil || !p.Strong.Activated {
			return nil
		}
		epochs = append(epochs, p.Strong.Epoch)
	}
	return epochs
}

// primaryOf returns the primary of a key, and some other node.
func (b *bubble) primaryOf(bucket, key string) (primary, other *bubbleNode) {
	ring := b.nodes[0].node.ring.Load()
	for _, n := range b.nodes {
		if n.node.self == ring.StrongPrimary(ring.Locate(bucket, []byte(key))) {
			primary = n
		} else {
			other = n
		}
	}
	return primary, other
}

func (n *bubbleNode) writesAFullBatch() {
	var operations []string
	for _, key := range numbered("batch", 1000) {
		operations = append(operations, `{"op":"put","key":"`+key+`","value":"dg=="}`)
	}
	got := n.succeeds("POST", "/v1/kv/default:batch", `{"operations":[`+strings.Join(operations, ",")+`]}`)
	if written := strings.Count(got, `"status":204`); written != len(operations) {
		n.b.t.Errorf("a batch wrote %d of %d keys", written, len(operations))
	}
}

func (n *bubbleNode) hearsFromAllNodes() {
	for _, probed := range n.node.status.Cluster(n.b.t.Context()).Nodes {
		if probed.Version == "" { // only a node's own report has it
			n.b.t.Errorf("the status of %s, a healthy node, did not arrive in time", probed.Name)
		}
	}
	var ring client.Ring
	must(n.b.t, json.Unmarshal([]byte(n.succeeds("GET", "/v1/cluster/ring", "")), &ring))
	if want := distance.Limit.Milliseconds(); ring.RoundTripMS != want {
		n.b.t.Errorf("the ring shows a round trip of %d ms, want %d", ring.RoundTripMS, want)
	}
}

// servesAFarClient checks that a Go client in yet another site needs no second attempt.
func (b *bubble) servesAFarClient() {
	site := b.net.plug("10.0.0.50")
	c, err := client.New(client.Config{Endpoints: []string{b.nodes[0].addr(7400)},
		Dial: func(ctx context.Context, _, addr string) (net.Conn, error) { return site.dial(ctx, addr) }})
	must(b.t, err)
	defer c.Close()
	must(b.t, c.Ready(b.t.Context()))
	for _, key := range numbered("counter", 4) {
		_, err := c.Bucket("default").Increment(b.t.Context(), key, 1, client.Stripes(8))
		must(b.t, err)
	}
	if stats := c.Stats(); stats.Retries != 0 {
		b.t.Errorf("the client retried healthy nodes: %+v", stats)
	}
}

package node

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	_ "testing/synctest" // sleeps are virtual
	"time"
)

func (n *bubbleNode) passes(probe string) bool {
	status, _ := n.ask("GET", probe, "")
	return status == http.StatusOK
}

// /readyz?quorum and PING follow one rule, and the other signs of health agree with it.
func TestBubbleHealthChecksNeedAQuorum(t *testing.T) {
	inBubble(t, 3, func(b *bubble) {
		r := newRedisRig(b)
		b.startAll()
		(&twoWays{bubble: b}).strongBucket("s")
		n1 := b.nodes[0]
		n2 := b.nodes[1]
		n3 := b.nodes[2]
		if status, body := n1.ask("POST", "/v1/buckets", `{"name":"lww","conflict":"lww"}`); status != http.StatusCreated {
			t.Fatalf("creating the bucket: got status %d, want 201; body: %s", status, body)
		}
		for i := range 10 {
			n1.ask("PUT", fmt.Sprint("/v1/kv/s/k", i), "v")
		}
		b.within(5*time.Second, "strong keys are counted", func() bool {
			nodes, _ := n1.cluster()
			return nodes["n1"].Keys == 10 && nodes["n3"].Keys == 10
		})
		want := func(when string, healthy bool) {
			t.Helper()
			pong := len(r.dial(n1).Play("PING => +PONG")) == 0
			if quorum := n1.passes("/readyz?quorum"); quorum != healthy || pong != healthy || !n1.ready() {
				t.Errorf("%s: /readyz?quorum passes: %v, PING: %v, want %v; /readyz: %v", when, quorum, pong, healthy, n1.ready())
			}
		}

		b.split(n1)
		time.Sleep(8 * time.Second)
		want("cut off", false)
		r.play(n1, "SELECT 1 => +OK\nPING => +PONG")
		if !n2.passes("/readyz?quorum") || n1.passes("/readyz?sync") {
			t.Error("the majority must keep its quorum, and n1 cannot be in sync")
		}
		if _, body := n1.ask("GET", "/v1/kv/s", ""); strings.Contains(body, `"complete":true`) {
			t.Errorf("a listing at the node that is cut off: %s", body)
		}
		b.net.heal()
		b.within(time.Minute, "n1 is in sync", func() bool { return n1.passes("/readyz?sync") })
		want("reconnected", true)

		b.net.mu.Lock()
		b.net.slow = 300 * time.Millisecond
		b.net.mu.Unlock()
		n3.kill()
		for range 5 {
			time.Sleep(2 * time.Second)
			want("one node is down and the other far away", true)
		}
		n2.kill()
		time.Sleep(8 * time.Second)
		want("two nodes are down", false)
		if got := n1.scrape()["quorate_strong_partitions_inactive"]; got != 8 {
			t.Errorf("%v strong partitions count as inactive, want all 8", got)
		}
	})
}

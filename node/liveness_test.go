package node

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	_ "testing/synctest" // sleeps are virtual
	"time"

	"github.com/quoratedb/quorate/node/peer"
	"github.com/quoratedb/quorate/protocol"
)

// cluster returns the node's cluster status.
func (n *bubbleNode) cluster() (nodes map[string]protocol.NodeStatus, health protocol.PartitionHealth) {
	n.b.t.Helper()
	status, body := n.ask("GET", "/v1/cluster", "")
	var doc protocol.ClusterStatus
	if err := json.Unmarshal([]byte(body), &doc); err != nil || status != http.StatusOK {
		n.b.t.Fatalf("GET /v1/cluster: got %d %s, want 200 and JSON; decoding error: %v", status, body, err)
	}
	nodes = map[string]protocol.NodeStatus{}
	for _, x := range doc.Nodes {
		nodes[x.Name] = x
	}
	return nodes, doc.Partitions
}

// Every node reports a dead node as down or stopped, with the time, even if it did not see it go.
func TestBubbleDownSince(t *testing.T) {
	inBubble(t, 4, func(b *bubble) {
		b.startAll()
		// One of the two is a non-voter, because the Raft group must survive to register a start.
		standing, _ := b.nodes[0].cluster()
		slices.SortFunc(b.nodes, func(x, y *bubbleNode) int {
			return cmp.Compare(fmt.Sprint(!standing[x.name].Voter), fmt.Sprint(!standing[y.name].Voter))
		})
		stopped := b.nodes[2]
		killed := b.nodes[3]
		late := b.nodes[1]
		at := map[string]time.Time{stopped.name: time.Now()}
		stopped.stop()
		for votes := true; votes; { // until another node has its vote in the Raft group
			time.Sleep(time.Minute)
			nodes, _ := late.cluster()
			votes = nodes[stopped.name].Voter
			if time.Since(at[stopped.name]) > time.Hour {
				t.Fatal("the stopped node keeps its vote")
			}
		}
		at[killed.name] = time.Now()
		killed.kill()
		// Gossip forgets both after an hour. Each virtual hour of heartbeats takes over a minute under the race detector.
		time.Sleep(time.Hour + 2*time.Minute)
		late.stop()
		late.start()
		b.within(30*time.Second, "registered again", func() bool {
			nodes, _ := late.cluster()
			return late.ready() && nodes[late.name].State == protocol.NodeUp
		})
		for _, via := range b.nodes[:2] {
			nodes, health := via.cluster()
			for name, want := range map[string]protocol.NodeState{stopped.name: protocol.NodeStopped, killed.name: protocol.NodeDown} {
				x := nodes[name]
				if x.State != want || x.DownSince == nil || x.DownSince.Sub(at[name]).Abs() > 30*time.Second {
					t.Errorf("%s says that %s is %s since %v; it went at %v", via.name, name, x.State, x.DownSince, at[name])
				}
			}
			if nodes[via.name].State != protocol.NodeUp || nodes[via.name].DownSince != nil || health.OK == health.Total {
				t.Errorf("the node reports itself as %+v and the partitions as %+v; want itself up and some partitions not OK",
					nodes[via.name], health)
			}
		}
	})
}

// A node that its peers refuse serves nothing, is not ready, is shown as refused, and degrades its
// partitions.
func TestBubbleRefused(t *testing.T) {
	inBubble(t, 3, func(b *bubble) {
		b.startAll()
		odd := b.nodes[2]
		id := odd.node.store.Identity()
		odd.stop()
		for _, nd := range b.nodes[:2] { // they have seen a later start of its store
			later := peer.Hello{Cluster: id.Cluster, SID: id.SID, Boot: 99}
			_, err := nd.node.control(b.t.Context(), later, "cluster", fmt.Appendf(nil, `{"v":1,"boot":99,"starts":[%d]}`, id.Nonce()))
			must(b.t, err)
		}
		odd.start()
		time.Sleep(2 * readyWait)
		if status, body := odd.ask("GET", "/readyz", ""); status != http.StatusServiceUnavailable || !strings.Contains(body, "refuse") {
			t.Errorf("readyz: got %d %s, want 503 saying that the node is refused", status, body)
		}
		if _, body := odd.ask("GET", "/metrics", ""); !strings.Contains(body, "\nquorate_ready 0\n") {
			t.Error("the metric says that it is ready")
		}
		if status, body := odd.ask("PUT", "/keys/k", "v"); status < 500 {
			t.Errorf("it serves: %d %s", status, body)
		}
		for _, via := range b.nodes {
			nodes, health := via.cluster()
			if x := nodes[odd.name]; x.State != protocol.NodeRefused || !strings.Contains(x.Note, "99") {
				t.Errorf("%s reports the odd node as %+v, want it refused with a note that mentions 99", via.name, x)
			}
			if health.OK != 0 {
				t.Errorf("%s reports the partitions as %+v, want none OK", via.name, health)
			}
		}
	})
}

// A wiped node is building, and its partitions are degraded, until it is full.
func TestBubbleBuildingIsNotOK(t *testing.T) {
	inBubble(t, 3, func(b *bubble) {
		for _, nd := range b.nodes {
			nd.conf = func(c *Config) { c.TestingRepairOff = true } // nothing is filled
		}
		b.startAll()
		wiped := b.nodes[2]
		old := wiped.node.self
		wiped.kill()
		if err := os.RemoveAll(wiped.dir); err != nil {
			t.Fatal(err)
		}
		wiped.start()
		b.within(time.Minute, "the new store has the place", func() bool {
			sid, _ := b.nodes[0].node.ring.Load().Successor(old)
			return sid == wiped.node.self && wiped.ready()
		})
		for _, via := range b.nodes {
			nodes, health := via.cluster()
			if x := nodes[wiped.name]; x.State != protocol.NodeBuilding || health.OK != 0 || health.Degraded != health.Total {
				t.Errorf("%s reports the wiped node as %+v and the partitions as %+v; want it building and all of them degraded",
					via.name, x, health)
			}
		}
		if status, body := wiped.ask("GET", "/readyz?verbose",
			""); status != http.StatusOK || !strings.Contains(body, "building: 8 of its 8") {
			t.Errorf("readyz: got %d %s, want 200 saying that 8 of 8 are building", status, body)
		}
	})
}

// Missed writes are shown even without a fallback store to keep hints, as in the common cluster of three
// nodes.
func TestBubbleMissedIsShown(t *testing.T) {
	inBubble(t, 3, func(b *bubble) {
		b.startAll()
		b.nodes[2].kill()
		b.within(time.Minute, "found dead", func() bool {
			nodes, _ := b.nodes[0].cluster()
			return nodes[b.nodes[2].name].State == protocol.NodeDown
		})
		for i := range 50 {
			via := b.nodes[i%2]
			if status, body := via.ask("PUT", fmt.Sprint("/keys/k", i), "v"); status != http.StatusNoContent {
				t.Fatalf("a put with one node down got %d %s, want 204", status, body)
			}
		}
		b.within(time.Minute, "marks are shown", func() bool {
			var doc protocol.ClusterStatus
			_, body := b.nodes[0].ask("GET", "/v1/cluster", "")
			if err := json.Unmarshal([]byte(body), &doc); err != nil {
				t.Fatal(err)
			}
			return doc.Hints.DirtyPartitions == doc.Partitions.Total // each once, though two nodes have marked some
		})
	})
}

// A node that advertises a wrong address still connects outwards, and the cluster status reports it.
func TestBubbleWrongAddressIsShown(t *testing.T) {
	inBubble(t, 3, func(b *bubble) {
		b.startAll()
		wrong := b.nodes[2]
		wrong.stop()
		wrong.conf = func(c *Config) { c.Advertise = "10.0.0.99" }
		wrong.start()
		b.within(time.Minute, "told", func() bool {
			nodes, _ := b.nodes[0].cluster()
			return nodes[wrong.name].State == protocol.NodeUp && strings.Contains(nodes[wrong.name].Note, "cannot reach it at 10.0.0.99:")
		})
	})
}

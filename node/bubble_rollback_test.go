package node

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/client"
)

// versionOfPut writes a key of a strong bucket, once its partition is served, and returns the version.
func (n *bubbleNode) versionOfPut(path, value string) (v client.Version) {
	n.b.t.Helper()
	n.b.within(time.Minute, "PUT "+path, func() bool {
		req, _ := http.NewRequest("PUT", "http://"+n.addr(7400)+"/v1/kv/"+path, strings.NewReader(value))
		res, err := n.b.client.Do(req)
		if err != nil {
			return false
		}
		defer res.Body.Close()
		v, _ = client.ETag(res.Header.Get("ETag")).Version()
		return res.StatusCode == http.StatusNoContent
	})
	return v
}

func (n *bubbleNode) answers(want int, method, path, body string) {
	n.b.t.Helper()
	if status, got := n.ask(method, path, body); status != want {
		n.b.t.Fatalf("%s %s: got %d %s, want %d", method, path, status, got, want)
	}
}

func (b *bubble) stopAll() {
	for _, n := range b.nodes {
		n.stop()
	}
}

// All directories are copied while the nodes are stopped, and put back later.
func TestBubbleRollbackOfAllNodes(t *testing.T) {
	inBubble(t, 3, func(b *bubble) {
		b.startAll()
		n := b.nodes[0]
		n.answers(201, "POST", "/v1/buckets", `{"name":"s","mode":"strong"}`)
		n.versionOfPut("s/k", "first")
		b.stopAll()
		for _, n := range b.nodes {
			if err := os.CopyFS(n.dir+".copy", os.DirFS(n.dir)); err != nil {
				t.Fatal(err)
			}
		}

		b.startAll()
		lost := n.versionOfPut("s/k", "lost")
		n.put("k", "lost", "?w=3")
		strong, eventual := n.watch("s?initial", ""), n.watch("default?initial", "")
		strong.expect(`put {"key":"k"`, "synced")
		eventual.expect(`put {"key":"k"`, "synced")
		b.stopAll()

		for _, n := range b.nodes {
			n.dir += ".copy"
		}
		b.startAll()
		if later := n.versionOfPut("s/k", "later"); later.Compare(lost) <= 0 {
			t.Errorf("version %v follows %v", later, lost)
		}
		n.watch("s?initial", strong.cursor).expect("reset", `put {"key":"k",.*"value":"bGF0ZXI="`, "synced")
		n.watch("default?initial", eventual.cursor).expect("reset", "synced")
	})
}

// With tags, a key lies in another partition, whose log may be shorter.
func TestBubbleVersionsGrowInABucketThatIsCreatedAgain(t *testing.T) {
	inBubble(t, 1, func(b *bubble) {
		b.startAll()
		n := b.nodes[0]
		var newest client.Version
		for _, tags := range []bool{false, true, false} {
			n.answers(201, "POST", "/v1/buckets", fmt.Sprintf(`{"name":"s","mode":"strong","tags":%t}`, tags))
			for range 5 {
				v := n.versionOfPut("s/%7Balice%7D/lock", "holder")
				if v.Compare(newest) <= 0 {
					t.Errorf("with tags %t, version %v follows %v", tags, v, newest)
				}
				newest = v
			}
			n.answers(204, "DELETE", "/v1/buckets/s", "")
		}
	})
}

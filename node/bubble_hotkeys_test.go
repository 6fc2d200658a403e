package node

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

// hotKeysView is the part of /v1/hotkeys that the test reads.
type hotKeysView struct {
	Keys []struct {
		Key, State string
		Share      float64
		HotAt      []string `json:"hot_at"`
	}
	Clients []struct {
		Host  string
		Share float64
	}
	Buckets []struct {
		Bucket string
		Share  float64
	}
	Nodes []struct{ Answered bool }
}

// A key's life, through every port: it gets hot, any node shows it, and it cools.
func TestBubbleHotKeyIsSeen(t *testing.T) {
	inTwoWays(t, 3, func(w *twoWays) {
		for _, n := range w.nodes {
			frames := n.conf
			n.conf = func(c *Config) { frames(c); c.HotKeyRate = 4 }
		}
		w.startAll()
		a := w.nodes[0]
		b := w.nodes[1]
		c := w.nodes[2]
		look := func() (v hotKeysView) {
			status, body := a.ask("GET", "/v1/hotkeys", "")
			if err := json.Unmarshal([]byte(body), &v); err != nil || status != 200 {
				w.t.Fatalf("GET /v1/hotkeys: got %d %s, want 200 and JSON", status, body)
			}
			return v
		}
		metrics := func(want ...string) {
			_, page := b.ask("GET", "/metrics", "")
			for _, line := range want {
				if !strings.Contains(page, "\n"+line+"\n") || strings.Contains(page, "celebrity") {
					w.t.Errorf("the metrics lack %q, or name the key", line)
				}
			}
		}
		w.within(time.Minute, "the key is hot at all nodes", func() bool {
			for range 5 {
				a.put("celebrity", "v", "")
				b.ask("POST", "/v1/kv/default:get", `{"keys":["celebrity"]}`)
				w.byFrames(c, protocol.Request{Op: protocol.OpGet, Bucket: "default", Key: []byte("celebrity")})
			}
			v := look()
			return len(v.Keys) == 1 && len(v.Keys[0].HotAt) == 3 && fmt.Sprint(v.Buckets) == "[{default 1}]"
		})
		if v := look(); v.Keys[0].Key != "celebrity" || v.Keys[0].Share != 1 || fmt.Sprint(v.Clients) != "[{"+clientIP+" 1}]" {
			w.t.Errorf("got %+v, want the key celebrity with share 1, and all requests from %s", v, clientIP)
		}
		metrics("quorate_hot_keys 1", "quorate_hot_keys_cooled_total 0")
		c.kill()
		w.within(time.Minute, "the key has cooled", func() bool { return look().Keys[0].State == "cooled" })
		if v := look(); fmt.Sprint(v.Nodes) != "[{true} {true} {false}]" {
			w.t.Errorf("got %+v, want true for the two live nodes and false for the killed one", v)
		}
		metrics("quorate_hot_keys 0", "quorate_hot_keys_cooled_total 1")
	})
}

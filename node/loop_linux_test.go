package node

import (
	"net/http"
	"testing"
)

// A request that blocks as a fiber is still answered, thanks to the watchdog. But each one stops the whole node.
func TestNoRequestStallsTheLoop(t *testing.T) {
	defer http.DefaultClient.CloseIdleConnections()
	n := startNode(t, t.TempDir())
	defer stopNode(t, n)
	const keys, repeats = "/v1/kv/default/", 20
	for _, c := range []struct {
		method, path string
		body         []byte
		status       int
	}{
		{"PUT", keys + "small", []byte("v"), 204},
		{"PUT", keys + "large", make([]byte, 32<<10), 204},
		{"GET", keys + "large", nil, 200},
		{"DELETE", keys + "large", nil, 204},
		{"GET", "/v1/kv/unknown/k", nil, 404},
		{"POST", "/v1/counter/default/striped", []byte(`{"delta":1,"stripes":4}`), 200},
		{"GET", keys + "striped", nil, 200},
		{"DELETE", keys + "striped", nil, 204},
	} {
		smooth := false // a busy machine causes stalls too, but not every time
		for i := 0; i < repeats && !smooth; i++ {
			for range 3 { // the loop adopts the connection
				ask(t, n, "GET", keys+"small", nil)
			}
			before := n.loop.Stalls()
			if status, body := ask(t, n, c.method, c.path, c.body); status != c.status {
				t.Fatalf("%s %s: got %d %.200s, want %d", c.method, c.path, status, body, c.status)
			}
			smooth = n.loop.Stalls() == before
		}
		if !smooth {
			t.Errorf("%s %s has stalled the loop %d times in a row", c.method, c.path, repeats)
		}
	}
}

package client

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/quoratedb/quorate/protocol"
)

// A new connection begins at the last cursor. The loop sees neither the older versions that this repeats, nor an
// event that was cut off.
func TestWatchContinuesAtItsCursor(t *testing.T) {
	put := func(index int) string {
		return fmt.Sprintf("event: put\ndata: {\"key\":\"k\",\"etag\":\"%d\",\"partition\":3,\"index\":%d}\n\n", index, index)
	}
	connections := []struct{ cursor, events string }{
		{"", "event: synced\nid: c1\ndata: {}\n\n" + put(5) + put(6) + put(7) + strings.TrimSuffix(put(8), "\n")},
		{"c1", put(5) + put(6) + put(7) + put(8) + "event: new\ndata: {}\n\nevent: synced\nid: c2\ndata: {}\n\n" +
			"event: end\nid: c3\ndata: {\"status\":503,\"code\":\"draining\",\"retryable\":true}\n\n"},
		{"c3", "event: reset\nid: \ndata: {}\n\n"},
		{"", put(2) + "event: synced\nid: c4\ndata: {}\n\nevent: end\ndata: {\"status\":401,\"code\":\"unauthenticated\"}\n\n"},
	}
	var n atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/watch/b" {
			return
		}
		i := int(n.Add(1)) - 1
		if i >= len(connections) {
			http.Error(w, `{"code":"unauthenticated"}`, http.StatusUnauthorized)
			return
		}
		c := connections[i]
		if got := r.Header.Get("Last-Event-ID"); got != c.cursor {
			t.Errorf("cursor %q, want %q", got, c.cursor)
		}
		fmt.Fprint(w, c.events)
	}))
	defer server.Close()
	c, err := New(Config{Endpoints: []string{server.URL}, NoOwnerRouting: true, Timeout: protocol.MaxDeadline})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var got []string
	for e, failed := range c.Bucket("b").Watch(t.Context(), WatchOptions{}) {
		got, err = append(got, string(e.Kind)+string(e.ETag)), failed
	}
	want := []string{"synced", "put5", "put6", "put7", "progress", "put7", "put8", "progress", "reset", "progress",
		"put2", "synced", "progress", "progress", "progress", ""}
	if !slices.Equal(got, want) || !errors.Is(err, ErrUnauthenticated) {
		t.Errorf("%v and %v, want %v", got, err, want)
	}
}

// watchServer serves the nth request for a watch, counted from 1.
func watchServer(t *testing.T, serve func(n int, w http.ResponseWriter, r *http.Request)) *Client {
	var n atomic.Int32
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/watch/b" {
			serve(int(n.Add(1)), w, r)
		}
	}))
	t.Cleanup(server.Close)
	trusting := server.Client().Transport.(*http.Transport).TLSClientConfig
	c, err := New(Config{
		Endpoints:      []string{server.URL},
		TLS:            trusting,
		NoOwnerRouting: true,
		MaxAttempts:    1,
		Timeout:        protocol.MaxDeadline,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func TestWatchOutlastsErrorsThatPass(t *testing.T) {
	c := watchServer(t, func(n int, w http.ResponseWriter, _ *http.Request) {
		switch n {
		case 1:
			http.Error(w, `{"code":"quorum_unavailable","retryable":true}`, http.StatusServiceUnavailable)
		case 2:
			fmt.Fprint(w, "event: synced\nid: c1\ndata: {}\n\n")
		case 3, 4, 5:
			http.Error(w, "404 page not found", http.StatusNotFound) // from a proxy that restarts
		case 6:
			http.Error(w, `{"code":"bucket_not_found"}`, http.StatusNotFound) // from a node with an old ring
		default:
			fmt.Fprint(w, "event: put\ndata: {\"key\":\"k\"}\n\n")
		}
	})
	failures := 0
	for e, err := range c.Bucket("b").Watch(t.Context(), WatchOptions{}) {
		if err != nil {
			t.Fatal(err)
		}
		if e.Disconnected != nil && e.Unavailable > 0 {
			failures++
		}
		if e.Kind == EventPut {
			break
		}
	}
	if failures != 6 {
		t.Errorf("%d failures were reported, want 6", failures)
	}
}

// The old stream stays open and valid, so only the client can make the change.
func TestWatchChangesToANewToken(t *testing.T) {
	secret := protocol.NewSecret([32]byte{1})
	c := watchServer(t, func(_ int, w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") == "Bearer "+secret && r.Header.Get("Last-Event-ID") == "c1" {
			fmt.Fprint(w, "event: put\ndata: {\"key\":\"new\"}\n\n")
			return
		}
		fmt.Fprint(w, "event: synced\nid: c1\ndata: {}\n\nevent: put\ndata: {\"key\":\"old\"}\n\n")
	})
	for e, err := range c.Bucket("b").Watch(t.Context(), WatchOptions{}) {
		if err != nil || e.Kind != EventSynced {
			if e.Key != "new" {
				t.Errorf("got %+v and %v, want the event for the new token", e, err)
			}
			break
		}
		if err := c.SetToken(secret); err != nil {
			t.Fatal(err)
		}
	}
}

func TestWatchExplainsAProxysRefusalOfItsCursor(t *testing.T) {
	c := watchServer(t, func(_ int, w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "<html>Request Header Or Cookie Too Large</html>", http.StatusBadRequest)
	})
	for _, err := range c.Bucket("b").Watch(t.Context(), WatchOptions{Cursor: strings.Repeat("c", 9000)}) {
		if err == nil || !strings.Contains(err.Error(), "large_client_header_buffers") {
			t.Fatalf("got %v, want an error that names the setting", err)
		}
	}
}

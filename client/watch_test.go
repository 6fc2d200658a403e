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
		c := connections[min(int(n.Add(1)), len(connections))-1]
		if got := r.Header.Get("Last-Event-ID"); got != c.cursor {
			t.Errorf("cursor %q, want %q", got, c.cursor)
		}
		fmt.Fprint(w, c.events)
	}))
	defer server.Close()
	c, err := New(Config{Endpoints: []string{server.URL}, NoOwnerRouting: true, Timeout: maxNodeTimeout})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var got []string
	for e, failed := range c.Bucket("b").Watch(t.Context(), WatchOptions{}) {
		got, err = append(got, string(e.Kind)+string(e.ETag)), failed
	}
	want := []string{"synced", "put5", "put6", "put7", "put7", "put8", "progress", "reset", "put2", "synced", ""}
	if !slices.Equal(got, want) || !errors.Is(err, ErrUnauthenticated) {
		t.Errorf("%v and %v, want %v", got, err, want)
	}
}

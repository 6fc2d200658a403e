package rest

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestOrderOfFailedNodes(t *testing.T) {
	start := time.Unix(1000, 0)
	at := func(seconds int) time.Time { return start.Add(time.Duration(seconds) * time.Second) }
	var failed FailedNodes
	want := func(seconds int, order, why string) {
		t.Helper()
		if got := strings.Join(failed.order([]string{"a", "b", "c"}, at(seconds)), ""); got != order {
			t.Errorf("%s: the order is %s, want %s", why, got, order)
		}
	}
	failed.record("a", &Lost{Err: io.EOF}, at(0), at(6))
	want(6, "bca", "a was silent for six seconds")
	failed.record("b", &Unreachable{Err: io.EOF}, at(6), at(6))
	want(6, "cba", "b refused the connection at once")
	want(8, "bca", "a quick failure is soon forgotten")
	failed.record("b", &Problem{Status: http.StatusNotFound, Code: "key_not_found"}, at(8), at(9))
	want(9, "bca", "a definite answer is no failure")
	want(200, "abc", "a gets another chance")
	failed.record("a", &Problem{Retryable: true}, at(200), at(205))
	want(205, "bca", "a reached no quorum")
	failed.record("a", nil, at(205), at(205))
	want(205, "abc", "a has answered")
}

// A node that fails half way through a command is asked once more, and not again for each request.
func TestAFailedNodeIsAskedLast(t *testing.T) {
	const timeout = 200 * time.Millisecond
	slowly := func(then http.HandlerFunc) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			<-time.After(timeout)
			then(w, r)
		}
	}
	for name, failure := range map[string]http.HandlerFunc{
		"frozen":                  func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"cut off from its peers":  slowly(answer(503, "quorum_unavailable", NotApplied)),
		"a proxy without a route": slowly(http.NotFound),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var asked atomic.Int32
			first := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if asked.Add(1) > 2 {
					failure(w, r)
				}
			}))
			defer first.Close()
			second := httptest.NewServer(answer(204, "", ""))
			defer second.Close()
			c := Client{Addrs: []string{first.URL, second.URL}, HTTP: NewHTTP(1, nil), Timeout: timeout, Failed: &FailedNodes{}}
			for range 6 {
				if _, err := c.Do(t.Context(), Request{Method: http.MethodGet, Path: "/x"}); err != nil {
					t.Fatal(err)
				}
			}
			if asked.Load() != 3 {
				t.Errorf("the first node was asked %d times, want 3", asked.Load())
			}
		})
	}
}

package rest

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func TestSlowKindsOfRequestGetTheLongTimeout(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Given-Timeout", r.Header.Get("Quorate-Timeout"))
	}))
	defer node.Close()
	c := Client{Addrs: []string{node.URL}, HTTP: node.Client(), Timeout: 5 * time.Second, LongTimeout: 10 * time.Second}
	for _, test := range []struct {
		method, path string
		bytes        int
		want         string
	}{
		{http.MethodPut, "/v1/kv/b/k", largeValue - 1, "5s"},
		{http.MethodPut, "/v1/kv/b/k", largeValue, "10s"},
		{http.MethodPost, "/v1/kv/b:batch", largeValue, "5s"},
		{http.MethodPost, "/v1/buckets", 0, "10s"},
	} {
		reply, err := c.Do(t.Context(), Request{Method: test.method, Path: test.path, Body: make([]byte, test.bytes), Write: true})
		if err != nil {
			t.Fatal(err)
		}
		if got := reply.Header.Get("Given-Timeout"); got != test.want {
			t.Errorf("%s %s with %d bytes has a timeout of %s, want %s", test.method, test.path, test.bytes, got, test.want)
		}
	}
}

package connect

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestParseAddrs(t *testing.T) {
	got, err := ParseAddrs([]string{"127.0.0.1:1", " http://h:2/ ", "https://h:3", ""}, nil)
	if err != nil || strings.Join(got, " ") != "http://127.0.0.1:1 http://h:2 https://h:3" {
		t.Fatalf("got %v, %v; want http://127.0.0.1:1 http://h:2 https://h:3", got, err)
	}
	for _, bad := range [][]string{nil, {""}, {"ftp://h:1"}, {"http://h:1/path"}, {"http://"}, {"http://%zz"}} {
		if _, err := ParseAddrs(bad, nil); err == nil {
			t.Errorf("%q was taken", bad)
		}
	}
}

func TestErrorsAreWordedForAPerson(t *testing.T) {
	answer := func(status int, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
		}
	}
	const quorum = `{"code":"quorum_unavailable","detail":"too few","outcome":"not_applied",
		"quorum":{"n":3,"need":2,"acks":1,"owners":1,"failed":[{"node":"n2","reason":"timeout"}]}}`
	for _, test := range []struct {
		node http.HandlerFunc // nil if it is down
		want string           // how the message begins
	}{
		{
			answer(503, quorum),
			"quorum_unavailable (503) from ADDR: too few [outcome not_applied] [n=3, need=2, acks=1, owners=1, fallbacks=0] [n2: timeout]",
		},
		{answer(502, "<html>"), "http_502 (502) from ADDR: Bad Gateway [outcome unknown]"},
		{answer(404, ""), "http_404 (404) from ADDR: the answer is not a node's"},
		{func(http.ResponseWriter, *http.Request) {
			panic(http.ErrAbortHandler)
		}, "no answer, the write may or may not have happened: ADDR"},
		{nil, "no node answered: ADDR"},
	} {
		server := httptest.NewServer(test.node)
		defer server.Close()
		if test.node == nil {
			server.Close()
		}
		c, err := Nodes{Addrs: []string{server.URL}, Timeout: 10 * time.Second}.Open()
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		_, err = c.Bucket("b").Put(t.Context(), "k", nil)
		if got := strings.ReplaceAll(fmt.Sprint(err), server.URL, "ADDR"); !strings.HasPrefix(got, test.want) {
			t.Errorf("got %q, want it to begin with %q", got, test.want)
		}
	}
}

package httpapi

import (
	"strings"
	"testing"
)

// After DNS rebinding only the Host header gives a page away. Its reads must be refused too.
func TestHostsThatAreNotAllowed(t *testing.T) {
	if transport == viaHandler {
		return // its requests have a fixed Host
	}
	r := newRig(t, func(o *rigOptions) { o.AllowedHosts, o.Profile = []string{"Store.example"}, true })
	addr := r.serve(t)
	ask := func(in, host string) *answer {
		t.Helper()
		line, body, _ := strings.Cut(in, "|")
		got := talk(t, addr, []byte(line+" HTTP/1.1\r\nHost: "+host+"\r\nContent-Type: application/json\r\n"+body+"\r\n"))
		if len(got) != 1 {
			t.Fatalf("%s for %s: %d answers", in, host, len(got))
		}
		return got[0]
	}
	const put = "PUT /keys/a|Content-Length: 0\r\n"
	for _, host := range []string{"evil.example:7400", "evil.example", "localhost.evil.example",
		"127.0.0.1.evil.example:7400", "xlocalhost", "1.2.3", "store.example.evil.example"} {
		for _, in := range []string{"GET /keys/a", "HEAD /keys/a", put, "DELETE /keys/a", "GET /v1/kv/default",
			"GET /v1/cluster", "GET /metrics", "GET /debug/pprof/heap", "GET /nowhere",
			"PUT /keys/a|Origin: http://" + host + "\r\nSec-Fetch-Site: same-origin\r\nContent-Length: 0\r\n",
			"POST /v1/kv/default:get|Content-Length: 0\r\n"} {
			a := ask(in, host)
			if a.StatusCode != 403 || !strings.HasPrefix(in, "HEAD") && a.problem(t).Code != "permission_denied" {
				t.Errorf("%s for %s: got %d %s, want 403 permission_denied", in, host, a.StatusCode, a.body)
			}
		}
	}
	if got := r.b.requests(); len(got) != 0 {
		t.Fatalf("%d requests were carried out", len(got))
	}
	for _, host := range []string{"", "127.0.0.1:7400", "10.1.2.3", "[::1]:7400", "[fe80::1]", "localhost:7400",
		"LocalHost", "node.localhost:80", "localhost.", "store.example", "STORE.example:443"} {
		for _, in := range []string{"GET /keys/a", put, "GET /v1/cluster"} {
			if a := ask(in, host); a.StatusCode == 403 {
				t.Errorf("%s for the allowed host %q was refused: %d %s", in, host, a.StatusCode, a.body)
			}
		}
	}
	for _, in := range []string{"GET /livez", "GET /readyz"} { // health checks
		if a := ask(in, "node-1.pool.example"); a.StatusCode != 200 {
			t.Errorf("%s: unexpected status %d", in, a.StatusCode)
		}
	}
	if got := talk(t, addr, []byte("GET http://evil.example/keys/a HTTP/1.1\r\nHost: localhost\r\n\r\n")); got[0].StatusCode != 403 {
		t.Errorf("absolute-form: %d", got[0].StatusCode)
	}
	if got := talk(t, addr, []byte("GET /keys/a HTTP/1.0\r\n\r\n")); got[0].StatusCode == 403 {
		t.Errorf("without a Host: %d", got[0].StatusCode)
	}
}

func TestAllHostsAreAllowed(t *testing.T) {
	for _, allowed := range [][]string{nil, {"a.example", "*"}} {
		if !newHosts(allowed).allow("evil.example:7400") {
			t.Errorf("the list %q refuses a host, want all hosts allowed", allowed)
		}
	}
}

package httpapi

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/step"
)

func dial(t *testing.T, addr string) (*net.TCPConn, *bufio.Reader) {
	t.Helper()
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	_ = c.SetDeadline(time.Now().Add(10 * time.Second))
	t.Cleanup(func() { _ = c.Close() })
	return c.(*net.TCPConn), bufio.NewReader(c)
}

func readAnswer(t *testing.T, in *bufio.Reader, method string) *answer {
	t.Helper()
	a, err := parseAnswer(in, method)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// A body that ends early is not a shorter value.
func TestHalfSentBodies(t *testing.T) {
	r := newRig(t)
	addr := r.serve(t)
	for _, request := range []string{
		"PUT /keys/k HTTP/1.1\r\nHost: n\r\nContent-Length: 100\r\n\r\nonly this",
		"PUT /keys/k HTTP/1.1\r\nHost: n\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n",
		"PUT /keys/k HTTP/1.1\r\nHost: n\r\nTransfer-Encoding: chunked\r\n\r\nff\r\nhello",
		"PUT /keys/k HTTP/1.1\r\nHost: n\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\nhello\r\n0\r\n\r\n",
		"POST /v1/kv/default:batch HTTP/1.1\r\nHost: n\r\nContent-Length: 500\r\n\r\n{\"operations\":[{\"op\":\"delete\",\"key\":\"a\"}]}",
	} {
		c, in := dial(t, addr)
		if _, err := io.WriteString(c, request); err != nil {
			t.Fatal(err)
		}
		_ = c.CloseWrite()
		a := readAnswer(t, in, "PUT")
		if a.StatusCode != 400 || a.problem(t).Code != "invalid_argument" || a.problem(t).Outcome != "not_applied" {
			t.Errorf("%q: unexpected status %d, body %s", request, a.StatusCode, a.body)
		}
	}
	if n := len(r.b.requests()); n != 0 {
		t.Errorf("%d requests reached the backend", n)
	}
}

// An announced length beyond the limit is refused before the body is sent.
func TestTooLargeIsRefusedBeforeTheBody(t *testing.T) {
	r := newRig(t)
	addr := r.serve(t)
	c, in := dial(t, addr)
	fmt.Fprintf(c, "PUT /keys/k HTTP/1.1\r\nHost: n\r\nContent-Length: %d\r\nExpect: 100-continue\r\n\r\n", gate.DefaultMaxValue+1)
	a := readAnswer(t, in, "PUT")
	if a.StatusCode != 413 || a.problem(t).Code != "value_too_large" {
		t.Errorf("unexpected status %d, body %s", a.StatusCode, a.body)
	}
	if len(r.b.requests()) != 0 {
		t.Error("it reached the backend")
	}
	// The largest value passes, announced or chunked.
	value := strings.Repeat("x", gate.DefaultMaxValue)
	for _, chunked := range []bool{false, true} {
		var body io.Reader = strings.NewReader(value)
		if chunked {
			body = io.MultiReader(body)
		}
		req, _ := http.NewRequestWithContext(t.Context(), "PUT", "http://"+addr+"/keys/k", body)
		res, err := http.DefaultTransport.RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		_ = res.Body.Close()
		if got := r.b.last(t); res.StatusCode != 204 || len(got.Value) != gate.DefaultMaxValue ||
			cap(got.Value) > gate.DefaultMaxValue+gate.DefaultMaxValue/8 {
			t.Errorf("chunked %v: %d, %d bytes in room for %d", chunked, res.StatusCode, len(got.Value), cap(got.Value))
		}
	}
	http.DefaultTransport.(*http.Transport).CloseIdleConnections()
}

// Raw paths arrive as they are: nothing is redirected, collapsed or decoded twice.
func TestRawPaths(t *testing.T) {
	r := newRig(t)
	addr := r.serve(t)
	c, in := dial(t, addr)
	for path, key := range map[string]string{
		"/keys/a//b":           "a//b",
		"/keys/..":             "..",
		"/keys/../../etc":      "../../etc",
		"/keys/%2e%2e":         "..",
		"/keys//":              "/",
		"/keys/a%2Fb":          "a/b",
		"/keys/%2F":            "/",
		"/keys/a%252Fb":        "a%2Fb",
		"/v1/kv/default/x%00y": "x\x00y",
		"/v1/kv/default/\"{}|": "\"{}|",
	} {
		fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: n\r\n\r\n", path)
		if a := readAnswer(t, in, "GET"); a.StatusCode != 404 || a.problem(t).Code != "key_not_found" {
			t.Errorf("%s: unexpected status %d, body %s", path, a.StatusCode, a.body)
		}
		if got := r.b.last(t); string(got.Key) != key {
			t.Errorf("%s: got the key %q, want %q", path, got.Key, key)
		}
	}
}

func TestPipelining(t *testing.T) {
	r := newRig(t)
	r.b.reply = func(req *step.Request) *step.Reply {
		return okReply(object(sibling(1, 1, 1, "text/plain", "value of "+string(req.Key))))
	}
	c, in := dial(t, r.serve(t))
	var all strings.Builder
	for i := range 20 {
		switch i % 4 {
		case 0:
			fmt.Fprintf(&all, "PUT /keys/k%d HTTP/1.1\r\nHost: n\r\nContent-Length: 3\r\n\r\nabc", i)
		case 1:
			fmt.Fprintf(&all, "HEAD /keys/k%d HTTP/1.1\r\nHost: n\r\n\r\n", i)
		case 2:
			fmt.Fprintf(&all, "PATCH /keys/k%d HTTP/1.1\r\nHost: n\r\nContent-Length: 2\r\n\r\n{}", i)
		default:
			fmt.Fprintf(&all, "GET /keys/k%d HTTP/1.1\r\nHost: n\r\n\r\n", i)
		}
	}
	if _, err := io.WriteString(c, all.String()); err != nil {
		t.Fatal(err)
	}
	for i := range 20 {
		a := readAnswer(t, in, []string{"PUT", "HEAD", "PATCH", "GET"}[i%4])
		want := fmt.Sprintf("value of k%d", i)
		switch i % 4 {
		case 0:
			if a.StatusCode != 204 || len(a.body) != 0 {
				t.Errorf("%d: unexpected status %d, body %q", i, a.StatusCode, a.body)
			}
		case 1:
			if a.StatusCode != 200 || a.ContentLength != int64(len(want)) || len(a.body) != 0 {
				t.Errorf("%d: %d, length %d, body %q", i, a.StatusCode, a.ContentLength, a.body)
			}
		case 2:
			if a.StatusCode != 405 || a.Header.Get("Allow") != "GET, HEAD, PUT, DELETE" {
				t.Errorf("%d: unexpected status %d, headers %v", i, a.StatusCode, a.Header)
			}
		default:
			if a.StatusCode != 200 || string(a.body) != want {
				t.Errorf("%d: unexpected status %d, body %q", i, a.StatusCode, a.body)
			}
		}
	}
}

// Beyond its limit the node sheds at once; probes and metrics still answer.
func TestAdmission(t *testing.T) {
	r := newRig(t, func(o *rigOptions) { o.MaxInFlight = 2 })
	in, release := make(chan struct{}, 2), make(chan struct{})
	r.b.reply = func(*step.Request) *step.Reply {
		in <- struct{}{}
		<-release
		return okReply(nil)
	}
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() { r.raw("GET", "/keys/k", "") })
		<-in
	}
	a := r.want(503, "overloaded", "PUT", "/keys/k", "never read")
	if p := a.problem(t); a.Header.Get("Retry-After") != "" || p.RetryAfterMS != 100 || p.Outcome != "not_applied" || !p.Retryable {
		t.Errorf("unexpected problem %+v, headers %v", p, a.Header)
	}
	for _, target := range []string{"/livez", "/readyz", "/metrics"} {
		r.want(200, "", "GET", target, "")
	}
	text := string(r.want(200, "", "GET", "/metrics", "").body)
	for _, want := range []string{"quorate_http_in_flight 2\n", "quorate_http_shed_total 1\n",
		`quorate_http_requests_total{code="overloaded",mode="none",op="put"} 1`} {
		if !strings.Contains(text, want) {
			t.Errorf("%s is missing from\n%s", want, text)
		}
	}
	close(release)
	wg.Wait()
	r.want(404, "key_not_found", "GET", "/keys/k", "")
}

func TestBodyBudget(t *testing.T) {
	r := newRig(t, func(o *rigOptions) { o.Memory = intake.New(10<<10, nil) })
	r.want(503, "overloaded", "PUT", "/keys/k", strings.Repeat("x", 20<<10))
	r.want(204, "", "PUT", "/keys/k", strings.Repeat("x", 10<<10)) // the refused one gave its share back
	if n := len(r.b.requests()); n != 1 {
		t.Errorf("the backend got %d requests, want 1", n)
	}
}

func TestMetrics(t *testing.T) {
	r := newRig(t)
	r.b.answer(okReply(object(sibling(1, 1, 1, "", "0123456789"))))
	r.do("PUT", "/keys/k", "abc")
	r.do("GET", "/keys/k", "")
	r.do("HEAD", "/keys/k", "")
	r.do("GET", "/keys/k?x", "")
	text := string(r.want(200, "", "GET", "/metrics", "").body)
	for _, want := range []string{
		`quorate_http_requests_total{code="ok",mode="eventual",op="put"} 1`,
		`quorate_http_requests_total{code="ok",mode="eventual",op="get"} 1`,
		`quorate_http_requests_total{code="ok",mode="eventual",op="head"} 1`,
		`quorate_http_requests_total{code="unknown_parameter",mode="none",op="get"} 1`,
		`quorate_http_request_seconds_count{op="put"} 1`, `quorate_http_value_in_bytes_sum 3`, `quorate_http_value_out_bytes_sum 10`,
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%s is missing", want)
		}
	}
}

func TestProfilesOnlyOnRequest(t *testing.T) {
	r := newRig(t, func(o *rigOptions) { o.Profile = true })
	if a := r.raw("GET", "/debug/pprof/goroutine?debug=1",
		""); a.StatusCode != 200 || !strings.Contains(string(a.body), "goroutine profile") {
		t.Errorf("unexpected status %d", a.StatusCode)
	}
}

func TestServerHasLimits(t *testing.T) {
	r := newRig(t)
	s := r.h.netServer()
	if s.ReadHeaderTimeout == 0 || s.ReadTimeout == 0 || s.WriteTimeout == 0 || s.IdleTimeout == 0 || s.MaxHeaderBytes != 64<<10 {
		t.Errorf("unexpected result %+v", s)
	}
	c, in := dial(t, r.serve(t))
	fmt.Fprintf(c, "GET /keys/k HTTP/1.1\r\nHost: n\r\nX: %s\r\n\r\n", strings.Repeat("x", 70<<10))
	if a := readAnswer(t, in, "GET"); a.StatusCode != 431 {
		t.Errorf("unexpected status %d", a.StatusCode)
	}
}

package demo

import (
	"context"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
)

func TestConsoleControlsAndOutlivesNodes(t *testing.T) {
	o := options(2)
	o.Dir, o.Proxied = t.TempDir(), true
	ctx, cancel := context.WithCancel(t.Context())
	var out safeBuffer
	o.Term.Out = &out
	done := make(chan error, 1)
	go func() { done <- Run(ctx, o, io.Discard) }()
	defer func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}()
	printed := regexp.MustCompile(`(http://127.0.0.1:\d+)/console/`)
	eventually(t, "the console's address", func() bool { return printed.MatchString(out.String()) })
	base := printed.FindStringSubmatch(out.String())[1]

	for _, c := range []struct {
		request, header string
		status          int
		want            string // in the body, or the node that served it
	}{
		{"GET /console/", "", 200, "<title>quorate</title>"},
		{"GET /v1/overview", "", 200, "by n1"},
		{"POST /demo/nodes/n1/kill", "Origin: https://example.com", 403, ""},
		{"POST /demo/nodes/n1/kill", "Origin: http://127.0.0.1:1", 403, ""},
		{"POST /demo/nodes/n1/kill", "Sec-Fetch-Site: same-site", 403, ""},
		{"POST /demo/nodes/n1/kill", "Host: rebound.example.com", 403, ""},
		{"GET /v1/overview", "Host: rebound.example.com", 403, ""},
		{"GET /v1/kv/default", "Sec-Fetch-Site: cross-site", 403, ""},
		{"GET /console/", "Sec-Fetch-Site: cross-site", 200, "<title>quorate</title>"},
		{"GET /demo/nodes/n1/kill", "", 405, ""},
		{"POST /demo/nodes/n1/drain", "", 409, ""},
		{"POST /demo/nodes/n9/kill", "", 409, ""},
		{"POST /v1/kv/default:batch", "", 404, ""},
		{"GET /demo/nodes", "", 200, `"n1","process":"running"`},
		{"POST /demo/nodes/n1/isolate", "Sec-Fetch-Site: same-origin", 200, `"isolated":true`},
		{"GET /v1/overview", "", 200, "by n2"},
		{"POST /demo/nodes/n2/kill", "Origin: " + base, 200, `"n2","process":"killed"`},
		{"POST /v1/kv/default:get", "", 200, "by n1"},
		{"POST /demo/nodes/n1/kill", "", 200, `"n1","process":"killed"`},
		{"GET /v1/overview", "", 503, "no node"},
		{"POST /demo/nodes/n2/start", "", 200, `"n2","process":"running"`},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		req, err := http.NewRequestWithContext(ctx, method, base+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		if name, value, _ := strings.Cut(c.header, ": "); name == "Host" {
			req.Host = value
		} else if name != "" {
			req.Header.Set(name, value)
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		if got := string(body) + "by " +
			resp.Header.Get("Quorate-Served-By"); resp.StatusCode != c.status || !strings.Contains(got, c.want) {
			t.Fatalf("%+v: got %d %.200s, want %d with %q", c, resp.StatusCode, got, c.status, c.want)
		}
	}
}

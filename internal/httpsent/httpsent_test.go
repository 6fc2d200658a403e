package httpsent

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

// vanishing answers one request, and shuts down when the next arrives on the same connection.
func vanishing(t *testing.T) (base string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	gone := make(chan struct{})
	t.Cleanup(func() { _ = l.Close(); <-gone })
	go func() {
		defer close(gone)
		c, err := l.Accept()
		if err != nil {
			return
		}
		defer c.Close()
		in := bufio.NewReader(c)
		for range 2 {
			req, err := http.ReadRequest(in)
			if err != nil {
				return
			}
			_, _ = io.Copy(io.Discard, req.Body)
			if req.Method == http.MethodGet {
				_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
			}
		}
		_ = l.Close()
	}()
	return "http://" + l.Addr().String()
}

// A request that arrived must not be reported as unsent just because the transport's retry failed to
// connect.
func TestASecondTryHidesNothing(t *testing.T) {
	for _, body := range []string{"", "x"} {
		base := vanishing(t)
		c := &http.Client{Transport: Transport{&http.Transport{}}}
		res, err := c.Get(base)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, res.Body)
		_ = res.Body.Close()
		req, err := http.NewRequest(http.MethodDelete, base, bytes.NewReader([]byte(body)))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Idempotency-Key", "1-a")
		res, err = c.Do(req)
		if err == nil || NotSent(err) {
			t.Errorf("body %q: got %v, %v; want an error that does not claim the request was never sent", body, res, err)
		}
		c.CloseIdleConnections()
		if _, err := c.Get(base); !NotSent(err) {
			t.Errorf("nobody listens: %v", err)
		}
	}
}

// The server takes a write and drops the connection. net/http sends the write again, and that attempt is refused.
func TestARefusedRepeatIsNoRefusal(t *testing.T) {
	var writes atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && writes.Add(1) == 1 {
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer server.Close()
	transport := Transport{&http.Transport{}}
	defer transport.CloseIdleConnections()
	send := func(method string) error {
		req := httptest.NewRequest(method, server.URL, http.NoBody)
		req.Header.Set("Idempotency-Key", "1-a")
		res, err := transport.RoundTrip(req)
		if err != nil {
			return err
		}
		return res.Body.Close()
	}
	if err := send(http.MethodGet); err != nil { // net/http repeats only on a connection that it has used before
		t.Fatal(err)
	}
	err := send(http.MethodPut)
	if writes.Load() != 2 || err == nil || NotSent(err) {
		t.Errorf("after %d attempts: got %v, want the error of a write that may have been applied", writes.Load(), err)
	}
	if err := send(http.MethodPut); err != nil {
		t.Errorf("the refusal of a single attempt became the error %v", err)
	}
}

package httpapi

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quoratedb/quorate/internal/testing/leaktest"
	"github.com/quoratedb/quorate/internal/testing/looptest"
)

// transport is how a rig's requests reach the handler. Every test in this package runs over each transport.
var transport = viaHandler

const (
	viaHandler = "handler" // called as a function
	viaNet     = "net"     // behind net/http's server
	viaLoop    = "loop"    // behind the gate and h1, on the event loop
)

// allTransports runs the tests over each transport. Benchmarks and fuzzing use only the first.
type allTransports struct{ *testing.M }

func (m allTransports) Run() (code int) {
	transports := []string{viaHandler, viaNet, viaLoop}
	for _, name := range []string{"test.bench", "test.fuzz"} {
		if f := flag.Lookup(name); f != nil && f.Value.String() != "" {
			transports = transports[:1]
		}
	}
	for _, transport = range transports {
		code = max(code, m.M.Run())
	}
	return code
}

// net/http lingers half a second on a connection that it closes with input unread.
func TestMain(m *testing.M) {
	flag.Parse()
	if addr := os.Getenv(benchServerEnv); addr != "" {
		benchServer(addr)
		return
	}
	leaktest.Exit(allTransports{m}.Run())
}

// serve runs the rig's handler behind a real server with all limits, and gives its
// address.
func (r *rig) serve(t testing.TB) string {
	t.Helper()
	l := r.listen()
	r.serveOn(t, l, transport)
	return l.Addr().String()
}

// listen opens a port for the rig's server. In one of the passes, its connections become fibers of an event loop.
func (r *rig) listen() net.Listener {
	if transport != viaLoop {
		return must(net.Listen("tcp", "127.0.0.1:0"))
	}
	r.h.opts.Loop = looptest.Start(r.t)
	l := looptest.Listen(r.t)
	r.t.Cleanup(r.stop) // before the loop stops
	return l
}

func (r *rig) serveOn(t testing.TB, l net.Listener, via string) {
	if via != viaNet {
		r.h.Serve(l)
		return
	}
	server := r.h.netServer()
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(l) })
	t.Cleanup(func() {
		_ = server.Close()
		serving.Wait()
	})
}

// wireClient sends a rig's requests over connections that are used again.
type wireClient struct {
	mu   sync.Mutex
	addr string
	idle []*wireConn
}

type wireConn struct {
	net.Conn
	in *bufio.Reader
}

func (w *wireClient) take(r *rig) *wireConn {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.addr == "" {
		w.addr = r.serve(r.t)
	}
	if n := len(w.idle); n > 0 {
		c := w.idle[n-1]
		w.idle = w.idle[:n-1]
		return c
	}
	c, err := net.Dial("tcp", w.addr)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { _ = c.Close() })
	return &wireConn{c, bufio.NewReader(c)}
}

// send is rig.raw over a connection.
func (w *wireClient) send(r *rig, method, target, body string, headers []string) *answer {
	c := w.take(r)
	_ = c.SetDeadline(time.Now().Add(20 * time.Second))
	if _, err := io.WriteString(c, requestText(method, target, body, headers)); err != nil {
		r.t.Fatal(err)
	}
	a, err := parseAnswer(c.in, method)
	if err != nil {
		r.t.Fatalf("%s %s: unexpected error %v", method, target, err)
	}
	if !a.Close {
		w.mu.Lock()
		w.idle = append(w.idle, c)
		w.mu.Unlock()
	}
	return a
}

func requestText(method, target, body string, headers []string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s HTTP/1.1\r\nHost: example.com\r\n", method, target)
	kind := false
	for _, h := range headers {
		b.WriteString(h + "\r\n")
		kind = kind || strings.HasPrefix(h, "Content-Type: ")
	}
	if (method == "POST" || method == "PATCH") && !kind {
		b.WriteString("Content-Type: application/json\r\n")
	}
	if body != "" || method == "PUT" || method == "POST" {
		b.WriteString("Content-Length: " + strconv.Itoa(len(body)) + "\r\n")
	}
	return b.String() + "\r\n" + body
}

func parseAnswer(in *bufio.Reader, method string) (*answer, error) {
	res, err := http.ReadResponse(in, &http.Request{Method: method})
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(res.Body)
	return &answer{res, body}, err
}

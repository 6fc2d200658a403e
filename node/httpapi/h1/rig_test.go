package h1

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/internal/testing/leaktest"
	"github.com/quoratedb/quorate/node/gate"
)

func TestMain(m *testing.M) { leaktest.Exit(m.Run()) }

// pipes is a listener in memory, so that tests of time run in a bubble.
type pipes struct {
	conns  chan net.Conn
	once   sync.Once
	closed chan struct{}
}

func newPipes() *pipes { return &pipes{conns: make(chan net.Conn), closed: make(chan struct{})} }

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}

func (p *pipes) Addr() net.Addr { return &net.TCPAddr{} }

// rig is a server whose fast path echoes the request, and whose net/http handler identifies itself.
type rig struct {
	t     *testing.T
	gate  *gate.Gate
	port  *gate.Port
	l     *pipes
	serve func(*Exchange) // what the fast path does before it answers
	other http.HandlerFunc
}

// rigConfig adds the limits of the gate.
type rigConfig struct {
	Config
	MaxConns int
	Memory   *intake.Budget
}

func newRig(t *testing.T, change ...func(*rigConfig)) *rig {
	r := &rig{t: t, l: newPipes()}
	cfg := Config{
		Names:          []string{"X-One", "X-Two"},
		Takes:          func(x *Exchange) bool { return strings.HasPrefix(x.Path(), "/fast") },
		Serve:          r.answer,
		MaxHeaderBytes: 16 << 10,
		HeaderTimeout:  10 * time.Second, BodyTimeout: 60 * time.Second, WriteTimeout: 60 * time.Second, IdleTimeout: 180 * time.Second,
	}
	cfg.Other = &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if r.other != nil {
			r.other(w, req)
			return
		}
		b, err := io.ReadAll(req.Body)
		fmt.Fprintf(w, "other %s %q %v", req.URL, b, err)
	})}
	all := rigConfig{Config: cfg, MaxConns: 100}
	for _, f := range change {
		f(&all)
	}
	r.gate = gate.New(gate.Config{Memory: all.Memory})
	r.port = r.gate.NewPort(gate.PortConfig{Name: "http", MaxConns: all.MaxConns, StrangerGrace: time.Second, IdleGrace: time.Second})
	Serve(r.gate, r.port, r.l, all.Config)
	return r
}

func (r *rig) answer(x *Exchange) {
	if r.serve != nil {
		r.serve(x)
	}
	b, err := io.ReadAll(x)
	text := fmt.Sprintf("%s %s?%s %v %v %q", x.Method(), x.Path(), x.Query(), x.Values("X-One"), x.Values("X-Two"), b)
	status := 200
	if err != nil {
		status, text = 400, err.Error()
	}
	out := x.Begin(status)
	out = append(out, "Content-Length: "+strconv.Itoa(len(text))+"\r\n"...)
	x.End(out, []byte(text), nil)
}

// close ends the server and sees that nothing is left of it.
func (r *rig) close() {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	_ = r.gate.Shutdown(ended) // it reports the connections that were open
}

type client struct {
	t *testing.T
	net.Conn
	in *bufio.Reader
}

func (r *rig) dial() *client {
	near, far := net.Pipe()
	r.l.conns <- far
	return &client{r.t, near, bufio.NewReader(near)}
}

// send does not wait for the server to read.
func (c *client) send(text string) { go func() { _, _ = io.WriteString(c, text) }() }

func (c *client) get() (*http.Response, string) {
	c.t.Helper()
	res, err := http.ReadResponse(c.in, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	body, err := io.ReadAll(res.Body)
	if err != nil {
		c.t.Fatal(err)
	}
	return res, string(body)
}

func (c *client) want(body string) *http.Response {
	c.t.Helper()
	res, got := c.get()
	if got != body {
		c.t.Fatalf("body %q, want %q", got, body)
	}
	return res
}

// ended waits for the server's end of the connection.
func (c *client) ended() time.Duration {
	c.t.Helper()
	began := time.Now()
	if b, err := io.ReadAll(c.in); err != nil || len(b) > 0 {
		c.t.Fatalf("unexpected result %q, error %v", b, err)
	}
	return time.Since(began)
}

func bubble(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, f)
}

const fastGet = "GET /fast HTTP/1.1\r\nHost: n\r\n\r\n"

const fastAnswer = `GET /fast? [] [] ""`

func TestBothPathsOnOneConnection(t *testing.T) {
	bubble(t, func(t *testing.T) {
		r := newRig(t)
		defer r.close()
		c := r.dial()
		for range 3 {
			c.send("PUT /fast/a?b=c HTTP/1.1\r\nhost: n\r\nx-TWO: \t2 \r\nContent-Length: " +
				"5\r\n\r\nhelloPOST /slow HTTP/1.1\r\nHost: n\r\nContent-Length: 3\r\n\r\nabc" +
				fastGet +
				"PUT /fast HTTP/1.1\r\nHost: n\r\nTransfer-Encoding: " +
				"chunked\r\n\r\n3;x=1\r\nabc\r\n002\r\nde\r\n0\r\nA: b\r\n\r\nGET /slow HTTP/1.1\r\nHost: n\r\n\r\n")
			c.want(`PUT /fast/a?b=c [] [2] "hello"`)
			c.want(`other /slow "abc" <nil>`)
			c.want(fastAnswer)
			c.want(`PUT /fast? [] [] "abcde"`)
			if res := c.want(`other /slow "" <nil>`); res.Close {
				t.Error("the connection ends after the other server")
			}
		}
	})
}

// Unusual requests keep their connection, whoever answers them.
func TestOddRequestsKeepTheirConnection(t *testing.T) {
	const keep = "Connection: Keep-Alive\r\n"
	for in, want := range map[string]string{
		"GET /fast HTTP/1.0\r\n" + keep + "\r\n":                         fastAnswer,
		"PUT /fast HTTP/1.0\r\n" + keep + "Content-Length: 3\r\n\r\nabc": `PUT /fast? [] [] "abc"`,
		"GET /slow HTTP/1.0\r\n" + keep + "\r\n":                         `other /slow "" <nil>`,
		"GET /fast HTTP/1.1\r\nHost: n\r\nConnection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: " +
			"AAEAAEAA\r\n\r\n": fastAnswer,
		"POST /slow HTTP/1.1\r\nHost: n\r\nTransfer-Encoding: " +
			"chunked\r\n\r\n3;a=b\r\nabc\r\n0002\r\nde\r\n0\r\nA: b\r\n\r\n": `other /slow "abcde" <nil>`,
		"POST /slow HTTP/1.1\r\nHost: n\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n":       `other /slow "" <nil>`,
		"POST /slow HTTP/1.1\r\nHost: n\r\nContent-Length: 3\r\nContent-Length: 3\r\n\r\nabc": `other /slow "abc" <nil>`,
		"POST /slow HTTP/1.1\nHost: n\nContent-Length: 3\n\nabc":                              `other /slow "abc" <nil>`,
		"PUT http://n/fast HTTP/1.1\r\nHost: n\r\nContent-Length: 3\r\n\r\nabc":               `other http://n/fast "abc" <nil>`,
		"OPTIONS * HTTP/1.1\r\nHost: n\r\n\r\n":                                               "",
		"POST /slow HTTP/1.1\r\nHost: n\r\nContent-Length: 9000\r\n\r\n" +
			strings.Repeat("x", 9000): fmt.Sprintf("other /slow %q <nil>", strings.Repeat("x", 9000)),
		"POST /slow HTTP/1.1\r\nHost: n\r\nTransfer-Encoding: chunked\r\n\r\n2328\r\n" + strings.Repeat("x", 9000) +
			"\r\n0\r\n\r\n": fmt.Sprintf("other /slow %q <nil>", strings.Repeat("x", 9000)),
	} {
		bubble(t, func(t *testing.T) {
			r := newRig(t)
			defer r.close()
			c := r.dial()
			for range 2 {
				c.send(in + fastGet)
				if res := c.want(want); res.Close ||
					strings.Contains(in, keep) && (res.Proto != "HTTP/1.0" || res.Header.Get("Connection") != "keep-alive") {
					t.Errorf("%.60q: unexpected response %v", in, res)
				}
				c.want(fastAnswer)
			}
		})
	}
}

// The last request of a connection: nothing behind it is answered.
func TestLastRequestOfAConnection(t *testing.T) {
	for _, in := range []string{
		"GET /%s HTTP/1.0\r\n\r\n",
		"GET /%s HTTP/1.1\r\nHost: n\r\nConnection: x, close\r\n\r\n",
		"GET /%s HTTP/1.1\r\nHost: n\r\nX: a\nY: b\r\n\r\n", // others may see other lines
		"GET /%s HTTP/1.1\r\nHost: n\r\nX: a\r\n b\r\n\r\n",
	} {
		for path, want := range map[string]string{"fast": fastAnswer, "slow": `other /slow "" <nil>`} {
			bubble(t, func(t *testing.T) {
				r := newRig(t)
				defer r.close()
				c := r.dial()
				c.send(fmt.Sprintf(in, path) + fastGet)
				if res := c.want(want); !res.Close {
					t.Errorf("%q: it is not said that the connection ends", in)
				}
				c.ended()
			})
		}
	}
}

// Ambiguous framing is refused, and nothing after it is answered.
func TestFramingInDoubt(t *testing.T) {
	const both = "Content-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"
	for _, in := range []string{
		"POST /fast HTTP/1.1\r\nHost: n\r\n" + both,
		"POST /slow HTTP/1.1\r\nHost: n\r\n" + both,
		"OPTIONS * HTTP/1.1\r\nHost: n\r\n" + both,
		"POST http://n/slow HTTP/1.1\r\nHost: n\r\n" + both,
		"POST /slow HTTP/1.0\r\nConnection: keep-alive\r\n" + both,
		"POST /slow HTTP/1.1\r\nHost: n\nX: y\r\n" + both,
		"PUT /fast HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n",
		"PUT /fast HTTP/1.0\r\n\r\nabc",
		"PUT /fast HTTP/1.1\r\nHost: n\r\nContent-Length: +3\r\n\r\nabc",
		"\x16\x03\x01\x02", // TLS
	} {
		bubble(t, func(t *testing.T) {
			r := newRig(t)
			defer r.close()
			r.other = func(http.ResponseWriter, *http.Request) { t.Errorf("%q is served", in) }
			r.serve = func(*Exchange) { t.Errorf("%q is served", in) }
			c := r.dial()
			c.send(in + fastGet)
			if res, _ := c.get(); res.StatusCode != http.StatusBadRequest || !res.Close {
				t.Errorf("%q: unexpected response %v", in, res)
			}
			_ = c.Close()
		})
	}
}

func TestExpectContinue(t *testing.T) {
	bubble(t, func(t *testing.T) {
		r := newRig(t)
		defer r.close()
		c := r.dial()
		c.send("PUT /fast HTTP/1.1\r\nHost: n\r\nContent-Length: 3\r\nExpect: 100-Continue\r\n\r\n")
		if res, err := http.ReadResponse(c.in, nil); err != nil || res.StatusCode != 100 {
			t.Fatalf("unexpected response %v, error %v", res, err)
		}
		c.send("abc")
		c.want(`PUT /fast? [] [] "abc"`)
		c.send("POST /slow HTTP/1.1\r\nHost: n\r\nContent-Length: 3\r\nExpect: 100-continue\r\n\r\n")
		if res, err := http.ReadResponse(c.in, nil); err != nil || res.StatusCode != 100 {
			t.Fatalf("unexpected response %v, error %v", res, err)
		}
		c.send("abc")
		c.want(`other /slow "abc" <nil>`)
	})
}

// An early response keeps the connection only if little of the body is left.
func TestUnreadBodies(t *testing.T) {
	for _, c := range []struct {
		size  int
		close bool
		extra string
	}{{1000, false, ""}, {maxDiscard, false, ""}, {maxDiscard + 1, true, ""}, {10, true, "Expect: 100-continue\r\n"}} {
		bubble(t, func(t *testing.T) {
			r := newRig(t, func(cfg *rigConfig) {
				cfg.Serve = func(x *Exchange) { x.End(append(x.Begin(413), "Content-Length: 2\r\n"...), []byte("no"), nil) }
			})
			defer r.close()
			conn := r.dial()
			conn.send(fmt.Sprintf("PUT /fast HTTP/1.1\r\nHost: n\r\n%sContent-Length: %d\r\n\r\n%s",
				c.extra, c.size, strings.Repeat("x", c.size)+fastGet))
			if res := conn.want("no"); res.Close != c.close {
				t.Errorf("%d bytes: close %v", c.size, res.Close)
			}
			if !c.close {
				conn.want("no")
			}
			_ = conn.Close()
		})
	}
}

// Answers to pipelined reads leave together, in their order.
func TestPipelinedAnswersAreCoalesced(t *testing.T) {
	var writes atomic.Int64
	bubble(t, func(t *testing.T) {
		r := newRig(t)
		defer r.close()
		near, far := net.Pipe()
		r.l.conns <- &counted{far, &writes}
		c := &client{t, near, bufio.NewReader(near)}
		var all strings.Builder
		for i := range 50 {
			fmt.Fprintf(&all, "GET /fast/%d HTTP/1.1\r\nHost: n\r\n\r\n", i)
		}
		c.send(all.String())
		for i := range 50 {
			c.want(fmt.Sprintf(`GET /fast/%d? [] [] ""`, i))
		}
	})
	if n := writes.Load(); n > 2 {
		t.Errorf("%d writes for 50 answers", n)
	}
}

type counted struct {
	net.Conn
	writes *atomic.Int64
}

func (c *counted) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

// A write is not begun while an answer waits to be sent.
func TestAnswersDoNotWaitForWrites(t *testing.T) {
	bubble(t, func(t *testing.T) {
		release := make(chan struct{})
		r := newRig(t)
		defer r.close()
		r.serve = func(x *Exchange) {
			if x.Method() == "PUT" {
				<-release
			}
		}
		c := r.dial()
		c.send(fastGet + "PUT /fast HTTP/1.1\r\nHost: n\r\nContent-Length: 1\r\n\r\nx")
		c.want(fastAnswer)
		close(release)
		c.want(`PUT /fast? [] [] "x"`)
	})
}

func ctxOf(parent context.Context, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(parent, d)
	context.AfterFunc(ctx, cancel)
	return ctx
}

// eof is a connection with nothing to read.
type eof struct{ net.Conn }

func (eof) Read([]byte) (int, error) { return 0, io.EOF }

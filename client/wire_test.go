package client

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"math"
	"net"
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quoratedb/quorate/protocol"
)

// canned is a connection that answers every request with the same text. It serves
// one request at a time, without goroutines.
type canned struct {
	net.Conn
	answer []byte
	left   []byte
	last   *lastSent // may be nil
}

// lastSent is the last request over any of a client's connections.
type lastSent struct {
	mu   sync.Mutex
	text []byte
}

func (l *lastSent) get() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return bytes.Clone(l.text)
}

func (c *canned) Write(b []byte) (int, error) {
	if c.last != nil {
		c.last.mu.Lock()
		c.last.text = append(c.last.text[:0], b...)
		c.last.mu.Unlock()
	}
	c.left = c.answer
	return len(b), nil
}

func (c *canned) Read(b []byte) (int, error) {
	n := copy(b, c.left)
	c.left = c.left[n:]
	if n == 0 {
		return 0, io.EOF
	}
	return n, nil
}

func (c *canned) Close() error                    { return nil }
func (c *canned) SetDeadline(time.Time) error     { return nil }
func (c *canned) SetReadDeadline(time.Time) error { return nil }

const (
	cannedGet = "HTTP/1.1 200 OK\r\nContent-Type: application/octet-stream\r\nEtag: \"0123456789abcdef\"\r\nContent-Length: 80\r\n" +
		"Quorate-Context: AQEAAAAAAAAAB7nJAQAAAAAAAAAAAAEBAAAAAA\r\nQuorate-Receipt: " +
		"n=3, need=2, acks=2, owners=2, fallbacks=0, synced=0\r\n" +
		"Quorate-Ring: 10\r\nQuorate-Epoch: 1\r\nQuorate-Partition: 5\r\nQuorate-Served-By: n1\r\nQuorate-Request-Id: " +
		"000102030405060708090a0b0c0d0e0f\r\n" +
		"X-Content-Type-Options: nosniff\r\nDate: Sun, 22 Nov 2026 13:00:00 GMT\r\n\r\n" +
		"01234567890123456789012345678901234567890123456789012345678901234567890123456789"
	cannedPut = "HTTP/1.1 204 No Content\r\nEtag: \"0123456789abcdef\"\r\nQuorate-Context: AQEAAAAAAAAAB7nJAQAAAAAAAAAAAAEBAAAAAA\r\n" +
		"Quorate-Receipt: n=3, need=2, acks=2, owners=2, fallbacks=0, synced=2\r\nQuorate-Ring: 10\r\nQuorate-Epoch: " +
		"1\r\nQuorate-Partition: 5\r\n" +
		"Quorate-Served-By: n1\r\nQuorate-Request-Id: 000102030405060708090a0b0c0d0e0f\r\nDate: Sun, 22 Nov 2026 13:00:00 GMT\r\n\r\n"
)

// cannedClient has a ring of three nodes whose connections answer with text.
func cannedClient(t testing.TB, text string) (*Client, *lastSent) {
	last := new(lastSent)
	c := newClient(t, Config{Endpoints: []string{"10.0.0.1:1"}, NoOwnerRouting: true,
		Dial: func(context.Context, string, string) (net.Conn, error) {
			return &canned{answer: []byte(text), last: last}, nil
		}})
	c.cfg.NoOwnerRouting = false
	r := &Ring{Version: 10, Cluster: "c1"}
	for _, n := range []string{"n1", "n2", "n3"} {
		r.Nodes = append(r.Nodes, RingNode{Name: n, API: "10.0.0.1:" + n[1:], State: "up"})
	}
	for range 8 {
		r.Partitions = append(r.Partitions, RingPartition{Replicas: []string{"n1", "n2", "n3"}})
	}
	c.install(r, false)
	return c, last
}

// TestAllocations limits the allocations of one request. Encoding makes none.
func TestAllocations(t *testing.T) {
	to := &target{addr: "10.0.0.1:7400", host: "10.0.0.1:7400"}
	q := &protocol.Request{
		Op:             protocol.OpPut,
		Bucket:         "carts",
		Key:            []byte("user:1234/ü"),
		ContentType:    "text/plain",
		ContextToken:   "AQEAAAAAAAAAB7nJ",
		W:              2,
		PW:             1,
		Sloppy:         protocol.No,
		TTL:            time.Second,
		IdempotencyKey: NewIdempotencyKey(),
		Timeout:        time.Second,
		RingVersion:    17,
		Value:          make([]byte, 80),
	}
	buf := make([]byte, 0, 1024)
	if n := testing.AllocsPerRun(100, func() { buf = appendRequest(buf[:0], to, q) }); n != 0 {
		t.Errorf("encoding a request: %v allocations", n)
	}
	get, _ := cannedClient(t, cannedGet)
	put, _ := cannedClient(t, cannedPut)
	conn := &httpConn{Conn: &canned{answer: []byte(cannedGet)}}
	conn.br = bufio.NewReaderSize(conn.Conn, readBuffer)
	q2 := &protocol.Request{Op: protocol.OpGet, Bucket: "carts", Key: []byte("k"), Timeout: time.Second}
	var p response
	ctx := context.Background()
	gets, puts := get.Bucket("carts"), put.Bucket("carts")
	value := make([]byte, 80)
	for _, x := range []struct {
		name string
		most float64
		f    func() error
	}{
		{"one exchange", 3, func() error { // value, ETag, context
			p = response{}
			if err := conn.send(to, q2); err != nil {
				return err
			}
			_, _, err := conn.receive(q2, &p)
			return err
		}},
		{"Get", getAllocs, func() error { return second(gets.Get(ctx, "user:1234")) }},
		{"Put", putAllocs, func() error { return second(puts.Put(ctx, "user:1234", value)) }},
		{"PutIf", putAllocs, func() error { return second(puts.PutIf(ctx, "user:1234", value, `"1.2.3"`)) }},
		{"a key's place", 0, func() error { partitionOf(get.ring.Load(), "carts", []byte("user:1234"), false); return nil }},
	} {
		var err error
		n := math.Inf(1)
		for try := 0; try < 20 && n > x.most; try++ { // nodes of other tests run beside this
			n = min(n, testing.AllocsPerRun(300, func() {
				if e := x.f(); e != nil {
					err = e
				}
			}))
		}
		if err != nil || n > x.most {
			t.Errorf("%s: %v allocations, %v is the most: %v", x.name, n, x.most, err)
		}
	}
}

// Allocation limits for Get and Put, including the transport. Half are for the attempt's context and
// timer, the rest for the result and the hedge timer.
const (
	getAllocs = 22
	putAllocs = 16
)

// net/http parses every option as the client meant it.
func TestRequestsAsAServerReadsThem(t *testing.T) {
	c, conn := cannedClient(t, cannedPut)
	cg, conng := cannedClient(t, cannedGet)
	ctx := context.Background()
	for name, x := range map[string]struct {
		do     func() error
		conn   *lastSent
		method string
		path   string
		query  string
		header map[string]string
	}{
		"plain get": {func() error {
			return second(cg.Bucket("b").Get(ctx, "k"))
		}, conng, "GET", "/v1/kv/b/k", "", map[string]string{"Idempotency-Key": "", "Content-Type": ""}},
		"get": {func() error {
			return second(cg.Bucket("b").Get(ctx, "a/b?c", R(2), Strict(), Newest(), ReadAfter("tok"), IfNoneMatch(`"x"`)))
		}, conng, "GET", "/v1/kv/b/a%2Fb%3Fc", "r=2&sloppy=false&resolve=newest", map[string]string{
			"Quorate-Read-After": "tok",
			"If-None-Match":      `"x"`,
		}},
		"level": {func() error {
			return second(cg.Bucket("b").Get(ctx, "..", All(), Sloppy()))
		}, conng, "GET", "/v1/kv/b", "key64=Li4&consistency=all&sloppy=true", nil},
		"put": {func() error {
			return second(c.Bucket("b").Put(ctx, "k", []byte("v"), Majority(), PW(1)))
		}, conn, "PUT", "/v1/kv/b/k", "pw=1&consistency=quorum", map[string]string{"Content-Length": "1"}},
		"content type beyond ASCII": {func() error {
			return second(c.Bucket("b").Put(ctx, "k", nil, ContentType("text/plain;\tname=é")))
		}, conn, "PUT", "/v1/kv/b/k", "", map[string]string{"Content-Type": "text/plain;\tname=é"}},
		"delete": {func() error {
			return second(c.Bucket("B\r\n").Delete(ctx, "k", With("seen"), W(3)))
		}, conn, "DELETE", "/v1/kv/B%0D%0A/k", "w=3", map[string]string{"Quorate-Context": "seen"}},
	} {
		if err := x.do(); err != nil {
			t.Fatalf("%s: the call failed: %v", name, err)
		}
		r, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(x.conn.get())))
		if err != nil {
			t.Fatalf("%s: what was sent is not valid HTTP: %v: %q", name, err, x.conn.get())
		}
		if r.Method != x.method || r.URL.EscapedPath() != x.path || r.URL.RawQuery != x.query || !strings.HasPrefix(r.Host, "10.0.0.1:") {
			t.Errorf("%s: got %s %s?%s at %s, want %s %s?%s at 10.0.0.1",
				name, r.Method, r.URL.EscapedPath(), r.URL.RawQuery, r.Host, x.method, x.path, x.query)
		}
		if d, err := time.ParseDuration(r.Header.Get("Quorate-Timeout")); err != nil || d < keyTimeout*9/10 || d > keyTimeout {
			t.Errorf("%s: got the timeout %q, want %v or up to a tenth less", name, r.Header.Get("Quorate-Timeout"), keyTimeout)
		}
		for h, v := range x.header {
			if h == "Content-Length" {
				if r.ContentLength != 1 {
					t.Errorf("%s: got Content-Length %d, want 1", name, r.ContentLength)
				}
			} else if r.Header.Get(h) != v {
				t.Errorf("%s: the header %s is %q, want %q", name, h, r.Header.Get(h), v)
			}
		}
	}
	for _, bad := range []PutOption{With("a\r\nb"), ContentType("a\nb"), IdempotencyKey("1-\x00")} {
		if _, err := c.Bucket("b").Put(ctx, "k", nil, bad); err == nil {
			t.Errorf("%v went out", bad)
		}
	}
}

func TestEscaping(t *testing.T) {
	var all []byte
	for i := range 256 {
		all = append(all, byte(i))
	}
	text := string(appendEscaped(nil, string(all)))
	back, err := url.PathUnescape(text)
	if err != nil || back != string(all) {
		t.Errorf("the escaped key decodes as %q, %v", back, err)
	}
	for _, c := range text {
		if !strings.ContainsRune("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~%", c) {
			t.Errorf("%q is not escaped", c)
		}
	}
}

func TestReceipt(t *testing.T) {
	want := Receipt{3, 2, 2, 1, 1, 2, 2, 0}
	if got := parseReceipt(want.String()); got != want {
		t.Errorf("the receipt came back as %+v", got)
	}
	if got := parseReceipt("n=3,new=7, acks=x, , =, synced=99999999999999999999999,owners=2"); got != (Receipt{N: 3, Owners: 2}) {
		t.Errorf("a damaged receipt parses as %+v", got)
	}
}

// No response makes the client panic, hang or exceed its limits. If net/http accepts a response too, both
// see the same status and body.
func FuzzReceive(f *testing.F) {
	for _, seed := range []string{cannedGet, cannedPut,
		"HTTP/1.1 409 X\r\nQuorate-Siblings: 2\r\nContent-Length: 2\r\n\r\n{}",
		"HTTP/1.1 300 X\r\nContent-Length: 2\r\n\r\n{}", "HTTP/1.1 503 X\r\nRetry-After: 1\r\nContent-Length: 0\r\n\r\n",
		"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\n\r\n", "HTTP/1.0 200 OK\r\n\r\nx",
		"HTTP/1.1 100 C\r\n\r\nHTTP/1.1 204 N\r\n\r\n"} {
		f.Add([]byte(seed), uint8(protocol.OpGet))
	}
	f.Fuzz(func(t *testing.T, text []byte, o uint8) {
		q := &protocol.Request{Op: []protocol.Op{protocol.OpGet, protocol.OpHead, protocol.OpPut, protocol.OpDelete}[o%4]}
		conn := &httpConn{Conn: &canned{left: text}}
		conn.br = bufio.NewReaderSize(conn.Conn, readBuffer)
		var p response
		_, keep, err := conn.receive(q, &p)
		if err != nil {
			if keep {
				t.Fatal("a connection is kept after an error")
			}
			return
		}
		several := p.Status == 409 && p.fault == nil && p.Siblings > 1 && !q.Op.Writes()
		if p.Status >= 400 && p.fault == nil && !several || p.Status < 400 && p.fault != nil ||
			several && q.Op != protocol.OpHead && len(p.siblings) < 2 {
			t.Fatalf("the status does not fit the fault or the siblings: %+v", p)
		}
		method := map[protocol.Op]string{
			protocol.OpGet:    "GET",
			protocol.OpHead:   "HEAD",
			protocol.OpPut:    "PUT",
			protocol.OpDelete: "DELETE",
		}[q.Op]
		if !bytes.HasPrefix(text, []byte("HTTP/1.1 ")) || text[9] == '1' {
			return // prefaces, and codings that HTTP/1.0 does not have
		}
		res, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(text)), &http.Request{Method: method})
		if err != nil {
			return // stricter than needed here
		}
		body, err := io.ReadAll(res.Body)
		if err == nil && (res.StatusCode != int(p.Status) || p.Status == 200 && q.Op == protocol.OpGet && !bytes.Equal(body, p.Value)) {
			t.Fatalf("net/http reads %d %q, this client %d %q", res.StatusCode, body, p.Status, p.Value)
		}
	})
}

// FuzzProblem: any body of an error gives an error.
func FuzzProblem(f *testing.F) {
	f.Add(503, []byte(`{"code":"overloaded","outcome":"not_applied","retryable":true,"retry_after_ms":5,`+
		`"quorum":{"n":3,"failed":[{"node":"n1","reason":"timeout"}]}}`))
	f.Add(404, []byte(`<html>`))
	f.Fuzz(func(t *testing.T, status int, body []byte) {
		if e := parseProblem(status, body); e == nil || e.Code == "" || e.RetryAfter < 0 || len(e.Detail) > detailMax {
			t.Fatalf("the error lacks a code or exceeds a limit: %+v", e)
		}
		var p response
		if err := p.parseSiblings(body); err == nil && len(p.siblings) < 2 {
			t.Fatal("siblings of nothing")
		}
	})
}

func TestSiblingsNewestFirst(t *testing.T) {
	var p response
	err := p.parseSiblings([]byte(`{"siblings":[{"etag":"\"a-1\"","content_type":"a","value":"YQ==","hlc":"65536"},` +
		`{"etag":"\"b-1\"","content_type":"b","value":"","hlc":"131072"}],"context":"tok"}`))
	want := []Sibling{
		{Data: []byte{}, ContentType: "b", ETag: `"b-1"`, Stamp: 131072},
		{Data: []byte("a"), ContentType: "a", ETag: `"a-1"`, Stamp: 65536},
	}
	if err != nil || !reflect.DeepEqual(p.siblings, want) || p.Context != "tok" || p.siblings[0].Time().UnixMilli() != 2 {
		t.Errorf("got the siblings %+v, %v; want the newest first", p.siblings, err)
	}
}

func BenchmarkGet(b *testing.B) {
	c, _ := cannedClient(b, cannedGet)
	bucket, ctx := c.Bucket("carts"), context.Background()
	b.ReportAllocs()
	for b.Loop() {
		if _, err := bucket.Get(ctx, "user:1234"); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkPut(b *testing.B) {
	c, _ := cannedClient(b, cannedPut)
	bucket := c.Bucket("carts")
	ctx := context.Background()
	value := make([]byte, 80)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := bucket.Put(ctx, "user:1234", value); err != nil {
			b.Fatal(err)
		}
	}
}

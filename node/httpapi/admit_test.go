package httpapi

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/httpapi/internal/web"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// A shard that does not keep up sheds before the body is read: nothing has happened.
func TestLateShardSheds(t *testing.T) {
	r := newRig(t)
	r.b.late = true
	for _, method := range []string{"GET", "PUT", "DELETE"} {
		a := r.want(503, "overloaded", method, "/keys/k", map[string]string{"PUT": "value"}[method])
		if p := a.problem(t); p.Outcome != "not_applied" || !p.Retryable || p.RetryAfterMS != 100 || a.Header.Get("Retry-After") != "" {
			t.Errorf("%s: unexpected problem %+v, headers %v", method, p, a.Header)
		}
	}
	r.want(200, "", "GET", "/livez", "")
	if n := len(r.b.requests()); n != 0 {
		t.Errorf("%d requests reached the backend", n)
	}
	if text := string(r.want(200, "", "GET", "/metrics", "").body); !strings.Contains(text, "quorate_http_shed_total 3\n") {
		t.Errorf("not counted:\n%s", text)
	}
	r.b.mu.Lock()
	r.b.late = false
	r.b.mu.Unlock()
	r.want(204, "", "PUT", "/keys/k", "value")
}

// hurried is a clock that runs ten times as fast, for budgets whose slow users have to be
// told from fast ones.
func hurried() func() time.Time {
	began := time.Now()
	return func() time.Time { return began.Add(10 * time.Since(began)) }
}

// await polls a condition, with a generous timeout.
func await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	again, late := time.NewTicker(time.Millisecond), time.After(10*time.Second)
	defer again.Stop()
	for !holds() {
		select {
		case <-again.C:
		case <-late:
			t.Fatalf("%s: it never came to that", what)
		}
	}
}

const putHead = "PUT /keys/k HTTP/1.1\r\nHost: n\r\nContent-Length: %d\r\n\r\n"

// A slow upload holds no in-flight slot, and an announced length reserves no memory, so neither blocks
// other clients.
func TestSlowBodiesHoldNothing(t *testing.T) {
	r := newRig(t, func(o *rigOptions) { o.MaxInFlight, o.Memory = 1, intake.New(gate.DefaultMaxValue, nil) })
	addr := r.serve(t)
	for i := range 20 {
		c, _ := dial(t, addr)
		fmt.Fprintf(c, putHead+"%s", gate.DefaultMaxValue, strings.Repeat("x", i))
	}
	await(t, "all are read", func() bool { return r.b.admitted() == 20 })
	if n, held := r.h.port.Stats().InFlight, r.gate.Memory().Stats().Used; n != 0 || held != 0 {
		t.Errorf("%d places are taken, %d bytes are held", n, held)
	}
	value := strings.Repeat("v", gate.DefaultMaxValue)
	c, in := dial(t, addr)
	fmt.Fprintf(c, putHead+"%s", len(value), value)
	if got := readAnswer(t, in, "PUT"); got.StatusCode != 204 {
		t.Errorf("unexpected status %d, body %s", got.StatusCode, got.body)
	}
}

// When partial bodies fill the memory, a stalled one is evicted as not applied and another client's write
// succeeds.
func TestHalfSentBodyGivesWay(t *testing.T) {
	r := newRig(t, func(o *rigOptions) { o.Memory = intake.New(3*gate.DefaultMaxValue, hurried()) })
	budget := r.gate.Memory()
	addr := r.serve(t)
	half := strings.Repeat("h", gate.DefaultMaxValue/2)
	var halves []*bufio.Reader
	for range 3 {
		c, in := dial(t, addr)
		fmt.Fprintf(c, putHead+"%s", gate.DefaultMaxValue, half)
		halves = append(halves, in)
	}
	await(t, "the memory is full", func() bool { return budget.Stats().Used == 3*(gate.DefaultMaxValue-web.SmallBody) })
	value := strings.Repeat("v", gate.DefaultMaxValue)
	await(t, "a whole value comes through", func() bool {
		c, in := dial(t, addr)
		defer c.Close()
		fmt.Fprintf(c, putHead+"%s", len(value), value)
		a, err := parseAnswer(in, "PUT")
		return err == nil && a.StatusCode == 204
	})
	if got := budget.Stats().GaveWay; got == 0 || got > 3 {
		t.Errorf("%d gave way", got)
	}
	told := make(chan *answer, len(halves))
	for _, in := range halves {
		go func() {
			if a, err := parseAnswer(in, "PUT"); err == nil {
				told <- a
			}
		}()
	}
	if a := <-told; a.StatusCode != 503 || a.problem(t).Outcome != "not_applied" {
		t.Errorf("unexpected status %d, body %s", a.StatusCode, a.body)
	}
	if n := len(r.b.requests()); n != 1 {
		t.Errorf("%d writes reached the backend", n)
	}
}

// deaf asks for a value and does not read the answer.
func deaf(t *testing.T, addr string) (*net.TCPConn, *bufio.Reader) {
	t.Helper()
	c, in := dial(t, addr)
	_ = c.SetReadBuffer(4 << 10)
	_, _ = io.WriteString(c, "GET /keys/big HTTP/1.1\r\nHost: n\r\n\r\n")
	return c, in
}

// Clients that do not read their responses hold no in-flight slot, and are disconnected when others need
// the memory.
func TestUntakenAnswersHoldNoPlace(t *testing.T) {
	const size = 16 << 20 // more than any socket buffers
	r := newRig(t, func(o *rigOptions) { o.MaxInFlight, o.Memory = 1, intake.New(4*size, hurried()) })
	big := okReply(object(sibling(1, 1, 1, "", strings.Repeat("v", size))))
	small := okReply(object(sibling(1, 1, 1, "", "small")))
	r.b.mu.Lock()
	r.b.reply = func(req *step.Request) *step.Reply {
		if string(req.Key) == "big" {
			return big
		}
		return small
	}
	r.b.mu.Unlock()
	addr := r.serve(t)
	for i := range 4 {
		deaf(t, addr)
		await(t, "the answer is on its way", func() bool {
			return r.gate.Memory().Stats().Used == int64(i+1)*size && r.h.port.Stats().InFlight == 0
		})
	}
	c, in := dial(t, addr)
	_, _ = io.WriteString(c, "GET /keys/small HTTP/1.1\r\nHost: n\r\n\r\n")
	if got := readAnswer(t, in, "GET"); got.StatusCode != 200 || string(got.body) != "small" {
		t.Errorf("unexpected status %d, body %s", got.StatusCode, got.body)
	}
	await(t, "a large answer comes through", func() bool {
		c, in := dial(t, addr)
		defer c.Close()
		_, _ = io.WriteString(c, "GET /keys/big HTTP/1.1\r\nHost: n\r\n\r\n")
		got, err := parseAnswer(in, "GET")
		return err == nil && got.StatusCode == 200 && len(got.body) == size
	})
	if got := r.gate.Memory().Stats().GaveWay; got == 0 || got > 4 {
		t.Errorf("%d gave way", got)
	}
}

// unreadResponse is the writer of a response whose client keeps the node waiting.
type unreadResponse struct {
	*httptest.ResponseRecorder
	meanwhile func()
}

func (w unreadResponse) Write(p []byte) (int, error) {
	w.meanwhile()
	return w.ResponseRecorder.Write(p)
}

// The console's files need no credentials, so a slot for their readers would let anybody starve all ports.
func TestUnreadPagesHoldNoSlot(t *testing.T) {
	r := newRig(t)
	slots := -1
	w := unreadResponse{httptest.NewRecorder(), func() { slots = r.h.port.Stats().InFlight }}
	r.h.ServeHTTP(w, httptest.NewRequest("GET", "/console/style.css", nil))
	if w.Code != 200 || slots != 0 {
		t.Errorf("got status %d and %d slots during the write, want 200 and none", w.Code, slots)
	}
}

// A batch keeps its body until its response is written, so a slow reader must lose that memory too.
func TestTheBodyOfAnUnreadBatchGivesWay(t *testing.T) {
	const limit = 1 << 20
	var age atomic.Int64
	memory := intake.New(limit, func() time.Time { return time.Unix(age.Load(), 0) })
	r := newRig(t, func(o *rigOptions) { o.Memory = memory })
	r.b.answer(okReply(object(sibling(1, 1, 1, "", "value"))))
	other := memory.Open(func() {})
	defer other.Close()
	other.Complete() // so that its speed does not decay

	gaveWay := false
	w := unreadResponse{httptest.NewRecorder(), func() {
		age.Add(10)
		gaveWay = gaveWay || other.TryGrow(limit)
	}}
	request := httptest.NewRequest("POST", "/v1/kv/default:get", strings.NewReader(`{"keys":["k"]}`+strings.Repeat(" ", limit/2)))
	request.Header.Set("Content-Type", web.TypeJSON)
	r.h.ServeHTTP(w, request)
	if w.Code != 200 || !gaveWay {
		t.Errorf("got status %d and gave way %v, want 200 and true", w.Code, gaveWay)
	}
}

// A large value arrives intact however it is fragmented.
func TestLargeValuesInParts(t *testing.T) {
	r := newRig(t)
	addr := r.serve(t)
	value := strings.Repeat("0123456789abcdef", gate.DefaultMaxValue/16)
	c, in := dial(t, addr)
	go func() {
		fmt.Fprintf(c, "PUT /keys/k HTTP/1.1\r\nHost: n\r\nContent-Length: %d\r\n\r\n", len(value))
		for rest := value; len(rest) > 0; rest = rest[min(len(rest), 77777):] {
			_, _ = io.WriteString(c, rest[:min(len(rest), 77777)])
		}
	}()
	if a := readAnswer(t, in, "PUT"); a.StatusCode != 204 {
		t.Fatalf("unexpected status %d, body %s", a.StatusCode, a.body)
	}
	if got := r.b.last(t); string(got.Value) != value || got.Sum != protocol.Checksum([]byte(value)) {
		t.Errorf("%d bytes, sum %x", len(got.Value), got.Sum)
	}
}

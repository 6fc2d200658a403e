package httpapi

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/batch"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

const multiGetHead = "POST /v1/kv/default:get HTTP/1.1\r\nHost: n\r\nQuorate-Timeout: 60s\r\nContent-Length: %d\r\n\r\n%s"

// bigValues answers each read with a value of n bytes and counts them.
func (r *rig) bigValues(n int) {
	rep := okReply(object(sibling(1, 1, 1, "", strings.Repeat("v", n))))
	r.b.mu.Lock()
	defer r.b.mu.Unlock()
	r.b.reply = func(*step.Request) *step.Reply { return rep }
}

func keysBody(n int) string {
	b, _ := json.Marshal(protocol.MultiGet{Keys: strings.Fields(strings.Repeat("k ", n)), Keys64: []string{}})
	return string(b)
}

// A node holds only one part of a :get response at a time. While the client reads it, the request holds no
// in-flight slot.
func TestMultiGetHoldsOnePart(t *testing.T) {
	const size, keys = 1 << 20, 24
	r := newRig(t, func(o *rigOptions) { o.MaxInFlight = 1 })
	r.bigValues(size)
	c, in := dial(t, r.serve(t))
	body := keysBody(keys)
	fmt.Fprintf(c, multiGetHead, len(body), body)
	if head, err := in.Peek(12); err != nil || string(head) != "HTTP/1.1 200" {
		t.Fatalf("the answer begins with %q (error %v), want HTTP/1.1 200", string(head), err)
	}
	await(t, "the request has left its place", func() bool { return r.h.port.Stats().InFlight == 0 && r.gate.Memory().Stats().Used > 0 })
	// sockets hold some as well
	if held, n := r.gate.Memory().Stats().Used, len(r.b.requests()); held > batch.PartBytes || n*size > 2*batch.PartBytes {
		t.Errorf("%d bytes are charged, %d values were read", held, n)
	}
	_ = c.SetReadDeadline(time.Now().Add(time.Minute))
	results := decodeInto[protocol.BatchReply](t, readAnswer(t, in, "POST")).Results
	for i, x := range results {
		if x.Status != 200 || len(x.Value) != size {
			t.Errorf("result %d: %d with %d bytes", i, x.Status, len(x.Value))
		}
	}
	if len(results) != keys {
		t.Errorf("got %d results, want %d", len(results), keys)
	}
	await(t, "nothing is held", func() bool { return r.gate.Memory().Stats().Used == 0 })
}

// When response memory is short, a :get returns the values that fit and a retryable error for the rest.
func TestMultiGetWithoutRoom(t *testing.T) {
	const size = 1 << 20
	r := newRig(t, func(o *rigOptions) { o.Memory = intake.New(5*size, nil) })
	r.bigValues(size)
	busy := r.gate.Memory().Open(func() { t.Error("it is being worked on, and had to give way") })
	defer busy.Close()
	busy.Complete()
	if err := busy.Grow(3 * size); err != nil {
		t.Fatal(err)
	}
	got := r.raw("POST", "/v1/kv/default:get", keysBody(12))
	ok, full := 0, 0
	for _, x := range decodeInto[protocol.BatchReply](t, got).Results {
		if x.Status == 200 {
			ok++
		} else if x.Status == 503 && x.Problem.Retryable {
			full++
		}
	}
	if ok < 2 || full == 0 || ok+full != 12 {
		t.Errorf("%d values, %d refused", ok, full)
	}
}

// When the operations were carried out and there is no memory for the answer, the client
// must not be told that nothing was written (S14).
func TestBatchWithoutRoomForItsAnswer(t *testing.T) {
	const puts = 200
	body := `{"operations":[` + strings.Repeat(`{"op":"put","key":"k","value":""},`, puts-1) + `{"op":"put","key":"k","value":""}]}`
	r := newRig(t, func(o *rigOptions) { o.Memory = intake.New(int64(len(body)), nil) }) // only the body fits
	a := r.want(500, "internal", "POST", "/v1/kv/default:batch", body)
	if n := len(r.b.requests()); n != puts || a.problem(t).Outcome != "unknown" {
		t.Errorf("%d writes reached the backend: %s", n, a.body)
	}
}

package frames

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/framing"
	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

func TestPutGetDelete(t *testing.T) {
	r := newRig(t, nil)
	c := r.dial(client.FramesConfig{})
	if i := c.Welcome(); i.Node != "n1" || i.Cluster != testSID(99) || i.Store != testSID(1) ||
		i.Version != protocol.FramesVersion || i.MaxValue != 1<<20 || i.MaxInFlight != DefaultMaxInFlight {
		t.Errorf("the welcome is %+v, want this node and its default limits", i)
	}
	w := do(t, c, put("k", []byte("value")))
	if w.Status != 204 || w.Outcome != protocol.Applied || !w.HasETag || w.Context == "" || w.ServedBy != "n1" || w.RingVersion == 0 ||
		!w.HasPlace || w.Partition != 2 || w.Receipt != (protocol.Receipt{
		N:      1,
		Need:   1,
		Acks:   1,
		Owners: 1,
		Synced: 1,
	}) || w.RequestID == [16]byte{} {
		t.Errorf("a put got %+v, want 204 with an ETag, a context, its place and a receipt", w)
	}
	if g := do(t, c, get("k")); g.Status != 200 || string(g.Value) != "value" || g.Size != 5 ||
		g.ContentType != "application/octet-stream" || g.ETag != w.ETag {
		t.Errorf("a get got %+v, want the value with the put's ETag", g)
	}
	head := get("k")
	head.Op = protocol.OpHead
	if g := do(t, c, head); g.Status != 200 || g.Value != nil || g.Size != 5 {
		t.Errorf("a head got %+v, want the size without the value", g)
	}
	again := get("k")
	again.IfNoneMatch = protocol.ETag(w.ETag)
	if g := do(t, c, again); g.Status != 304 || g.Value != nil || g.ContentType != "" {
		t.Errorf("a get of a known version got %+v, want 304 without a value", g)
	}
	del := get("k")
	del.Op = protocol.OpDelete
	if d := do(t, c, del); d.Status != 204 {
		t.Errorf("a delete got %+v, want 204", d)
	}
	if g := do(t, c, get("k")); g.Status != 404 || g.Code != "key_not_found" || g.Outcome != protocol.OutcomeNone {
		t.Errorf("a get of the deleted key got %+v, want key_not_found without an outcome", g)
	}
}

func TestRing(t *testing.T) {
	r := newRig(t, nil)
	c := r.dial(client.FramesConfig{})
	rep := do(t, c, protocol.Request{Op: protocol.OpRing})
	var ring protocol.Ring
	if err := json.Unmarshal(rep.Value, &ring); err != nil || ring.Version != rep.RingVersion ||
		len(ring.Nodes) != 1 || ring.Nodes[0].Frames != "127.0.0.1:7403" {
		t.Errorf("got %+v with the ring %s, want the reply's ring version and one node with frames at 127.0.0.1:7403", rep, rep.Value)
	}
	rep = do(t, c, protocol.Request{Op: protocol.OpRing, IfNoneMatch: protocol.RingETag(rep.RingVersion)})
	if rep.Status != 304 || rep.Value != nil {
		t.Errorf("a request for a known ring got %+v, want 304 without a body", rep)
	}
}

// Replies are sent in order of completion.
func TestPipelining(t *testing.T) {
	r := newRig(t, nil)
	c := r.dial(client.FramesConfig{})
	do(t, c, put("k", []byte("v")))
	r.f.mu.Lock()
	r.f.hold = true
	r.f.mu.Unlock()
	const n = 100
	var all sync.WaitGroup
	for range n {
		all.Go(func() {
			if rep, err := try(c, get("k")); err != nil || string(rep.Value) != "v" {
				t.Errorf("a pipelined get got %+v and %v, want the value", rep, err)
			}
		})
	}
	eventually(t, "all requests are at the backend at once", func() bool { return r.f.holding() == n })
	r.f.release()
	all.Wait()
	if c.InFlight() != 0 {
		t.Errorf("the client has %d requests in flight after all replies", c.InFlight())
	}
}

// Many goroutines on one connection, values of all sizes, each read back.
func TestManyAtOnce(t *testing.T) {
	r := newRig(t, func(c *options) { c.limits.MaxValue = protocol.MaxValue })
	c := r.dial(client.FramesConfig{})
	var all sync.WaitGroup
	for g := range 32 {
		all.Go(func() {
			rng := rand.New(rand.NewPCG(1, uint64(g)))
			for i := range 40 {
				n := rng.IntN(200)
				if i%8 == 0 {
					n = rng.IntN(600 << 10)
				}
				value := bytes.Repeat([]byte{byte(g), byte(i)}, n)
				key := fmt.Sprintf("%d-%d", g, i%5)
				if rep, err := try(c, put(key, value)); err != nil || rep.Status != 204 {
					t.Errorf("put %d bytes: %+v, %v", len(value), rep, err)
					return
				}
				if rep, err := try(c, get(key)); err != nil || !bytes.Equal(rep.Value, value) {
					t.Errorf("get: %d bytes instead of %d, %v", len(rep.Value), len(value), err)
					return
				}
			}
		})
	}
	all.Wait()
	const requests = 32 * 40 * 2
	if writes, cut := r.s.writes.Load(), r.s.cut.Load(); writes >= requests || cut != 0 {
		t.Errorf("got %d writes for %d requests and %d connections cut, want shared writes and no cut", writes, requests, cut)
	}
}

func TestRefusals(t *testing.T) {
	r := newRig(t, nil)
	c := r.dial(client.FramesConfig{})
	long := strings.Repeat("k", protocol.MaxKey+1)
	for _, x := range []struct {
		code    string
		status  uint16
		outcome protocol.Outcome
		q       protocol.Request
	}{
		{"invalid_argument", 400, protocol.NotApplied, protocol.Request{Op: protocol.OpGet, Bucket: "UPPER", Key: []byte("k")}},
		{"invalid_argument", 400, protocol.NotApplied, protocol.Request{Op: protocol.OpGet, Bucket: "default"}},
		{"key_too_long", 414, protocol.NotApplied, get(long)},
		{"bucket_not_found", 404, protocol.OutcomeNone, protocol.Request{Op: protocol.OpGet, Bucket: "none", Key: []byte("k")}},
		{"bucket_not_found", 404, protocol.NotApplied, protocol.Request{Op: protocol.OpPut, Bucket: "none", Key: []byte("k")}},
		{"value_too_large", 413, protocol.NotApplied, put("k", make([]byte, 1<<20+1))},
		{"value_too_large", 413, protocol.NotApplied, put("k", make([]byte, protocol.MaxValue+100<<10))},
		{"context_invalid", 400, protocol.NotApplied, protocol.Request{
			Op:           protocol.OpPut,
			Bucket:       "default",
			Key:          []byte("k"),
			ContextToken: "junk",
		}},
		{"conditional_needs_strong", 422, protocol.NotApplied, protocol.Request{
			Op:          protocol.OpPut,
			Bucket:      "default",
			Key:         []byte("k"),
			IfNoneMatch: "*",
		}},
		{"unknown_parameter", 400, protocol.NotApplied, protocol.Request{Op: protocol.OpGet, Bucket: "default", Key: []byte("k"), W: 2}},
		{"invalid_argument", 400, protocol.NotApplied, protocol.Request{
			Op:     protocol.OpDelete,
			Bucket: "default",
			Key:    []byte("k"),
			Value:  []byte("v"),
		}},
		{"invalid_argument", 400, protocol.NotApplied, protocol.Request{
			Op:          protocol.OpGet,
			Bucket:      "default",
			Key:         []byte("k"),
			Consistency: "one",
			R:           2,
		}},
	} {
		if rep := do(t, c, x.q); rep.Code != x.code || rep.Status != x.status || rep.Outcome != x.outcome ||
			rep.Detail == "" || rep.ServedBy != "n1" || rep.RequestID == [16]byte{} {
			t.Errorf("want %s, got %+v", x.code, rep)
		}
	}
	if r.f.refreshed != 2 {
		t.Errorf("%d ring fetches, want one for each unknown bucket", r.f.refreshed)
	}
	_, err := try(c, put("k", make([]byte, protocol.MaxEncodedRequest+1)))
	if !errors.Is(err, protocol.ErrTooLarge) || !errors.Is(err, client.ErrNotSent) {
		t.Errorf("a put beyond the largest request got %v, want it refused before it is sent", err)
	}
	if rep := do(t, c, put("k", []byte("still served"))); rep.Status != 204 {
		t.Errorf("a put after the refusals got %+v, want 204", rep)
	}
}

// A bucket just made elsewhere, and a ring the client has seen, are fetched once.
func TestNewerRing(t *testing.T) {
	r := newRig(t, nil)
	c := r.dial(client.FramesConfig{})
	next, err := r.f.ring.State.Apply(r.f.ring.Version+1, hashring.Command{
		Kind:         hashring.KindCreateBucket,
		CreateBucket: &hashring.Bucket{Name: "fresh"},
	})
	if err != nil {
		t.Fatal(err)
	}
	r.f.newer = hashring.NewRing(next)
	q := put("k", []byte("v"))
	q.Bucket = "fresh"
	if rep := do(t, c, q); rep.Status != 204 {
		t.Errorf("a put in the new bucket got %+v, want 204", rep)
	}
	q.RingVersion = next.Version
	do(t, c, q)
	if r.f.refreshed != 1 {
		t.Errorf("got %d fetches, want no second one for a ring that the node has", r.f.refreshed)
	}
	q.RingVersion++
	do(t, c, q)
	if r.f.refreshed != 2 {
		t.Errorf("got %d fetches, want a second one for a newer ring", r.f.refreshed)
	}
}

func TestLimits(t *testing.T) {
	r := newRig(t, func(c *options) { c.MaxInFlight, c.limits.Memory = 4, intake.New(200<<10, nil) })
	c := r.dial(client.FramesConfig{})
	r.f.mu.Lock()
	r.f.hold = true
	r.f.mu.Unlock()
	heedless := rawDial(t, r) // it does not heed the limit
	defer heedless.Close()
	for id := range uint32(6) {
		heedless.request(id, put("k", nil))
	}
	eventually(t, "four are served, two shed", func() bool { return r.f.holding() == 4 && r.s.port.Stats().Shed == 2 })
	r.f.release()
	codes := map[string]int{}
	for range 6 {
		_, rep := heedless.reply()
		codes[rep.Code]++
		mayRetry := rep.Outcome == protocol.NotApplied && rep.Retryable && rep.RetryAfter == 100*time.Millisecond
		if rep.Code == "overloaded" && (!mayRetry || rep.Status != 503) {
			t.Errorf("a shed request got %+v", rep)
		}
	}
	if codes["overloaded"] != 2 || codes[""] != 4 {
		t.Errorf("got the codes %v, want 4 successes and 2 times overloaded", codes)
	}
	if rep := do(t, c, put("k", make([]byte, 300<<10))); rep.Code != "overloaded" {
		t.Errorf("a put larger than the budget got %+v, want overloaded", rep)
	}
	if rep := do(t, c, put("k", make([]byte, 100<<10))); rep.Status != 204 {
		t.Errorf("a put within the budget got %+v, want 204", rep)
	}
}

func TestDrain(t *testing.T) {
	r := newRig(t, nil)
	c := r.dial(client.FramesConfig{})
	idle := r.dial(client.FramesConfig{})
	r.f.mu.Lock()
	r.f.hold = true
	r.f.mu.Unlock()
	got := make(chan error, 1)
	go func() {
		rep, err := try(c, put("k", []byte("v")))
		if err == nil && rep.Status != 204 {
			err = fmt.Errorf("%+v", rep)
		}
		got <- err
	}()
	eventually(t, "the request is there", func() bool { return r.f.holding() == 1 })
	ended := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		ended <- r.s.Gate.Shutdown(ctx)
	}()
	<-idle.Done() // it had nothing under way
	eventually(t, "told to go", func() bool { return !c.Usable() })
	if _, err := try(c, get("k")); !errors.Is(err, client.ErrGoAway) || !errors.Is(err, client.ErrNotSent) {
		t.Errorf("a request after the go-away frame got %v, want it not sent", err)
	}
	r.f.release()
	if err := <-got; err != nil {
		t.Error("the request in flight: ", err)
	}
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if _, err := r.tryDial(client.FramesConfig{}); err == nil {
		t.Error("somebody was let in after the drain")
	}
}

// A drain that takes too long ends.
func TestDrainEnds(t *testing.T) {
	r := newRig(t, nil)
	c := r.dial(client.FramesConfig{})
	r.f.mu.Lock()
	r.f.hold = true
	r.f.mu.Unlock()
	got := make(chan error, 1)
	go func() {
		_, err := try(c, put("k", []byte("v")))
		got <- err
	}()
	eventually(t, "the request is there", func() bool { return r.f.holding() == 1 })
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if err := r.s.Gate.Shutdown(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the context's error", err)
	}
	if err := <-got; err == nil || errors.Is(err, client.ErrNotSent) {
		t.Errorf("it may have been applied: %v", err)
	}
	r.f.release() // a late reply finds nobody
}

func TestIdleConnectionIsClosed(t *testing.T) {
	r := newRig(t, func(c *options) { c.Idle = tick })
	c := r.dial(client.FramesConfig{})
	select {
	case <-c.Done():
	case <-time.After(patience):
		t.Fatal("still open")
	}
	if !errors.Is(c.Err(), client.ErrGoAway) {
		t.Errorf("the connection ended with %v, want ErrGoAway", c.Err())
	}
}

// A client that does not read its replies is first paused and then disconnected.
func TestSlowReader(t *testing.T) {
	r := newRig(t, func(c *options) { c.limits.MaxValue, c.Stall = protocol.MaxValue, tick })
	c := r.dial(client.FramesConfig{})
	do(t, c, put("big", make([]byte, protocol.MaxValue)))
	nc := rawDial(t, r)
	defer nc.Close()
	q := get("big")
	message := framing.Client.Append(nil, framing.KindMessage, 0, protocol.AppendRequest(nil, &q))
	for id := range uint32(100) {
		copy(message[8:], []byte{0, 0, 0, byte(id)})
		framing.Client.Seal(message, framing.KindMessage, nil)
		if _, err := nc.Write(message); err != nil {
			break
		}
	}
	eventually(t, "cut off", func() bool { return r.s.cut.Load() == 1 })
	eventually(t, "the reason is logged", func() bool { return strings.Contains(r.l.String(), errSlow.Error()) })
}

// rawDial is a client that has said hello and does nothing by itself.
func rawDial(t *testing.T, r *rig) *peer {
	t.Helper()
	nc, err := net.Dial("tcp", r.addr)
	if err != nil {
		t.Fatal(err)
	}
	return newPeer(t, nc)
}

// A broken frame closes the connection; a malformed request in a valid frame does not.
func TestGarbage(t *testing.T) {
	r := newRig(t, nil)
	good := get("k")
	for name, bad := range map[string][]byte{
		"checksum":   append(framing.Client.Append(nil, framing.KindMessage, 0, []byte("x"))[:framing.Client.HeaderSize()], 'y'),
		"type":       framing.Client.Append(nil, 9, 0, nil),
		"pong":       framing.Client.Append(nil, framing.KindPong, 0, nil),
		"length":     {0, 0, 0, 0, framing.KindMessage, 0xff, 0xff, 0xff, 0, 0, 0, 0},
		"no first":   framing.Client.Append(nil, framing.KindNext, 0, []byte("x")),
		"no chunk":   framing.Client.Append(nil, framing.KindFirst, 0, []byte{0, 0, 0, 9}),
		"absurd":     framing.Client.Append(nil, framing.KindFirst, 0, []byte{0xff, 0xff, 0xff, 0xff, 1}),
		"more":       framing.Client.Append(nil, framing.KindFirst, 0, []byte{0, 0, 0, 1, 1, 2}),
		"not a text": []byte("GET / HTTP/1.1\r\n\r\n"),
	} {
		nc := rawDial(t, r)
		before := r.s.cut.Load()
		if _, err := nc.Write(bad); err != nil {
			t.Fatal(err)
		}
		eventually(t, name, func() bool { return r.s.cut.Load() == before+1 })
		_ = nc.Close()
	}
	p := rawDial(t, r)
	defer p.Close()
	p.send(framing.KindMessage, 1, []byte{99})
	if _, rep := p.reply(); rep.Code != "invalid_argument" || rep.Status != 400 {
		t.Errorf("a payload that does not decode got %+v", rep)
	}
	p.request(2, good)
	if _, rep := p.reply(); rep.Status != 404 {
		t.Errorf("the next request got %+v", rep)
	}
}

func TestPing(t *testing.T) {
	r := newRig(t, nil)
	nc := rawDial(t, r)
	defer nc.Close()
	if _, err := nc.Write(framing.Client.Append(nil, framing.KindPing, 7, nil)); err != nil {
		t.Fatal(err)
	}
	b := make([]byte, framing.Client.HeaderSize())
	_ = nc.SetReadDeadline(time.Now().Add(patience))
	if _, err := nc.Read(b); err != nil {
		t.Fatal(err)
	}
	if f, _, err := framing.Client.Parse(b); err != nil || f.Kind != framing.KindPong || f.ID != 7 {
		t.Errorf("a ping got %+v and %v, want a pong with its id", f, err)
	}
}

// Whether a value has expired is judged by the cluster's time (E8), not by this machine's clock.
func TestExpiryByTheClustersTime(t *testing.T) {
	ring, self := testRing(t), render.Self{Node: "n1"}
	o := &version.Object{Siblings: []version.Sibling{{Dot: version.Dot{Actor: 1, Counter: 1}, ExpiryMS: 5000}}}
	for at, status := range map[int64]uint16{4999: 200, 5000: 404} {
		var p Printer
		if rep := p.Print(protocol.OpGet, hashring.Eventual, &step.Reply{Code: protocol.OK, Object: o, AtMS: at},
			&self, ring); rep.Status != status {
			t.Errorf("a get at %d ms got %+v, want status %d", at, rep, status)
		}
	}
}

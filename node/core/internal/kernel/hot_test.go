package kernel

import (
	"encoding/binary"
	"strconv"
	"testing"

	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// second counts one second of requests and returns the hot keys after it.
func (h *HotKeys) second(op protocol.Op, rates map[string]int, uniform int) (hot string) {
	for i := range uniform {
		h.count(&step.Request{Request: protocol.Request{Op: op, Bucket: "b", Key: []byte(strconv.Itoa(i))}}, &step.Reply{})
	}
	for _, key := range SortedKeys(rates) {
		for range rates[key] {
			h.count(&step.Request{Request: protocol.Request{Op: op, Bucket: "b", Key: []byte(key)}}, &step.Reply{})
		}
	}
	h.tick(200)
	for _, key := range h.stats.Keys {
		hot += string(key.Key)
	}
	return hot
}

func TestAKeyIsHotUntilItsRateHasHalved(t *testing.T) {
	for _, op := range []protocol.Op{protocol.OpGet, protocol.OpPut, protocol.OpIncrement} {
		h := newHotKeys(&step.Config{})
		for i, c := range []struct {
			rate int
			want string
		}{{190, ""}, {190, ""}, {190, ""}, {400, "x"}, {110, "x"}, {110, "x"}, {110, "x"}, {50, ""}, {190, ""}} {
			if got := h.second(op, map[string]int{"x": c.rate}, 0); got != c.want {
				t.Fatalf("op %d, second %d at %d a second: hot keys %q, want %q", op, i, c.rate, got, c.want)
			}
		}
		if h.stats.Heated != 1 || h.stats.Cooled != 1 {
			t.Errorf("heated %d times and cooled %d times, want once each", h.stats.Heated, h.stats.Cooled)
		}
	}
}

// Every tracked key then has a count far above the threshold, nearly all of it error.
func TestAUniformLoadHasNoHotKeys(t *testing.T) {
	h := newHotKeys(&step.Config{})
	for range 3 {
		if got := h.second(protocol.OpGet, nil, 50_000); got != "" {
			t.Fatalf("got the hot keys %q, want none", got)
		}
	}
	if got := h.second(protocol.OpGet, map[string]int{"x": 1000}, 50_000); got != "x" {
		t.Fatalf("hot keys %q, want x", got)
	}
}

func TestACooledKeyStaysListedForAWhile(t *testing.T) {
	h := newHotKeys(&step.Config{})
	h.second(protocol.OpGet, map[string]int{"x": 400}, 0)
	for h.second(protocol.OpGet, nil, 0) != "" {
	}
	for s := 1; s <= cooledFor; s++ {
		if r := h.stats.Recent; len(r) != 1 || string(r[0].Key) != "x" || r[0].Seconds != s {
			t.Fatalf("after %d s the recent keys are %+v, want x with that age", s, r)
		}
		h.second(protocol.OpGet, nil, 0)
	}
	if len(h.stats.Recent) != 0 {
		t.Fatalf("a key is still listed after its time: %+v", h.stats.Recent)
	}
}

func TestRequestsAreCountedByBucket(t *testing.T) {
	h := newHotKeys(&step.Config{})
	for i := range 400 {
		h.count(&step.Request{Request: protocol.Request{
			Op:     protocol.OpGet,
			Bucket: []string{"a", "a", "b", "a"}[i%4],
			Key:    []byte(strconv.Itoa(i)),
		}}, &step.Reply{})
	}
	h.tick(200)
	if got := h.stats.Buckets.Items; len(got) != 2 || got[0].Group != "a" || got[0].Least() != 150 ||
		got[1].Group != "b" || got[1].Least() != 50 {
		t.Errorf("the buckets are %+v, want a at 150 and b at 50", got)
	}
}

// What seeing adds to a request. With uniform keys every request evicts one from two sketches.
func BenchmarkHotCount(b *testing.B) {
	h, reply := newHotKeys(&step.Config{}), &step.Reply{}
	r := &step.Request{
		Request: protocol.Request{Op: protocol.OpGet, Bucket: "default", Key: []byte("user:12345678")},
		Client:  step.ClientAt("10.0.0.7:5112"),
	}
	for i := uint32(0); b.Loop(); i++ {
		binary.BigEndian.PutUint32(r.Key[5:], i)
		h.count(r, reply)
	}
}

func TestKindsOfRequestForAHotKeyAreCounted(t *testing.T) {
	h := newHotKeys(&step.Config{})
	h.second(protocol.OpGet, map[string]int{"x": 1000}, 0)
	for _, r := range []step.Request{
		{Request: protocol.Request{Op: protocol.OpGet}},
		{Request: protocol.Request{Op: protocol.OpGet, R: 2}},
		{Request: protocol.Request{Op: protocol.OpGet, R: 1}},
		{Request: protocol.Request{Op: protocol.OpGet}, Level: protocol.LevelStale},
		{Request: protocol.Request{Op: protocol.OpPut}},
		{Request: protocol.Request{Op: protocol.OpIncrement}},
	} {
		r.Bucket, r.Key = "b", []byte("x")
		h.count(&r, &step.Reply{})
	}
	h.tick(200)
	if h.stats.Keys[0].AnyReplica != 1 || h.stats.Keys[0].Increments != 0.5 { // halved by the tick
		t.Fatalf("want 1 read of any replica and 0.5 increments a second; got %+v", h.stats.Keys[0])
	}
}

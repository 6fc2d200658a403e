package frames

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/gate/validate"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// scripted answers every request with one reply, and has one strong bucket, s.
type scripted struct {
	gate.Backend // frames use neither Do nor Admit

	ring *hashring.Ring
	mu   sync.Mutex
	rep  *step.Reply
	got  step.Request
}

func newScripted(t *testing.T) *scripted {
	t.Helper()
	state := *testRing(t).State
	state.Buckets = map[string]hashring.Bucket{"s": {ID: 70, Name: "s", Mode: hashring.Strong, N: 3}}
	return &scripted{ring: hashring.NewRing(&state)}
}

func (s *scripted) Ring() *hashring.Ring        { return s.ring }
func (s *scripted) RefreshRing(context.Context) {}
func (s *scripted) Submit(_ *hashring.Ring, reqs []*step.Request) {
	for _, r := range reqs {
		s.mu.Lock()
		s.got = *r
		rep := s.rep
		s.mu.Unlock()
		r.Waiter.(Waiter).Reply(rep)
	}
}

func (s *scripted) answer(code protocol.Code, r *step.StrongReply) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rep = &step.Reply{Code: code, Strong: r, RingVersion: 60, Epoch: 7, Partition: 5, ServedBy: testSID(1),
		Receipt: protocol.Receipt{N: 3, Need: 2, Acks: 2, Owners: 2, Synced: 2}}
}

func (s *scripted) last() step.Request {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.got
}

func TestStrongBuckets(t *testing.T) {
	s := newScripted(t)
	r := newRig(t, func(c *options) { c.Backend, c.limits.Backend = s, s })
	c := r.dial(client.FramesConfig{})
	ask := func(op protocol.Op, change func(*protocol.Request)) protocol.Reply {
		q := protocol.Request{Op: op, Bucket: "s", Key: []byte("k")}
		if change != nil {
			change(&q)
		}
		return do(t, c, q)
	}
	v := strong.Version{Incarnation: 1, Epoch: 7, Index: 9}
	s.answer(protocol.OK, &step.StrongReply{Version: v, Again: true, Count: -2})
	for name, c := range map[string]struct {
		got  protocol.Reply
		want protocol.StrongReply
		code uint16
	}{
		"put": {ask(protocol.OpPut, nil), protocol.StrongReply{Version: protocol.Version(v), Again: true}, 204},
		"create": {ask(protocol.OpPut, func(q *protocol.Request) { q.IfNoneMatch = "*" }), protocol.StrongReply{
			Version: protocol.Version(v),
			Again:   true,
		}, 201},
		"delete": {ask(protocol.OpDelete, func(q *protocol.Request) { q.IfMatch = `"1.7.9"` }), protocol.StrongReply{
			Version: protocol.Version(v),
			Again:   true,
		}, 204},
		"increment": {ask(protocol.OpIncrement, func(q *protocol.Request) { q.Delta = -5 }), protocol.StrongReply{
			Version: protocol.Version(v),
			Again:   true,
			Counted: true,
			Count:   -2,
		}, 200},
	} {
		if c.got.Status != c.code || c.got.Strong != c.want || c.got.HasETag || c.got.Context != "" || c.got.Epoch != 7 {
			t.Errorf("%s: got %+v, want status %d, %+v, epoch 7, and neither ETag nor context", name, c.got, c.code, c.want)
		}
	}
	ask(protocol.OpIncrement, func(q *protocol.Request) {
		q.Delta = -5
		q.IdempotencyKey = "7-a"
		q.IfMatch = "*"
	})
	if got := s.last(); got.Op != protocol.OpIncrement || got.Delta != -5 || got.StrongID != validate.StrongID("7-a") || !got.If.IfPresent {
		t.Errorf("the shard got %+v, want the increment with its id and condition", got)
	}

	value := &strong.Value{Version: v, Data: []byte("x"), ContentType: "text/plain", Sum: protocol.Checksum([]byte("x"))}
	s.answer(protocol.OK, &step.StrongReply{Version: v, Value: value, Level: protocol.LevelStale, Applied: 12})
	label := protocol.StrongReply{Version: protocol.Version(v), Level: protocol.LevelStale, Stale: true, Applied: 12}
	g := ask(protocol.OpGet, func(q *protocol.Request) { q.Consistency = "stale" })
	if g.Status != 200 || string(g.Value) != "x" || g.ContentType != "text/plain" || g.Strong != label ||
		s.last().Level != protocol.LevelStale {
		t.Errorf("a stale get got %+v, want the value, labelled as stale", g)
	}
	g = ask(protocol.OpHead, nil)
	if g.Status != 200 || g.Value != nil || g.Size != 1 || g.Strong != label {
		t.Errorf("a head got %+v, want the size and the label without the value", g)
	}
	g = ask(protocol.OpGet, func(q *protocol.Request) { q.IfNoneMatch = `"1.7.9"` })
	if g.Status != 304 || g.Value != nil || g.Strong != label {
		t.Errorf("a get of a known version got %+v, want 304 with the label", g)
	}
	g = ask(protocol.OpGet, func(q *protocol.Request) { q.IfMatch = `"1.7.8"` })
	if g.Status != 412 || g.Code != "precondition_failed" || g.Strong != label {
		t.Errorf("a get of another version got %+v, want 412 with the label", g)
	}
	s.answer(protocol.OK, &step.StrongReply{Level: protocol.LevelStale, Applied: 12})
	g = ask(protocol.OpGet, nil)
	if g.Status != 404 || g.Code != "key_not_found" || g.Strong != (protocol.StrongReply{
		Level:   protocol.LevelStale,
		Stale:   true,
		Applied: 12,
	}) {
		t.Errorf("a stale get of a missing key got %+v, want 404, labelled as stale", g)
	}
	s.answer(protocol.OK, &step.StrongReply{Version: v, Value: &strong.Value{Version: v, Counter: true, Data: []byte("-2")}})
	g = ask(protocol.OpGet, nil)
	if string(g.Value) != "-2" || !g.Strong.Counted || g.Strong.Count != -2 || g.Strong.Level != protocol.LevelLeader {
		t.Errorf("a get of a counter got %+v, want -2 as text and as a number", g)
	}
	s.answer(protocol.PreconditionFailed, &step.StrongReply{Version: v})
	g = ask(protocol.OpPut, func(q *protocol.Request) { q.IfNoneMatch = "*" })
	if g.Status != 412 || g.Code != "precondition_failed" || g.Strong.Version != protocol.Version(v) {
		t.Errorf("creating a key that exists got %+v, want 412 with its version", g)
	}
	for code, change := range map[string]func(*protocol.Request){
		"400 invalid_argument": func(q *protocol.Request) { q.W = 1 },
		"400 context_invalid":  func(q *protocol.Request) { q.ContextToken = "AA" },
	} {
		g = ask(protocol.OpPut, change)
		if got := fmt.Sprint(g.Status, " ", g.Code); got != code {
			t.Errorf("%s, want %s", got, code)
		}
	}
}

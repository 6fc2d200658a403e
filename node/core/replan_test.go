package core

import (
	"fmt"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// A stage begins, and one node has not heard of it: what it plans by the older ring is
// refused by the owners, and planned again once that node has the newer one, whatever is
// asked and wherever; the client notices nothing but the time it took.
func TestARequestIsPlannedAnew(t *testing.T) {
	asks := map[string]*step.Request{
		"get":                  {Request: protocol.Request{Op: protocol.OpGet}},
		"get one":              {Request: protocol.Request{Op: protocol.OpGet, R: 1}},
		"put":                  {Request: protocol.Request{Op: protocol.OpPut, Value: []byte("new")}},
		"delete":               {Request: protocol.Request{Op: protocol.OpDelete}},
		"put of two owners":    {Request: protocol.Request{Op: protocol.OpPut, Value: []byte("new"), PW: 2, Sloppy: protocol.Yes}},
		"get with stand-ins":   {Request: protocol.Request{Op: protocol.OpGet, Sloppy: protocol.Yes}},
		"put and any stand-in": {Request: protocol.Request{Op: protocol.OpPut, Value: []byte("new"), Sloppy: protocol.Yes}},
	}
	for _, late := range []time.Duration{0, 300 * time.Millisecond} { // at once, or when it comes by itself
		for name, r := range asks {
			for _, at := range "abcde" { // d and e own nothing
				t.Run(fmt.Sprint(name, " at ", string(at), " after ", late), func(t *testing.T) {
					w := newWorld(t, "abcde", 1)
					w.reshape(building("c"))
					before := w.put("a", "strict", "k", "old")
					w.run(time.Second)
					full := w.nextRing(true)
					full.Partitions[0].Building, full.Partitions[0].Session = nil, 0
					full = hashring.NewRing(full.State)
					behind := w.node(string(at))
					for _, n := range w.nodes {
						if n != behind {
							w.step(n, step.RingChanged{Ring: full})
						}
					}
					w.ring, w.deafTo = full, map[*wnode]bool{behind: late > 0}
					if late > 0 {
						w.at(w.now+late, func() { w.step(behind, step.RingChanged{Ring: full}) })
					}
					req := *r
					req.Bucket, req.Key = "strict", []byte("k")
					began := w.now
					got := w.do(behind, &req)
					if got.Code != protocol.OK || w.now-began > late+200*time.Millisecond {
						t.Fatalf("want the request to succeed soon after the ring arrives; got %v %q after %v, failures %+v",
							got.Code, got.Detail, w.now-began, got.Failed)
					}
					if req.Op == protocol.OpGet && got.Object.Siblings[0].Dot != before.Object.Siblings[0].Dot {
						t.Errorf("read %v, want the value that was written before", got.Object)
					}
					w.run(time.Second)
					if req.Op == protocol.OpPut {
						w.expect("it was minted once", w.show(w.get("c", "strict", "k")), "new")
					}
					w.run(2 * kernel.FinishFor)
					if c := behind.core; c.eventual.Pending() != nil || c.kernel.Ops.Len() != 0 {
						t.Errorf("the node is not at rest: %s", c.Pending())
					}
				})
			}
		}
	}
}

// The write-back of a strict read meets a newer stage: the read begins again.
func TestAWriteBackIsPlannedAnew(t *testing.T) {
	w := newWorld(t, "abc", 1)
	w.put("a", "strict", "k", "v", wOf(3))
	w.fate = cut(drop, "a", "b", step.MsgWrite)
	w.put("a", "strict", "k", "v2")
	newer := w.nextRing(true)
	told := false
	w.fate = func(_, to *wnode, m step.Message) fate {
		if m.Kind() == step.MsgWrite && !told {
			told, w.ring = true, newer
			for _, n := range []*wnode{w.node("b"), w.node("c")} {
				w.at(w.now, func() { w.step(n, step.RingChanged{Ring: newer}) })
			}
		}
		return deliver
	}
	w.expect("get", w.show(w.get("a", "strict", "k")), "v2")
	if !told || w.node("a").core.Stats().Replans != 1 {
		t.Errorf("told %v, %d plans made anew", told, w.node("a").core.Stats().Replans)
	}
	w.expect("b has it", w.has("b", "strict", "k"), "v2")
}

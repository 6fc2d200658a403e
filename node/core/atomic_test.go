package core

import (
	"fmt"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/core/internal/strongdriver"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// newTaggedWorld returns a world whose bucket s has tags.
func newTaggedWorld(t *testing.T, partitions int) *strongWorld {
	w := newExpiryWorld(t, partitions)
	w.changeBuckets(func(s *hashring.State) {
		b := s.Buckets["s"]
		b.Tags = true
		s.Buckets["s"] = b
	})
	return w
}

func (w *strongWorld) atomic(steps ...step.Request) *step.Reply {
	r := &step.Request{Request: protocol.Request{Bucket: "s"}}
	r.Atomic(steps)
	return w.do(w.node("c"), r)
}

// onKeys returns copies of step for n keys of one tag.
func onKeys(n int, step step.Request) (steps []step.Request) {
	for i := range n {
		step.Key = fmt.Append(nil, "{t}", i)
		steps = append(steps, step)
	}
	return steps
}

// Each batch comes after the expiry and before the next sweep, which a key that expired earlier has delayed.
func TestAtomicExpiry(t *testing.T) {
	for _, c := range []struct {
		step step.Request
		want protocol.Code
	}{
		{step.Request{Request: protocol.Request{Op: protocol.OpGet}}, protocol.OK},
		{step.Request{Request: protocol.Request{Op: protocol.OpPut}, If: strong.Condition{IfNoneMatch: true}}, protocol.OK},
		{step.Request{Request: protocol.Request{Op: protocol.OpCheck}, If: strong.Condition{IfPresent: true}}, protocol.PreconditionFailed},
	} {
		w := newTaggedWorld(t, 1)
		w.askKey(step.Request{Request: protocol.Request{Op: protocol.OpPut, TTL: time.Second}})
		w.atomic(onKeys(3, step.Request{Request: protocol.Request{Op: protocol.OpPut, TTL: 1100 * time.Millisecond}})...)
		if r := w.atomic(onKeys(3,
			step.Request{Request: protocol.Request{Op: protocol.OpGet}})...); r.Code != protocol.OK || r.Strong.Values[2].Expiry() == 0 {
			t.Fatalf("before the expiry: %+v", r)
		}
		w.run(1200 * time.Millisecond)
		if r := w.atomic(onKeys(3, c.step)...); r.Code != c.want || r.Code == protocol.OK && r.Strong.Values[2] != nil {
			t.Errorf("op %d: %v %+v, want %v", c.step.Op, r.Code, r.Strong, c.want)
		}
	}
}

func TestBytesOfABatchAreLimited(t *testing.T) {
	w := newTaggedWorld(t, 1)
	puts := onKeys(3, step.Request{Request: protocol.Request{Op: protocol.OpPut, Value: make([]byte, strong.MaxAtomicBytes/2)}})
	w.expect("too much", w.atomic(puts...).Code.String(), "value_too_large")
	w.expect("the limit", fmt.Sprint(w.atomic(puts[:2]...).Code, w.atomic(puts[2]).Code), "ok ok")
	gets := onKeys(3, step.Request{Request: protocol.Request{Op: protocol.OpGet}})
	w.expect("reading the limit", w.atomic(gets[:2]...).Code.String(), "ok")
	r := w.atomic(gets...)
	w.expect("reading too much", fmt.Sprint(r.Code, r.Strong.Count), "value_too_large 2")
}

// Every step loads its key's value while the shard does nothing else, even a step that returns none.
func TestWhatABatchLoadsIsLimited(t *testing.T) {
	w := newTaggedWorld(t, 1)
	steps := onKeys(5, step.Request{Request: protocol.Request{Op: protocol.OpGet}})
	w.atomic(step.Request{Request: protocol.Request{Op: protocol.OpPut, Key: steps[3].Key}})
	steps[4].Op = protocol.OpDelete
	first := step.Request{
		Request:  protocol.Request{Bucket: "s"},
		StrongID: strong.RequestID{StampMS: w.node("c").core.kernel.Now().Cluster.BestMS(), Nonce: [16]byte{1}},
	}
	first.Atomic(steps)
	w.expect("small values", fmt.Sprint(w.do(w.node("c"), new(first)).Strong.Values[3].Live()), "true")
	for _, put := range onKeys(3, step.Request{Request: protocol.Request{Op: protocol.OpPut, Value: make([]byte, strong.MaxAtomicBytes)}}) {
		w.atomic(put)
	}
	r := w.do(w.node("c"), new(first))
	w.expect("a retry stops reading", fmt.Sprint(r.Code, r.Strong.Again, r.Strong.Values[3].Live()), "ok true false")
	for _, op := range []protocol.Op{protocol.OpCheck, protocol.OpPut, protocol.OpDelete} {
		r := w.atomic(onKeys(4, step.Request{Request: protocol.Request{Op: op}})...)
		w.expect(fmt.Sprint("op ", op), fmt.Sprint(r.Code, r.Strong.Count), "value_too_large 2")
	}
	w.expect("the limit", w.atomic(onKeys(2, step.Request{Request: protocol.Request{Op: protocol.OpDelete}})...).Code.String(), "ok")
}

func TestUntouchedKeysOfABatchExpire(t *testing.T) {
	w := newTaggedWorld(t, 1)
	steps := onKeys(3, step.Request{Request: protocol.Request{Op: protocol.OpPut, TTL: time.Second}})
	steps[0].TTL = 0
	w.run(time.Second) // the first sweep finds nothing
	w.atomic(steps...)
	w.run(2*strongdriver.MaxDeferTime + time.Second)
	w.expect("the first key, at three stores", fmt.Sprint(w.liveOnDisk()), "3")
}

func TestTombstonesOfABatchAreDropped(t *testing.T) {
	w := newTaggedWorld(t, 1)
	steps := onKeys(3, step.Request{Request: protocol.Request{Op: protocol.OpDelete}})
	steps[0].Op = protocol.OpPut
	w.atomic(steps...)
	for range 600 { // until the log is cut
		w.askKey(step.Request{Request: protocol.Request{Op: protocol.OpPut}})
	}
	w.run(strongdriver.MaxDeferTime + time.Second)
	for _, n := range w.nodes {
		partition := n.disk.strong[0]
		w.expect("rows", fmt.Sprint(len(partition.gen(partition.hard.Generation).values)), "2")
	}
}

// A6: a slice whose log is full ends after a batch, not inside it.
func TestSliceKeepsBatchesWhole(t *testing.T) {
	const batches = 3
	w := newTaggedWorld(t, 1)
	scan := func(since step.Cut) *step.Slice {
		return w.do(w.node("c"), &step.Request{
			Request: protocol.Request{Op: protocol.OpScan, Bucket: "s"},
			Backup:  true,
			Scan:    &step.ScanRequest{Since: since, MaxBytes: 1},
		}).Slice
	}
	s := scan(step.Cut{})
	for range batches {
		w.atomic(onKeys(strong.MaxSteps, step.Request{Request: protocol.Request{Op: protocol.OpPut}})...)
	}
	var rows []int
	for behind := true; behind; behind = s.Cut.Index < s.Applied {
		s = scan(s.Cut)
		rows = append(rows, len(s.Log))
	}
	w.expect("rows", fmt.Sprint(rows), fmt.Sprint([]int{strong.MaxSteps, strong.MaxSteps, strong.MaxSteps}))
}

// A node whose ring is behind must not serve a key in another partition than the sender meant.
func TestForwardThatWasPlacedOtherwise(t *testing.T) {
	w := newTaggedWorld(t, 8)
	c := w.node("a").core
	tagged, _ := c.kernel.Ring().Bucket("s")
	plain, _ := c.kernel.Ring().Bucket("t")
	for _, req := range onKeys(8, step.Request{Request: protocol.Request{Op: protocol.OpPut, Bucket: "s"}}) {
		for p := range uint32(8) {
			if got, want := c.meansSameBucket(&step.Forward{
				Header:  step.Header{RingVersion: w.ring.Version, Partition: p},
				Request: &req,
			}, tagged), p == w.partition("s", "t"); got != want {
				t.Errorf("a forward of %s for partition %d: accepted is %v, want it accepted only for its tag's partition", req.Key, p, got)
			}
		}
	}
	r := &step.Request{Request: protocol.Request{Bucket: "t"}}
	r.Atomic(onKeys(2, step.Request{Request: protocol.Request{Op: protocol.OpPut}}))
	h := step.Header{RingVersion: w.ring.Version, Partition: w.partition("t", "{t}0")}
	if c.meansSameBucket(&step.Forward{Header: h, Request: r}, plain) {
		t.Error("a batch is accepted in a bucket without tags")
	}
}

// A port whose ring is behind may hand a key to a shard that does not serve its partition.
func TestRequestAtAnotherShard(t *testing.T) {
	w := newTaggedWorld(t, 8)
	n := w.node("a")
	n.core.kernel.Config().Shards, n.core.kernel.Config().Shard = 2, int(w.partition("sloppy", "{t}0")+1)%2
	r := w.do(n, &step.Request{Request: protocol.Request{Op: protocol.OpPut, Bucket: "sloppy", Key: []byte("{t}0")}})
	w.expect("the write", fmt.Sprint(r.Code, r.Outcome), "quorum_unavailable not_applied")
}

func TestEveryKeyOfABatchCanBeHot(t *testing.T) {
	w := newTaggedWorld(t, 1)

	w.atomic(append(onKeys(2, step.Request{Request: protocol.Request{Op: protocol.OpPut}}),
		step.Request{Request: protocol.Request{Op: protocol.OpGet, Key: []byte("{t}read")}})...)
	w.run(kernel.TickEvery)
	hot := w.node("c").core.Stats().Hot
	w.expect("keys written and read", fmt.Sprint(len(hot.Writes.Items), len(hot.Reads.Items)), "2 1")
}

// A batch holds what it has read until it is answered, whatever its other steps are.
func TestBatchesThatReadTakeTurns(t *testing.T) {
	const value, asked = 1 << 20, 100
	for _, other := range []protocol.Op{protocol.OpCheck, protocol.OpPut} {
		w := newTaggedWorld(t, 1)
		w.atomic(step.Request{Request: protocol.Request{Op: protocol.OpPut, Key: []byte("{t}large"), Value: make([]byte, value)}})
		ask := func() *call {
			r := &step.Request{Request: protocol.Request{Bucket: "s", Timeout: time.Minute}}
			r.Atomic(append([]step.Request{{Request: protocol.Request{Op: protocol.OpGet, Key: []byte("{t}large")}}},
				onKeys(40, step.Request{Request: protocol.Request{Op: other}})...))
			return w.ask(w.node("a"), r)
		}
		for range 3 { // the shard learns how large the values are
			w.wait(ask())
		}
		var calls []*call
		for range asked {
			calls = append(calls, ask())
		}
		if n := w.node("a").core.Stats().Strong.InFlight; n > 2*kernel.MaxReading/value {
			t.Errorf("op %d: %d batches hold a value at once", other, n)
		}
		for _, c := range calls {
			w.expect("the batch", w.wait(c).Code.String(), "ok")
		}
	}
}

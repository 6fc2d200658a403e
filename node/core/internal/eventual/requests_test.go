package eventual

import (
	"testing"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/core/internal/kerneltest"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
	"github.com/quoratedb/quorate/quorum/version"
)

// newRequests returns the component at one store of a to e, whose peers never answer. The owners are a, b and c.
func newRequests(self string) (kerneltest.Rig, *Requests) {
	k := kerneltest.New(self, kerneltest.State("abcde"))
	var c *Requests
	route := func(to kernel.Origin, r *step.Request) {
		bucket, _ := k.Ring().Bucket(r.Bucket)
		c.Begin(to, r, bucket)
	}
	c = NewRequests(k.Kernel, route, nil)
	c.ResetPeers()
	return k, c
}

// A forward that may have been applied never becomes not_applied by being planned again (E16).
func TestAForwardPlannedAnewMayHaveBeenTaken(t *testing.T) {
	k, c := newRequests("d")
	onlyForward := func() *forwardOp {
		ids := k.Ops.IDs()
		if len(ids) != 1 {
			t.Fatalf("got %d ops, want one forward", len(ids))
		}
		return k.Ops.Get(ids[0]).(*forwardOp)
	}
	r := &step.Request{Request: protocol.Request{Op: protocol.OpPut, Bucket: "strict", Key: []byte("k")}}
	c.route(kernel.FromClient(r), r)
	before := onlyForward()
	before.maybeApplied = true
	before.replan()
	if after := onlyForward(); after == before || !after.maybeApplied {
		t.Errorf("want a new forward that remembers the earlier one, got %+v", after)
	}
}

// A write's owners and its quorum are of one ring: with a plan from before all owners
// were lost, and the quorum of the ring after it, it would need no copy at all.
func TestAPlansQuorumIsOfItsOwnRing(t *testing.T) {
	k, c := newRequests("a")
	bucket, _ := k.Ring().Bucket("sloppy")
	earlier := c.plan(bucket, []byte("k"))

	next := kerneltest.State("abcde")
	next.Version++
	next.Partitions[0].Epoch++
	next.Partitions[0].Building = next.Partitions[0].Replicas
	k.InstallRing(hashring.NewRing(next))

	if write, err := c.writePolicy(&earlier, &step.Request{}); err != nil || write.Need != 2 {
		t.Errorf("a write on three full owners needs %d (%v), want 2", write.Need, err)
	}
	if read, err := c.readPolicy(&earlier, &step.Request{}); err != nil || read.Need != 2 {
		t.Errorf("a read on three full owners needs %d (%v), want 2", read.Need, err)
	}
	later := c.plan(bucket, []byte("k"))
	if _, err := c.writePolicy(&later, &step.Request{}); err == nil {
		t.Error("a write is planned on no full owner")
	}
}

// E14b: a shard remembers a bounded number of ids, and does not count one again that it has forgotten.
func TestAForgottenIDIsNotCountedAgain(t *testing.T) {
	k, c := newRequests("a")
	bucket, _ := k.Ring().Bucket("strict")
	pl := c.plan(bucket, []byte("n"))
	nowMS := k.Now().WallMS
	increment := func(stampMS int64) *step.Request {
		return &step.Request{
			Request:  protocol.Request{Op: protocol.OpIncrement, Bucket: "strict", Key: []byte("n")},
			StrongID: strong.RequestID{StampMS: stampMS},
		}
	}
	c.claims.grants[counterKey{bucket.ID, "n"}] = grant{upTo: nowMS + maxIDs}
	for i := range int64(maxIDs + 1) {
		c.claims.remember(&pl, increment(nowMS+i), version.Dot{})
	}
	if len(c.claims.ids) != maxIDs {
		t.Errorf("%d ids are remembered, want %d", len(c.claims.ids), maxIDs)
	}

	c.countOnce(kernel.FromPeer(&step.Forward{Header: step.Header{From: kerneltest.SID("d")}}), increment(nowMS), pl)
	ready := k.Finish(0)
	if ready.Batch != nil || len(ready.Now) != 1 {
		t.Fatalf("the oldest id was counted again: %+v", ready)
	}
	if r := ready.Now[0].Message.(*step.Forwarded).Reply; r.Code != protocol.IdempotencyExpired || r.Outcome != protocol.Unknown {
		t.Errorf("the oldest id got %v and %v, want idempotency_expired and unknown", r.Code, r.Outcome)
	}
}

package converge

import (
	"slices"
	"testing"

	"github.com/quoratedb/quorate/antientropy"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kerneltest"
	"github.com/quoratedb/quorate/node/core/internal/replay"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// newConverger returns the background work of one of the owners a, b and c, whose peers never answer.
func newConverger(self string) (kerneltest.Rig, *Converger) {
	k := kerneltest.New(self, kerneltest.State("abc"))
	c := New(k.Kernel, nil) // no store is filled
	c.ReplayWith(replay.New(k.Kernel, c))
	c.OnRing(nil)
	return k, c
}

// E7: a slice that waits for the disk while a new stage begins is refused.
func TestASliceOfAnOldStageIsRefused(t *testing.T) {
	k, c := newConverger("a")
	bucket, _ := k.Ring().Bucket("strict")
	key := []byte("k")
	object := version.Write(nil, nil, version.Sibling{Dot: version.Dot{Actor: 7, Counter: 1}, Value: []byte("v")})
	rows := []antientropy.Row{{Bucket: bucket.ID, Key: key, Hash: protocol.Hash("strict", key), Object: object}}
	pair := antientropy.Pair{Partition: 0, N: 3, Peer: kerneltest.SID("b")}
	why := antientropy.ReasonNone
	c.repair.exchangeApply(pair, antientropy.ClassExchange, rows, func() bool { return true }, func(r antientropy.Reason) { why = r })
	k.Grant()
	loads := k.Finish(0).Loads
	if len(loads) != 1 {
		t.Fatalf("got %d loads, want the one that warms the slice", len(loads))
	}

	next := kerneltest.State("abc")
	next.Version++
	next.Partitions[0].Epoch++
	k.InstallRing(hashring.NewRing(next))
	k.OnLoaded(&step.Loaded{Token: loads[0].Token})
	if why != antientropy.ReasonEpoch {
		t.Errorf("the slice ended with %v, want %v", why, antientropy.ReasonEpoch)
	}
	if k.Records.IsStaged(0, bucket.ID, key) {
		t.Error("the slice was merged")
	}
}

// The target of a mark asks for exchanges with all other full owners, begun since, and
// answers once each is complete.
func TestATargetMakesUpForMarks(t *testing.T) {
	k, c := newConverger("c")
	catchUps := c.handoff.catchUps
	mark := func(from string, gen uint64) {
		c.OnMessage(&step.Mark{Header: step.Header{From: kerneltest.SID(from), RingVersion: 10, Epoch: 5}, Gen: gen})
	}
	mark("a", 0)
	if len(catchUps) != 0 {
		t.Fatal("a mark without a generation was accepted")
	}

	mark("a", 7)
	key := pullKey{partition: 0, holder: kerneltest.SID("a")}
	first := catchUps[key]
	if first == nil || !first.asked {
		t.Fatalf("no exchanges were requested: %+v", first)
	}
	var peers []hashring.SID
	for _, ticket := range first.tickets {
		peers = append(peers, ticket.pair.Peer)
	}
	if !slices.Equal(peers, []hashring.SID{kerneltest.SID("a"), kerneltest.SID("b")}) {
		t.Fatalf("exchanges were requested with %v, want a and b", peers)
	}

	mark("a", 7)
	if catchUps[key] != first {
		t.Error("the same mark caused new exchanges")
	}
	mark("a", 9)
	if renewed := catchUps[key]; renewed == first || renewed.gen != 9 {
		t.Error("a renewed mark caused no new exchanges")
	}
	mark("z", 3)
	if len(catchUps) != 1 {
		t.Error("a mark from a store outside the cluster was accepted")
	}

	c.TickHints()
	if sent := k.Finish(0).Now; len(sent) != 0 {
		t.Fatalf("sent %+v before the exchanges were complete", sent[0].Message)
	}
	catchUps[key].tickets = nil // as if all were met
	c.TickHints()
	c.TickHints()
	sent := k.Finish(0).Now
	if len(sent) != 1 || sent[0].Message.Kind() != step.MsgMarkMet || sent[0].Message.(*step.MarkMet).Gen != 9 || len(catchUps) != 0 {
		t.Errorf("sent %+v with %d marks left, want one message that generation 9 is met", sent, len(catchUps))
	}
}

func TestNoExchangeIsAwaitedWithAStoreThatOwnsNothing(t *testing.T) {
	_, c := newConverger("a")
	if tickets := c.repair.wantExchange(0, kerneltest.SID("b")); len(tickets) != 1 {
		t.Errorf("got the tickets %+v for another owner, want one", tickets)
	}
	if tickets := c.repair.wantExchange(0, kerneltest.SID("z")); len(tickets) != 0 {
		t.Errorf("got the tickets %+v for a store that owns nothing, want none", tickets)
	}
}

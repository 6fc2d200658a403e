package core

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/node/core/internal/kernel"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// Allocation limits of the data path. Unlike timings, they do not depend on the machine. A change that
// raises one must say why.
const (
	allocsPut   = 10 // a W=2 of 3 put at an owner: request, sync, one ack, the late ack
	allocsGet1  = 2  // an R=1 get at an owner of a settled key
	allocsGet2  = 10 // an R=2 get at an owner: request, one reply
	allocsMerge = 7  // a replica's write: the next version of a key, sync, ack
	allocsRead  = 2  // a replica's read of a settled key
)

// bare is one core whose peers are played by the test.
type bare struct {
	durable  step.Batch
	core     *Core
	disk     *disk
	now      step.Now
	requests int
	key      []byte
	ev       [1]step.Event

	other  []byte
	theirs *version.Object
	count  uint64
}

func newBare() *bare {
	b := &bare{disk: newDisk(), now: step.Now{Mono: time.Second, WallMS: epochMS}, key: []byte("a-key-of-usual-length")}
	b.core = New(step.Config{Self: sidOf("a"), Shards: 1, Rand: rand.New(rand.NewPCG(1, 2))}, b.disk)
	b.step(step.RingChanged{Ring: hashring.NewRing(ringState("abc", 1, 3))})
	b.step(step.Confirmed{})
	b.other, b.count = []byte("another-key"), 1
	b.theirs = version.Write(nil, nil, version.Sibling{Dot: version.Dot{Actor: 9, Counter: 1}, Value: b.key})
	return b
}

func (b *bare) step(e step.Event) *step.Ready {
	b.now.Mono += 10 * time.Microsecond
	b.ev[0] = e
	return b.core.Step(b.now, b.ev[:])
}

// synced reuses one batch, so that only the shard's allocations are counted.
func (b *bare) synced(seq uint64) step.Synced {
	b.durable.Seq = seq
	return step.Synced{Batch: &b.durable}
}

// expireTimers drops old timers after every 100th request. That includes a tick, which allocates.
func (b *bare) expireTimers() {
	b.requests++
	if b.requests%100 == 0 {
		b.now.Mono += kernel.FinishFor
		b.core.Step(b.now, nil)
	}
}

// put is a whole write: two peers answer after the own sync.
func (b *bare) put(value []byte) {
	r := b.step(&step.Request{Request: protocol.Request{Op: protocol.OpPut, Bucket: "strict", Key: b.key, Value: value}})
	var id uint64
	var seq uint64
	for _, o := range r.Now {
		id = o.Message.Head().ID
	}
	for _, g := range r.AfterSync {
		id = g.Out.Message.Head().ID
	}
	if r.Batch != nil {
		seq = r.Batch.Seq
		b.disk.records[rowKey{bucket: 3, key: string(b.key)}] = r.Batch.Records[0].Object
	}
	b.step(b.synced(seq))
	for _, peer := range "bc" {
		b.step(&step.WriteAck{Header: step.Header{From: sidOf(string(peer)), ID: id, RingVersion: 10, Epoch: 5}})
	}
	b.expireTimers()
}

func (b *bare) get(need protocol.Count) {
	r := b.step(&step.Request{Request: protocol.Request{Op: protocol.OpGet, Bucket: "strict", Key: b.key, R: need}})
	if need == 1 {
		return
	}
	id := r.Now[0].Message.Head().ID
	b.step(&step.ReadReply{
		Header: step.Header{From: sidOf("b"), ID: id, RingVersion: 10, Epoch: 5},
		Object: b.disk.records[rowKey{bucket: 3, key: string(b.key)}],
	})
	b.expireTimers()
}

// merge is a write that another node coordinates, from its message to its ack.
func (b *bare) merge() {
	b.step(&step.Write{
		Header: step.Header{From: sidOf("b"), ID: 1, RingVersion: 10, Epoch: 5},
		Bucket: 3,
		Key:    b.other,
		Hash:   7,
		Object: b.theirs,
	})
	b.count++
	b.theirs = version.Write(b.theirs, b.theirs.Context, version.Sibling{Dot: version.Dot{Actor: 9, Counter: b.count}, Value: b.key})
	b.step(b.synced(b.core.kernel.LastSeq()))
}

func (b *bare) read() {
	b.step(&step.Read{
		Header: step.Header{From: sidOf("b"), ID: 1, RingVersion: 10, Epoch: 5},
		Bucket: 3,
		Key:    b.key,
	})
}

func TestAllocations(t *testing.T) {
	b := newBare()
	value := make([]byte, 80)
	b.put(value)
	for what, c := range map[string]struct {
		do   func()
		want float64
	}{
		"put":     {func() { b.put(value) }, allocsPut},
		"get r=1": {func() { b.get(1) }, allocsGet1},
		"get r=2": {func() { b.get(2) }, allocsGet2},
		"merge":   {b.merge, allocsMerge},
		"read":    {b.read, allocsRead},
	} {
		if got := testing.AllocsPerRun(300, c.do); got > c.want*1.1 {
			t.Errorf("%s: got %v allocations, want about %v", what, got, c.want)
		}
	}
	if s := b.core.Stats(); s.Ops != 0 || s.OverlayBytes != 0 || s.Writes < 300 || s.Reads < 600 {
		t.Errorf("the requests were not what they seemed: %+v", s)
	}
}

func BenchmarkPutW2(b *testing.B) { benchmark(b, func(c *bare, v []byte) { c.put(v) }) }
func BenchmarkGetR1(b *testing.B) { benchmark(b, func(c *bare, _ []byte) { c.get(1) }) }
func BenchmarkGetR2(b *testing.B) { benchmark(b, func(c *bare, _ []byte) { c.get(2) }) }

func benchmark(b *testing.B, do func(*bare, []byte)) {
	c, value := newBare(), make([]byte, 80)
	c.put(value)
	b.ReportAllocs()
	for b.Loop() {
		do(c, value)
	}
}

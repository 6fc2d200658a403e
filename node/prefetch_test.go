package node

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/socket"
	"github.com/quoratedb/quorate/node/loop"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/node/store"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

// coldDisk is a real store on which keys that begin with "slow" take a millisecond of a
// bubble's time, and those that begin with "stuck" wait for the gate to open.
type coldDisk struct {
	*store.Store
	gate chan struct{}
}

func (d coldDisk) Record(p uint32, b hashring.BucketID, key []byte) (*version.Object, error) {
	switch {
	case strings.HasPrefix(string(key), "slow"):
		<-time.After(time.Millisecond)
	case strings.HasPrefix(string(key), "stuck"):
		<-d.gate
	}
	return d.Store.Record(p, b, key)
}

func (d coldDisk) Summary(p uint32, b hashring.BucketID, key []byte) (*version.Object, error) {
	return d.Record(p, b, key)
}

func (coldDisk) BlocksRead() (int64, bool) { return 0, false }

// warmDisk has everything in the page cache.
type warmDisk struct{ *store.Store }

func (warmDisk) BlocksRead() (int64, bool) { return 7, true }

func TestABusyProcessorIsNoColdDisk(t *testing.T) {
	e := timedEngine{backing: warmDisk{}}
	for range 100 {
		e.missed(time.Millisecond, 100)
		if e.cold {
			t.Fatal("cold, though no device was read")
		}
	}
}

// coldShard is the only shard of a cluster of one node.
type coldShard struct {
	*shard
	open func() // the gate
	sent chan step.Message
}

func prefetchRing(owner hashring.SID) *hashring.State {
	return &hashring.State{Version: 1, Replicas: 1, Feature: hashring.FeatureMin,
		Buckets:    map[string]hashring.Bucket{"b": {ID: 2, Name: "b", Mode: hashring.Eventual, Conflict: hashring.LWW, N: 1}},
		Stores:     []hashring.Store{{SID: owner, Node: "a", State: hashring.StoreUp, Boot: 1}},
		Partitions: []hashring.Partition{{Epoch: 1, Replicas: []hashring.SID{owner}}}}
}

// withColdShard runs test on a shard that has cached the key "hot" and has found its disk slow.
func withColdShard(t *testing.T, test func(*testing.T, *coldShard)) {
	synctest.Test(t, func(t *testing.T) {
		st, err := store.Open(t.TempDir(), store.Options{})
		if err != nil {
			t.Fatal(err)
		}
		disk := coldDisk{st, make(chan struct{})}
		self := hashring.SID{1}
		began := time.Now()
		c := &coldShard{open: sync.OnceFunc(func() { close(disk.gate) }), sent: make(chan step.Message, 2*maxHeld)}
		n, err := newNode(seams{}, Config{}, nil)
		must(t, err)
		n.store, n.router = st, &router{self: self, send: func(m step.Message) { c.sent <- m }}
		n.poller = socket.NoPoller()
		n.loop = loop.New(n.poller, func() {})
		n.commit = newCommitter(n.loop, 1, disk, n.router, func(err error) { t.Error(err) })
		clock := func() step.Now {
			return step.Now{Mono: time.Second + time.Since(began), WallMS: time.Now().UnixMilli()}
		}
		c.shard = newShard(n.loop, step.Config{
			Self:      self,
			Shards:    1,
			Rand:      seeded(),
			RepairOff: true,
		}, disk, n.router, n.commit, clock, nil, nil, nil)
		n.router.shards, n.cancel = []*shard{c.shard}, c.open
		n.runShards()
		defer func() {
			if err := n.undo(); err != nil {
				t.Error(err)
			}
			<-time.After(time.Minute) // goleveldb ends a goroutine by a timer
		}()
		c.tell(step.RingChanged{Ring: hashring.NewRing(prefetchRing(self))})
		c.tell(step.Confirmed{})
		wantCode(t, c.request(protocol.OpPut, "hot", nil), protocol.OK)
		for range untimedAfterHit + coldScore/slowWeight {
			await(t, c.request(protocol.OpGet, "slow", nil))
		}
		test(t, c)
	})
}

func (c *coldShard) request(op protocol.Op, key string, value []byte) <-chan *step.Reply {
	w := &waiting{ch: make(chan *step.Reply, 1)}
	c.tell(&step.Request{Request: protocol.Request{Op: op, Bucket: "b", Key: []byte(key), Value: value}, Waiter: w})
	return w.ch
}

func (c *coldShard) peerReads(key string) {
	c.tell(&step.Read{Header: step.Header{From: hashring.SID{2}, Epoch: 1, ID: 1}, Bucket: 2, Key: []byte(key)})
}

func wantCode(t *testing.T, from <-chan *step.Reply, want protocol.Code) *step.Reply {
	t.Helper()
	r := await(t, from)
	if r.Code != want {
		t.Fatalf("%v (%s), want %v", r.Code, r.Detail, want)
	}
	return r
}

func TestColdReadsDoNotBlockTheShard(t *testing.T) {
	withColdShard(t, func(t *testing.T, c *coldShard) {
		put := c.request(protocol.OpPut, "stuck", nil)
		wantCode(t, c.request(protocol.OpPut, "slow", nil), protocol.OK)
		for i := range prefetchReaders {
			c.peerReads(fmt.Sprint("stuck", i))
		}
		wantCode(t, c.request(protocol.OpGet, "hot", nil), protocol.OK) // needs no reader
		c.open()
		wantCode(t, put, protocol.OK)
		for range prefetchReaders {
			await(t, c.sent)
		}
	})
}

// The second write must wait behind the first although the store has become warm.
func TestColdKeysKeepTheirOrder(t *testing.T) {
	withColdShard(t, func(t *testing.T, c *coldShard) {
		first := c.request(protocol.OpPut, "stuck", []byte("first"))
		const enough = coldScore / -fastWeight
		for i := range 2 * enough {
			await(t, c.request(protocol.OpGet, fmt.Sprint("fast", i), nil))
		}
		if n := c.prefetch.started.Load(); n > 1+enough {
			t.Errorf("%d prefetches: fast misses should have ended them after %d", n, 1+enough)
		}
		c.request(protocol.OpPut, "stuck", []byte("second"))
		synctest.Wait()
		c.open()
		synctest.Wait()
		wantCode(t, first, protocol.OK)
		if o := wantCode(t, c.request(protocol.OpGet, "stuck", nil), protocol.OK).Object; string(o.Siblings[0].Value) != "second" {
			t.Errorf("the key holds %q", o.Siblings[0].Value)
		}
	})
}

// A false alarm must end even if there are no more cache misses.
func TestColdEndsWhenAllIsCached(t *testing.T) {
	withColdShard(t, func(t *testing.T, c *coldShard) {
		for range coldScore / -hitWeight {
			await(t, c.request(protocol.OpGet, "hot", nil))
		}
		synctest.Wait()
		if c.prefetch.engine.cold {
			t.Error("still cold")
		}
	})
}

func TestColdRequestsEndAtTheirDeadline(t *testing.T) {
	withColdShard(t, func(t *testing.T, c *coldShard) {
		start := time.Now()
		r := wantCode(t, c.request(protocol.OpPut, "stuck", nil), protocol.Overloaded)
		if late := time.Since(start) - protocol.DefaultDeadline; late < 0 || late > 2*expireEvery || r.Outcome != protocol.NotApplied {
			t.Errorf("%v, %v after the deadline", r.Outcome, late)
		}
		c.open()
		if r := await(t, c.request(protocol.OpGet, "stuck", nil)); r.Object != nil {
			t.Error("the refused write was applied")
		}
	})
}

func TestColdRequestsSurviveADrain(t *testing.T) {
	withColdShard(t, func(t *testing.T, c *coldShard) {
		put := c.request(protocol.OpPut, "slow", nil)
		c.tell(step.Drain{})
		wantCode(t, put, protocol.OK)
	})
}

func TestColdEventsAreBounded(t *testing.T) {
	for size, room := range map[int]int{0: maxHeld / 2, protocol.MaxValue: maxHeldBytes / 2 / protocol.MaxValue} {
		withColdShard(t, func(t *testing.T, c *coldShard) {
			value := make([]byte, size)
			for range room {
				c.request(protocol.OpGet, "stuck", value)
			}
			start := time.Now()
			wantCode(t, c.request(protocol.OpPut, "stuck", nil), protocol.Overloaded)
			if time.Since(start) > 0 {
				t.Error("a request beyond the bound was held")
			}
			for range maxHeld {
				c.peerReads("stuck")
			}
			wantCode(t, c.request(protocol.OpGet, "hot", nil), protocol.OK)
			c.open()
			synctest.Wait()
			if p := c.prefetch; len(c.sent) != maxHeld-room || p.held != 0 || p.bytes != 0 {
				t.Errorf("%d answers to peers; %d events of %d bytes are left", len(c.sent), p.held, p.bytes)
			}
		})
	}
}

func TestColdNeedsManySlowMisses(t *testing.T) {
	for _, c := range []struct {
		oneIn, size int
		want        bool
	}{{1, 100, true}, {5, 100, true}, {20, 100, false}, {1, maxTimed + 1, false}} {
		e := timedEngine{backing: coldDisk{}}
		for range 100 {
			for range c.oneIn - 1 {
				e.missed(10*time.Microsecond, c.size)
			}
			e.missed(time.Millisecond, c.size)
		}
		if e.cold != c.want {
			t.Errorf("%+v: cold is %v", c, e.cold)
		}
	}
}

// Only the store that will read a key prefetches it, and the wait shortens the deadline.
func TestColdRowsOfOwnersAndPrimaries(t *testing.T) {
	st, err := store.Open(t.TempDir(), store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	owner := hashring.SID{1}
	state := prefetchRing(owner)
	state.Buckets["s"] = hashring.Bucket{ID: 3, Name: "s", Mode: hashring.Strong, N: 1}
	state.Partitions[0].Primary, state.Partitions[0].Strong = owner, &hashring.StrongConfig{}
	for _, self := range []hashring.SID{owner, {2}} {
		for bucket := range state.Buckets {
			p := newPrefetcher(self, st, nil, nil)
			p.ring = hashring.NewRing(state)
			p.engine.add(coldScore)
			_, _ = p.engine.StrongValue(0, 7, 3, []byte("other"))
			now := time.Now()
			r := &step.Request{Request: protocol.Request{Op: protocol.OpGet, Bucket: bucket, Key: []byte("k")}}
			held := p.hold(r, now)
			forward := p.hold(&step.Forward{Request: r}, now)
			if held != (self == owner) || forward != held {
				t.Fatalf("bucket %s at %v: held %v, its forward %v", bucket, self, held, forward)
			}
			if !held {
				continue
			}
			f := <-p.todo
			p.release(f, now.Add(time.Second))
			if left := p.ready[0].(*step.Request).Timeout; left != protocol.DefaultDeadline-time.Second ||
				f.row.strong != (bucket == "s") || f.row.generation != 7 {
				t.Errorf("%+v with %v left", f.row, left)
			}
		}
	}
}

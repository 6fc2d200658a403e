package gate

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quoratedb/quorate/internal/testing/trusttest"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

func codeOf(fault *render.Fault) protocol.Code {
	if fault == nil {
		return protocol.OK
	}
	return fault.Code
}

func newVisit(p *Port) *Visit { return new(p.Visit(nil, Action{})) }

func TestAllPortsShareTheSlots(t *testing.T) {
	inGate(t, Config{MaxInFlight: 2}, func(t *testing.T, g *Gate, _ *fakeNode) {
		a := g.NewPort(PortConfig{Name: "a"})
		b := g.NewPort(PortConfig{Name: "b"})
		first := newVisit(a)
		for _, v := range []*Visit{first, first, newVisit(b)} { // entering again takes no second slot
			if v.Enter() != nil {
				t.Fatal("a request was refused below the limit")
			}
		}
		for _, fault := range []*render.Fault{newVisit(a).Enter(), newVisit(b).Enter(), b.CheckRoom()} {
			if codeOf(fault) != protocol.Overloaded {
				t.Errorf("at the limit: got %v, want overloaded", fault)
			}
		}
		first.Leave()
		first.Leave()
		if newVisit(b).Enter() != nil || newVisit(b).Enter() == nil {
			t.Error("leaving must free exactly one slot")
		}
		if got, want := b.Stats(), (PortStats{InFlight: 2, Shed: 3}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func TestAdministrationHasAFewSlotsMore(t *testing.T) {
	inGate(t, Config{MaxInFlight: 1}, func(t *testing.T, g *Gate, _ *fakeNode) {
		port := g.NewPort(PortConfig{Name: "p"})
		_ = newVisit(port).Enter()
		entered := 0
		for range 2 * adminSlots {
			if newVisit(port).EnterAdmin() == nil {
				entered++
			}
		}
		if entered != adminSlots {
			t.Errorf("%d calls entered a full node, want %d", entered, adminSlots)
		}
	})
}

func TestWideRequestsLeaveRoomForOthers(t *testing.T) {
	inGate(t, Config{MaxInFlight: 16}, func(t *testing.T, g *Gate, _ *fakeNode) {
		port := g.NewPort(PortConfig{Name: "p"})
		var visits []*Visit
		var widths []int
		for v := newVisit(port); v.Enter() == nil; v = newVisit(port) {
			visits = append(visits, v)
			widths = append(widths, v.Widen(8))
		}
		if want := []int{8, 4, 1, 1, 1, 1}; !slices.Equal(widths, want) {
			t.Errorf("got the widths %v, want %v", widths, want)
		}
		for _, v := range visits {
			v.Leave()
		}
		if held := g.inFlight.Load(); held != 0 {
			t.Errorf("%d slots are held after all have left", held)
		}
	})
}

// However many ask, one fetch runs at a time, and each is served by one that began after it asked.
func TestRequestsShareRingFetches(t *testing.T) {
	inGate(t, Config{}, func(t *testing.T, g *Gate, node *fakeNode) {
		answer := make(chan struct{})
		node.refresh = func() { <-answer }
		var waiting sync.WaitGroup
		waiting.Go(func() { g.CatchUp(t.Context()) })
		synctest.Wait() // the first fetch runs
		for range 50 {
			waiting.Go(func() { g.CatchUp(t.Context()) })
		}
		left, cancel := context.WithCancel(t.Context())
		cancel()
		g.CatchUp(left) // must not hang
		synctest.Wait()
		close(answer)
		waiting.Wait()
		if n := node.fetches.Load(); n != 2 {
			t.Errorf("got %d fetches for 51 requests, want the running one and one more", n)
		}
		g.CatchUp(t.Context())
		if node.fetches.Load() != 3 {
			t.Error("a later request was not served by a fetch of its own")
		}
	})
}

func TestABucketIsMissingOnlyAfterCatchingUp(t *testing.T) {
	inGate(t, Config{}, func(t *testing.T, g *Gate, node *fakeNode) {
		v := newVisit(g.NewPort(PortConfig{Name: "p"}))
		expect := func(name string, seenVersion uint64, code protocol.Code, fetches int64) {
			t.Helper()
			_, _, fault := v.Bucket(t.Context(), name, seenVersion)
			if got := node.fetches.Swap(0); codeOf(fault) != code || got != fetches {
				t.Errorf("%s at version %d: got %v after %d fetches, want %v after %d", name, seenVersion, fault, got, code, fetches)
			}
		}
		expect("old", 0, protocol.Starting, 1)
		node.setRing(1, "old")
		expect("old", 1, protocol.OK, 0)
		expect("old", 2, protocol.OK, 1)
		expect("new", 2, protocol.BucketNotFound, 1)
		node.refresh = func() { node.setRing(2, "old", "new") }
		expect("new", 0, protocol.OK, 1)
	})
}

// A port that forgets to identify its client must not get through.
func TestAnUnidentifiedVisitMayDoNothing(t *testing.T) {
	node := &fakeNode{}
	g := New(Config{Backend: node, Trust: trusttest.New(t).Node("n1")})
	v := newVisit(g.NewPort(PortConfig{Name: "p"}))
	req := requestFor(protocol.OpGet)
	if fault := v.Check(req); codeOf(fault) != protocol.PermissionDenied {
		t.Errorf("got %v, want permission_denied", fault)
	}
	if reply := v.Do(t.Context(), req); reply.Code != protocol.Internal || node.asked.Load() != 0 {
		t.Errorf("got %v after %d requests to a shard, want an internal error and none", reply.Code, node.asked.Load())
	}
}

func requestFor(op protocol.Op) *step.Request {
	return &step.Request{Request: protocol.Request{Op: op, Bucket: "b", Key: []byte("k")}}
}

func TestPassingTheGateAllocatesNothing(t *testing.T) {
	node := &fakeNode{}
	node.setRing(1, "b")
	g := New(Config{Backend: node})
	port := g.NewPort(PortConfig{Name: "p", Ops: []Op{{Name: "put", Data: true, Value: ValueIn}}})
	req := requestFor(protocol.OpPut)
	req.Value = []byte("v")
	about := &Action{}
	allocations := testing.AllocsPerRun(100, func() {
		v := port.Visit(nil, about)
		now := time.Now()
		if v.Identify(t.Context(), "", now) != nil || v.Admit(now) != nil || v.Enter() != nil {
			t.Fatal("the request was refused")
		}
		if _, fault := v.Prepare(t.Context(), req); fault != nil || g.CheckValue(req) != nil {
			t.Fatal("the request is invalid: ", fault)
		}
		v.Do(t.Context(), req)
		v.Leave()
		port.Observe(Served{In: 1})
	})
	if allocations != 0 {
		t.Errorf("got %v allocations for a put, want none", allocations)
	}
}

func TestLatencyBinsMatchTheirBounds(t *testing.T) {
	bounds := LatencyBounds()
	if !slices.IsSorted(bounds) || latencyBin(-time.Second) != 0 || latencyBin(time.Hour) != latencyBins-1 {
		t.Fatal("the first and the last bin must hold the times beyond them")
	}
	for i, us := range bounds[:latencyBins-1] {
		bound := time.Duration(us) * time.Microsecond
		if latencyBin(bound-1) != i || latencyBin(bound) != i+1 {
			t.Errorf("bin %d does not end at its bound, %v", i, bound)
		}
		if 4*bounds[i+1] > 5*us {
			t.Errorf("bin %d is wider than a quarter of its lower bound", i+1)
		}
	}
}

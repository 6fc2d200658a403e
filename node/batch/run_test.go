package batch

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
)

// slowShards needs a second for each request.
type slowShards struct{ gate.Backend }

func (slowShards) Do(context.Context, *step.Request) *step.Reply {
	time.Sleep(time.Second)
	return &step.Reply{}
}

// puts counts the operations that were refused.
type puts struct{ refused atomic.Int64 }

func (*puts) Request(int) (*step.Request, *render.Fault) {
	return &step.Request{Request: protocol.Request{Op: protocol.OpPut, Bucket: "b", Key: []byte("k")}}, nil
}

func (*puts) Answered(int, *step.Request, *step.Reply) (int, bool) { return 0, true }

func (p *puts) Refused(int, *render.Fault) { p.refused.Add(1) }

func TestABatchWidensWhenSlotsBecomeFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slots, keys = 8, 20
		g := gate.New(gate.Config{Backend: slowShards{}, MaxInFlight: slots})
		defer func() { _ = g.Shutdown(t.Context()) }()
		port := g.NewPort(gate.PortConfig{Name: "http"})
		other := port.Visit(nil, gate.Action{})
		visit := port.Visit(nil, gate.Action{})
		other.Widen(slots)
		if fault := visit.Enter(); fault != nil {
			t.Fatalf("the batch was refused: %v", fault)
		}
		defer visit.Leave()
		time.AfterFunc(time.Second/2, other.Leave)

		// One key at a time would take twice as long as the batch may.
		var ops puts
		cfg := Config{Visit: &visit, Now: time.Now, Count: keys, Started: time.Now(), Timeout: keys / 2 * time.Second}
		New(cfg, &ops).NextPart(t.Context())
		if n := ops.refused.Load(); n != 0 {
			t.Errorf("%d of %d keys missed the deadline although the node was idle", n, keys)
		}
	})
}

package resp

import (
	"context"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/clustertime"
	"github.com/quoratedb/quorate/internal/intake"
	"github.com/quoratedb/quorate/internal/testing/resptest"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/strong"
)

// These tests run in virtual time against a backend that answers as it is told. What commands mean is tested on
// whole nodes, in package node.

// rig is a server, its backend and its listener.
type rig struct {
	*Server
	t     *testing.T
	queue chan net.Conn
	shut  func()

	mu     sync.Mutex
	ring   *hashring.Ring
	answer func(*step.Request) *step.Reply // nil: every request succeeds
	asked  []*step.Request
}

// inRig runs f with a server. change, unless nil, adjusts its configuration and that of its gate.
func inRig(t *testing.T, change func(*rig, *Config, *gate.Config), f func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, queue: make(chan net.Conn)}
		r.shut = sync.OnceFunc(func() { close(r.queue) })
		r.setRing(&hashring.State{})
		cfg := Config{Backend: r, Node: "n1", Databases: []string{"s", "other"}, MaxConns: 8}
		limits := gate.Config{Backend: r, MaxInFlight: 64, Memory: intake.New(4<<20, nil)}
		if change != nil {
			change(r, &cfg, &limits)
		}
		cfg.Gate = gate.New(limits)
		r.Server = Serve(r, cfg)
		f(r)
		if err := r.Gate.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		if used, slots := limits.Memory.Stats().Used, r.port.Stats().InFlight; used != 0 || slots != 0 {
			t.Errorf("%d bytes and %d slots are held after the shutdown", used, slots)
		}
	})
}

func (r *rig) setRing(s *hashring.State) {
	s.Buckets = map[string]hashring.Bucket{
		"other": {ID: 1, Name: "other", Mode: hashring.Strong},
		"s":     {ID: 2, Name: "s", Mode: hashring.Strong},
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ring = hashring.NewRing(s)
}

func (r *rig) Ring() *hashring.Ring {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ring
}

func (r *rig) RefreshRing(context.Context) {}
func (r *rig) Admit(*step.Request) bool    { return true }
func (r *rig) ClusterTime() clustertime.Time {
	return clustertime.Alone(time.Duration(time.Now().UnixNano()))
}
func (r *rig) NoQuorum() string { return "" }

func (r *rig) Do(_ context.Context, req *step.Request) *step.Reply {
	r.mu.Lock()
	r.asked = append(r.asked, req)
	answer := r.answer
	r.mu.Unlock()
	if answer != nil {
		return answer(req)
	}
	return holds("v")
}

// tell sets how the backend answers, and forgets the requests so far.
func (r *rig) tell(answer func(*step.Request) *step.Reply) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.answer, r.asked = answer, nil
}

func (r *rig) requests() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.asked)
}

// holds returns a successful reply to any request.
func holds(data string) *step.Reply {
	v := &strong.Value{Version: strong.Version{Epoch: 1, Index: 1}, Data: []byte(data), Sum: protocol.Checksum([]byte(data))}
	return &step.Reply{Strong: &step.StrongReply{Value: v}, List: &step.ListPage{Complete: true}}
}

func (r *rig) Accept() (net.Conn, error) {
	if c, ok := <-r.queue; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (r *rig) Close() error   { r.shut(); return nil }
func (r *rig) Addr() net.Addr { return &net.TCPAddr{} }

func (r *rig) pipe() net.Conn {
	near, far := net.Pipe()
	r.queue <- far
	r.t.Cleanup(func() { _ = near.Close() })
	return near
}

func (r *rig) dial() *resptest.Client { return resptest.New(r.pipe()) }

func (r *rig) play(c *resptest.Client, script string) {
	r.t.Helper()
	for _, wrong := range c.Play(script) {
		r.t.Errorf("the script got a wrong reply: %v", wrong)
	}
}

// open checks the number of connections once everything has settled.
func (r *rig) open(want int, when string) {
	r.t.Helper()
	synctest.Wait()
	if r.port.Stats().Conns != want {
		r.t.Errorf("%s: %d connections, want %d", when, r.port.Stats().Conns, want)
	}
}

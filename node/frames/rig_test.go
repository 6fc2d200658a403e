package frames

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/testing/leaktest"
	"github.com/quoratedb/quorate/node/gate"
	"github.com/quoratedb/quorate/node/render"
	"github.com/quoratedb/quorate/node/step"
	"github.com/quoratedb/quorate/protocol"
	"github.com/quoratedb/quorate/quorum/version"
)

const patience = 20 * time.Second

func testSID(n byte) (s hashring.SID) {
	s[0], s[15] = n, n
	return s
}

func testRing(t testing.TB) *hashring.Ring {
	t.Helper()
	s := &hashring.State{}
	apply := func(c hashring.Command) {
		t.Helper()
		next, err := s.Apply(s.Version+10, c)
		if err != nil {
			t.Fatal(err)
		}
		s = next
	}
	apply(hashring.Command{Kind: hashring.KindInit, Init: &hashring.Init{Cluster: testSID(99), Replicas: 3, Feature: hashring.FeatureMin}})
	apply(hashring.Command{Kind: hashring.KindRegister, Register: &hashring.Register{Store: hashring.Store{SID: testSID(1), Node: "n1",
		API: "127.0.0.1:7400", Gossip: "127.0.0.1:7401", Peer: "127.0.0.1:7402", Frames: "127.0.0.1:7403",
		Boot: 1, FeatureMax: hashring.FeatureMax}}})
	apply(hashring.Command{Kind: hashring.KindFirstRing, FirstRing: &hashring.FirstRing{Partitions: 8, Stores: []hashring.SID{testSID(1)}}})
	return hashring.NewRing(s)
}

// fake is a backend that keeps values in memory, and holds requests back when told.
type fake struct {
	gate.Backend // frames use neither Do nor Admit

	mu        sync.Mutex
	ring      *hashring.Ring
	newer     *hashring.Ring // what RefreshRing finds
	refreshed int
	values    map[string]*version.Object
	hold      bool
	held      []*step.Request
	batches   []int // sizes of what came together
}

func newFake(t testing.TB) *fake {
	return &fake{ring: testRing(t), values: map[string]*version.Object{}}
}

func (f *fake) Ring() *hashring.Ring {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ring
}

func (f *fake) RefreshRing(context.Context) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.refreshed++
	if f.newer != nil {
		f.ring = f.newer
	}
}

func (f *fake) Submit(_ *hashring.Ring, reqs []*step.Request) {
	f.mu.Lock()
	f.batches = append(f.batches, len(reqs))
	if f.hold {
		f.held = append(f.held, reqs...)
		f.mu.Unlock()
		return
	}
	f.mu.Unlock()
	for _, r := range reqs {
		f.answer(r)
	}
}

// release answers what was held back, the last first.
func (f *fake) release() {
	f.mu.Lock()
	held := f.held
	f.held, f.hold = nil, false
	f.mu.Unlock()
	for i := range held {
		f.answer(held[len(held)-1-i])
	}
}

func (f *fake) holding() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.held)
}

func (f *fake) answer(r *step.Request) {
	f.mu.Lock()
	o := f.values[string(r.Key)]
	rep := &step.Reply{Code: protocol.OK, Object: o, RingVersion: f.ring.Version, Epoch: 1, Partition: 2, ServedBy: testSID(1),
		Receipt: protocol.Receipt{N: 1, Need: 1, Acks: 1, Owners: 1}}
	switch r.Op {
	case protocol.OpPut:
		dot := version.Dot{Actor: 1, Counter: 1}
		o = &version.Object{
			Context:  version.Vector{dot},
			Siblings: []version.Sibling{{Dot: dot, Value: bytes.Clone(r.Value), Sum: r.Sum, ContentType: r.ContentType}},
		}
		f.values[string(r.Key)] = o
		rep.Object = o
		rep.Outcome = protocol.Applied
		rep.Receipt.Synced = 1
		rep.Context = version.Context{Seen: o.Context}
	case protocol.OpDelete:
		delete(f.values, string(r.Key))
		rep.Outcome = protocol.Applied
	default:
		if o == nil {
			rep.Code = protocol.KeyNotFound
		}
	}
	f.mu.Unlock()
	r.Waiter.(Waiter).Reply(rep)
}

// rig is a server on loopback.
type rig struct {
	t    testing.TB
	f    *fake
	s    *Server
	l    *logs
	addr string
}

type logs struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logs) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logs) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// options configure a server and its gate.
type options struct {
	Config
	limits gate.Config
}

// serve starts a server in front of f, unless the options name other backends. It stops with the test.
func (o options) serve(t testing.TB, l net.Listener, f *fake) *Server {
	if o.Backend == nil {
		o.Backend = f
		o.limits.Backend = f
	}
	o.Self = func() render.Self { return render.Self{SID: testSID(1), Node: "n1", Cluster: testSID(99)} }
	o.Gate = gate.New(o.limits)
	s := Serve(l, o.Config)
	t.Cleanup(func() {
		_ = o.Gate.Shutdown(t.Context()) // which has ended, so nothing is waited for
		if slots, used := s.port.Stats().InFlight, o.Gate.Memory().Stats().Used; slots != 0 || used != 0 {
			t.Errorf("%d slots and %d bytes are held after the shutdown", slots, used)
		}
	})
	return s
}

func newRig(t testing.TB, change func(*options)) *rig {
	t.Helper()
	leaktest.Check(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &rig{t: t, f: newFake(t), l: &logs{}, addr: l.Addr().String()}
	var o options
	o.Log = slog.New(slog.NewTextHandler(r.l, nil))
	if change != nil {
		change(&o)
	}
	r.s = o.serve(t, l, r.f)
	return r
}

func (r *rig) dial(cfg client.FramesConfig) *client.FramesConn {
	r.t.Helper()
	c, err := r.tryDial(cfg)
	if err != nil {
		r.t.Fatal(err)
	}
	return c
}

func (r *rig) tryDial(cfg client.FramesConfig) (*client.FramesConn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	c, err := client.DialFrames(ctx, r.addr, cfg)
	if err == nil {
		r.t.Cleanup(func() { _ = c.Close() })
	}
	return c, err
}

func do(t testing.TB, c *client.FramesConn, q protocol.Request) protocol.Reply {
	t.Helper()
	rep, err := try(c, q)
	if err != nil {
		t.Fatal(err)
	}
	return rep
}

func try(c *client.FramesConn, q protocol.Request) (rep protocol.Reply, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	err = c.Do(ctx, &q, &rep)
	return rep, err
}

func put(key string, value []byte) protocol.Request {
	return protocol.Request{Op: protocol.OpPut, Bucket: hashring.DefaultBucket, Key: []byte(key), Value: value}
}

func get(key string) protocol.Request {
	return protocol.Request{Op: protocol.OpGet, Bucket: hashring.DefaultBucket, Key: []byte(key)}
}

// eventually polls until ok, for what has no event to wait for.
func eventually(t testing.TB, what string, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	deadline := time.After(patience)
	for !ok() {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("%s: not in %v", what, patience)
		}
	}
}

// greet sends a hello and returns the answer.
func greet(t testing.TB, nc net.Conn, hello protocol.Hello) protocol.Welcome {
	t.Helper()
	if _, err := nc.Write(hello.Encode()); err != nil {
		t.Fatal(err)
	}
	welcome, err := protocol.ReadWelcome(nc)
	if err != nil {
		t.Fatal(err)
	}
	return welcome
}

// newPeer makes the handshake on nc.
func newPeer(t *testing.T, nc net.Conn) *peer {
	t.Helper()
	welcome := greet(t, nc, protocol.Hello{MinVersion: protocol.FramesVersion, MaxVersion: protocol.FramesVersion})
	if welcome.Refusal != protocol.NotRefused {
		t.Fatalf("the connection was refused: %s", welcome.Reason)
	}
	return &peer{Conn: nc, t: t}
}

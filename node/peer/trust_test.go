package peer

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/testing/trusttest"
	"github.com/quoratedb/quorate/internal/trust"
	"github.com/quoratedb/quorate/internal/trust/authority"
)

// trusting secures a station. Store n belongs to node n.
func trusting(g trust.Gate) func(*Config) {
	return func(c *Config) {
		c.Gate = g
		c.Owns = func(node string, s hashring.SID) bool { return node == fmt.Sprintf("node%d", s[0]) }
	}
}

func claiming(h Hello) func(*Config) { return func(c *Config) { c.Self = func() Hello { return h } } }

// greet sends a hello on c and returns the answer.
func greet(t *testing.T, c net.Conn, k kind, h Hello) (preface, error) {
	t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(patience))
	if _, err := c.Write((&preface{code: byte(k), hello: h}).append(nil)); err != nil {
		return preface{}, err
	}
	return readPreface(c)
}

func TestStrangersAreRefusedOnEveryKindOfConnection(t *testing.T) {
	ca := trusttest.New(t)
	s := start(t, 1, trusting(trust.Gate{Dir: ca.Node("node1")}))
	strangers, stolen := ca.Strangers("node2"), ca.Node("node3").ClientConfig()
	otherStore, noCluster := hello(2), hello(2)
	otherStore.Node = "node3"
	noCluster.Node, noCluster.Cluster = "node3", hashring.ClusterID{}
	otherName := hello(3)
	otherName.Node = "node2"
	connect := func() net.Conn {
		c, err := net.Dial("tcp", s.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	for _, k := range []kind{kindMessages, kindBulk, kindControl, kindRaft} {
		if p, err := greet(t, connect(), k, hello(2)); err != nil || Refusal(p.code) != RefusedTrust ||
			!strings.Contains(p.reason, "--trust") || p.hello != (Hello{}) {
			t.Errorf("%s without TLS: %+v, %v", k, p, err)
		}
		for name, config := range strangers {
			if p, err := greet(t, tls.Client(connect(), config), k, hello(2)); err == nil {
				t.Errorf("%s with %s: answered %+v", k, name, p)
			}
		}
		for _, h := range []Hello{hello(2), otherName, otherStore, noCluster} {
			if p, err := greet(t, tls.Client(connect(), stolen), k, h); err != nil || Refusal(p.code) != RefusedTrust {
				t.Errorf("%s as %+v with the certificate of node3: %+v, %v", k, h, p, err)
			}
		}
		if p, err := greet(t, tls.Client(connect(), stolen), k, hello(3)); err != nil || Refusal(p.code) != Accepted {
			t.Errorf("%s from node3 itself: %+v, %v", k, p, err)
		}
	}
}

func TestAnImpostorCannotAnswerForAnotherNode(t *testing.T) {
	ca := trusttest.New(t)
	s := start(t, 1, trusting(trust.Gate{Dir: ca.Node("node1")}))
	gate, claim := trust.Gate{Dir: ca.Node("node3")}, hello(2)
	claim.Node = "node3"
	for _, h := range []Hello{hello(2), claim} {
		impostor := start(t, 2, trusting(gate), claiming(h))
		var no *RefusedError
		if _, err := s.Call(t.Context(), impostor.Addr().String(), "m",
			nil); !errors.As(err, &no) || no.Code != RefusedTrust || !no.Remote.SID.IsZero() {
			t.Errorf("impostor with hello %+v: got %v, want RefusedTrust without a remote store ID", h, err)
		}
	}
	honest := start(t, 3, trusting(gate))
	if _, from, err := s.Ask(t.Context(), honest.Addr().String(), "m", nil); err != nil || !from.Verified {
		t.Errorf("got hello %+v, %v from the honest node; want it verified", from, err)
	}
}

func TestPlainPeersAreServedUntilTrustIsRequired(t *testing.T) {
	t.Parallel()
	ca := trusttest.New(t)
	var required atomic.Bool
	gate := func(name string) trust.Gate {
		return trust.Gate{Dir: ca.Node(name), Plain: func() bool { return !required.Load() }}
	}
	a := start(t, 1, trusting(gate("node1")))
	b := start(t, 2, trusting(gate("node2")))
	plain := start(t, 3)
	a.SetPeers(map[hashring.SID]string{b.sid: b.Addr().String(), plain.sid: plain.Addr().String()})
	plain.SetPeers(map[hashring.SID]string{b.sid: b.Addr().String()})
	eventually(t, "connections in both directions", func() bool {
		secure, _ := a.Reach(b.sid)
		return secure && slices.Equal(a.Plain(), []string{"node3"}) && slices.Equal(b.Plain(), []string{"node3"})
	})
	required.Store(true)
	a.waitDown(plain.sid)
	b.waitDown(plain.sid)
	eventually(t, "the reason", func() bool { _, why := plain.Reach(b.sid); return strings.Contains(why, "--trust") })
	if _, err := a.Call(t.Context(), plain.Addr().String(), "m", nil); !errors.Is(err, trust.ErrNoTLS) {
		t.Error(err)
	}
}

func TestRenewingConnectionsLosesNoMessage(t *testing.T) {
	t.Parallel()
	ca := trusttest.New(t)
	dirs := []*trust.Dir{ca.Node("node1"), ca.Node("node2")}
	a, b := start(t, 1, trusting(trust.Gate{Dir: dirs[0]})), start(t, 2, trusting(trust.Gate{Dir: dirs[1]}))
	// Only a dials. If both did, one might abandon a connection that the other has begun to use.
	a.SetPeers(map[hashring.SID]string{b.sid: b.Addr().String()})
	b.waitUp(a.sid)
	a.send(write(b.sid, 0, 100<<10))
	b.waitMessage()
	// Each round sends both ways on both links while all connections are replaced.
	serials := func() (all []string) {
		for _, l := range a.peer(b.sid).links() {
			l.mu.Lock()
			for _, c := range l.conns() {
				all = append(all, c.Conn.(*trust.Conn).ConnectionState().PeerCertificates[0].SerialNumber.String())
			}
			l.mu.Unlock()
		}
		return all
	}
	exchange := func() {
		const burst = 50
		for i := range uint64(burst) {
			size := 0
			if i%25 == 0 {
				size = 100 << 10
			}
			a.send(write(b.sid, i, size))
			b.send(write(a.sid, i, size))
		}
		for range burst {
			a.waitMessage()
			b.waitMessage()
		}
	}
	exchange()
	for range 2 {
		ca.Node("node1")
		ca.Node("node2")
		for i := len(dirs) - 1; i >= 0; i-- { // node2 first, so that node1 meets its new certificate
			if _, err := dirs[i].Reload(); err != nil {
				t.Fatal(err)
			}
		}
		want := dirs[1].Files().Certificate.Leaf.SerialNumber.String()
		eventually(t, "new connections", func() bool {
			exchange()
			return slices.Equal(slices.Compact(serials()), []string{want})
		})
	}
	if len(a.downs)+len(b.downs) > 0 {
		t.Error("a renewal was reported as an outage")
	}
}

func TestConnectionsEndWithTheirLifetimeOrAuthority(t *testing.T) {
	t.Parallel()
	ca := trusttest.New(t)
	own, old := ca.Node("node1"), ca.Node("node2").ClientConfig()
	for _, lifetime := range []time.Duration{time.Millisecond, 0} {
		s := start(t, 1, trusting(trust.Gate{Dir: own, Lifetime: lifetime}))
		var open []net.Conn
		for _, k := range []kind{kindMessages, kindRaft} {
			c, err := tls.Dial("tcp", s.Addr().String(), old)
			if err == nil {
				_, err = greet(t, c, k, hello(2))
			}
			if err != nil {
				t.Fatal(err)
			}
			open = append(open, c)
		}
		want := "end of its lifetime"
		if lifetime == 0 {
			want = "unknown authority"
			err := errors.Join(ca.RotateAuthority(authority.Add, time.Hour), ca.RotateAuthority(authority.Use, time.Hour),
				ca.RotateAuthority(authority.Drop, time.Hour))
			if _, failed := own.Reload(); err != nil || failed != nil {
				t.Fatalf("rotating the authority returned %v and reloading %v, want no errors", err, failed)
			}
		}
		for _, c := range open {
			isClosed(t, c)
		}
		eventually(t, want, func() bool { return strings.Contains(s.logs.String(), want) })
	}
}

func TestAnOldRaftStreamIsReplacedBeforeItsNextRequest(t *testing.T) {
	t.Parallel()
	ca := trusttest.New(t)
	a := start(t, 1, trusting(trust.Gate{Dir: ca.Node("node1"), Lifetime: time.Microsecond}))
	b := start(t, 2, trusting(trust.Gate{Dir: ca.Node("node2")}))
	c, err := a.Raft().Dial(b.Addr().String(), b.sid, patience)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	defer time.AfterFunc(patience, func() { _ = b.Close() }).Stop()
	for range 3 {
		_, err1 := c.Write([]byte("re"))
		_, err2 := c.Write([]byte("quest"))
		served, err := b.Raft().Accept()
		if err = errors.Join(err1, err2, err); err != nil {
			t.Fatal(err)
		}
		defer served.Close()
		got := make([]byte, len("request"))
		if _, err := io.ReadFull(served, got); err != nil || !served.(*stream).SpeaksFor(a.sid) || served.(*stream).SpeaksFor(sid(3)) {
			t.Fatal(err)
		}
		_, _ = served.Write([]byte("!"))
		if _, err := c.Read(got); err != nil || !c.(*renewing).SpeaksFor(b.sid) || c.(*renewing).SpeaksFor(sid(3)) {
			t.Fatal(err)
		}
	}
}

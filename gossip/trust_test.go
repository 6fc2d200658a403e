package gossip

import (
	"bytes"
	"crypto/tls"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/quoratedb/quorate/hashring"
	"github.com/quoratedb/quorate/internal/testing/trusttest"
	"github.com/quoratedb/quorate/internal/trust"
)

func through(g trust.Gate, join ...string) func(*Config) {
	return func(c *Config) { c.Gate, c.Join = g, join }
}

// pingFor returns a ping that m answers, as a packet or as a stream.
func pingFor(t *testing.T, m *member, seq uint32) []byte {
	b := bytes.NewBuffer(append(append([]byte{streamLabel, byte(len(label))}, label...), streamPing))
	if err := codec.NewEncoder(b, &codec.MsgpackHandle{}).Encode(map[string]any{"SeqNo": seq, "Node": m.table.self.String()}); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// ask writes the messages and returns the first answer, or nil if the connection fails.
func ask(t *testing.T, c net.Conn, err error, messages ...[]byte) []byte {
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(15 * time.Second))
	for _, m := range messages {
		_, _ = c.Write(m)
	}
	answer := make([]byte, 2048)
	n, _ := c.Read(answer)
	return answer[:n]
}

func TestStrangersGetNoAnswerFromGossip(t *testing.T) {
	ca := trusttest.New(t)
	gate := trust.Gate{Dir: ca.Node("n1")}
	m := start(t, 1, 1, through(gate))
	ping := pingFor(t, m, 1)
	for name, config := range ca.Strangers("n2") {
		c, err := net.Dial("tcp", m.Addr())
		if got := ask(t, tls.Client(c, config), err, ping); len(got) > 0 {
			t.Errorf("a stream with %s got %q", name, got)
		}
	}
	c, err := net.Dial("tcp", m.Addr())
	if got := ask(t, tls.Client(c, ca.Node("n2").ClientConfig()), err, ping); len(got) == 0 || got[0] != streamAck {
		t.Errorf("a node's stream got %q", got)
	}
	// Pings are answered in order, so the first answer shows that the earlier ones were dropped.
	foreign := trust.Gate{Dir: trusttest.New(t).Node("n2")}
	c, err = net.Dial("udp", m.Addr())
	got, err := gate.Open(ask(t, c, err, ping, foreign.Seal(ping), gate.Seal(ping)[:30], gate.Seal(pingFor(t, m, 77))))
	if err != nil || !bytes.Contains(got, []byte("SeqNo\x4d")) {
		t.Errorf("the first answer is %q, %v", got, err)
	}
}

func TestANodeWithoutTrustIsToldWhyItCannotJoin(t *testing.T) {
	secure := start(t, 1, 1, through(trust.Gate{Dir: trusttest.New(t).Node("n1")}))
	plain := start(t, 2, 0, joining(secure.Addr()))
	other := start(t, 3, 0, through(trust.Gate{Dir: trusttest.New(t).Node("n3")}, plain.Addr()))
	eventually(t, "both reasons", func() bool {
		return strings.Contains(plain.logs.String(), trust.ErrPlain.Error()) &&
			strings.Contains(other.logs.String(), trust.ErrNoTLS.Error())
	})
	if n := secure.View().Others() + plain.View().Others() + other.View().Others(); n > 0 {
		t.Errorf("%d members have joined", n)
	}
}

func TestGossipChangesOverOneNodeAtATime(t *testing.T) {
	ca := trusttest.New(t)
	var required [2]atomic.Bool
	plain := start(t, 3, 1, nil)
	a := start(t, 1, 1, through(trust.Gate{Dir: ca.Node("n1"), Plain: func() bool { return !required[0].Load() }}, plain.Addr()))
	b := start(t, 2, 1, through(trust.Gate{Dir: ca.Node("n2"), Plain: func() bool { return !required[1].Load() }}, a.Addr()))
	eventually(t, "a mixed cluster", func() bool { return a.View().Others()+b.View().Others()+plain.View().Others() == 6 })
	for i := range required {
		required[i].Store(true)
		for _, m := range []*member{a, b} {
			m.set(func(m *Meta) { m.RingVersion = uint64(1000 + i) })
		}
		eventually(t, "news in both directions", func() bool {
			x, _ := a.View().Member(hashring.SID{2})
			y, _ := b.View().Member(hashring.SID{1})
			return x.State == Alive && y.State == Alive && x.RingVersion == uint64(1000+i) && y.RingVersion == x.RingVersion
		})
	}
	eventually(t, "the plain node is cut off", func() bool { return a.View().Others() == 1 && b.View().Others() == 1 })
}

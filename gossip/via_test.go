package gossip

import (
	"io"
	"log"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/quoratedb/quorate/internal/trust"
)

// Config.Via applies to every way in which memberlist sends.
func TestVia(t *testing.T) {
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer tcp.Close()
	udp, err := net.ListenPacket("udp", tcp.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	via := func(addr string) string {
		if addr == "127.0.0.1:1" {
			return tcp.Addr().String()
		}
		return addr
	}
	tr, _, err := listen(t.Context(), "127.0.0.1:0", via, trust.Gate{}, log.New(io.Discard, "", 0))
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := tr.Shutdown(); err != nil {
			t.Error(err)
		}
	}()
	to := memberlist.Address{Addr: "127.0.0.1:1"}
	if _, err := tr.WriteTo([]byte("a"), to.Addr); err != nil {
		t.Fatal(err)
	}
	if _, err := tr.WriteToAddress([]byte("b"), to); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := udp.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
			t.Fatal(err)
		}
		if _, _, err := udp.ReadFrom(make([]byte, 10)); err != nil {
			t.Fatal(err)
		}
	}
	c, err := tr.DialAddressTimeout(to, 5*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if c.RemoteAddr().String() != tcp.Addr().String() {
		t.Errorf("dialled %v, want %v", c.RemoteAddr(), tcp.Addr())
	}
}

// If only UDP is blocked, as by many firewalls, memberlist probes over TCP and declares no live node dead.
func TestStreamsWithoutDatagrams(t *testing.T) {
	var detours sync.Map // where a node is, and a port that only forwards streams to it
	via := func(c *Config) {
		c.Via = func(addr string) string {
			if at, ok := detours.Load(addr); ok {
				return at.(string)
			}
			return addr
		}
	}
	a := start(t, 1, 1, via)
	b := start(t, 2, 1, func(c *Config) { via(c); joining(a.Addr())(c) })
	for _, m := range []*member{a, b} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
		go forward(l, m.Addr())
		detours.Store(m.Addr(), l.Addr().String())
	}
	eventually(t, "asked by streams", func() bool { return strings.Contains(a.logs.String(), "over TCP but UDP probes failed") })
	if !a.View().Alive(b.meta.SID) || strings.Contains(a.logs.String(), "not a quorate gossip message") {
		t.Errorf("b must stay alive over TCP, and no message may be rejected as foreign; log:\n%s", a.logs.String())
	}
}

func forward(l net.Listener, to string) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer c.Close()
			d, err := net.Dial("tcp", to)
			if err != nil {
				return
			}
			defer d.Close()
			go func() { _, _ = io.Copy(d, c) }()
			_, _ = io.Copy(c, d)
		}()
	}
}

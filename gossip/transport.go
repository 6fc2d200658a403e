package gossip

import (
	"context"
	"fmt"
	"log"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/quoratedb/quorate/internal/trust"
)

// transport wraps memberlist's network transport. It bounds and checks streams and packets, and cancels
// dials and streams on shutdown, so that an unresponsive address cannot delay a stop.
//
// It also secures both. memberlist's own encryption cannot be turned on while it runs, and would hide
// messages from those checks.
type transport struct {
	*memberlist.NetTransport
	ctx      context.Context
	via      func(string) string // Config.Via
	gate     trust.Gate
	accepted *streams
	received *packets
	stopped  sync.Once
}

// StreamCh returns the inbound streams.
func (t *transport) StreamCh() <-chan net.Conn { return t.accepted.out }

// PacketCh returns the datagrams that memberlist may see.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.received.out }

// Shutdown is idempotent.
func (t *transport) Shutdown() error {
	err := t.NetTransport.Shutdown()
	t.stopped.Do(func() {
		t.accepted.stop()
		t.received.stop()
	})
	return err
}

// portTries bounds the attempts to bind port 0. The kernel's choice for TCP may be taken for UDP.
const portTries = 10

// listen opens both sockets and returns the address they are bound to.
func listen(ctx context.Context, bind string, via func(string) string, gate trust.Gate, l *log.Logger) (*transport, netip.AddrPort, error) {
	addrs, err := resolve(ctx, bind)
	if err != nil {
		return nil, netip.AddrPort{}, err
	}
	if via == nil {
		via = func(addr string) string { return addr }
	}
	ip, port := addrs[0].Addr(), addrs[0].Port()
	tries := 1
	if port == 0 {
		tries = portTries
	}
	for i := 0; ; i++ {
		nt, err := memberlist.NewNetTransport(&memberlist.NetTransportConfig{
			BindAddrs: []string{ip.String()}, BindPort: int(port), Logger: l,
		})
		if err == nil {
			bound := netip.AddrPortFrom(ip, uint16(nt.GetAutoBindPort()))
			return &transport{
				NetTransport: nt,
				ctx:          ctx,
				via:          via,
				gate:         gate,
				accepted:     newStreams(nt.StreamCh(), gate),
				received:     newPackets(nt.PacketCh(), gate, l),
			}, bound, nil
		}
		if i+1 >= tries {
			return nil, netip.AddrPort{}, fmt.Errorf("gossip address %s: %w", bind, err)
		}
	}
}

func (t *transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	c, err := t.gate.Dial(ctx, func() (net.Conn, error) { return new(net.Dialer).DialContext(ctx, "tcp", t.via(addr)) })
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(t.ctx, func() { _ = c.Close() }) // a probe waits for an answer that may never come
	return &guarded{Conn: c, closed: func() { stop() }}, nil
}

func (t *transport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return t.DialTimeout(a.Addr, timeout)
}

func (t *transport) WriteTo(b []byte, addr string) (time.Time, error) {
	return t.NetTransport.WriteTo(t.gate.Seal(b), t.via(addr))
}

func (t *transport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	a.Addr = t.via(a.Addr)
	return t.NetTransport.WriteToAddress(t.gate.Seal(b), a)
}

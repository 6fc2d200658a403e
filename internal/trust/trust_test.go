package trust_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/quoratedb/quorate/internal/trust"
	"github.com/quoratedb/quorate/internal/trust/authority"
)

// The tests of Dir are in package authority, which can make bad certificates too.

func ok[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// lonelyNode returns the directory of a node that has an authority of its own.
func lonelyNode(t *testing.T, name string) *trust.Dir {
	subject := authority.Subject{Identity: trust.Identity{Role: trust.Node, Name: name}}
	path := ok(ok(authority.Create(t.TempDir())).Issue(subject, time.Hour))
	return ok(trust.Open(path))
}

func TestDetectServesBothAndLosesNoByte(t *testing.T) {
	d := lonelyNode(t, "n1")
	l := ok(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	for _, c := range []struct{ secure, socket bool }{{false, true}, {true, true}, {false, false}, {true, false}} {
		client, raw := ok(net.Dial("tcp", l.Addr().String())), ok(l.Accept())
		defer client.Close()
		defer raw.Close()
		if c.secure {
			client = tls.Client(client, d.ClientConfig())
		}
		if !c.socket {
			raw = struct{ net.Conn }{raw} // cannot be peeked at
		}
		go func() { _, _ = client.Write([]byte("GET")) }()
		served, got := ok(trust.Detect(raw, d.ServerConfig())), make([]byte, 3)
		ok(io.ReadFull(served, got))
		if _, secure := served.(*tls.Conn); secure != c.secure || string(got) != "GET" {
			t.Errorf("%+v: read %q from a %T", c, got, served)
		}
	}
}

func TestABadCertificateIsNoReasonToDialPlain(t *testing.T) {
	stranger := lonelyNode(t, "n2")
	gate := trust.Gate{Dir: lonelyNode(t, "n1"), Plain: func() bool { return true }}
	l := ok(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	go func() {
		if c, err := l.Accept(); err == nil {
			_, _ = trust.Gate{Dir: stranger}.Accept(c)
			_ = c.Close()
		}
	}()
	if _, err := gate.Dial(context.Background(), func() (net.Conn, error) {
		return net.Dial("tcp", l.Addr().String())
	}); !errors.As(err, new(x509.UnknownAuthorityError)) {
		t.Fatal(err)
	}
}

func FuzzSeal(f *testing.F) {
	k := trust.NewKeyring()
	f.Add([]byte("ping"), uint8(0))
	f.Add(k.Seal(nil)[:1], uint8(20))
	f.Fuzz(func(t *testing.T, packet []byte, at uint8) {
		if _, err := k.Open(packet); err == nil {
			t.Fatal("opened a packet that was not sealed")
		}
		sealed := k.Seal(packet)
		if !bytes.Equal(ok(k.Open(sealed)), packet) {
			t.Fatal("the packet changed")
		}
		sealed[int(at)%len(sealed)] ^= 1
		if _, err := k.Open(sealed); err == nil {
			t.Fatal("opened a changed packet")
		}
	})
}

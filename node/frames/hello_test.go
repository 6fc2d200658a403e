package frames

import (
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/quoratedb/quorate/client"
	"github.com/quoratedb/quorate/protocol"
)

func TestAnotherClusterIsRefused(t *testing.T) {
	r := newRig(t, nil)
	c := r.dial(client.FramesConfig{Cluster: testSID(99), Name: "tester"})
	if rep := do(t, c, put("k", []byte("v"))); rep.Status != 204 {
		t.Errorf("a put in the expected cluster got %+v", rep)
	}
	_, err := r.tryDial(client.FramesConfig{Cluster: testSID(98)})
	refusal, ok := errors.AsType[*protocol.RefusedError](err)
	if !ok || refusal.Code != protocol.RefusedCluster || refusal.Reason == "" || refusal.Node != "n1" {
		t.Errorf("a client that expects another cluster got %v", err)
	}
}

func TestTooManyConnections(t *testing.T) {
	r := newRig(t, func(c *options) { c.MaxConns = 2 })
	a := r.dial(client.FramesConfig{})
	r.dial(client.FramesConfig{})
	eventually(t, "both are counted", func() bool { return r.s.port.Stats().Conns == 2 })
	var no *protocol.RefusedError
	if _, err := r.tryDial(client.FramesConfig{}); !errors.As(err, &no) || no.Code != protocol.RefusedBusy {
		t.Errorf("a client beyond the limit got %v, want the refusal busy", err)
	}
	_ = a.Close()
	eventually(t, "there is room again", func() bool { _, err := r.tryDial(client.FramesConfig{}); return err == nil })
}

// Connections that never finish the handshake do not lock clients out.
func TestStrangers(t *testing.T) {
	r := newRig(t, func(o *options) { o.MaxConns = 16 })
	for range 100 {
		nc, err := net.Dial("tcp", r.addr)
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
	}
	if rep := do(t, r.dial(client.FramesConfig{}), put("k", nil)); rep.Status != 204 {
		t.Errorf("a put among strangers got %+v, want 204", rep)
	}
	nc, err := net.Dial("tcp", r.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	if _, err := nc.Write([]byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n")); err != nil {
		t.Fatal(err)
	}
	eventually(t, "garbage", func() bool { return r.s.garbage.Load() > 0 })
}

// TestStrangersDoNotFillTheLog: connections that anybody can make are counted, and few
// of them are logged.
func TestStrangersDoNotFillTheLog(t *testing.T) {
	r := newRig(t, nil)
	const n = 500
	for i := range n {
		nc, err := net.Dial("tcp", r.addr)
		if err != nil {
			t.Fatal(err)
		}
		if i%2 == 0 {
			_, err = nc.Write([]byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"))
		} else {
			h := protocol.Hello{MinVersion: 900, MaxVersion: 900}
			_, err = nc.Write(h.Encode())
		}
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, nc) // until the server has closed it
		_ = nc.Close()
	}
	eventually(t, "all are counted", func() bool { s := r.s.port.Stats(); return r.s.garbage.Load() == n/2 && s.Refused == n/2 })
	if lines := strings.Count(r.l.String(), "\n"); lines != 2 {
		t.Errorf("%d lines for %d connections, want one for each kind:\n%s", lines, n, r.l)
	}
}

func TestVersions(t *testing.T) {
	r := newRig(t, nil)
	for _, c := range []struct {
		min, max uint16
		want     protocol.Refusal
	}{
		{4, 4, protocol.NotRefused},
		{1, 9, protocol.NotRefused},
		{1, 3, protocol.RefusedVersion},
		{5, 9, protocol.RefusedVersion},
		{0, 0, protocol.RefusedVersion},
		{4, 1, protocol.RefusedVersion},
	} {
		nc, err := net.Dial("tcp", r.addr)
		if err != nil {
			t.Fatal(err)
		}
		got := greet(t, nc, protocol.Hello{MinVersion: c.min, MaxVersion: c.max})
		if got.Refusal != c.want || got.Version != protocol.FramesVersion {
			t.Errorf("a hello for versions %d to %d got %+v, want refusal %d", c.min, c.max, got, c.want)
		}
		_ = nc.Close()
	}
}

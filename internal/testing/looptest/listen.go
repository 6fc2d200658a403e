package looptest

import (
	"net"
	"os"
	"testing"

	"github.com/quoratedb/quorate/internal/socket"
)

// Listen opens a port on loopback whose connections a loop can adopt.
//
// Package syscall tells the race detector that any write precedes any later read, so a test may change its server's state
// between two requests. Package socket bypasses that. These connections make up for it with a call on the null device.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = null.Close() })
	l, err := socket.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return listener{l, null}
}

type listener struct {
	net.Listener
	null *os.File
}

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &conn{c.(tcpConn), l.null}, nil
}

type tcpConn interface {
	net.Conn
	CloseWrite() error
}

type conn struct {
	tcpConn
	null *os.File
}

func (c *conn) NetConn() net.Conn { return c.tcpConn }

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.tcpConn.Read(p)
	_, _ = c.null.Read(p) // leaves p as it is
	return n, err
}

func (c *conn) Write(p []byte) (int, error) {
	_, _ = c.null.Write(p)
	return c.tcpConn.Write(p)
}

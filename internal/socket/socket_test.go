package socket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"regexp"
	"testing"
	"time"

	"golang.org/x/net/nettest"
)

// pair returns both ends of a connection, made by this package or by package net.
func pair(plain bool) (a, b net.Conn, err error) {
	l, err := Listen("127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	defer l.Close()
	if plain {
		l = l.(listener).Listener
		a, err = net.Dial("tcp", l.Addr().String())
	} else {
		a, err = Dial(context.Background(), l.Addr().String())
	}
	if err == nil {
		b, err = l.Accept()
	}
	return a, b, err
}

func TestIsANetConn(t *testing.T) {
	nettest.TestConn(t, func() (a, b net.Conn, stop func(), err error) {
		a, b, err = pair(false)
		return a, b, func() { _, _ = a.Close(), b.Close() }, err
	})
}

func TestWritesMoreThanTheSocketHolds(t *testing.T) {
	a, b, err := pair(false)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	want := make([]byte, 16<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(want)
	go func() {
		defer a.Close()
		if n, err := a.Write(want); n != len(want) || err != nil {
			t.Errorf("wrote %d bytes: %v", n, err)
		}
	}()
	if got, err := io.ReadAll(b); err != nil || !bytes.Equal(got, want) {
		t.Errorf("read %d bytes: %v", len(got), err)
	}
}

// net/http and the TLS gate tell failures apart by the fields of their errors.
func TestErrorsAreThoseOfNet(t *testing.T) {
	ports := regexp.MustCompile(`:\d+`)
	for name, before := range map[string]func(a, b net.Conn) error{
		"closed":  func(a, _ net.Conn) error { return a.Close() },
		"timeout": func(a, _ net.Conn) error { return a.SetDeadline(time.Unix(1, 0)) },
		"ended":   func(_, b net.Conn) error { return b.(interface{ CloseWrite() error }).CloseWrite() },
		"reset": func(_, b net.Conn) error {
			return errors.Join(b.(interface{ SetLinger(int) error }).SetLinger(0), b.Close())
		},
	} {
		var seen [2]string
		for i := range seen {
			a, b, err := pair(i == 0)
			if err == nil {
				err = before(a, b)
			}
			if err != nil {
				t.Fatal(err)
			}
			for _, call := range []func([]byte) (int, error){a.Read, a.Write} {
				n, err := call([]byte{0})
				seen[i] += ports.ReplaceAllString(fmt.Sprintf("%d %T %v %T %v\n", n, err, err, errors.Unwrap(err), os.IsTimeout(err)), "")
			}
			_, _ = a.Close(), b.Close()
		}
		if seen[0] != seen[1] {
			t.Errorf("%s: the errors differ from those of package net; want\n%sgot\n%s", name, seen[0], seen[1])
		}
	}
}

func TestTransfersDoNotAllocate(t *testing.T) {
	a, b, err := pair(false)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	defer b.Close()
	p := make([]byte, 1)
	if n := testing.AllocsPerRun(100, func() { _, _ = a.Write(p); _, _ = b.Read(p) }); n > 0 {
		t.Errorf("got %v allocations for a write and a read, want 0", n)
	}
}

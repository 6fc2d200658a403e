package loop

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/quoratedb/quorate/internal/socket"
)

// patience bounds every wait for a socket. Nothing waits that long when it works.
const patience = 20 * time.Second

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// startUnwatched runs a loop with real sockets. It has no watchdog, which would hide a call that blocks.
func startUnwatched(t *testing.T) *Loop {
	l := New(must(socket.NewPoller()), func() {})
	l.limits.part = time.Hour
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		l.makeTurns()
	}()
	t.Cleanup(func() {
		l.stop()
		<-stopped
		_ = l.poller.Close()
	})
	return l
}

// echo is a connection whose server is a fiber that sends back what it reads.
type echo struct {
	client *net.TCPConn
	server net.Conn
	ended  chan error
}

func dialEcho(t *testing.T, l *Loop) echo {
	port := must(socket.Listen("127.0.0.1:0"))
	defer port.Close()
	e := echo{ended: make(chan error, 1)}
	e.client = must(net.DialTCP("tcp", nil, port.Addr().(*net.TCPAddr)))
	e.server = must(port.Accept())
	_ = e.client.SetDeadline(time.Now().Add(patience))
	t.Cleanup(func() { _ = e.client.Close() })
	f := l.Adopt(e.server)
	f.SetParking(socket.Reads | socket.Writes)
	go f.Run(func() {
		defer e.server.Close()
		_, err := io.Copy(e.server, e.server)
		e.ended <- err
	})
	return e
}

func (e echo) roundTrip(t *testing.T) {
	t.Helper()
	must(e.client.Write([]byte{1}))
	if _, err := e.client.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
}

// clog sends without reading, until the server takes no more.
func (e echo) clog() {
	piece := make([]byte, 64<<10)
	for err := error(nil); err == nil; {
		_ = e.client.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
		_, err = e.client.Write(piece)
	}
}

func TestAFiberReadsAllInputAndItsEnd(t *testing.T) {
	l := startUnwatched(t)
	const buffer = 32 << 10 // of io.Copy
	for _, size := range []int{0, 1, buffer - 1, buffer, buffer + 1, 16 << 20} {
		e := dialEcho(t, l)
		sent := make([]byte, size)
		must(rand.Read(sent))
		go func() {
			_, _ = e.client.Write(sent)
			_ = e.client.CloseWrite()
		}()
		if got, err := io.ReadAll(e.client); err != nil || !bytes.Equal(got, sent) {
			t.Errorf("%d bytes came back as %d: %v", size, len(got), err)
		}
	}
}

func TestAClientThatDoesNotReadDelaysNobody(t *testing.T) {
	l := startUnwatched(t)
	dialEcho(t, l).clog()
	dialEcho(t, l).roundTrip(t)
}

func TestParkedCallsCanBeInterrupted(t *testing.T) {
	l := startUnwatched(t)
	interruptions := map[error]func(net.Conn) error{
		net.ErrClosed:          net.Conn.Close,
		os.ErrDeadlineExceeded: func(c net.Conn) error { return c.SetDeadline(time.Now().Add(time.Millisecond)) },
	}
	for want, interrupt := range interruptions {
		reading, writing := dialEcho(t, l), dialEcho(t, l)
		reading.roundTrip(t)
		writing.clog()
		for call, e := range map[string]echo{"read": reading, "write": writing} {
			_ = interrupt(e.server)
			select {
			case err := <-e.ended:
				if !errors.Is(err, want) {
					t.Errorf("%s: got %v, want %v", call, err, want)
				}
			case <-time.After(patience):
				t.Errorf("%s: still parked, want %v", call, want)
			}
		}
	}
}
